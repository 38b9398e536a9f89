// Package defaults checks that programs with default options get the right result: work is neither skipped nor lost, and a
// pause holds it.
package defaults

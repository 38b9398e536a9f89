// Package memory measures the peak memory of a process with real payloads, without mapped files and without
// GOMEMLIMIT. "make memory" runs the tests, on Linux.
package memory

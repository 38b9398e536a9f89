// Package workflows tests signals and children on whole schedulers.
package workflows

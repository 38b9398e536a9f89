// Package cputime says how much processor time the process has used. Without Unix, that is always 0.
package cputime

import "time"

// Own is what this process has used so far.
func Own() time.Duration {
	own, _ := used()
	return own
}

// WithChildren is that and what its children used that have ended.
func WithChildren() time.Duration {
	own, children := used()
	return own + children
}

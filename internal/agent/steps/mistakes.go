package steps

import (
	"fmt"

	"github.com/chronos-go/chronos/dispatch"
)

// stepField names a step in a FieldError.
func stepField(name string) string { return fmt.Sprintf("step %.*q", maxName, name) }

// mistake is the error for a use of a step that each attempt would repeat.
func (r *Runner) mistake(name, format string, args ...any) error {
	return dispatch.Permanent(r.Node.Invalid(stepField(name), format, args...))
}

// ofOtherRelease marks an error about stored data that a node with another release of the program may understand.
func (r *Runner) ofOtherRelease(err error) error { return dispatch.Permanent(r.Node.Undecodable(err)) }

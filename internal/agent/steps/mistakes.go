package steps

import (
	"fmt"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/store"
)

// stepField names a step in a FieldError.
func stepField(name string) string { return fmt.Sprintf("step %.*q", maxName, name) }

// mistake is the error for a use of a step that each attempt would repeat.
func (r *Runner) mistake(name, format string, args ...any) error {
	return dispatch.Permanent(r.Node.Invalid(stepField(name), format, args...))
}

// ofOtherRelease marks an error about stored data that a node with another release of the program may understand.
func (r *Runner) ofOtherRelease(err error) error { return dispatch.Permanent(r.Node.Undecodable(err)) }

// ofOtherKind is the error for a name that an earlier attempt has given to another kind of call.
func (r *Runner) ofOtherKind(saved *store.Step) error {
	was := "a Step"
	switch {
	case saved.Awaited == store.Awaited_AWAITED_SIGNAL:
		was = "an Await"
	case saved.Awaited == store.Awaited_AWAITED_CHILDREN:
		was = "an AwaitAll"
	case saved.Until != 0:
		was = "a Sleep"
	}
	return r.ofOtherRelease(r.Node.Invalid(stepField(saved.Name), "was %s in an earlier attempt; give this call another name", was))
}

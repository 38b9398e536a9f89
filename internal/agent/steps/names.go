package steps

import (
	"context"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/store"
)

const (
	maxSteps = store.MaxSteps // of an execution, with its sleeps and waits
	maxName  = store.MaxStepName
)

// stepCall is the use of one name.
type stepCall struct {
	saved    *store.Step // by this attempt or an earlier one
	failures int32       // how many calls in this attempt have returned a stored error
	index    int         // of its newest call, in Runner.inVain
	called   bool        // in this attempt
	size     int         // what saved adds to Runner.size
	changed  bool        // saved is in Runner.changes
}

// begin reserves a name for a step or a sleep. It returns what an earlier attempt has saved under it, nil if nothing.
func (r *Runner) begin(ctx context.Context, name string) (*store.Step, error) {
	if name == "" {
		return nil, r.mistake(name, "needs a name")
	}
	if err := r.Node.CheckText(stepField(name), name, maxName); err != nil {
		return nil, dispatch.Permanent(err)
	}
	if outer, nested := ctx.Value(insideStepKey{}).(string); nested {
		return nil, r.mistake(name, "is inside step %q; call one after the other", outer)
	}
	saved, err := r.reserve(name)
	if err != nil || ctx.Err() != nil {
		return saved, err
	}
	if err := r.goOnWith(name); err != nil {
		return nil, r.stopWith(err)
	}
	return saved, nil
}

// reserve marks a name as used in this attempt, and returns what an earlier attempt has saved under it.
func (r *Runner) reserve(name string) (*store.Step, error) {
	last := r.Attempt.Checkpoint
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.stop != nil:
		return nil, r.stop
	case r.checkpointed:
		return nil, r.mistake(name, "follows a call of Checkpoint; an execution has either steps or a checkpoint")
	case last != nil && last.Format == store.FormatOpaque:
		return nil, r.ofOtherRelease(r.Node.Invalid(stepField(name), "is in an execution that has a checkpoint; continue from LastCheckpoint, or redrive it with StartOver"))
	}
	if err := r.loadOnce(); err != nil {
		return nil, r.ofOtherRelease(err)
	}
	call := r.byName[name]
	switch {
	case call == nil && len(r.byName) >= maxSteps && len(r.byName)-r.countFinalErrors() >= maxSteps:
		return nil, r.mistake(name, "is beyond the %d steps that an execution may have; trigger further executions, or use Checkpoint", maxSteps)
	case call == nil:
		call = &stepCall{}
		r.byName[name] = call
	case call.called && call.saved.GetAwaited() == store.Awaited_AWAITED_SIGNAL: // a wait under another name would not get this signal
		return nil, r.mistake(name, "is used twice in one attempt, but a signal comes or times out only once; "+
			"give each signal its own name, and send a reminder as a delayed item")
	case call.called:
		return nil, r.mistake(name, "is used twice in one attempt; in a loop, add the ID of the element to the name")
	}
	call.called = true
	call.index = len(r.inVain)
	r.inVain = append(r.inVain, false)
	if failed := call.saved.GetError(); failed != nil && (call.failures >= failed.Calls || r.hasCalled(failed.Sleep)) {
		return nil, nil // the stored error answers only as many calls as have failed, and none after its sleep
	}
	return call.saved, nil
}

// hasCalled reports whether this attempt has used a name. The caller holds r.mu.
func (r *Runner) hasCalled(name string) bool {
	call := r.byName[name]
	return call != nil && call.called
}

// ReserveForCheckpoint refuses a checkpoint that would replace steps.
func (r *Runner) ReserveForCheckpoint() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.saved != nil:
		return dispatch.Permanent(r.Node.Invalid("Checkpoint", "follows a call of Step or Sleep; an execution has either steps or a checkpoint"))
	case r.Attempt.Checkpoint.GetFormat() != store.FormatOpaque:
		return r.ofOtherRelease(r.Node.Invalid("Checkpoint", "is in an execution that has steps; continue with Step, or redrive it with StartOver"))
	}
	r.checkpointed = true
	return nil
}

// release frees the name of a step that has failed for another call.
func (r *Runner) release(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	call := r.byName[name]
	call.called = false
	if call.saved == nil {
		delete(r.byName, name)
	}
}

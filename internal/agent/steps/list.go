package steps

import (
	"slices"

	"github.com/chronos-go/chronos/internal/agent/storederr"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/store"
)

// The Runner has all steps of its execution in a list, and notes each change for the next save. The callers of these
// functions hold r.mu.

// maxBytes is how large the steps of an execution may be together: as large as any checkpoint.
const maxBytes = store.MaxStepBytes

// sizeInList returns what a step adds to the encoded list.
func sizeInList(step *store.Step) int { return (&store.Steps{List: []*store.Step{step}}).SizeVT() }

// loadOnce reads the steps of earlier attempts.
func (r *Runner) loadOnce() error {
	if r.saved != nil {
		return nil
	}
	last := r.Attempt.Checkpoint
	saved, err := store.StepsToContinue(last, r.Attempt.Redrive)
	if err != nil {
		return errs.Translate(err)
	}
	r.saved = saved
	r.size = saved.SizeVT()
	if last.GetAttempt() > r.Attempt.Redrive.Attempts { // else it may have steps that the redrive has taken from the list
		r.stored = len(last.Data)
	}
	r.byName = make(map[string]*stepCall, len(saved.List))
	for _, step := range saved.List {
		r.byName[step.Name] = &stepCall{saved: step, size: sizeInList(step)}
	}
	return nil
}

// add adds a step, in place of an error under its name.
func (r *Runner) add(step *store.Step) error {
	call := r.byName[step.Name]
	sizeWithStep := func() int { return r.size - call.size + sizeInList(step) }
	if sizeWithStep() > maxBytes {
		r.shortenErrors()
		if step.Error != nil {
			storederr.Shorten(step.Error)
		}
	}
	if sizeWithStep() > maxBytes {
		r.trimFinalErrors(func(e *store.StepError) { e.Text = "failed before a sleep" })
	}
	if sizeWithStep() > maxBytes {
		r.trimFinalErrors(func(e *store.StepError) { e.Values = nil })
	}
	size := sizeWithStep()
	if size > maxBytes {
		return r.mistake(step.Name, "cannot be saved: with it, the steps have %d bytes, and at most %d are allowed; "+
			"store large results elsewhere, and return their IDs", size, maxBytes)
	}
	if call.saved != nil {
		r.saved.List = slices.DeleteFunc(r.saved.List, func(old *store.Step) bool { return old == call.saved })
	}
	r.saved.List = append(r.saved.List, step)
	r.size = size
	r.changes = append(r.changes, &store.StepChange{Step: step})
	call.saved = step
	call.size = sizeInList(step)
	call.changed = true
	return nil
}

// noteChange is called after a field of a step may have changed. It ignores a step that is not in the list.
func (r *Runner) noteChange(step *store.Step) {
	call := r.byName[step.Name]
	if call == nil || call.saved != step {
		return
	}
	size := sizeInList(step)
	r.size += size - call.size
	call.size = size
	if !call.changed {
		call.changed = true
		r.changes = append(r.changes, &store.StepChange{Step: step, KeepsPlace: true})
	}
}

// takeChanges returns the changes since its last call.
func (r *Runner) takeChanges() []*store.StepChange {
	changes := r.changes
	r.changes = nil
	for _, change := range changes {
		r.byName[change.Step.Name].changed = false
	}
	return changes
}

// shortenErrors makes room for further steps.
func (r *Runner) shortenErrors() {
	for _, step := range r.saved.List {
		if step.Error != nil {
			storederr.Shorten(step.Error)
			r.noteChange(step)
		}
	}
}

// trimFinalErrors makes more room. A handler that goes on after any number of errors has not asked to store them, so
// they must not fail it. errors.Is still matches them.
func (r *Runner) trimFinalErrors(trim func(*store.StepError)) {
	for _, step := range r.saved.List {
		if step.GetError().GetSleep() != "" {
			trim(step.Error)
			r.noteChange(step)
		}
	}
}

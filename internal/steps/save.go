package steps

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/storederr"
	"github.com/chronos-go/chronos/store"
)

// All steps of an execution are in one checkpoint, so each save writes them all, and an attempt has either steps or
// checkpoints of its own.

// maxBytes is how large the steps of an execution may be together: as large as any checkpoint.
const maxBytes = 256 << 10

// loadOnce reads the steps of earlier attempts. The caller holds r.mu.
func (r *Runner) loadOnce() (err error) {
	if r.saved != nil {
		return nil
	}
	if r.saved, err = store.StepsToContinue(r.Attempt.Checkpoint, r.Attempt.Redrive); err != nil {
		return errs.Translate(err)
	}
	r.byName = make(map[string]*stepCall, len(r.saved.List))
	for _, step := range r.saved.List {
		r.byName[step.Name] = &stepCall{saved: step}
	}
	return nil
}

// saveStep adds a step to the others, and returns when they are on disk.
func (r *Runner) saveStep(step *store.Step) error {
	return r.saveSteps(func() error { return r.add(step) })
}

// add adds a step, in place of an error under its name. The caller holds r.mu.
func (r *Runner) add(step *store.Step) error {
	call := r.byName[step.Name]
	before := r.saved.List
	r.saved.List = slices.DeleteFunc(slices.Clone(before), func(old *store.Step) bool { return old == call.saved })
	r.saved.List = append(r.saved.List, step)
	size := proto.Size(r.saved)
	if size > maxBytes {
		r.shortenErrors()
		size = proto.Size(r.saved)
	}
	if size > maxBytes {
		r.saved.List = before
		return r.mistake(step.Name, "cannot be saved: with it, the steps have %d bytes, and at most %d are allowed; "+
			"store large results elsewhere, and return their IDs", size, maxBytes)
	}
	call.saved = step
	return nil
}

// shortenErrors makes room for further steps. The caller holds r.mu.
func (r *Runner) shortenErrors() {
	for _, step := range r.saved.List {
		if step.Error != nil {
			storederr.Shorten(step.Error)
		}
	}
}

// saveSteps changes the steps, and returns when they are on disk. It uses the context of the attempt, because
// a step's effect has happened, also if the context of its caller has ended.
func (r *Runner) saveSteps(change func() error) error {
	number, data, err := r.checkpointAfter(change)
	if err != nil {
		return err
	}
	if err := r.Node.Save(r.Attempt.Context, number, data); err != nil {
		return fmt.Errorf("saving steps: %w", err)
	}
	return nil
}

// checkpointAfter changes the steps, and returns a checkpoint with all of them. It numbers the checkpoint under the
// same lock, so a higher number always has the newer steps, and checkpoints may be committed in any order.
func (r *Runner) checkpointAfter(change func() error) (number uint64, data []byte, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := change(); err != nil {
		return 0, nil, err
	}
	data, err = store.EncodeSteps(r.saved)
	r.saves++
	return r.saves, data, err
}

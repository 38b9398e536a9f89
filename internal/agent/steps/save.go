package steps

import (
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/store"
)

// A save appends the changes of the steps to the execution's checkpoint. In doubt about what is on disk, it writes all
// steps instead. One save runs at a time, and the steps that end meanwhile share the next.

// maxStored bounds a checkpoint with the changes that later ones have replaced.
const maxStored = maxBytes + maxBytes/2

// A save is one write of the checkpoint.
type save struct {
	done chan struct{}
	err  error // set before done is closed
}

// saveStep adds a step to the others, and returns when they are on disk.
func (r *Runner) saveStep(step *store.Step) error {
	return r.saveSteps(func() error { return r.add(step) })
}

// saveSteps changes the steps, and returns when they are on disk. change runs under r.mu.
func (r *Runner) saveSteps(change func() error) error {
	r.mu.Lock()
	if err := change(); err != nil {
		r.mu.Unlock()
		return err
	}
	if shared := r.open; shared != nil {
		r.mu.Unlock()
		<-shared.done
		return shared.err
	}
	own := &save{done: make(chan struct{})}
	before := r.newest
	r.open = own
	r.newest = own
	r.mu.Unlock()

	if before != nil {
		<-before.done
	}
	err := r.write(own)
	if errors.Is(err, errs.ErrConflict) { // the checkpoint is another than the attempt has read, so it is replaced
		err = r.write(own)
	}
	if err != nil {
		own.err = fmt.Errorf("saving steps: %w", err)
	}
	close(own.done)
	return own.err
}

// write carries out a save. It uses the context of the attempt, because a step's effect has happened, also if the context
// of its caller has ended.
func (r *Runner) write(s *save) error {
	number, offset, data, err := r.encode(s)
	if err == nil {
		err = r.Node.Save(r.Attempt.Context, number, offset, data)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stored = offset + len(data)
	if err != nil { // it may have been stored, or may still be
		r.stored = 0
	}
	return err
}

// encode closes a save for further changes, and returns the arguments of Node.Save.
func (r *Runner) encode(s *save) (number uint64, offset int, data []byte, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open == s {
		r.open = nil
	}
	r.saves++
	changes := r.takeChanges()
	if r.stored > 0 {
		data, err = store.EncodeStepChanges(changes)
		if r.stored+len(data) <= maxStored {
			return r.saves, r.stored, data, err
		}
	}
	data, err = store.EncodeSteps(r.saved)
	return r.saves, 0, data, err
}

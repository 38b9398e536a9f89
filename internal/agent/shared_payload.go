package agent

import (
	"bytes"
	"sync/atomic"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/allowance"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A SharedPayload is the payload that an attempt has from its job or schedule, where an edit can change it. With its first
// checkpoint, the execution gets a copy, so that all its steps work on the same payload.
type SharedPayload struct {
	attempt *dispatch.Attempt // nil if there is nothing to keep
	isKept  atomic.Bool
}

// Watch notes the payload of an attempt whose handler has not begun.
func (p *SharedPayload) Watch(at *dispatch.Attempt) {
	if claim := allowance.ClaimOf(at); claim == nil || !claim.IsOwn {
		p.attempt = at
	}
}

// Exists reports whether the attempt has a shared payload. Its handler then needs a copy to write into, because after an
// edit only the attempt still has the original.
func (p *SharedPayload) Exists() bool { return p.attempt != nil }

// Command returns the command that has to precede a checkpoint at a feature level, nil if none has to.
func (p *SharedPayload) Command(level uint32) *raftfsm.Command {
	if !p.Exists() || p.isKept.Load() || level < raftfsm.Level8 {
		return nil
	}
	job, exec, _ := store.SplitID(p.attempt.ID)
	body := &raftfsm.KeepPayload{Job: job, Execution: exec, Token: p.attempt.Token, Payload: p.attempt.Payload}
	return &raftfsm.Command{Body: &raftfsm.Command_KeepPayload{KeepPayload: body}}
}

// NoteKept notes that the command is committed.
func (p *SharedPayload) NoteKept() { p.isKept.Store(true) }

// EditedPayload returns the command that gives an attempt after a failure the payload of an edit, in place of its
// execution's copy. It returns nil if the attempt goes on with that copy.
func (a *Agent) EditedPayload(at *dispatch.Attempt) (*raftfsm.KeepPayload, error) {
	if !at.Tag.(*attemptState).mayRenew {
		return nil, nil
	}
	job, exec, _ := store.SplitID(at.ID)
	var renewed *store.Payload
	err := a.node.Store().View(func(r *store.Reader) error {
		x, err := r.Execution(job, exec)
		if x != nil {
			renewed, err = r.RenewedPayload(job, exec, x)
		}
		return err
	})
	if renewed == nil || bytes.Equal(renewed.Data, at.Payload) {
		return nil, err
	}
	return &raftfsm.KeepPayload{Job: job, Execution: exec, Token: at.Token, Payload: renewed.Data, Replace: true}, nil
}

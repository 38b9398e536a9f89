package agent

import (
	"bytes"
	"hash/maphash"
	"sync/atomic"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/base/payloadmem"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A SharedPayload is the payload that an attempt has from its job or schedule, where an edit can change it. With its first
// checkpoint, the execution gets a copy, so that all its steps work on the same payload.
type SharedPayload struct {
	attempt *dispatch.Attempt // nil if there is nothing to keep
	sum     uint64
	isKept  atomic.Bool
}

var payloadSeed = maphash.MakeSeed()

// Watch notes the payload of an attempt whose handler has not begun.
func (p *SharedPayload) Watch(at *dispatch.Attempt) {
	if claim := payloadmem.ClaimOf(at); claim == nil || !claim.IsOwn {
		p.attempt = at
		p.sum = maphash.Bytes(payloadSeed, at.Payload)
	}
}

// NeedsCopy reports whether the handler, which may write into its payload, must get a copy of the attempt's. A large
// payload is loaded for this attempt alone, and its claim has no room for another copy.
func (p *SharedPayload) NeedsCopy() bool {
	return p.attempt != nil && len(p.attempt.Payload) <= payloadmem.Small
}

// Command returns the command that has to precede a checkpoint, nil if none has to.
func (p *SharedPayload) Command() *raftfsm.Command {
	if p.attempt == nil || p.isKept.Load() {
		return nil
	}
	payload, ok := p.original()
	if !ok {
		return nil
	}
	job, exec, _ := store.SplitID(p.attempt.ID)
	body := &raftfsm.KeepPayload{Job: job, Execution: exec, Token: p.attempt.Token, Payload: payload}
	return &raftfsm.Command{Body: &raftfsm.Command_KeepPayload{KeepPayload: body}}
}

// original returns the payload with which the attempt has started. That is gone if the handler has written into it, and an
// edit has replaced the stored one. Keeping the edited one would pair it with the previous success of the old schedule.
func (p *SharedPayload) original() (payload []byte, ok bool) {
	if maphash.Bytes(payloadSeed, p.attempt.Payload) == p.sum {
		return p.attempt.Payload, true
	}
	payload, err := payloadmem.ClaimOf(p.attempt).Load()
	return payload, err == nil && maphash.Bytes(payloadSeed, payload) == p.sum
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

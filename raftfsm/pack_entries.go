package raftfsm

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
)

// request has the commands of one caller for one entry. The caller encodes them, so it may change
// its own memory afterwards.
type request struct {
	ctx          context.Context
	body         []byte
	commands     []*Command // those in body, if the request may be deferred
	commandCount int        // commands in body
	weight       int        // how many records they may write (command.Weight)
	state        atomic.Int32
	mayBeInLog   atomic.Bool // proposed at least once, with unknown outcome
	done         chan answer
	began        time.Time               // when it was queued or deferred
	attempt      atomic.Pointer[attempt] // the newest attempt to forward it; nil if there was none
	// cancelIfLate ends ctx if this leader may not propose the request any more. It is nil for this node's own.
	cancelIfLate func()
}

// isWanted reports whether the caller still waits, on this node or on another.
func (r *request) isWanted() bool {
	if r.cancelIfLate != nil {
		r.cancelIfLate()
	}
	return r.ctx.Err() == nil
}

func allWanted(batch []*request) bool {
	return !slices.ContainsFunc(batch, func(r *request) bool { return !r.isWanted() })
}

type answer struct {
	results []*Result
	err     error
}

const (
	requestWaits int32 = iota
	requestTaken
	requestDropped
)

// splitIntoRequests encodes commands, and puts them into requests that each fit into one log entry.
func splitIntoRequests(cmds []*Command) ([]*request, error) {
	var out []*request
	var cur *request
	buffer := make([]byte, 0, 160) // enough for most commands without a payload
	for i, c := range cmds {
		if c == nil || c.Body == nil {
			return nil, fmt.Errorf("command %d has no body", i)
		}
		body, err := command.Append(buffer[:0], c)
		if err != nil {
			return nil, fmt.Errorf("command %d: %w", i, err)
		}
		buffer = body
		weight := command.Weight(c, len(body)) // how many records it may write
		if len(body) > command.MaxBytesOf(c) || weight > command.MaxWeight {
			return nil, fmt.Errorf("%w: command %d (%T) has %d bytes of at most %d, and touches up to %d cells of at most %d: split it",
				ErrTooLarge, i, c.Body, len(body), command.MaxBytesOf(c), weight, command.MaxWeight)
		}
		if len(cmds) == 1 { // no other command needs the buffer, which saves a copy
			return []*request{{done: make(chan answer, 1), body: body, commandCount: 1, weight: weight}}, nil
		}
		if cur == nil || len(cur.body)+len(body) > command.MaxBytes || cur.weight+weight > command.MaxWeight {
			expected := min(len(cmds)-i, command.MaxWeight/weight) * len(body) // if the next commands are like this one
			capacity := min(expected+expected/8, command.MaxBytes)             // with a margin, to avoid a reallocation
			cur = &request{done: make(chan answer, 1), body: make([]byte, 0, capacity)}
			out = append(out, cur)
		}
		cur.body = append(cur.body, body...)
		cur.commandCount++
		cur.weight += weight
	}
	return out, nil
}

// pack makes the next batch. It waits for a request, or until the deferred requests are due. The batch has the
// deferred requests first, and then as many waiting requests as fit into one log entry. It may be empty. pack
// returns false when the proposer closes.
func (p *proposer) pack() ([]*request, bool) {
	select {
	case p.packing <- struct{}{}: // a lock: one goroutine packs at a time
	case <-p.closing:
		return nil, false
	}
	defer func() { <-p.packing }()
	r := p.leftOver // it did not fit into the previous batch
	p.leftOver = nil
	if r == nil {
		select {
		case r = <-p.queue:
			p.freeRoomOf(r)
			runtime.Gosched() // lets callers that are about to propose share the entry
		case <-p.deferred.due:
		case <-p.closing:
			return nil, false
		}
	}
	batch, size, weight := p.deferred.take() // weight: records that it may write
	for {
		switch {
		case r == nil:
		case len(batch) > 0 && (size+len(r.body) > command.MaxBytes || weight+r.weight > command.MaxWeight):
			p.leftOver = r
			return batch, true
		case r.claim(): // skips requests whose callers no longer wait
			batch = append(batch, r)
			size += len(r.body)
			weight += r.weight
		}
		select {
		case r = <-p.queue:
			p.freeRoomOf(r)
		default:
			return batch, true
		}
	}
}

// claim reserves the request for an entry. It returns false if the caller no longer waits.
func (r *request) claim() bool {
	if !r.isWanted() {
		r.state.CompareAndSwap(requestWaits, requestDropped)
	}
	return r.state.CompareAndSwap(requestWaits, requestTaken)
}

// giveUp is called when the caller stops waiting. If nobody has begun to commit the request, it
// will certainly not be applied. Otherwise the outcome is uncertain, unless the answer is there.
func (r *request) giveUp(cause error) ([]*Result, error) {
	if r.state.CompareAndSwap(requestWaits, requestDropped) {
		return nil, cause
	}
	select {
	case a := <-r.done:
		return a.results, a.err
	default:
		if r.state.Load() == requestDropped { // the proposer saw the ended context first, and skipped it
			return nil, cause
		}
		return nil, uncertain(cause)
	}
}

// stillWanted drops the requests whose callers no longer wait.
func stillWanted(batch []*request) []*request {
	kept := batch[:0]
	for _, r := range batch {
		if r.isWanted() {
			kept = append(kept, r)
		}
	}
	return kept
}

// markUncertain notes that a batch may be in the log, so that a later error says ErrUncertain.
func markUncertain(batch []*request) {
	for _, r := range batch {
		r.mayBeInLog.Store(true)
	}
}

// deliver hands each request its share of the entry's results.
func deliver(batch []*request, results []*Result) {
	for _, r := range batch {
		r.done <- answer{results: results[:r.commandCount:r.commandCount]}
		results = results[r.commandCount:]
	}
}

// refuse answers a whole batch with an error.
func refuse(batch []*request, err error) {
	for _, r := range batch {
		if r.mayBeInLog.Load() {
			r.done <- answer{err: uncertain(err)}
		} else {
			r.done <- answer{err: err}
		}
	}
}

package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// This file has the sender's side of a permit (rpc_permit.go): for how long it grants one, and when that has surely
// ended.

const (
	// permitUsual is for how long a permit is valid, unless the nodes are slow.
	permitUsual = 2500 * time.Millisecond
	// lateBound is how long a permit may outlast a call whose context has ended. The comment of chronos.ErrUncertain
	// states it.
	lateBound = 3 * time.Second
	// The clocks of two nodes may differ in speed by one part in driftParts, a hundred times what NTP allows.
	driftParts = 20
	// readingLasts is for how long a node counts on from a reading of the leader's stopwatch. By then, the allowance
	// for drift has shortened its permits by a second.
	readingLasts = driftParts * time.Second
)

// errWithdrawn means that a request was not sent or proposed, because one of its callers has stopped waiting.
var errWithdrawn = errors.New("a caller has stopped waiting")

// leaderReading is what a leader's stopwatch has shown at a time before the answer arrived.
type leaderReading struct {
	leader  raft.ServerID
	shows   leaderTime
	arrived time.Time
	isOlder bool // the leader runs the previous release, which knows no permits and does not tell its time
}

// earliestAt returns the least that the leader's stopwatch shows at a time of this node.
func (r *leaderReading) earliestAt(at time.Time) leaderTime {
	passed := at.Sub(r.arrived)
	return leaderTime{r.shows.term, r.shows.elapsed + passed - passed/driftParts}
}

// An attempt is one try to let the leader carry out a request.
type attempt struct {
	request, number uint64
	isWanted        func() bool // reports whether all callers still wait
	leaderlessSince time.Time   // since when the callers have waited for a leader in vain; zero if they have not

	mu         sync.Mutex
	earlierEnd time.Time // by when the permits of the earlier attempts have surely ended
	end        time.Time // the same for its own; zero if the leader is done with it, or never gets it
	isOver     bool
	tooShort   int // how many permits of this attempt and the earlier ones have ended although the callers waited
}

// next returns the attempt that follows a, or the first one if a is nil.
func (a *attempt) next(isWanted func() bool) *attempt {
	if a == nil {
		return &attempt{request: rand.Uint64(), isWanted: isWanted}
	}
	return &attempt{request: a.request, number: a.number + 1, isWanted: isWanted, tooShort: a.tooShort, earlierEnd: a.lastEnd()}
}

// grant returns a permit for the next moments, unless a caller has stopped waiting. A permit is longer if an answer
// may take longer (roundTrip), and if the leader has found earlier ones too short.
func (a *attempt) grant(reading *leaderReading, roundTrip time.Duration) (permit, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	length := min(max(permitUsual, roundTrip)<<min(a.tooShort, 5), permitMax)
	now := time.Now() // before the check, or a process that freezes in between would grant a permit too late
	if a.isOver || !a.isWanted() {
		return permit{}, errWithdrawn
	}
	a.end = later(a.end, now.Add(length+length/(driftParts-1)))
	until := reading.earliestAt(now)
	until.elapsed += length
	return permit{until, a.request, a.number}, nil
}

// finish ends the extensions. mayArrive says whether the leader may still act on the attempt.
func (a *attempt) finish(mayArrive bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.isOver = true
	if !mayArrive {
		a.end = time.Time{}
	}
}

// noteLate notes that the leader has refused the attempt as late.
func (a *attempt) noteLate() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.isWanted() {
		a.tooShort++
	}
}

func (a *attempt) lastEnd() time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return later(a.earlierEnd, a.end)
}

// failAfterPermits returns err when no leader can act on this attempt or an earlier one any more. If ctx ends, it
// returns up to lateBound sooner, and the error says so. a may be nil.
func (a *attempt) failAfterPermits(ctx context.Context, err error) error {
	for a != nil {
		left := time.Until(a.lastEnd())
		if left <= 0 {
			break
		}
		if cause := context.Cause(ctx); cause != nil && left <= lateBound {
			if !errors.Is(err, cause) {
				err = fmt.Errorf("%w: %w", cause, err)
			}
			break
		}
		time.Sleep(min(left, leaderCheck)) // an answer of the leader can end the permit sooner
	}
	return err
}

package agent

import (
	"maps"
	"sync"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// This file keeps a node busy when its attempts are short. Without it, a slot would be idle after each attempt until
// the result is committed and the next item is assigned, which can take longer than the attempt.
//
// So with the results of short attempts, a node asks for the job's next items in advance. They wait on the node until a
// slot is free (on standby), and the node gives them back if their turn does not come soon. One goroutine does both,
// between two commits. So no further attempts are on their way that could overtake those which it gives back.

const (
	// standbyCommits is for how many commits the attempts on standby last. A result waits for the commit before its
	// own, and some take longer than others.
	standbyCommits = 10
	standbyForMax  = 100 * time.Millisecond
	// standbyWaitMax is how long an attempt stays on standby.
	standbyWaitMax = 250 * time.Millisecond
	// An attempt is short if it takes at most shortMax, and at most as long as shortCommits commits.
	shortMax     = 200 * time.Millisecond
	shortCommits = 200
)

// askForStandbys adds the request to the results of short attempts. A failure asks for nothing, so that a node which
// fails each attempt at once does not get all the work.
func (r *results) askForStandbys(batch []*raftfsm.Command) {
	if r.a.node.HoldsResults() {
		return
	}
	for _, c := range batch {
		f := c.GetFinish()
		if f.GetStatus() != store.Status_STATUS_SUCCEEDED {
			continue
		}
		if time.Duration(f.Ended-f.Started) <= min(shortCommits*r.commitTakes, shortMax) {
			f.StandbyFor = int64(min(standbyCommits*r.commitTakes, standbyForMax))
		}
	}
}

// noteCommit updates the moving average of the time that a batch of results takes.
func (r *results) noteCommit(took time.Duration) {
	r.commitTakes += (min(took, standbyForMax) - r.commitTakes) / 8
}

// returnOverdueStandbys gives back all attempts on standby of the jobs that have an overdue one, and reports whether
// there were any.
func (a *Agent) returnOverdueStandbys() bool {
	overdue := a.standbys.takeOverdue()
	for _, at := range overdue {
		if a.dispatcher.Recall(at.ID, at.Token) {
			a.requeue(at)
		}
	}
	return len(overdue) > 0
}

// standbys knows until when attempts may stay on standby.
type standbys struct {
	mu    sync.Mutex
	byJob map[string][]*dispatch.Attempt // oldest first; none is empty
}

// standbyEnd returns when an attempt on standby is overdue. standbys.mu guards it.
func standbyEnd(at *dispatch.Attempt) *time.Time { return &at.Tag.(*attemptState).standbyEnd }

// add notes those of some new attempts that are on standby, and reports whether there are any.
func (s *standbys) add(attempts []*dispatch.Attempt) (added bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	until := time.Now().Add(standbyWaitMax)
	for _, at := range attempts {
		if at.Slots > 0 {
			s.byJob[at.Job] = append(s.byJob[at.Job], at)
			*standbyEnd(at) = until
			added = true
		}
	}
	return added
}

// tryStart reports whether an attempt may start, and then forgets it and those before it. None may once the first of its
// job is overdue: a node that cannot commit may not have heard of a pause either.
func (s *standbys) tryStart(at *dispatch.Attempt) bool {
	if at.Slots == 0 {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	line := s.byJob[at.Job]
	if now := time.Now(); !now.Before(*standbyEnd(at)) || (len(line) > 0 && !now.Before(*standbyEnd(line[0]))) {
		return false
	}
	for len(line) > 0 && line[0].Token <= at.Token {
		line[0] = nil
		line = line[1:]
	}
	s.byJob[at.Job] = line
	if len(line) == 0 {
		delete(s.byJob, at.Job)
	}
	return true
}

// takeOverdue removes and returns all attempts of the jobs whose first has waited too long.
func (s *standbys) takeOverdue() (overdue []*dispatch.Attempt) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(s.byJob, func(_ string, line []*dispatch.Attempt) bool {
		if now.Before(*standbyEnd(line[0])) {
			return false
		}
		for _, at := range line {
			*standbyEnd(at) = now
		}
		overdue = append(overdue, line...)
		return true
	})
	return overdue
}

// nextOverdue returns a channel that delivers when an attempt is overdue, or nil if none is on standby.
func (s *standbys) nextOverdue() <-chan time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.byJob) == 0 {
		return nil
	}
	wait := standbyWaitMax
	for _, line := range s.byJob {
		wait = min(wait, time.Until(*standbyEnd(line[0])))
	}
	return time.After(wait)
}

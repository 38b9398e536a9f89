package planner

import (
	"context"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// shortenWaits is for a clock that ran ahead and was set back. Delayed attempts and start deadlines from
// that period are now too far away: a retry after 10 s might wait an hour. It computes earlier times for
// them, which the planner keeps in memory. The stored times do not change.
func (p *Planner) shortenWaits(setBack *clockSetBack, now int64) error {
	future := now + clockSlack
	deadlines := map[store.DueEntry]int64{}
	anyCreatedByFastClock := false
	err := p.cfg.View(func(r *store.Reader) (err error) {
		if anyCreatedByFastClock, err = anyActiveCreatedAfter(r, future); err == nil && !anyCreatedByFastClock {
			err = eachQueuedAfter(r, future, func(store.WaitingEntry) bool {
				anyCreatedByFastClock = true
				return false
			})
		}
		if err != nil {
			return err
		}
		return waitsBegunAfter(r, future, func(e store.DueEntry, began int64) {
			correctedEnd := setBack.correctWaitEnd(began, e.At, now)
			if e.Kind == store.DueDeadline {
				deadlines[e] = correctedEnd
			} else if alreadyRescheduled := p.agenda.isPutAside(e); !alreadyRescheduled {
				p.agenda.revisitAt(task{DueEntry: e}, correctedEnd) // the attempt is planned then, before its stored time
			}
		})
	})
	searchAgain := anyCreatedByFastClock || err != nil // such executions may begin further waits
	p.clock.setCorrectedDeadlines(deadlines, searchAgain)
	p.wakeUp()
	return err
}

// shortenWaitsIfLogIsAhead corrects delayed attempts and start deadlines if the Raft log has times in the
// future. Such times suggest that a clock ran ahead. If it was ahead by an hour, a retry after 10 s would
// otherwise wait an hour too long.
func (p *Planner) shortenWaitsIfLogIsAhead() {
	now := p.now()
	setBack, _, err := p.inferSetBackFromLog(now)
	if err == nil && setBack != nil {
		err = p.shortenWaits(setBack, now)
	}
	if err != nil {
		p.logRetry(err)
	}
}

// waitsBegunAfter calls fn for each due entry with which an execution waits for its next attempt (DueReady)
// or its deadline, or a list of children or a call for further work, if that wait began after the given time.
func waitsBegunAfter(r *store.Reader, after int64, fn func(e store.DueEntry, began int64)) error {
	return r.Due(after, func(e store.DueEntry) (more bool, _ error) {
		if e.Kind == store.DueChildren || e.Kind == store.DueCall {
			fn(e, e.At)
		}
		if e.Kind != store.DueReady && e.Kind != store.DueDeadline {
			return true, nil
		}
		x, err := r.Execution(e.Job, e.Exec)
		if err != nil || x == nil {
			return true, err
		}
		if began := waitingSince(x, e.Kind); began > after {
			fn(e, began)
		}
		return true, nil
	})
}

// correctWaitEnd returns when a wait, such as for a retry, ends after the clock was set back. start and
// end are its times by the clock that ran ahead. The end moves back as far as the clock did, but lies
// between now and one whole wait from now.
func (b *clockSetBack) correctWaitEnd(start, end, now int64) int64 {
	corrected := max(end-b.amount, now)
	wholeWait := max(end-start, 0)
	return min(corrected, now+wholeWait)
}

// anyActiveCreatedAfter reports whether an active execution of any job was created after a time.
func anyActiveCreatedAfter(r *store.Reader, after int64) (found bool, err error) {
	err = r.Active("", "", "", func(job, exec string, _ *store.Active) (bool, error) {
		x, err := r.Execution(job, exec)
		found = x.GetCreatedAt() > after
		return !found, err
	})
	return found, err
}

// waitingSince returns when an execution began to wait for its deadline or its next attempt.
func waitingSince(x *store.Execution, kind store.DueKind) int64 {
	if kind == store.DueDeadline {
		return x.ReadyAt
	}
	if n := len(x.History); n > 0 {
		return max(x.History[n-1].Ended, x.TurnedAwayAt)
	}
	return x.CreatedAt
}

// setCorrectedDeadlines replaces the in-memory corrections of start deadlines that a fast clock has stored,
// such as 12:05 for a stored 13:05. A deadline that is corrected again never moves later, or it might never
// pass. searchAgain asks the next periodic check to search the store for more of them.
func (c *clock) setCorrectedDeadlines(corrected map[store.DueEntry]int64, searchAgain bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for deadline, at := range corrected {
		if previous, ok := c.correctedDeadlines[deadline]; ok {
			corrected[deadline] = min(at, previous)
		}
	}
	c.correctedDeadlines = corrected
	c.searchAgain = searchAgain
}

// takePassedDeadlines removes and returns the start deadlines whose corrected time has passed, such as 12:05
// where a fast clock has stored 13:05. searchAgain means that the store may have more to correct.
func (c *clock) takePassedDeadlines(now int64) (passed []store.DueEntry, searchAgain bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for deadline, correctedAt := range c.correctedDeadlines {
		if correctedAt < now {
			passed = append(passed, deadline)
			delete(c.correctedDeadlines, deadline)
		}
	}
	return passed, c.searchAgain
}

// checkCorrectedDeadlines returns the commands that end executions which have not started by their corrected
// deadline: 12:05, say, where a fast clock has stored 13:05.
func (p *Planner) checkCorrectedDeadlines() (out []*raftfsm.Command) {
	now := p.now()
	passed, searchAgain := p.clock.takePassedDeadlines(now)
	for _, stored := range passed {
		out = append(out, deadlinePassedCommand(stored, now))
	}
	if searchAgain { // executions from the time of the fast clock may have stored further wrong times
		p.shortenWaitsIfLogIsAhead()
	}
	return out
}

// deadlinePassedCommand returns the command that ends an execution which has not started by its deadline.
func deadlinePassedCommand(deadline store.DueEntry, commandTime int64) *raftfsm.Command {
	return &raftfsm.Command{Now: commandTime, Body: &raftfsm.Command_Ready{Ready: &raftfsm.Ready{
		Job: deadline.Job, Execution: deadline.Exec, ReadyAt: deadline.At, Deadline: true,
	}}}
}

// recheckRates has the rate limits of concurrency keys checked now if their next check is far ahead.
// That happens after a wrong clock was set back, and their executions would wait for all that time.
func (p *Planner) recheckRates(ctx context.Context, now int64) error {
	var work []*raftfsm.Command
	for from := ""; ; {
		work = work[:0]
		err := p.cfg.View(func(r *store.Reader) error {
			// Places is the state of one concurrency key. At CheckAt, its rate limit may let more executions start.
			return r.ConcurrencyKeys(from, func(key string, keyState *store.Places) (bool, error) {
				from = key + "\x00" // the next batch begins after this key
				if keyState.CheckAt > now+clockSlack {
					work = append(work, &raftfsm.Command{Now: now, Body: &raftfsm.Command_CheckRate{CheckRate: &raftfsm.CheckRate{Key: key, At: keyState.CheckAt}}})
				}
				return len(work) < batchMax, nil
			})
		})
		if err != nil || len(work) == 0 {
			return err
		}
		if _, err := p.cfg.Propose(ctx, work); err != nil {
			return err
		}
	}
}

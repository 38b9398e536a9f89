// Package history finds out how much of a state is history that can be shed, and makes the commands that shed it.
//
// History is the events, and the successes that nothing needs any more, unless the program has set a retention for them.
// The largest job sheds first, down to the size of the next. It begins with the details (outputs and logs) of its oldest
// successes, and goes on with their records.
package history

import (
	"context"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A Survey says what the bytes of a state are for. Its sizes are estimates.
type Survey struct {
	Bytes   int64 // of history
	Largest Usage // of the job with the most bytes that are no history

	jobs   []*jobHistory
	events int64
	now    int64
}

// A Part is a reason for which a job keeps bytes.
type Part uint8

// The parts of a job.
const (
	Due       Part = iota // unfinished executions that could run
	Delayed               // those that wait for a time
	Failed                // executions that a redrive takes by default
	Ended                 // all other executions, and bare keys
	Versions              // of its definition
	Schedules             // of its groups, with their last results
	parts
)

// Usage is what a job keeps besides its history.
type Usage struct {
	Job          string
	Paused       bool
	MayExpire    bool // the job has Expires
	HasRetention bool // the program has set one
	Parts        [parts]int64
}

// Bytes returns the sum of the parts.
func (u Usage) Bytes() (sum int64) {
	for _, bytes := range u.Parts {
		sum += bytes
	}
	return sum
}

// Main returns the largest part.
func (u Usage) Main() Part { return Part(slices.Index(u.Parts[:], slices.Max(u.Parts[:]))) }

// jobHistory is what one job can shed.
type jobHistory struct {
	id string
	size
	isKept bool            // all of it
	needed map[string]bool // as previous successes
}

// Take reads a whole state. With keepAll, nothing counts as history.
func Take(ctx context.Context, r *store.Reader, now int64, keepAll bool) (*Survey, error) {
	r.InOrder()
	s := &Survey{now: now}
	err := r.Jobs("", func(id string, decode func() (*store.Job, error)) (bool, error) {
		job, err := decode()
		if err != nil {
			return false, err
		}
		return true, s.addJob(ctx, r, id, job, keepAll)
	})
	if err != nil || keepAll {
		return s, err
	}
	err = r.Events(0, func(_ uint64, rec *store.Events) (bool, error) {
		s.events += sizeOfEvents(rec)
		return true, ctx.Err()
	})
	s.Bytes += s.events
	return s, err
}

func (s *Survey) addJob(ctx context.Context, r *store.Reader, id string, job *store.Job, keepAll bool) error {
	st, err := r.Schedule(id)
	if st == nil {
		return err
	}
	h := &jobHistory{id: id, isKept: keepAll || command.HasOwnRetention(job), needed: map[string]bool{}}
	for _, exec := range store.LastingSuccesses(st) {
		h.needed[exec] = !job.Deleted
	}
	u, err := usageBesideLedger(r, id, job, st)
	u.HasRetention = keepAll || command.HasOwnRetention(job)
	if err == nil && st.Rows > 0 {
		err = s.addLedger(ctx, r, h, &u)
	}
	if h.total() > 0 {
		s.jobs = append(s.jobs, h)
		s.Bytes += h.total()
	}
	if u.Bytes() > s.Largest.Bytes() {
		s.Largest = u
	}
	return err
}

// addLedger adds each execution of a job to its history or to its usage.
func (s *Survey) addLedger(ctx context.Context, r *store.Reader, h *jobHistory, u *Usage) error {
	lastSuccess := map[string]string{} // by node
	err := r.Executions(h.id, "", func(exec string, x *store.Execution) (bool, error) {
		one, err := sizeOf(r, h.id, exec, x)
		if err != nil {
			return false, err
		}
		switch {
		case x.Status == store.Status_STATUS_SUCCEEDED:
			lastSuccess[x.Target] = exec
		case x.Status == store.Status_STATUS_PENDING && x.Wait != store.Wait_WAIT_TRIGGER:
			h.needed[x.PreviousSuccessUpTo] = true
			h.needed[lastSuccess[x.Target]] = true // which it gets if that is not fixed yet
		case partOf(x) == Failed: // its redrive continues from there
			h.needed[x.PreviousSuccessUpTo] = true
		}
		if s.mayShed(h, exec, x) {
			h.add(one, 1)
			u.Parts[Ended] += one.rest
		} else {
			u.Parts[partOf(x)] += one.total() + one.rest
		}
		return true, ctx.Err()
	})
	if err != nil {
		return err
	}
	return s.keepNeeded(r, h, u)
}

// keepNeeded moves the previous successes from a job's history to its usage. They are known only after the scan.
func (s *Survey) keepNeeded(r *store.Reader, h *jobHistory, u *Usage) error {
	for exec, isNeeded := range h.needed {
		x, err := r.Execution(h.id, exec)
		if err != nil {
			return err
		}
		if x == nil || !isNeeded || !s.mayShed(h, exec, x) {
			delete(h.needed, exec)
			continue
		}
		one, err := sizeOf(r, h.id, exec, x)
		if err != nil {
			return err
		}
		h.add(one, -1)
		u.Parts[Ended] += one.total()
	}
	return nil
}

// mayShed reports whether an execution is history, unless it is in h.needed. One that has ended since the survey is
// not, because the survey does not know who needs it.
func (s *Survey) mayShed(h *jobHistory, exec string, x *store.Execution) bool {
	return command.MayShed(x, s.now) && x.EndedAt <= s.now && !h.isKept
}

func partOf(x *store.Execution) Part {
	switch {
	case x.Wait == store.Wait_WAIT_TRIGGER, x.Sleeping:
		return Delayed
	case x.Status == store.Status_STATUS_PENDING:
		return Due
	case x.KeptForGroup:
		return Schedules
	case x.Dismissed, x.Superseded:
		return Ended
	case x.Status == store.Status_STATUS_FAILED, x.Status == store.Status_STATUS_TIMED_OUT, x.Status == store.Status_STATUS_LOST:
		return Failed
	}
	return Ended
}

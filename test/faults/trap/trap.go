// Package trap stops the state machine of a test's child process while it fires a crowd: many jobs that are due
// together. The test can then break the process at that point, however slow the computer is. Handlers, flushes
// and the log go on meanwhile.
package trap

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Prefix begins the IDs of the crowd's jobs, which have the same schedule.
const Prefix = "crowd/"

// JobID returns the ID of a job of the crowd.
func JobID(i int) string { return fmt.Sprintf("%s%06d", Prefix, i) }

// Period returns the time between the due times of a crowd: a second for every 2,000 jobs. If the computer
// needs longer to run the crowd, it returns needs, up to 30 seconds.
func Period(jobs int, needs time.Duration) time.Duration {
	const longest = 30 * time.Second
	return max(time.Duration(jobs)*time.Second/2_000, min(needs, longest)).Round(100 * time.Millisecond)
}

// Aim says where the state machine stops.
type Aim struct {
	// Jobs is how many jobs the state machine must have fired for the due time for which the other jobs still wait.
	Jobs int
}

// Census describes the state at which the state machine has stopped.
type Census struct {
	Waiting, Passed int // jobs that have the crowd's earliest next due time, and jobs with a later one

	// Witness is the job that fires last among those that wait with a packed due time. Due is its next due time. Log entries in flight may still fire it. So a fault
	// has hit the middle of the crowd only if the witness's record for Due was created after the fault.
	Witness string
	Due     int64
}

// Trap stops the state machine of one scheduler. The zero value is ready for Install.
type Trap struct{ armed atomic.Pointer[armed] }

type armed struct {
	Aim
	node   *raftfsm.Node
	fired  map[string]bool // the jobs that have fired; only the state machine's goroutine uses it
	caught chan catch
}

type catch struct {
	census Census
	err    error
}

// Install lets the trap see each log entry that a node applies.
func (t *Trap) Install(c *raftfsm.Config) {
	next := c.OnApply
	c.OnApply = func(e *raftfsm.Effects) {
		if a := t.armed.Load(); a != nil {
			found, ends := a.look(e)
			if ends && t.armed.CompareAndSwap(a, nil) {
				a.caught <- found
				if found.err == nil {
					select {} // the test kills this process
				}
			}
		}
		next(e)
	}
}

// Spring arms the trap, and waits until the state machine has stopped for good. If Spring returns an error, the
// state machine keeps running.
func (t *Trap) Spring(ctx context.Context, s *chronos.Scheduler, aim Aim) (Census, error) {
	a := &armed{Aim: aim, node: nodeOf(s), fired: map[string]bool{}, caught: make(chan catch, 1)}
	t.armed.Store(a)
	context.AfterFunc(ctx, func() {
		if t.armed.CompareAndSwap(a, nil) {
			a.caught <- catch{err: context.Cause(ctx)}
		}
	})
	found := <-a.caught
	return found.census, found.err
}

// nodeOf returns the node of a scheduler. The public API does not tell in which form a record is.
func nodeOf(s *chronos.Scheduler) *raftfsm.Node {
	return (*raftfsm.Node)(reflect.ValueOf(s).Elem().FieldByName("node").UnsafePointer())
}

// look checks the state after an applied log entry. ends reports whether the aim is reached or an error has
// occurred.
func (a *armed) look(e *raftfsm.Effects) (found catch, ends bool) {
	if !a.node.IsLeader() {
		return catch{err: errors.New("the node does not lead")}, true
	}
	firesCrowd := false
	for _, d := range e.DueEntries {
		if d.Entry.Kind == store.DueTick && strings.HasPrefix(d.Entry.Job, Prefix) {
			a.fired[d.Entry.Job], firesCrowd = true, true
		}
	}
	if !firesCrowd || len(a.fired) < a.Jobs {
		return catch{}, false
	}
	c := &found.census
	found.err = a.node.Store().View(func(r *store.Reader) error { return a.count(r, c) })
	return found, found.err != nil || (c.Passed >= a.Jobs && c.Witness != "")
}

// count fills in a census.
func (a *armed) count(r *store.Reader, c *Census) error {
	jobs, earliest := 0, int64(0)
	err := r.Jobs(Prefix, func(id string, _ func() (*store.Job, error)) (bool, error) {
		if !strings.HasPrefix(id, Prefix) {
			return false, nil
		}
		s, err := r.Schedule(id)
		if err != nil {
			return false, err
		}
		jobs++
		if jobs == 1 || s.NextDue < earliest {
			earliest, c.Waiting = s.NextDue, 0
		}
		if s.NextDue == earliest {
			c.Waiting++
		}
		if s.NextDueIsPacked && s.NextDue == earliest {
			c.Witness, c.Due = id, s.NextDue
		}
		return true, nil
	})
	c.Passed = jobs - c.Waiting
	if c.Due != earliest {
		c.Witness = ""
	}
	return err
}

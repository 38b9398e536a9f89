package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

// Workflows that wait: for signals (signals.go), and for children (children.go). The payload of each is its name. All that
// it does follows from the name and the seed, so handlers, callers and the checker agree without asking each other.

const (
	waiterJob = "workflows/waiter"
	parentJob = "workflows/parent"
	childJob  = "workflows/child" // has the children of its own items, too
)

var workflowJobs = []string{waiterJob, parentJob, childJob}

// waitResult is what an attempt has got from Await or AwaitAll.
type waitResult struct {
	exec, workflow string
	at             int64

	signal, value string // the value is the ID of the call that has sent it, or timedOut

	redrive string // the ID of the call that has last redriven a parent
	ended   chronos.Children
}

// workflowLog is what the simulation notes of workflows. The lock of the log guards it.
type workflowLog struct {
	began    map[signalRef]int64 // when Await was first called
	sent     map[signalRef][]*call
	canceled map[string]bool // executions whose cancel was acknowledged
	received []waitResult
	counted  []waitResult

	// At the end.
	records  []chronos.Execution
	children map[string][]string // by parent, as Query.AwaitedBy lists them
}

func newWorkflowLog() workflowLog {
	return workflowLog{began: map[signalRef]int64{}, sent: map[signalRef][]*call{}, canceled: map[string]bool{}, children: map[string][]string{}}
}

// defineWorkflows defines the jobs, because only a defined job has AwaitAll.
func (p *proc) defineWorkflows() {
	job := func(id string) chronos.Job {
		unit := p.w.profile.Unit
		return chronos.Job{ID: id, Parallel: 3, Retry: chronos.Retry{MaxAttempts: 100, Initial: unit / 4, Max: unit}}
	}
	p.waiters = chronos.Define(p.scheduler, job(waiterJob), p.handleWaiter)
	p.children.Store(chronos.Define(p.scheduler, job(childJob), p.handleRelative))
	chronos.Define(p.scheduler, job(parentJob), p.handleRelative)
}

// linger has an execution go through its waits again, after a sleep and sometimes after a failure.
func (p *proc) linger(ctx context.Context, x chronos.Execution, name string) error {
	r := random(p.w.seed, "lingers", name, x.Attempt)
	if err := chronos.Sleep(ctx, "linger", randomDuration(r, 1, 2*p.w.profile.Unit)); err != nil {
		return err
	}
	if r.IntN(6) == 0 {
		return errWork
	}
	return nil
}

// noteResult appends the result of a wait to a list of the log.
func (p *proc) noteResult(list *[]waitResult, x chronos.Execution, result waitResult, text string) {
	l := p.w.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if p.killed() {
		return
	}
	result.exec, result.at = x.ID, now()
	l.note(p.name, x.Job, "wait  %s (%s) attempt %d token %d: %s", x.ID, result.workflow, x.Attempt, x.FencingToken, text)
	*list = append(*list, result)
}

// runWorkflows keeps enqueuing workflows. Each gets a caller of its own, who plays its surroundings.
func (c *caller) runWorkflows(job string, callsBetween int, play func(c *caller, name, exec string)) {
	for n := 0; c.waitLong(callsBetween); n++ {
		name := fmt.Sprint(strings.TrimPrefix(job, "workflows/"), "-", n)
		c.w.startCaller(func(c *caller) {
			logged := c.repeatUntilAnswered(func() *call {
				return c.call("enqueue", job, name, func(ctx context.Context, s *chronos.Scheduler, logged *call) (func(), error) {
					x, err := s.Trigger(ctx, job, chronos.TriggerRequest{Key: name, Payload: fmt.Appendf(nil, "%q", name)})
					return func() { logged.exec = x.ID }, err
				})
			})
			if logged != nil {
				play(c, name, logged.exec)
			}
		}, name)
	}
}

func (w *world) startWorkflowCallers() {
	w.startCaller(func(c *caller) { c.runWorkflows(waiterJob, 5, (*caller).playWaiter) }, "waiters")
	w.startCaller(func(c *caller) { c.runWorkflows(parentJob, 7, (*caller).playParent) }, "parents")
}

// repeatUntilAnswered repeats a call until it succeeds or gets ErrConflict. It returns nil once the simulation has ended.
func (c *caller) repeatUntilAnswered(try func() *call) *call {
	for first := true; first || c.waitBetweenCalls(); first = false {
		if logged := try(); logged != nil && (logged.acked() || logged.conflicts()) {
			return logged
		}
	}
	return nil
}

func (c *call) conflicts() bool { return c.refused() && errors.Is(c.err, chronos.ErrConflict) }

// cancelWorkflowOn cancels an execution through a process, which may be nil.
func (c *caller) cancelWorkflowOn(p *proc, exec string) *call {
	if p == nil {
		return nil
	}
	return c.callOn(p, "cancel", jobOf(exec), exec, func(ctx context.Context, s *chronos.Scheduler, _ *call) (func(), error) {
		return func() { c.w.log.workflows.canceled[exec] = true }, s.Cancel(ctx, exec)
	})
}

// cancelSoon cancels a workflow at a random point of its life.
func (c *caller) cancelSoon(exec string) {
	if c.w.sleep(randomDuration(c.rand, 0, c.w.profile.Unit<<c.rand.IntN(4)/2)) {
		c.repeatUntilAnswered(func() *call { return c.cancelWorkflowOn(c.pickProc(), exec) })
	}
}

func (c *caller) redrive(exec string) {
	c.repeatUntilAnswered(func() *call {
		return c.onExecution("redrive", exec, func(ctx context.Context, s *chronos.Scheduler) error {
			_, err := s.Redrive(ctx, exec)
			return err
		})
	})
}

// drainWorkflows waits until all workflows have ended, and reads their history. It makes up only for the signals and cancels
// that no caller had acknowledged when the simulation ended. If one still waits, it reports a violation and returns false.
func (w *world) drainWorkflows() bool {
	c := w.caller("drain")
	limit := 20*w.profile.Lease + 500*w.profile.Unit
	for begun := time.Now(); ; time.Sleep(w.profile.Lease / 4) {
		p := w.upProcs()[0]
		records, err := workflowRecords(p.scheduler)
		var unfinished []chronos.Execution
		for _, x := range records {
			if x.Job == parentJob && w.fateOf(x.Key) == abandoned && !w.log.isCanceled(x.ID) {
				c.cancelWorkflowOn(p, x.ID)
			}
			if x.Final() {
				continue
			}
			if unfinished = append(unfinished, x); x.Job == waiterJob {
				c.sendMissingSignals(p, x)
			}
		}
		if err == nil && len(unfinished) == 0 {
			if err = w.readChildren(p.scheduler, records); err == nil {
				w.log.workflows.records = records
				return true
			}
		}
		if time.Since(begun) <= limit {
			continue
		}
		if err != nil {
			w.log.violation("stuck", noJob, now(), "the workflows cannot be read: %v", err)
		}
		for _, x := range unfinished[:min(len(unfinished), 10)] {
			w.log.violation("asleep", x.Job, nanos(x.CreatedAt), "%s still waits (%s) after %v: %s", nameOf(x), x.Waiting, limit, formatRecord(x))
		}
		return false
	}
}

func (l *log) isCanceled(exec string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.workflows.canceled[exec]
}

// workflowRecords returns the executions of workflows, parents before children.
func workflowRecords(s *chronos.Scheduler) (records []chronos.Execution, err error) {
	if err := s.Sync(context.Background()); err != nil {
		return nil, err
	}
	for _, job := range workflowJobs {
		from := len(records)
		for x, err := range s.Executions(context.Background(), chronos.Query{Job: job}) {
			if err != nil {
				return nil, err
			}
			records = append(records, x)
		}
		slices.Reverse(records[from:])
	}
	return records, nil
}

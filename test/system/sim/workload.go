package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
)

// What callers do all the time.

// startCallers starts the simulated clients, each in a goroutine that runs until the simulation
// ends. The arguments after each function form the client's name, which also seeds its random
// choices.
func (w *world) startCallers() {
	w.startBatchCallers()
	w.startCaller((*caller).backups, "backup")
	if w.onlyBatches {
		return
	}
	plans := append(w.fixedPlans(), w.placedPlans()...)
	jobsDeclared := make(chan struct{})
	w.startCaller(func(c *caller) {
		c.declare(append(w.followPlans(), plans...))
		close(jobsDeclared)
		c.resumeFailed(plans)
	}, "declare")
	for i := range 3 {
		w.startCaller(func(c *caller) { c.edit(i) }, "edit", i)
	}
	for i := range 2 {
		w.startCaller(func(c *caller) { c.callModeledJobs(i) }, "register", i)
		w.startCaller(func(c *caller) { <-jobsDeclared; c.requests(plans) }, "request", i)
	}
	w.startGroupCallers()
	w.startWorkflowCallers()
	w.startCaller((*caller).putOneShots, "shots")
	for i := range 3 {
		w.startCaller(func(c *caller) { c.locks() }, "lock", i)
	}
	w.startCaller((*caller).readThings, "look")
}

// declare puts the given jobs in order, as a program does when it starts. It repeats each put until
// it succeeds. If the job is still rejected as invalid after the cluster has had time to start, it
// reports a violation and skips the job.
func (c *caller) declare(plans []*plan) {
	for remaining := plans; len(remaining) > 0 && !c.w.hasEnded(); {
		put := c.put(remaining[0], anyVersion)
		// A new cluster may reject a valid job until all members have announced which features
		// they support.
		clusterIsNew := now()-c.w.startedAt < int64(4*c.w.profile.Lease)
		if put != nil && (put.acked() || errors.Is(put.err, chronos.ErrInvalid) && !clusterIsNew) {
			if !put.acked() {
				c.w.log.violation("workload", put.job, now(), "a plan that cannot be: %v: %s", put.err, put.plan)
			}
			remaining = remaining[1:]
			continue
		}
		c.waitBetweenCalls()
	}
}

// resumeFailed periodically resumes the jobs that pause themselves after a failure.
func (c *caller) resumeFailed(fixed []*plan) {
	for c.w.sleep(c.w.profile.Unit * 30) {
		for _, p := range fixed {
			if p.PauseFail {
				c.resume(p.Job)
			}
		}
	}
}

// edit makes up to 40 random changes to a job, then to a new job, and so on until the simulation
// ends. It leaves a job early if the outcome of a pause or resume is uncertain.
func (c *caller) edit(callerNumber int) {
	for n := 0; !c.w.hasEnded(); n++ {
		job := fmt.Sprintf("edit/%d/%d", callerNumber, n)
		for edits := 0; edits < 40 && c.waitBetweenCalls(); edits++ {
			if !c.editOnce(job) {
				break
			}
		}
		if c.rand.IntN(2) == 0 {
			c.delete(job)
		}
	}
}

// editOnce makes one random call on a job: a put, delete, pause, resume, rollback or trigger. It
// returns false if it is uncertain whether the job is paused now.
func (c *caller) editOnce(job string) bool {
	var pauseOrResume *call
	switch choice := c.rand.IntN(20); {
	case choice < 8:
		c.put(c.randomPlan(job), anyVersion)
	case choice < 9:
		c.put(c.randomPlan(job), chronos.MustNotExist)
	case choice < 11:
		c.delete(job)
	case choice < 12:
		pauseOrResume = c.pauseJob(job)
	case choice < 13:
		pauseOrResume = c.pauseForAWhile(job)
	case choice < 16:
		pauseOrResume = c.resume(job)
	case choice < 17:
		c.rollback(job, 1+c.rand.Uint64N(3))
	default:
		const noKey, defaultOverlap = "", ""
		c.trigger(job, noKey, defaultOverlap, time.Time{})
	}
	return pauseOrResume == nil || !pauseOrResume.uncertain
}

// callModeledJobs lets three callers use one job concurrently, then the next job, and so on. checkLinear
// later checks that their calls are linearizable.
func (c *caller) callModeledJobs(group int) {
	for n := 0; !c.w.hasEnded(); n++ {
		job := fmt.Sprintf("register/%d/%d", group, n)
		var wg sync.WaitGroup
		for j := range 3 {
			client := c.w.caller("register", group, ".", n, ".", j)
			wg.Go(func() { client.callModeledJob(job) })
		}
		wg.Wait()
	}
}

// callModeledJob makes 14 random puts, deletes, pauses, resumes and reads of one job. Some puts require
// the version that this caller saw last. checkLinear later checks that the results are linearizable.
func (c *caller) callModeledJob(job string) {
	lastVersion := uint64(0)
	for range 14 {
		if !c.waitBetweenCalls() {
			return
		}
		var logged *call
		p := &plan{Job: job, Overlap: chronos.OverlapAllowAll}
		switch choice := c.rand.IntN(20); {
		case choice < 5:
			logged = c.put(p, anyVersion)
		case choice < 8 && lastVersion > 0:
			logged = c.put(p, lastVersion)
		case choice < 9:
			logged = c.put(p, chronos.MustNotExist)
		case choice < 11:
			c.delete(job)
		case choice < 12:
			c.pauseJob(job)
		case choice < 13:
			c.resume(job)
		default:
			logged = c.get(job)
		}
		if logged != nil && logged.acked() {
			lastVersion = logged.version
			if logged.read != nil {
				lastVersion = logged.read.version
			}
		}
	}
}

// requests makes random requests until the simulation ends. It triggers, skips and backfills the
// given jobs, and cancels, terminates, reruns or waits for executions that it triggered recently.
func (c *caller) requests(plans []*plan) {
	var recentExecs []string
	for n := 0; c.waitBetweenCalls(); n++ {
		p := plans[c.rand.IntN(len(plans))]
		execID := ""
		if len(recentExecs) > 0 {
			execID = recentExecs[c.rand.IntN(len(recentExecs))]
		}
		switch choice := c.rand.IntN(20); {
		case choice < 9 || execID == "":
			recentExecs = c.triggerOnce(p, n, recentExecs)
		case choice < 10:
			c.skipRun(p.Job)
		case choice < 11:
			c.backfill(p)
		case choice < 13:
			c.onExecution("cancel", execID, func(ctx context.Context, s *chronos.Scheduler) error { return s.Cancel(ctx, execID) })
		case choice < 14:
			c.w.log.terminating(execID)
			c.onExecution("terminate", execID, func(ctx context.Context, s *chronos.Scheduler) error { return s.Terminate(ctx, execID) })
		case choice < 16:
			c.onExecution("redrive", execID, func(ctx context.Context, s *chronos.Scheduler) error { _, err := s.Redrive(ctx, execID); return err })
		default:
			c.wait(execID)
		}
	}
}

// maxTriggerDelay returns how far ahead the time of a trigger is at most.
func (w *world) maxTriggerDelay() time.Duration { return 10 * w.profile.Unit }

// triggerOnce triggers a job with random options. Sometimes a second caller sends the same
// idempotency key concurrently, and both must get the same execution. It appends the execution's ID
// to recentExecs, and returns the last 12.
func (c *caller) triggerOnce(p *plan, requestNumber int, recentExecs []string) []string {
	key := ""
	if c.rand.IntN(2) == 0 {
		key = fmt.Sprintf("%s/%d", c.name, requestNumber)
	}
	overlap := chronos.Overlap("")
	if !p.exclusive() && c.rand.IntN(4) == 0 {
		overlap = chronos.OverlapAllowAll
	}
	var at time.Time
	if !p.EveryNode && c.rand.IntN(3) == 0 {
		at = time.Now().Add(randomDuration(c.rand, -c.w.profile.Unit, c.w.maxTriggerDelay()))
	}
	var duplicate *call
	var wg sync.WaitGroup
	if key != "" && c.rand.IntN(2) == 0 {
		other := c.w.caller(c.name, "twin", requestNumber)
		wg.Go(func() { duplicate = other.trigger(p.Job, key, overlap, at) })
	}
	original := c.trigger(p.Job, key, overlap, at)
	wg.Wait()
	if original != nil && duplicate != nil && original.acked() && duplicate.acked() && original.exec != duplicate.exec {
		c.w.log.violation("twice", p.Job, now(), "key %s made %s and %s", key, original.exec, duplicate.exec)
	}
	if original != nil && original.acked() {
		recentExecs = append(recentExecs, original.exec)
		recentExecs = recentExecs[max(0, len(recentExecs)-12):]
	}
	return recentExecs
}

// backfill asks the scheduler to run a job for the due times in a random past interval. It checks
// that the number of executions equals the simulation's own count of these due times.
func (c *caller) backfill(p *plan) {
	if len(p.When) == 0 || p.EveryNode {
		return
	}
	to := time.Now().Add(-c.w.profile.Unit * time.Duration(1+c.rand.IntN(20)))
	from := to.Add(-c.w.profile.Unit * time.Duration(1+c.rand.IntN(4)))
	key := c.w.nextCallID("key " + c.name)
	want := len(p.dueTimes(from.UnixNano()-1, to.UnixNano())) // -1 includes from itself
	logged := c.call("backfill", p.Job, fmt.Sprintf("%s to %s", formatTime(from.UnixNano()), formatTime(to.UnixNano())), func(ctx context.Context, s *chronos.Scheduler, logged *call) (func(), error) {
		n, err := s.Backfill(ctx, p.Job, chronos.BackfillRequest{From: from, To: to, Key: key})
		return func() { logged.count = n }, err
	})
	if logged != nil && logged.acked() && logged.count != want {
		c.w.log.violation("backfill", p.Job, now(), "%s was answered with %d executions, there are %d instants", logged.id, logged.count, want)
	}
}

// wait calls Scheduler.Wait on a random node. It reports a violation if Wait succeeds although the
// execution has not ended.
func (c *caller) wait(execID string) {
	c.call("wait", jobOf(execID), execID, func(ctx context.Context, s *chronos.Scheduler, logged *call) (func(), error) {
		execution, err := s.Wait(ctx, execID)
		if err == nil && !execution.Final() {
			c.w.log.violation("wait", execution.Job, now(), "Wait of %s returned with status %s", execID, execution.Status)
		}
		// The timeline prints the exec field as the result of a call, so the status goes there.
		saveResult := func() { logged.exec = string(execution.Status) }
		return saveResult, err
	})
}

// putOneShots keeps putting new jobs that run once, or up to three times, until the simulation ends.
// Two thirds of them remove themselves afterwards, and half fail in 40% of their attempts.
func (c *caller) putOneShots() {
	unit := c.w.profile.Unit
	for n := 0; c.waitBetweenCalls(); n++ {
		p := &plan{Job: fmt.Sprintf("shot/%d", n), Work: work{Max: unit / 4, Fail: c.rand.IntN(2) * 40}, Remove: c.rand.IntN(3) > 0, Attempts: c.rand.IntN(3)}
		if c.rand.IntN(3) > 0 {
			p.At = time.Now().Add(randomDuration(c.rand, unit/10, 6*unit)).UnixNano()
		} else {
			p.When, p.MaxRuns = []scheduleSpec{{Every: unit * time.Duration(1+c.rand.IntN(3))}}, 1+c.rand.IntN(3)
		}
		if c.rand.IntN(2) == 0 {
			p.Delivery = chronos.AtMostOnce
		}
		c.put(p, anyVersion)
	}
}

// readThings makes random read calls on random nodes until the simulation ends. It checks only their
// errors, not their results.
func (c *caller) readThings() {
	for c.waitBetweenCalls() {
		p := c.pickProc()
		if p == nil {
			return
		}
		ctx, itemsRead := context.Background(), 0
		switch c.rand.IntN(4) {
		case 0:
			for _, err := range p.scheduler.Jobs(ctx, chronos.Selector{"sim": "yes"}) {
				itemsRead += c.checkRead(p, "Jobs", err)
			}
		case 1:
			for x, err := range p.scheduler.Executions(ctx, chronos.Query{Limit: 50}) {
				if itemsRead += c.checkRead(p, "Executions", err); err == nil && itemsRead < 3 { // also fetch the first two by ID
					_, err := p.scheduler.Execution(ctx, x.ID)
					if !errors.Is(err, chronos.ErrNotFound) { // it may have been removed since the listing
						c.checkRead(p, "Execution", err)
					}
				}
			}
		case 2:
			for _, err := range p.scheduler.Versions(ctx, "edit/0/0") { // a job that another caller edits
				itemsRead += c.checkRead(p, "Versions", err)
			}
		default:
			p.scheduler.Status()
		}
	}
}

func (c *caller) checkRead(p *proc, what string, err error) int {
	if err != nil && !p.killed() && !errors.Is(err, chronos.ErrClosed) && !errors.Is(err, chronos.ErrNotFound) {
		c.w.log.violation("read", noJob, now(), "%s on %s: %v", what, p, err)
	}
	return 1
}

func jobOf(exec string) string {
	job, _, _ := strings.Cut(exec, ":")
	return job
}

// targetOf is the node that an execution is for, "" if it is for any.
func targetOf(exec string) string {
	_, target, _ := strings.Cut(exec, "@")
	return target
}

// isNeverEdited reports whether a job keeps one definition throughout the simulation.
func isNeverEdited(job string) bool { return strings.HasPrefix(job, "fixed/") }

func callIDOf(payload []byte) string {
	var w work
	_ = json.Unmarshal(payload, &w)
	return w.Seq
}

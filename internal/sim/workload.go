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

// startCallers starts goroutines that call the schedulers in different ways, until the simulation
// ends.
func (w *world) startCallers() {
	fixed := append(w.fixedPlans(), w.placedPlans()...)
	ready := make(chan struct{})
	w.startCaller(func(c *caller) { c.declare(append(w.followPlans(), fixed...)); close(ready); c.resumeFailed(fixed) }, "declare")
	for i := range 3 {
		w.startCaller(func(c *caller) { c.edit(i) }, "edit", i)
	}
	for i := range 2 {
		w.startCaller(func(c *caller) { c.registers(i) }, "register", i)
		w.startCaller(func(c *caller) { <-ready; c.requests(fixed) }, "request", i)
	}
	w.startCaller((*caller).putOneShots, "shots")
	for i := range 3 {
		w.startCaller(func(c *caller) { c.locks() }, "lock", i)
	}
	w.startCaller((*caller).readThings, "look")
	w.startCaller((*caller).backups, "backup")
}

// declare puts the fixed jobs, as a program does when it starts.
func (c *caller) declare(fixed []*plan) {
	for left := fixed; len(left) > 0 && !c.w.over(); {
		k := c.put(left[0], 0)
		young := now()-c.w.born < int64(4*c.w.pro.Lease) // a field may be refused until all members have announced their feature level
		if k != nil && (k.acked() || errors.Is(k.err, chronos.ErrInvalid) && !young) {
			if !k.acked() {
				c.w.log.fault("workload", k.job, now(), "a plan that cannot be: %v: %s", k.err, k.plan)
			}
			left = left[1:]
			continue
		}
		c.idle()
	}
}

// resumeFailed periodically resumes the jobs that pause themselves after a failure.
func (c *caller) resumeFailed(fixed []*plan) {
	for c.w.sleep(c.w.pro.Unit * 30) {
		for _, p := range fixed {
			if p.PauseFail {
				c.resume(p.Job)
			}
		}
	}
}

// edit changes one job in every possible way. If the outcome of a pause or a resume is uncertain,
// it continues with another job.
func (c *caller) edit(i int) {
	for n := 0; !c.w.over(); n++ {
		job := fmt.Sprintf("edit/%d/%d", i, n)
		for k := 0; k < 40 && c.idle(); k++ {
			if !c.editOnce(job) {
				break
			}
		}
		if c.r.IntN(2) == 0 {
			c.delete(job)
		}
	}
}

// editOnce changes a job in a random way. It returns false if it is uncertain whether the job is
// paused now.
func (c *caller) editOnce(job string) bool {
	var k *call
	switch n := c.r.IntN(20); {
	case n < 8:
		c.put(c.randomPlan(job), 0)
	case n < 9:
		c.put(c.randomPlan(job), chronos.MustNotExist)
	case n < 11:
		c.delete(job)
	case n < 12:
		k = c.pauseJob(job)
	case n < 13:
		k = c.pauseForAWhile(job)
	case n < 16:
		k = c.resume(job)
	case n < 17:
		c.rollback(job, 1+c.r.Uint64N(3))
	default:
		c.trigger(job, "", "", time.Time{})
	}
	return k == nil || !k.unsure
}

// registers lets three callers use one job concurrently, then the next job, and so on. checkLinear
// later checks that their calls are linearizable.
func (c *caller) registers(i int) {
	for n := 0; !c.w.over(); n++ {
		job := fmt.Sprintf("register/%d/%d", i, n)
		var wg sync.WaitGroup
		for j := range 3 {
			one := c.w.caller("register", i, ".", n, ".", j)
			wg.Go(func() { one.register(job) })
		}
		wg.Wait()
	}
}

// register makes random calls about one job, whose order is checked later (checkLinear).
func (c *caller) register(job string) {
	seen := uint64(0)
	for range 14 {
		if !c.idle() {
			return
		}
		var k *call
		p := &plan{Job: job, Overlap: chronos.OverlapAllowAll}
		switch n := c.r.IntN(20); {
		case n < 5:
			k = c.put(p, 0)
		case n < 8 && seen > 0:
			k = c.put(p, seen)
		case n < 9:
			k = c.put(p, chronos.MustNotExist)
		case n < 11:
			c.delete(job)
		case n < 12:
			c.pauseJob(job)
		case n < 13:
			c.resume(job)
		default:
			k = c.get(job)
		}
		if k != nil && k.acked() {
			seen = k.version
			if k.read != nil {
				seen = k.read.version
			}
		}
	}
}

// requests triggers jobs, and cancels, repeats or waits for executions.
func (c *caller) requests(fixed []*plan) {
	var execs []string
	for n := 0; c.idle(); n++ {
		p := fixed[c.r.IntN(len(fixed))]
		some := ""
		if len(execs) > 0 {
			some = execs[c.r.IntN(len(execs))]
		}
		switch kind := c.r.IntN(20); {
		case kind < 9 || some == "":
			execs = c.triggerOnce(p, n, execs)
		case kind < 10:
			c.skipRun(p.Job)
		case kind < 11:
			c.backfill(p)
		case kind < 13:
			c.onExecution("cancel", some, func(ctx context.Context, s *chronos.Scheduler) error { return s.Cancel(ctx, some) })
		case kind < 14:
			c.w.log.terminating(some)
			c.onExecution("terminate", some, func(ctx context.Context, s *chronos.Scheduler) error { return s.Terminate(ctx, some) })
		case kind < 16:
			c.onExecution("redrive", some, func(ctx context.Context, s *chronos.Scheduler) error { _, err := s.Redrive(ctx, some); return err })
		default:
			c.wait(some)
		}
	}
}

// maxTriggerDelay returns how far ahead the time of a trigger is at most.
func (w *world) maxTriggerDelay() time.Duration { return 10 * w.pro.Unit }

// triggerOnce triggers a job, sometimes twice at the same time with the same idempotency key. It
// returns the newest executions.
func (c *caller) triggerOnce(p *plan, n int, execs []string) []string {
	key := ""
	if c.r.IntN(2) == 0 {
		key = fmt.Sprintf("%s/%d", c.name, n)
	}
	overlap := chronos.Overlap("")
	if !p.exclusive() && c.r.IntN(4) == 0 {
		overlap = chronos.OverlapAllowAll
	}
	var at time.Time
	if !p.EveryNode && c.r.IntN(3) == 0 {
		at = time.Now().Add(between(c.r, -c.w.pro.Unit, c.w.maxTriggerDelay()))
	}
	var twin *call
	var wg sync.WaitGroup
	if key != "" && c.r.IntN(2) == 0 { // the same key from two sides
		other := c.w.caller(c.name, "twin", n)
		wg.Go(func() { twin = other.trigger(p.Job, key, overlap, at) })
	}
	k := c.trigger(p.Job, key, overlap, at)
	wg.Wait()
	if k != nil && twin != nil && k.acked() && twin.acked() && k.exec != twin.exec {
		c.w.log.fault("twice", p.Job, now(), "key %s made %s and %s", key, k.exec, twin.exec)
	}
	if k != nil && k.acked() {
		execs = append(execs, k.exec)
		execs = execs[max(0, len(execs)-12):]
	}
	return execs
}

// backfill runs a job for due times of the past, and checks how many there are.
func (c *caller) backfill(p *plan) {
	if len(p.When) == 0 || p.EveryNode {
		return
	}
	to := time.Now().Add(-c.w.pro.Unit * time.Duration(1+c.r.IntN(20)))
	from := to.Add(-c.w.pro.Unit * time.Duration(1+c.r.IntN(4)))
	key := c.w.nextCallID("key " + c.name)
	want := len(p.dueTimes(from.UnixNano()-1, to.UnixNano()))
	k := c.call("backfill", p.Job, fmt.Sprintf("%s to %s", clock(from.UnixNano()), clock(to.UnixNano())), func(ctx context.Context, s *chronos.Scheduler, k *call) (func(), error) {
		n, err := s.Backfill(ctx, p.Job, chronos.BackfillRequest{From: from, To: to, Key: key})
		return func() { k.count = n }, err
	})
	if k != nil && k.acked() && k.count != want {
		c.w.log.fault("backfill", p.Job, now(), "%s was answered with %d executions, there are %d instants", k.seq, k.count, want)
	}
}

// wait calls Wait for an execution, and checks that it returns a final status.
func (c *caller) wait(exec string) {
	c.call("wait", jobOf(exec), exec, func(ctx context.Context, s *chronos.Scheduler, k *call) (func(), error) {
		x, err := s.Wait(ctx, exec)
		if err == nil && !x.Final() {
			c.w.log.fault("wait", x.Job, now(), "Wait of %s returned with status %s", exec, x.Status)
		}
		return func() { k.exec = string(x.Status) }, err
	})
}

// putOneShots puts jobs that run once, or a few times, and then remove themselves.
func (c *caller) putOneShots() {
	u := c.w.pro.Unit
	for n := 0; c.idle(); n++ {
		p := &plan{Job: fmt.Sprintf("shot/%d", n), Work: work{Max: u / 4, Fail: c.r.IntN(2) * 40}, Remove: c.r.IntN(3) > 0, Attempts: c.r.IntN(3)}
		if c.r.IntN(3) > 0 {
			p.At = time.Now().Add(between(c.r, u/10, 6*u)).UnixNano()
		} else {
			p.When, p.MaxRuns = []when{{Every: u * time.Duration(1+c.r.IntN(3))}}, 1+c.r.IntN(3)
		}
		if c.r.IntN(2) == 0 {
			p.Delivery = chronos.AtMostOnce
		}
		c.put(p, 0)
	}
}

// readThings reads whatever there is to read, as people do.
func (c *caller) readThings() {
	for c.idle() {
		p := c.pickProc()
		if p == nil {
			return
		}
		ctx, n := context.Background(), 0
		switch c.r.IntN(4) {
		case 0:
			for _, err := range p.s.Jobs(ctx, chronos.Selector{"sim": "yes"}) {
				n += c.read(p, "Jobs", err)
			}
		case 1:
			for x, err := range p.s.Executions(ctx, chronos.Query{Limit: 50}) {
				if n += c.read(p, "Executions", err); err == nil && n < 3 {
					_, err := p.s.Execution(ctx, x.ID)
					if !errors.Is(err, chronos.ErrNotFound) { // withdrawn meanwhile
						c.read(p, "Execution", err)
					}
				}
			}
		case 2:
			for _, err := range p.s.Versions(ctx, "edit/0/0") {
				n += c.read(p, "Versions", err)
			}
		default:
			p.s.Status()
		}
	}
}

func (c *caller) read(p *proc, what string, err error) int {
	if err != nil && !p.killed() && !errors.Is(err, chronos.ErrClosed) && !errors.Is(err, chronos.ErrNotFound) {
		c.w.log.fault("read", "", now(), "%s on %s: %v", what, p, err)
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

// isFixedJob reports whether a job is put as one plan only.
func isFixedJob(job string) bool { return strings.HasPrefix(job, "fixed/") }

func seqOf(payload []byte) string {
	var w work
	_ = json.Unmarshal(payload, &w)
	return w.Seq
}

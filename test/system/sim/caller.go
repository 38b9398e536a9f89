package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/chronos-go/chronos"
)

// anyVersion, as the expected version of a put, makes the put unconditional.
const anyVersion = 0

// caller is somebody who makes calls, one after the other, on whatever process is
// up.
type caller struct {
	w    *world
	name string
	rand *rand.Rand
}

func (w *world) caller(parts ...any) *caller {
	name := fmt.Sprint(parts...)
	return &caller{w: w, name: name, rand: random(w.seed, "caller", name)}
}

// nextCallID makes a name for a call.
func (w *world) nextCallID(who string) string {
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	w.log.counts["named "+who]++
	return fmt.Sprintf("%s-%d", who, w.log.counts["named "+who])
}

// makeCall runs fn on the scheduler of p, and logs the begin and end of that call in c. fn may
// return a function that saves its result in c, which runs only after a success. If the process is
// killed meanwhile, the outcome is uncertain.
func (w *world) makeCall(p *proc, c *call, timeout time.Duration, fn func(context.Context, *chronos.Scheduler) (func(), error)) {
	c.node = p.String()
	if c.plan != nil { // a put: the handler finds the job's plan by the call ID in its payload
		c.plan.Work.Seq = c.id
		w.rememberPlan(c.id, c.plan)
	}
	w.log.beginCall(c)
	ctx, cancel := context.WithTimeout(chronos.WithActor(context.Background(), c.id), timeout)
	type answer struct {
		saveResult func()
		err        error
	}
	done := make(chan answer, 1)
	w.running.Go(func() {
		defer cancel()
		saveResult, err := fn(ctx, p.scheduler)
		done <- answer{saveResult, err}
	})
	a := answer{err: errDead}
	select {
	case a = <-done:
		if p.killed() {
			a = answer{err: errDead}
		}
	case <-p.dead:
	}
	w.log.endCall(c, func() {
		c.err = a.err
		c.uncertain = c.err != nil && (errors.Is(c.err, errDead) || errors.Is(c.err, chronos.ErrUncertain))
		if a.saveResult != nil && c.err == nil {
			a.saveResult()
		}
	})
}

// randomTimeout is how long a caller waits for an answer.
func (c *caller) randomTimeout() time.Duration {
	pro := c.w.profile
	return []time.Duration{pro.Heartbeat, 2 * pro.Lease, pro.Lease, 4 * pro.Lease}[c.rand.IntN(4)]
}

// waitBetweenCalls waits for a random time between two calls. It returns false once the simulation has ended.
func (c *caller) waitBetweenCalls() bool {
	p := c.w.profile.Pause
	if c.rand.IntN(3) == 0 {
		return c.w.sleep(randomDuration(c.rand, 0, p/10))
	}
	return c.w.sleep(randomDuration(c.rand, p/2, p*2))
}

// pickProc returns a random process that is up, and waits if there is none. It returns nil once the
// simulation has ended.
func (c *caller) pickProc() *proc {
	for !c.w.hasEnded() {
		if p := c.w.pick(c.rand); p != nil {
			return p
		}
		c.w.sleep(c.w.profile.Heartbeat)
	}
	return nil
}

// call runs fn on a random node, and returns the logged call. op, job and arg describe it in the
// timeline. It returns nil if the simulation has ended.
func (c *caller) call(op, job, arg string, fn func(ctx context.Context, s *chronos.Scheduler, logged *call) (func(), error)) *call {
	p := c.pickProc()
	if p == nil {
		return nil
	}
	return c.callOn(p, op, job, arg, fn)
}

func (c *caller) callOn(p *proc, op, job, arg string, fn func(ctx context.Context, s *chronos.Scheduler, logged *call) (func(), error)) *call {
	logged := &call{id: c.w.nextCallID(c.name), op: op, job: job, arg: arg}
	c.w.makeCall(p, logged, c.randomTimeout(), func(ctx context.Context, s *chronos.Scheduler) (func(), error) { return fn(ctx, s, logged) })
	return logged
}

// put puts a plan, with the version that is expected, 0 for any.
func (c *caller) put(p *plan, expect uint64) *call {
	on := c.pickProc()
	if on == nil {
		return nil
	}
	return c.putOn(on, p, expect)
}

// putOn puts a job on one node, and returns the logged call. The job must be at version expect,
// unless that is anyVersion. After one in four unconditional puts, it checks that the node can read
// the write.
func (c *caller) putOn(node *proc, p *plan, expect uint64) *call {
	planCopy := *p // makeCall writes the call ID into the plan, which other calls may share
	p = &planCopy
	logged := &call{id: c.w.nextCallID(c.name), op: "put", job: p.Job, plan: p, expect: expect}
	if expect != anyVersion {
		logged.arg = fmt.Sprintf("expecting %d", expect)
	}
	c.w.makeCall(node, logged, c.randomTimeout(), func(ctx context.Context, s *chronos.Scheduler) (func(), error) {
		job := p.job()
		job.Version = expect
		got, err := s.Put(ctx, job)
		return func() { logged.version = got.Version }, err
	})
	if logged.acked() && c.rand.IntN(4) == 0 && expect == anyVersion {
		c.readOwnWrite(node, logged)
	}
	return logged
}

// readOwnWrite checks that a read on the same node sees a put that has returned.
func (c *caller) readOwnWrite(node *proc, put *call) {
	if node.killed() {
		return
	}
	got, err := node.scheduler.Get(context.Background(), put.job)
	switch {
	case errors.Is(err, chronos.ErrNotFound): // checkAckedEdit later verifies that the job was deleted
		c.w.sawGone(put)
	case err == nil && got.Version < put.version:
		c.w.log.violation("stale read", put.job, now(), "%s wrote version %d and read version %d on the same node", put.id, put.version, got.Version)
	}
	c.w.log.count("own writes read", 1)
}

// sawGone remembers that a job was not there right after a put of it: somebody has
// to have deleted it.
func (w *world) sawGone(logged *call) {
	w.log.mu.Lock()
	defer w.log.mu.Unlock()
	logged.goneAfterPut = true
}

func (c *caller) delete(job string) *call {
	return c.call("delete", job, "", func(ctx context.Context, s *chronos.Scheduler, _ *call) (func(), error) {
		return nil, s.Delete(ctx, job)
	})
}

func (c *caller) pauseJob(job string) *call {
	return c.call("pause", job, "", func(ctx context.Context, s *chronos.Scheduler, _ *call) (func(), error) {
		return nil, s.Pause(ctx, job, "simulated")
	})
}

func (c *caller) resume(job string) *call {
	return c.call("resume", job, "", func(ctx context.Context, s *chronos.Scheduler, _ *call) (func(), error) {
		return nil, s.Resume(ctx, job)
	})
}

// get reads a job from a random node, after that node has caught up with the leader. The result goes
// into the read field of the returned call. A missing job is a valid, empty result.
func (c *caller) get(job string) *call {
	return c.call("get", job, "", func(ctx context.Context, s *chronos.Scheduler, logged *call) (func(), error) {
		if err := s.Sync(ctx); err != nil {
			return nil, err
		}
		got, err := s.Get(ctx, job)
		switch {
		case errors.Is(err, chronos.ErrNotFound):
			return func() { logged.read = &reading{} }, nil
		case err != nil:
			return nil, err
		}
		return func() {
			logged.read = &reading{exists: true, version: got.Version, seq: callIDOf(got.Payload), paused: got.State.Paused}
		}, nil
	})
}

func (c *caller) rollback(job string, version uint64) *call {
	logged := c.call("rollback", job, fmt.Sprint(version), func(ctx context.Context, s *chronos.Scheduler, logged *call) (func(), error) {
		logged.expect = version
		got, err := s.Rollback(ctx, job, version)
		return func() { logged.version = got.Version }, err
	})
	return logged
}

func (c *caller) trigger(job, key string, overlap chronos.Overlap, at time.Time) *call {
	return c.call("trigger", job, key, func(ctx context.Context, s *chronos.Scheduler, logged *call) (func(), error) {
		x, err := s.Trigger(ctx, job, chronos.TriggerRequest{Key: key, Overlap: overlap, At: at})
		return func() { logged.exec = x.ID }, err
	})
}

func (c *caller) onExecution(op, exec string, fn func(context.Context, *chronos.Scheduler) error) *call {
	return c.call(op, jobOf(exec), exec, func(ctx context.Context, s *chronos.Scheduler, _ *call) (func(), error) { return nil, fn(ctx, s) })
}

// startCaller lets a caller work until the simulation is over.
func (w *world) startCaller(work func(*caller), parts ...any) {
	c := w.caller(parts...)
	w.working.Go(func() { work(c) })
}

package faults

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
)

// fixedPlans returns jobs that are put once and then only triggered: one of every policy, with
// schedules that are due several times between two faults.
func fixedPlans() []*plan {
	every := func(d time.Duration) int64 { return int64(d) }
	return []*plan{
		{Job: "cron/skip", Padding: 5_000, CronStep: 1, Work: work{Max: 300}},
		{Job: "cron/step", CronStep: 2, Work: work{Max: 10}, Misfire: chronos.MisfireAll, Overlap: chronos.OverlapBufferAll},
		{Job: "every/skip", Every: every(200 * time.Millisecond), Work: work{Max: 300}},
		{Job: "every/buffer-one", Every: every(250 * time.Millisecond), Overlap: chronos.OverlapBufferOne, Work: work{Max: 400}},
		{Job: "every/buffer-all", Every: every(300 * time.Millisecond), Overlap: chronos.OverlapBufferAll, Work: work{Max: 250}},
		{Job: "every/cancel", Every: every(500 * time.Millisecond), Overlap: chronos.OverlapCancelOther, Work: work{Hold: true}, Timeout: 2 * time.Second},
		{Job: "every/terminate", Every: every(400 * time.Millisecond), Overlap: chronos.OverlapTerminateOther, Work: work{Max: 900}},
		{Job: "every/all", Every: every(200 * time.Millisecond), Overlap: chronos.OverlapAllowAll, Work: work{Max: 500}},
		{Job: "once/all", Every: every(250 * time.Millisecond), AtMostOnce: true, Overlap: chronos.OverlapAllowAll, Work: work{Max: 300}},
		{Job: "once/skip", Every: every(150 * time.Millisecond), AtMostOnce: true, Work: work{Max: 200}},
		{Job: "once/cron", CronStep: 1, AtMostOnce: true, Overlap: chronos.OverlapBufferAll, Work: work{Max: 100}},
		{Job: "retry/skip", Every: every(700 * time.Millisecond), Attempts: 4, Work: work{Max: 40, Fail: 60}},
		{Job: "retry/all", Padding: 5_000, Every: every(500 * time.Millisecond), Attempts: 3, Overlap: chronos.OverlapAllowAll, Work: work{Max: 40, Fail: 60}},
		{Job: "misfire/all", Every: every(300 * time.Millisecond), Misfire: chronos.MisfireAll, CatchUpMax: 3, Overlap: chronos.OverlapBufferAll, Work: work{Max: 20}},
		{Job: "misfire/earliest", Every: every(300 * time.Millisecond), Misfire: chronos.MisfireEarliest, Work: work{Max: 20}},
		{Job: "misfire/skip", Every: every(300 * time.Millisecond), Misfire: chronos.MisfireSkip, Work: work{Max: 20}},
		{Job: "jitter", Every: every(500 * time.Millisecond), Jitter: 300 * time.Millisecond, Work: work{Max: 50}},
		{Job: "deadline", Every: every(200 * time.Millisecond), Deadline: 300 * time.Millisecond, Overlap: chronos.OverlapBufferAll, Work: work{Max: 500}},
		{Job: "manual", Padding: 20_000, Overlap: chronos.OverlapAllowAll, Work: work{Max: 30}},
	}
}

// editedJobs counts the jobs that are put anew, paused, resumed and deleted all the
// time. Each has one worker, so the order of its calls is known.
const editedJobs = 4

// startWorkers starts the goroutines that keep the scheduler busy until ctx ends. Several edit one
// job each, one creates one-time jobs, and one creates a constant set of jobs and keeps triggering
// them. Another enqueues the items of the BatchQueue, if there is one.
func (c *child) startWorkers(ctx context.Context, wg *sync.WaitGroup) {
	for i := range editedJobs {
		wg.Go(func() { c.edit(ctx, fmt.Sprintf("edit/%d", i)) })
	}
	wg.Go(func() { c.oneShots(ctx) })
	if c.cfg.Batch {
		wg.Go(func() { c.enqueueItems(ctx) })
	}
	wg.Go(func() {
		c.putFixed(ctx)
		c.triggers(ctx)
	})
}

// loggedCall runs fn, which makes one call to the scheduler, and logs its beginning and its outcome for
// the later check. fn gets a unique ID for the call, and may add results to ack. p is the job
// definition for a put, and otherwise nil.
func (c *child) loggedCall(op, job string, p *plan, fn func(ctx context.Context, callID string, ack *event) error) {
	callID := c.nextCallID()
	if p != nil {
		p.Work.Seq = callID // so the payload shows which call stored it
	}
	ctx, cancel := context.WithTimeout(chronos.WithActor(context.Background(), callID), 30*time.Second)
	defer cancel()
	c.journal.write(event{Kind: "begin", Seq: callID, Op: op, Job: job, Plan: p})
	ack := event{Kind: "ack", Seq: callID, Op: op, Job: job}
	if c.cfg.AckEarly { // a deliberate bug, to prove that the checker notices lost writes
		c.journal.write(ack)
		time.Sleep(20 * time.Millisecond)
	}
	if err := fn(ctx, callID, &ack); err != nil {
		ack.Kind, ack.Text = "err", err.Error()
	}
	if !c.cfg.AckEarly {
		c.journal.write(ack)
	}
}

func (c *child) put(p *plan) {
	c.loggedCall("put", p.Job, p, func(ctx context.Context, seq string, ack *event) error {
		job, err := c.scheduler.Put(ctx, p.job())
		ack.Version = job.Version
		return err
	})
}

// putFixed creates those test jobs whose definitions never change, unless they exist. It resumes
// any that the previous process on this directory left paused.
func (c *child) putFixed(ctx context.Context) {
	for _, p := range fixedPlans() {
		if ctx.Err() != nil {
			return
		}
		j, err := c.scheduler.Get(ctx, p.Job)
		switch {
		case err != nil:
			c.put(p)
		case j.State.Paused:
			c.loggedCall("resume", p.Job, nil, func(ctx context.Context, _ string, _ *event) error { return c.scheduler.Resume(ctx, p.Job) })
		}
	}
}

// triggers picks one of the test jobs whose definitions never change, about every 30 ms until ctx
// ends. It triggers the job or, one time in twelve, backfills it.
func (c *child) triggers(ctx context.Context) {
	plans := fixedPlans()
	for sleep(ctx, time.Duration(c.random(60))*time.Millisecond) {
		job := plans[c.random(len(plans))].Job
		if c.random(12) == 0 {
			c.backfill(job)
			continue
		}
		c.trigger(job)
	}
}

func (c *child) trigger(job string) {
	c.loggedCall("trigger", job, nil, func(ctx context.Context, seq string, ack *event) error {
		x, err := c.scheduler.Trigger(ctx, job, chronos.TriggerRequest{Key: seq})
		ack.Exec = x.ID
		return err
	})
}

// backfill asks the scheduler to run a job for its due times in a two-second range that ended a
// minute ago. It logs the call and the number of executions created, so that the test can later
// check that none was lost.
func (c *child) backfill(job string) {
	if job == "manual" { // the one test job that has no schedule, and thus no due times
		return
	}
	c.loggedCall("backfill", job, nil, func(ctx context.Context, _ string, ack *event) error {
		to := time.Now().Add(-time.Minute)
		created, err := c.scheduler.Backfill(ctx, job, chronos.BackfillRequest{From: to.Add(-2 * time.Second), To: to})
		ack.Count = created
		return err
	})
}

// oneShots keeps creating one-time jobs, each due within about 1.5 seconds, until ctx ends. Three
// in four delete themselves afterwards.
func (c *child) oneShots(ctx context.Context) {
	for sleep(ctx, time.Duration(100+c.random(300))*time.Millisecond) {
		at := time.Now().Add(time.Duration(50+c.random(1500)) * time.Millisecond)
		c.put(&plan{
			Job: "shot/" + c.nextCallID(), At: at.UnixNano(), Remove: c.random(4) > 0,
			AtMostOnce: c.random(2) == 0, Work: work{Max: 50},
		})
	}
}

// edit makes random calls on one job until ctx ends: 55% put a new definition, 10% delete, 10%
// pause, 15% resume and 10% trigger it.
func (c *child) edit(ctx context.Context, job string) {
	for ctx.Err() == nil {
		switch roll := c.random(20); {
		case roll < 11:
			c.put(c.randomPlan(job))
		case roll < 13:
			c.loggedCall("delete", job, nil, func(ctx context.Context, _ string, _ *event) error { return c.scheduler.Delete(ctx, job) })
		case roll < 15:
			c.loggedCall("pause", job, nil, func(ctx context.Context, _ string, _ *event) error { return c.scheduler.Pause(ctx, job, "") })
		case roll < 18:
			c.loggedCall("resume", job, nil, func(ctx context.Context, _ string, _ *event) error { return c.scheduler.Resume(ctx, job) })
		default:
			c.trigger(job)
		}
		// Mostly at once, sometimes long enough for the job to come due.
		waitMillis := c.random(30)
		if c.random(4) == 0 {
			waitMillis = c.random(900)
		}
		sleep(ctx, time.Duration(waitMillis)*time.Millisecond)
	}
}

// randomPlan returns a random definition for a test job. It is due every 1 to 3 seconds by cron, or
// every 100 to 550 ms by interval, and its handler takes less than 300 ms. cfg.Fill pads it by
// about that many bytes, for tests that fill the disk.
func (c *child) randomPlan(job string) *plan {
	p := &plan{Job: job, Work: work{Max: c.random(300)}, Bulk: c.cfg.Fill}
	if c.random(2) == 0 {
		p.CronStep = 1 + c.random(3)
	} else {
		p.Every = int64(time.Duration(100+50*c.random(10)) * time.Millisecond)
	}
	return p
}

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

package executions

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm"
)

// deferral is how long a result waits for the next log entry.
const deferral = 100 * time.Millisecond

func deferOnFakeClock(t *testing.T) {
	rig.AdjustRaft(t, func(c *raftfsm.Config) { c.DeferOnFakeClock = true })
}

// heldItem is an execution of the job "j", whose handler returns when the test says so.
type heldItem struct {
	t       *testing.T
	s       *chronos.Scheduler // the leader
	id      string
	outcome chan error
}

func newHeldItem(t *testing.T) *heldItem { return &heldItem{t: t, outcome: make(chan error)} }

func (h *heldItem) handle(ctx context.Context, _ chronos.Execution) error {
	select {
	case err := <-h.outcome:
		return err
	case <-ctx.Done():
		return nil
	}
}

func (h *heldItem) must(_ any, err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *heldItem) put(j chronos.Job) {
	h.t.Helper()
	j.Handler = "held"
	h.must(h.s.Put(h.t.Context(), j))
}

func (h *heldItem) trigger(job, group string) chronos.Execution {
	h.t.Helper()
	x, err := h.s.Trigger(h.t.Context(), job, chronos.TriggerRequest{Group: group})
	h.must(nil, err)
	return x
}

// makeLogBusy commits entries at a steady pace. No further entry follows.
func (h *heldItem) makeLogBusy() {
	h.t.Helper()
	for range 10 {
		time.Sleep(deferral * 4 / 5)
		h.must(nil, h.s.Sync(h.t.Context()))
	}
	time.Sleep(50 * time.Millisecond) // followers learn of the commits
}

// end lets the handler return.
func (h *heldItem) end(err error) {
	h.outcome <- err
	synctest.Wait()
}

func (h *heldItem) wantCommitted(want bool) {
	h.t.Helper()
	synctest.Wait()
	x, err := h.s.Execution(h.t.Context(), h.id)
	if err != nil || x.Final() != want {
		h.t.Errorf("the item is %s (%v); want its result committed: %v", x.Status, err, want)
	}
}

// waitOn calls Wait in the background.
func (h *heldItem) waitOn(s *chronos.Scheduler) {
	go func() { _, _ = s.Wait(h.t.Context(), h.id) }()
	synctest.Wait()
}

// withHeldItem runs a test on a single node, on which an item of a job runs.
func withHeldItem(t *testing.T, opts chronos.Options, j chronos.Job, group string, test func(r *rig.Node, h *heldItem)) {
	deferOnFakeClock(t)
	opts.DrainTimeout = time.Millisecond
	rig.InMemory(t, opts, func(r *rig.Node) {
		h := newHeldItem(r.T)
		h.s, j.ID = r.Scheduler, "j"
		r.MustHandleAs("held", h.handle)
		r.Start()
		h.put(j)
		h.id = h.trigger("j", group).ID
		test(r, h)
		close(h.outcome)
	})
}

func TestResultIsDeferredOnlyIfNothingWaits(t *testing.T) {
	slot := chronos.Concurrency{Key: "k", Limit: 1}
	labels := map[string]string{"team": "a"}
	nothing := func(*heldItem) {}
	triggerIn := func(group string) func(*heldItem) { return func(h *heldItem) { h.trigger("j", group) } }
	put := func(j chronos.Job) func(*heldItem) { return func(h *heldItem) { h.put(j) } }
	for name, c := range map[string]struct {
		job         chronos.Job
		group       string
		concurrency int
		before      func(*heldItem)
		outcome     error
		deferred    bool
	}{
		"nothing waits":            {before: nothing, deferred: true},
		"nothing waits in a group": {group: "g", before: nothing, deferred: true},
		"nothing waits for a slot": {job: chronos.Job{Concurrency: slot}, before: nothing, deferred: true},
		"Parallel has room":        {job: chronos.Job{Parallel: 1}, before: nothing, deferred: true},
		"the job is due in a year": {job: chronos.Job{Schedule: chronos.Cron("0 0 31 12 *")}, before: nothing, deferred: true},
		"another job is followed":  {before: put(chronos.Job{ID: "f", Follow: chronos.Follow{Labels: labels}}), deferred: true},
		"Wait has ended long ago": {deferred: true, before: func(h *heldItem) {
			ctx, cancel := context.WithTimeout(h.t.Context(), time.Second)
			defer cancel()
			_, _ = h.s.Wait(ctx, h.id)
			time.Sleep(5 * time.Second)
		}},

		"Wait": {before: func(h *heldItem) {
			h.waitOn(h.s)
			time.Sleep(time.Minute)
		}},
		"the next item of the group": {group: "g", before: triggerIn("g")},
		"the job's queue":            {job: chronos.Job{Overlap: chronos.OverlapQueue}, before: triggerIn("")},
		"the job's buffer":           {job: chronos.Job{Overlap: chronos.OverlapBufferOne}, before: triggerIn("")},
		"Parallel":                   {job: chronos.Job{Parallel: 1}, group: "g", before: triggerIn("other")},
		"a slot": {job: chronos.Job{Concurrency: slot}, before: func(h *heldItem) {
			h.put(chronos.Job{ID: "other", Concurrency: slot})
			h.trigger("other", "")
		}},
		"a full node":         {concurrency: 1, group: "g", before: triggerIn("other")},
		"a follower":          {before: put(chronos.Job{ID: "f", Follow: chronos.Follow{Job: "j"}})},
		"a follower by label": {job: chronos.Job{Labels: labels}, before: put(chronos.Job{ID: "f", Follow: chronos.Follow{Labels: labels}})},
		"the next due time":   {job: chronos.Job{Schedule: chronos.Every(2 * time.Second)}, before: nothing},
		"a fixed delay":       {job: chronos.Job{Schedule: chronos.After(time.Hour)}, before: nothing},
		"a failure":           {job: chronos.Job{Retry: chronos.Retry{MaxAttempts: 1}}, before: nothing, outcome: rig.ErrBoom},
	} {
		t.Run(name, func(t *testing.T) {
			withHeldItem(t, chronos.Options{Concurrency: c.concurrency}, c.job, c.group, func(_ *rig.Node, h *heldItem) {
				c.before(h)
				h.makeLogBusy()
				h.end(c.outcome)
				h.wantCommitted(!c.deferred)
				time.Sleep(deferral)
				h.wantCommitted(true)
			})
		})
	}
}

func TestLoneResultIsNotDeferred(t *testing.T) {
	withHeldItem(t, chronos.Options{}, chronos.Job{}, "", func(_ *rig.Node, h *heldItem) {
		for range 100 {
			h.must(nil, h.s.Sync(h.t.Context()))
		}
		time.Sleep(10 * deferral)
		h.end(nil)
		h.wantCommitted(true)
	})
}

func TestDeferredResultIsCommittedWhenNeeded(t *testing.T) {
	for name, then := range map[string]func(*rig.Node, *heldItem){
		"Wait begins late": func(_ *rig.Node, h *heldItem) { h.waitOn(h.s) },
		"Run ends":         func(r *rig.Node, _ *heldItem) { r.StopRun() },
		"a trigger with OverlapSkip follows": func(_ *rig.Node, h *heldItem) {
			if x := h.trigger("j", ""); x.Final() {
				h.t.Errorf("the next item is %s", x.Status)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withHeldItem(t, chronos.Options{}, chronos.Job{}, "", func(r *rig.Node, h *heldItem) {
				h.makeLogBusy()
				h.end(nil)
				h.wantCommitted(false)
				began := time.Now()
				then(r, h)
				h.wantCommitted(true)
				if took := time.Since(began); took > 0 {
					h.t.Errorf("that took %v", took)
				}
			})
		})
	}
}

// The next item of the group is on its way into the log while the handler returns, so the state does not show it yet.
func TestDeferredResultFollowsAnEntryUnderWay(t *testing.T) {
	rig.SlowLog(t)
	withHeldItem(t, chronos.Options{}, chronos.Job{}, "g", func(_ *rig.Node, h *heldItem) {
		h.makeLogBusy()
		go h.trigger("j", "g")
		synctest.Wait()
		h.end(nil)
		time.Sleep(2 * time.Millisecond) // two entries
		h.wantCommitted(true)
	})
}

// withHeldItemOnFollower runs a test in a cluster, in which a follower runs an item. third is the other follower.
func withHeldItemOnFollower(t *testing.T, test func(c *rig.Cluster, h *heldItem, third *chronos.Scheduler)) {
	deferOnFakeClock(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		h := newHeldItem(t)
		h.s = c.LeaderNode()
		runner := c.Nodes[c.Follower()]
		h.must(nil, runner.Handle("held", h.handle))
		h.put(chronos.Job{ID: "j"})
		h.id = h.trigger("j", "").ID
		h.makeLogBusy()
		h.end(nil)
		h.wantCommitted(true) // a new leader does not know yet who waits
		time.Sleep(4 * time.Second)
		h.id = h.trigger("j", "").ID
		time.Sleep(time.Second)
		for _, s := range c.Nodes {
			if s != h.s && s != runner {
				test(c, h, s)
				return
			}
		}
	})
}

func TestWaitOnAnotherNodeEndsDeferral(t *testing.T) {
	t.Run("Wait comes first", func(t *testing.T) {
		withHeldItemOnFollower(t, func(_ *rig.Cluster, h *heldItem, third *chronos.Scheduler) {
			h.waitOn(third)
			time.Sleep(time.Minute)
			h.makeLogBusy()
			h.end(nil)
			h.wantCommitted(true)
		})
	})
	t.Run("the result comes first", func(t *testing.T) {
		withHeldItemOnFollower(t, func(_ *rig.Cluster, h *heldItem, third *chronos.Scheduler) {
			h.makeLogBusy()
			h.end(nil)
			h.wantCommitted(false)
			h.waitOn(third)
			h.wantCommitted(true)
		})
	})
}

func TestDeferredResultSurvivesItsLeader(t *testing.T) {
	withHeldItemOnFollower(t, func(c *rig.Cluster, h *heldItem, third *chronos.Scheduler) {
		h.makeLogBusy()
		h.end(nil)
		h.wantCommitted(false)
		c.Kill(c.Leader())
		time.Sleep(time.Minute)
		if x, err := third.Execution(h.t.Context(), h.id); err != nil || x.Status != chronos.StatusSucceeded || x.Attempt != 1 {
			h.t.Errorf("the item is %s at attempt %d (%v)", x.Status, x.Attempt, err)
		}
	})
}

func TestLogEntriesOfATrickle(t *testing.T) {
	for _, names := range testlong.Size([][]string{{"a"}}, [][]string{{"a"}, {"a", "b", "c"}}) {
		for defers, fits := range map[bool]func(float64) bool{
			true:  func(entries float64) bool { return entries <= 1.1 },
			false: func(entries float64) bool { return entries > 1.5 }, // the control
		} {
			t.Run(fmt.Sprintf("%d nodes, defers %v", len(names), defers), func(t *testing.T) {
				if defers {
					deferOnFakeClock(t)
				}
				rig.InCluster(t, names, func(t *testing.T, c *rig.Cluster) {
					c.MustPut(chronos.Job{ID: "j", Handler: "h"})
					feedTrickle(t, c, 150)
					time.Sleep(4 * time.Second)
					const items = 300
					before := c.LeaderNode().Status().AppliedIndex
					feedTrickle(t, c, items)
					entries := float64(c.LeaderNode().Status().AppliedIndex-before) / items
					if j, err := c.LeaderNode().Get(t.Context(), "j"); err != nil || j.State.Unfinished > 0 || !fits(entries) {
						t.Errorf("%.2f entries for each item, and %d are unfinished (%v)", entries, j.State.Unfinished, err)
					}
				})
			})
		}
	}
}

// feedTrickle triggers about 300 items a second on all nodes in turn, and returns when they have had the time to end.
func feedTrickle(t *testing.T, c *rig.Cluster, items int) {
	var calls sync.WaitGroup
	for i := range items {
		calls.Go(func() {
			if _, err := c.Nodes[c.Names[i%len(c.Names)]].Trigger(t.Context(), "j", chronos.TriggerRequest{Group: fmt.Sprint(i)}); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(3301 * time.Microsecond)
	}
	calls.Wait()
	time.Sleep(time.Second)
}

func TestResultWaitsOnlyInSteadyTraffic(t *testing.T) {
	for pause, isSteady := range map[time.Duration]bool{0: false, 50 * time.Millisecond: true, 140 * time.Millisecond: true, 300 * time.Millisecond: false} {
		withHeldItem(t, chronos.Options{}, chronos.Job{}, "", func(r *rig.Node, h *heldItem) {
			for range 30 {
				time.Sleep(pause)
				r.Must(r.Sync(r.Ctx))
			}
			h.end(nil)
			h.wantCommitted(!isSteady)
		})
	}
}

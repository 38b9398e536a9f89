package agent

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// agentWithLoad returns an agent whose node has so many attempts of the job "plain". Nothing runs
// them or commits results. The job "keyed" has a concurrency key. Executions of "buffered" and
// "queued" wait for another one of their job.
func agentWithLoad(t *testing.T, attempts, capacity int) *Agent {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	cfg := raftfsm.Config{ID: "node", InMemory: true, Logger: log}
	testhook.ReduceBackgroundWork(&cfg)
	node, err := raftfsm.OpenNode(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	a := New(Config{Name: "node", Concurrency: capacity, Logger: log, Now: time.Now})
	t.Cleanup(a.dispatcher.Close)
	a.node = node
	open := &raftfsm.Open{Node: "node", Incarnation: a.Incarnation(), Capacity: int64(capacity), Handlers: []string{"h"}, Features: node.Knows()}
	mustCommit(t, a, &raftfsm.Command{Body: &raftfsm.Command_Open{Open: open}})
	putAndTrigger(t, a, "plain", attempts, &store.Definition{Overlap: store.Overlap_OVERLAP_ALLOW_ALL})
	putAndTrigger(t, a, "keyed", 2, &store.Definition{Overlap: store.Overlap_OVERLAP_ALLOW_ALL, ConcurrencyKey: "k", ConcurrencyLimit: 1})
	putAndTrigger(t, a, "buffered", 2, &store.Definition{Overlap: store.Overlap_OVERLAP_BUFFER_ONE})
	putAndTrigger(t, a, "queued", 2, &store.Definition{Overlap: store.Overlap_OVERLAP_QUEUE})
	return a
}

func putAndTrigger(t *testing.T, a *Agent, job string, n int, def *store.Definition) {
	t.Helper()
	def.Handler = "h"
	cmds := []*raftfsm.Command{{Body: &raftfsm.Command_Put{Put: &raftfsm.Put{Job: job, Definition: def}}}}
	for i := range n {
		cmds = append(cmds, &raftfsm.Command{Body: &raftfsm.Command_Trigger{Trigger: &raftfsm.Trigger{Job: job, Execution: fmt.Sprint(i)}}})
	}
	mustCommit(t, a, cmds...)
}

func mustCommit(t *testing.T, a *Agent, cmds ...*raftfsm.Command) {
	t.Helper()
	for _, c := range cmds {
		c.Now = time.Now().UnixNano()
	}
	answers, err := a.node.Propose(t.Context(), cmds)
	if err != nil {
		t.Fatal(err)
	}
	for i, res := range answers {
		if res.Code != raftfsm.Code_CODE_OK {
			t.Fatalf("%v: %v", cmds[i], res)
		}
	}
}

// addResults returns a function that queues n results of a job.
func addResults(job string, n int) func(*results) {
	return func(r *results) {
		for range n {
			r.add(&raftfsm.Command{Body: &raftfsm.Command_Finish{Finish: &raftfsm.Finish{Job: job}}})
		}
	}
}

// timeBatchWait returns how long waitForLargerBatch waits. It calls first before, and then within each step.
func timeBatchWait(r *results, first, then func(*results)) time.Duration {
	first(r)
	began, took := time.Now(), make(chan time.Duration)
	go func() {
		r.waitForLargerBatch()
		took <- time.Since(began)
	}()
	for wait := batchWaitStep / 2; ; wait = batchWaitStep {
		select {
		case d := <-took:
			return d
		case <-time.After(wait):
			then(r)
		}
	}
}

func TestCollect(t *testing.T) {
	none, one := addResults("plain", 0), addResults("plain", 1)
	requeue := func(r *results) {
		r.add(&raftfsm.Command{Body: &raftfsm.Command_HandBack{HandBack: &raftfsm.HandBack{Job: "plain"}}})
	}
	flush := func(r *results) {
		one(r)
		go func() { _ = r.flush(r.a.ctx) }()
	}
	for name, c := range map[string]struct {
		attempts, capacity int
		first, then        func(*results)
		want               time.Duration
	}{
		"results keep coming":          {500, 1000, one, one, batchWaitMax},
		"none came during the commit":  {500, 1000, none, one, 0},
		"no more come":                 {500, 1000, one, none, batchWaitStep},
		"enough have come":             {500, 1000, one, addResults("plain", largeBatch/2), 2 * batchWaitStep},
		"few attempts run":             {64, 1000, one, one, 0},
		"executions wait for capacity": {500, 400, one, one, 0},
		"one waits for a slot":         {500, 1000, addResults("keyed", 1), one, 0},
		"one waits for the job's lock": {500, 1000, addResults("buffered", 1), one, 0},
		"one waits for its turn":       {500, 1000, addResults("queued", 1), one, 0},
		"an awaited result comes":      {500, 1000, one, addResults("buffered", 1), batchWaitStep},
		"an attempt is requeued":       {500, 1000, requeue, one, 0},
		"the node stops":               {500, 1000, one, flush, batchWaitStep},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := agentWithLoad(t, c.attempts, c.capacity)
				defer a.Stop()
				a.results.clockAdvances = true
				if got := timeBatchWait(a.results, c.first, c.then); got != c.want {
					t.Errorf("waited %v, want %v", got, c.want)
				}
			})
		})
	}
}

// A result that comes during a commit waits for others, but not in the tests of a program.
func TestResultsDoNotWaitInVirtualTime(t *testing.T) {
	for forced, want := range map[bool]time.Duration{false: 0, true: batchWaitStep} {
		synctest.Test(t, func(t *testing.T) {
			a := agentWithLoad(t, 500, 1000)
			defer a.Stop()
			if forced {
				a.results.clockAdvances = true
			}
			commits := make(chan time.Time, 2)
			a.cfg.Now = func() time.Time { // each commit calls it once
				if commits <- time.Now(); len(commits) == 1 {
					addResults("plain", 1)(a.results)
				}
				return time.Now()
			}
			addResults("plain", 1)(a.results)
			a.done.Go(a.results.commitQueued)
			time.Sleep(time.Second)
			if first, second := <-commits, <-commits; second.Sub(first) != want {
				t.Errorf("forced %v: the second result waited %v, want %v", forced, second.Sub(first), want)
			}
		})
	}
}

// On the real clock, a result waits for others. A busy machine can only make that wait longer.
func TestResultsWaitOnTheRealClock(t *testing.T) {
	a := agentWithLoad(t, 200, 1000)
	defer a.Stop()
	addResults("plain", 1)(a.results)
	for range 3 {
		began := time.Now()
		if a.results.waitForLargerBatch(); time.Since(began) < batchWaitStep {
			t.Fatal("the result has not waited")
		}
	}
}

package machine

import (
	"fmt"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// rateTest drives jobs that share concurrency keys with rates, and notes each start of an attempt.
type rateTest struct {
	*scenario
	elapsed int64 // time that has passed, also if the clock was set back meanwhile
	defs    map[string]*store.Definition
	starts  map[string][]int64 // by key, in elapsed time
	waiting int                // triggers whose executions have not ended
	most    string             // the first start that was one too many
}

func newRateTest(t testing.TB, seed uint64) *rateTest {
	r := &rateTest{scenario: newScenario(t, seed), defs: map[string]*store.Definition{}, starts: map[string][]int64{}}
	r.f = newApplier(t, r.f.st, r.started)
	r.entry(&command.Command{Now: r.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	r.open(20)
	return r
}

// started counts, by brute force, the attempts of a period up to each start: the job of none may
// have found more than its own rate allows.
func (r *rateTest) started(eff *command.Effects) {
	r.observe(eff)
	for _, a := range eff.Assigned {
		def := a.Record.Definition
		at := r.elapsed
		if ahead := a.Execution.ReadyAt - r.now; ahead > 0 && ahead <= rateSlack {
			at += ahead
		}
		starts := append(r.starts[def.ConcurrencyKey], at)
		slices.Sort(starts)
		r.starts[def.ConcurrencyKey] = starts
		if def.RateLimit == 0 {
			continue
		}
		for _, end := range starts { // with every start, a window ends
			n := int64(0)
			for _, s := range starts {
				if s > end-def.RatePeriod && s <= end {
					n++
				}
			}
			if end >= at && end < at+def.RatePeriod && n > def.RateLimit && r.most == "" {
				r.most = fmt.Sprintf("%s starts at %d: %d attempts with the key in %d, and its rate is %d", a.Job, at, n, def.RatePeriod, def.RateLimit)
			}
		}
	}
}

func (r *rateTest) open(capacity int64) {
	r.inc["a"] = 1
	r.entry(&command.Command{Now: r.now, Body: &command.Command_Open{Open: &command.Open{Node: "a", Incarnation: 1, Capacity: capacity, Handlers: []string{"h"}, Features: command.Level}}})
}

func (r *rateTest) putRate(job, key string, slots, limit, period int64) {
	rec, st := r.state(job)
	def := &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL, ConcurrencyKey: key, ConcurrencyLimit: slots, RateLimit: limit, RatePeriod: period,
		Retry: &store.Retry{MaxAttempts: 3, Initial: second, Multiplier: 2, Max: 60 * second}}
	r.defs[job] = def
	r.entry(&command.Command{Now: r.now, Body: &command.Command_Put{Put: &command.Put{Job: job, Definition: def, BaseVersion: rec.GetVersion(), BaseWithdrawn: st.Withdrawn}}})
}

func (r *rateTest) triggerOne(job string) {
	r.waiting++
	exec := store.ExecutionKey(r.now, store.Origin_ORIGIN_TRIGGER, fmt.Sprint(r.rnd.Uint64()))
	r.entry(&command.Command{Now: r.now, Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: job, Execution: exec}}})
}

// pass lets time go by, to the next entry of the due index at the latest, and answers what is due.
func (r *rateTest) pass(most int64) {
	r.now, r.elapsed = r.now+most, r.elapsed+most
	for more := true; more; {
		more = false
		_ = r.f.st.View(func(rd *store.Reader) error {
			return rd.Due(-1<<63, func(e store.DueEntry) (bool, error) {
				if e.At > r.now && e.At <= r.now+2*rateSlack {
					return true, nil // the planner does not wait for what only a wrong clock has set
				}
				body := &command.Command{Now: r.now, Body: &command.Command_Ready{Ready: &command.Ready{Job: e.Job, Execution: e.Exec, ReadyAt: e.At}}}
				if e.Kind == store.DueRate {
					body.Body = &command.Command_CheckRate{CheckRate: &command.CheckRate{Key: e.Exec, At: e.At}}
				}
				defer r.entry(body)
				more = true
				return false, nil
			})
		})
	}
	if r.last.More {
		r.entry(&command.Command{Now: r.now, Body: &command.Command_Barrier{Barrier: &command.Barrier{}}})
	}
}

// finishSome ends live attempts; a part of them fails, and is repeated.
func (r *rateTest) finishSome(all bool) {
	for _, key := range sortedKeys(r.live) {
		if !all && r.pick(3) > 0 {
			continue
		}
		a := r.live[key]
		delete(r.live, key)
		status := store.Status_STATUS_SUCCEEDED
		if r.pick(4) == 0 {
			status = store.Status_STATUS_FAILED
		}
		started := max(r.now, 1)
		if r.pick(20) == 0 {
			r.entry(&command.Command{Now: r.now, Body: &command.Command_HandBack{HandBack: &command.HandBack{Job: a.Job, Execution: a.Exec, Token: a.Execution.Token, Started: true}}})
			continue
		}
		res := r.entry(&command.Command{Now: r.now, Body: &command.Command_Finish{Finish: &command.Finish{
			Job: a.Job, Execution: a.Exec, Token: a.Execution.Token, Status: status, Started: started, Ended: r.now, RetryAt: r.now + int64(r.pick(5))*second,
		}}})
		if res[0].Status != store.Status_STATUS_PENDING {
			r.waiting--
		}
	}
}

// TestRates: whatever happens, no job starts an attempt that its rate does not allow, and everything
// gets its turn.
func TestRates(t *testing.T) {
	t.Parallel()
	steps := testlong.Size(120, 400)
	for seed := range uint64(1 + *replayEntries/200) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := newRateTest(t, seed)
			r.putRate("a", "p", 0, 5, 10*second)
			r.putRate("b", "p", 2, 3, 10*second)
			r.putRate("c", "p", 0, 9, 60*second)
			r.putRate("d", "p", 8, 0, 0) // has no rate, and counts for the others
			r.putRate("e", "q", 0, 2, second)
			for step := range steps {
				if step < steps*5/8 {
					r.triggerOne([]string{"a", "b", "c", "d", "e"}[r.pick(5)])
				}
				r.finishSome(false)
				switch r.pick(25) {
				case 0:
					r.open(int64(r.pick(4))) // few executions find a node
				case 1:
					r.open(20)
				case 2: // another limit
					limit := int64(1 + r.pick(8))
					r.putRate("a", "p", 0, limit, 10*second)
				case 3: // another leader, or a restart
					if err := r.f.Reload(); err != nil {
						t.Fatal(err)
					}
				case 4:
					if seed%2 == 1 {
						r.now -= []int64{30, 3600}[r.pick(2)] * second
					}
				}
				r.pass(int64(r.pick(1500)) * 1e6)
				if r.most != "" {
					t.Fatalf("step %d: %s", step, r.most)
				}
				if err := r.audit(); err != nil {
					t.Fatalf("step %d: %v", step, err)
				}
			}
			r.open(20)
			for range 10_000 {
				if r.waiting == 0 {
					break
				}
				r.pass(second)
				r.finishSome(true)
			}
			if r.waiting > 0 || r.most != "" {
				t.Errorf("%d executions never had their turn; %s", r.waiting, r.most)
			}
			sameState(t, "restarts", dump(t, r.f.st), dump(t, replayRestarting(t, memoryStore(t), r.logs)))
		})
	}
}

// TestRateIsUsed: executions that wait for a rate use it up, except for one part of a period.
func TestRateIsUsed(t *testing.T) {
	r := newRateTest(t, 1)
	r.open(1000)
	r.putRate("a", "p", 0, 100, 60*second)
	r.putRate("other", "q", 1, 0, 0)
	for range 600 {
		r.triggerOne("a")
	}
	if len(r.starts["p"]) != 100 {
		t.Fatalf("%d start at once, want 100", len(r.starts["p"]))
	}
	r.triggerOne("other")
	if len(r.starts["q"]) != 1 {
		t.Error("another key waits for this one")
	}
	r.pass(5*60*second - second)
	if n := len(r.starts["p"]); n >= 600 {
		t.Errorf("%d have started too early", n)
	}
	for range 5 * 61 {
		r.pass(second)
	}
	if n := len(r.starts["p"]); n != 600 || r.most != "" {
		t.Errorf("%d of 600 have started in five periods; %s", n, r.most)
	}
}

// TestRateOfNewJob: a job that takes the place of another one does not begin anew with the rate.
func TestRateOfNewJob(t *testing.T) {
	r := newRateTest(t, 1)
	r.putRate("old", "p", 0, 3, 60*second)
	for range 3 {
		r.triggerOne("old")
	}
	r.finishSome(true)
	r.entry(&command.Command{Now: r.now, Body: &command.Command_Delete{Delete: &command.Delete{Job: "old"}}})
	r.putRate("new", "p", 0, 3, 60*second)
	r.triggerOne("new")
	r.pass(59 * second)
	if n := len(r.starts["p"]); n != 3 {
		t.Errorf("%d have started", n)
	}
	r.pass(second)
	if n := len(r.starts["p"]); n != 4 {
		t.Errorf("%d have started", n)
	}
	r.finishSome(true)
	r.entry(&command.Command{Now: r.now, Body: &command.Command_Delete{Delete: &command.Delete{Job: "new"}}})
	r.pass(120 * second)
	_ = r.f.st.View(func(rd *store.Reader) error {
		if p, err := rd.Places("p"); err != nil || p != nil {
			t.Errorf("left: %v, %v", p, err)
		}
		return nil
	})
}

// A key may look like the name of a queue.
func TestKeyIsFreeWhenItsLastWaiterLeaves(t *testing.T) {
	for _, key := range []string{"x", rateQueue("x"), keyQueue("x")} {
		r := newRateTest(t, 1)
		r.putRate("a", key, 5, 1, minute)
		r.triggerOne("a")
		r.triggerOne("a")
		r.entry(&command.Command{Now: r.now, Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "a", Execution: r.last.Changes[0].Exec}}})
		err := r.f.st.View(func(rd *store.Reader) error {
			p, err := rd.Places(key)
			if p.GetRateExceeded() {
				t.Errorf("key %q is still blocked: %v", key, p)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

package agent

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const callNumber = 100

// A callBench is an agent that commits nothing, with a call of the items a, b and c. That starts in a second, and takes
// another.
type callBench struct {
	*Agent
	assigned []raftfsm.Assignment
	got      []string // by the handler
}

func newCallBench(t *testing.T) *callBench {
	b := &callBench{Agent: New(Config{
		Name: "n", PayloadMemory: 32 << 20, Logger: slog.New(slog.DiscardHandler), Now: time.Now,
		OriginName: store.Origin.String, LabelMap: func([]*store.Label) map[string]string { return nil },
	})}
	cfg := raftfsm.Config{ID: "n", InMemory: true, Logger: b.log}
	testhook.ReduceBackgroundWork(&cfg)
	node, err := raftfsm.OpenNode(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	t.Cleanup(b.dispatcher.Close)
	b.node = node
	err = b.Handle("h", true, func(ctx context.Context, at *dispatch.Attempt) error {
		for _, it := range CallOf(at).Items() {
			b.got = append(b.got, strings.TrimPrefix(it.Attempt.ID, "j:"))
		}
		time.Sleep(time.Second)
		return ctx.Err()
	})
	if err != nil {
		t.Fatal(err)
	}
	job := &store.Job{Definition: &store.Definition{Handler: "h", Expires: int64(time.Hour)}}
	now := time.Now().UnixNano()
	for i, exec := range []string{"a", "b", "c"} {
		b.assigned = append(b.assigned, raftfsm.Assignment{Job: "j", Exec: exec, Record: job, Execution: &store.Execution{
			Node: "n", Incarnation: b.Incarnation(), Call: callNumber, Token: uint64(callNumber + 1 + i), Attempts: 1,
			Origin: store.Origin_ORIGIN_TRIGGER, Due: now, ReadyAt: now + int64(i)*int64(time.Second)/2,
		}})
	}
	return b
}

func (b *callBench) holdings(execs string) (all []raftfsm.Holding) {
	for _, as := range b.assigned {
		if strings.Contains(execs, as.Exec) {
			all = append(all, raftfsm.Holding{Job: "j", Exec: as.Exec, Node: "n", Incarnation: b.Incarnation(), Token: as.Execution.Token})
		}
	}
	return all
}

func (b *callBench) erasure(exec string) *raftfsm.Effects {
	h := b.holdings(exec)
	h[0].ErasedFrom = callNumber
	return &raftfsm.Effects{Revoked: h}
}

// reports returns what the node has queued for the log.
func (b *callBench) reports() (all []string) {
	for _, c := range b.results.nextBatch() {
		switch back, f := c.GetHandBack(), c.GetFinish(); {
		case back.GetKept():
			all = append(all, back.Execution+" kept")
		case back != nil:
			all = append(all, back.Execution+" back")
		default:
			all = append(all, fmt.Sprint(f.Execution, " ", strings.ToLower(strings.TrimPrefix(f.Status.String(), "STATUS_"))))
		}
	}
	slices.Sort(all)
	return all
}

func TestWhatTheLogAsksOfOneItem(t *testing.T) {
	type when int
	const (
		withAssignment when = iota
		beforeStart
		whileRunning
	)
	canceled := func(execs string) func(*callBench) *raftfsm.Effects {
		return func(b *callBench) *raftfsm.Effects { return &raftfsm.Effects{Canceled: b.holdings(execs)} }
	}
	revoked := func(execs string) func(*callBench) *raftfsm.Effects {
		return func(b *callBench) *raftfsm.Effects { return &raftfsm.Effects{Revoked: b.holdings(execs)} }
	}
	recalled := func(b *callBench) *raftfsm.Effects { return &raftfsm.Effects{Recalled: b.holdings("b")} }
	erased := func(b *callBench) *raftfsm.Effects { return b.erasure("a") }
	expired := func(b *callBench) *raftfsm.Effects {
		b.assigned[0].Execution.Due -= int64(time.Hour)
		return &raftfsm.Effects{}
	}
	for name, c := range map[string]struct {
		effects       func(*callBench) *raftfsm.Effects
		when          []when
		got, reported string
	}{
		"a cancel before the start":      {canceled("a"), []when{withAssignment, beforeStart}, "[b c]", "[a canceled b succeeded c succeeded]"},
		"all canceled before the start":  {canceled("abc"), []when{withAssignment, beforeStart}, "[]", "[a canceled b canceled c canceled]"},
		"all canceled later":             {canceled("abc"), []when{whileRunning}, "[a b c]", "[a canceled b canceled c canceled]"},
		"a revocation before the start":  {revoked("a"), []when{withAssignment, beforeStart}, "[b c]", "[b succeeded c succeeded]"},
		"a revocation later":             {revoked("a"), []when{whileRunning}, "[a b c]", "[b succeeded c succeeded]"},
		"all revoked before the start":   {revoked("abc"), []when{withAssignment, beforeStart}, "[]", "[]"},
		"all revoked later":              {revoked("abc"), []when{whileRunning}, "[a b c]", "[]"},
		"a recall before the start":      {recalled, []when{withAssignment, beforeStart}, "[]", "[a back b back c back]"},
		"a recall that is too late":      {recalled, []when{whileRunning}, "[a b c]", "[a succeeded b kept b succeeded c succeeded]"},
		"an erasure before the start":    {erased, []when{withAssignment, beforeStart}, "[]", "[b back c back]"},
		"an item that expires meanwhile": {expired, []when{withAssignment}, "[b c]", "[a back b succeeded c succeeded]"},
	} {
		for _, when := range c.when {
			t.Run(fmt.Sprint(name, " ", when), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					b := newCallBench(t)
					eff := c.effects(b)
					if when == withAssignment {
						eff.Assigned = b.assigned
					} else {
						b.applyEffects(&raftfsm.Effects{Assigned: b.assigned})
						time.Sleep(time.Duration(when) * 750 * time.Millisecond)
					}
					b.applyEffects(eff)
					time.Sleep(3 * time.Second)
					synctest.Wait()
					if got, reported := fmt.Sprint(b.got), fmt.Sprint(b.reports()); got != c.got || reported != c.reported {
						t.Errorf("the handler has got %s, and the node reports %s", got, reported)
					}
					if len(b.calls.byToken) > 0 || b.memory.Used() > 0 || len(b.dispatcher.Live()) > 0 {
						t.Errorf("the node keeps %d items, %d bytes and %v", len(b.calls.byToken), b.memory.Used(), b.dispatcher.Live())
					}
				})
			})
		}
	}
}

// After a snapshot, the state may still assign items whose results are on their way.
func TestCallIsNotRepeatedAfterASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newCallBench(t)
		b.applyEffects(&raftfsm.Effects{Assigned: b.assigned[:2]})
		running := map[string]uint64{}
		if b.calls.addItemsTo(running); fmt.Sprint(running) != "map[j:a:101 j:b:102]" {
			t.Errorf("the node runs %v", running)
		}
		time.Sleep(3 * time.Second)
		if !b.calls.hasHad(b.assigned[1]) || b.calls.hasHad(b.assigned[2]) {
			t.Error("the node does not know which items it has had")
		}
		b.assigned[1].Execution.Incarnation++
		if b.calls.hasHad(b.assigned[1]) {
			t.Error("the token of another session counts")
		}
	})
}

func TestRetriesOfACallShareABeat(t *testing.T) {
	created := time.Unix(1_000, 0)
	c := &Call{created: created.UnixNano()}
	r := &store.Retry{Initial: int64(time.Minute), Multiplier: 2, Max: int64(time.Hour)}
	for _, one := range []struct {
		failures     int
		after, delay time.Duration
	}{{0, 0, 30 * time.Second}, {0, 70 * time.Second, 20 * time.Second}, {2, 70 * time.Second, 50 * time.Second}, {20, time.Minute, 29 * time.Minute}} {
		if got := c.retryDelay(r, one.failures, created.Add(one.after)); got != one.delay {
			t.Errorf("%+v: the delay is %v", one, got)
		}
	}
	r.NoJitter = true
	if got := c.retryDelay(r, 1, created.Add(time.Second)); got != 2*time.Minute {
		t.Errorf("without jitter, the delay is %v", got)
	}
}

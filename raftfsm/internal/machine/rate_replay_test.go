package machine

import (
	"context"
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Settle keeps the rate of a key if it removes one of the jobs that have it.
func TestSettleKeepsRate(t *testing.T) {
	s := newScenario(t, 1)
	s.entry(announced("a", 100, "h"), &command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	rate := func(d *store.Definition) *store.Definition {
		d.Handler, d.ConcurrencyKey, d.RateLimit, d.RatePeriod = "h", "k", 5, 60*second
		return d
	}
	s.putNow("a", rate(&store.Definition{}))
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Put{Put: &command.Put{Job: "z", NextDue: s.now + second, Definition: rate(&store.Definition{Schedule: "@at x", RemoveAfter: true})}}})
	st := memoryStore(t)
	copySnapshot(t, s.f.st, st)
	_, err := Settle(context.Background(), st, s.now+2*second, func(_ string, rec *store.Job, sc *store.Schedule) (*command.Span, int64, error) {
		return &command.Span{From: sc.NextDue, To: sc.NextDue, Count: 1, Status: store.Status_STATUS_MISSED, Reason: store.Reason_REASON_RESTORE}, 0, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	err = st.View(func(r *store.Reader) error {
		p, err := r.Places("k")
		if len(p.GetWindows()) == 0 {
			t.Error("job a has a rate, and nothing counts for it")
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// An entry whose commands all had their answers before counts starts at the time of the log.
func TestRateAfterRepeatedEntry(t *testing.T) {
	t.Parallel()
	const rate = 1_500
	s := newScenario(t, 1)
	s.now = 10_000 * second
	s.entry(announced("a", 100_000, "h"), &command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	s.putNow("j", &store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_ALLOW_ALL, ConcurrencyKey: "k", RateLimit: rate, RatePeriod: 60 * second})
	for i := range 3 * rate {
		s.triggerNow("j", fmt.Sprint(i))
	}
	repeated := &command.Command{Id: []byte("0123456789abcdef"), Now: s.now, Body: &command.Command_Barrier{Barrier: &command.Barrier{}}}
	s.entry(repeated)
	check := func() bool {
		var due store.DueEntry
		_ = s.f.st.View(func(r *store.Reader) error {
			return r.Due(-1<<63, func(e store.DueEntry) (bool, error) { due = e; return false, nil })
		})
		if due.Kind != store.DueRate || due.At > s.now {
			return false
		}
		s.entry(&command.Command{Now: s.now, Body: &command.Command_CheckRate{CheckRate: &command.CheckRate{Key: "k", At: due.At}}})
		return true
	}
	before := len(s.live)
	s.now += 61 * second
	check()
	s.entry(repeated) // a leader change has the same entry proposed again
	for range 5 {
		s.now += second / 100
		if !check() && !s.last.More {
			break
		}
		for s.last.More {
			s.pass()
		}
	}
	if n := len(s.live) - before; n > rate {
		t.Errorf("%d attempts started in the second minute, %d are allowed", n, rate)
	}
}

package tally

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/store"
)

// save ends a log entry with its observations.
func (f *fixture) save(obs *Observations) {
	f.t.Helper()
	f.must(f.Tx.UpdateQueryIndex())
	f.must(obs.Save(f.Tx, f.Now, f.Tx.TakeBacklogChanges()))
	f.endEntry()
}

// activity returns what a kind has done in the present period.
func (f *fixture) activity(kind uint32, res store.Resolution) *store.Activity {
	f.t.Helper()
	a, err := f.Tx.Activity(kind, res, res.Period(f.Now))
	f.must(err)
	return a
}

// TestActivityEqualsARecount: each minute and each hour has what its entries have counted, without what they have
// taken back.
func TestActivityEqualsARecount(t *testing.T) {
	type period struct {
		kind   uint32
		res    store.Resolution
		number int64
	}
	type sums struct{ failed, succeeded, retried, attempts, waitMicros, runMicros uint64 }
	f, rnd := newFixture(t), testseed.Rand(t)
	want := map[period]sums{}
	var obs Observations
	for range 200 {
		f.Now += rnd.Int64N(minute)
		obs = obs.Emptied()
		for range rnd.IntN(5) {
			kind, savepoint := rnd.Uint32N(3), obs
			n, wait, run := 1+rnd.Uint64N(3), rnd.Uint64N(1000), rnd.Uint64N(1000)
			obs.CountEnds(kind, store.Status_STATUS_FAILED, n)
			obs.CountEnds(kind, store.Status_STATUS_SUCCEEDED, 1)
			obs.CountRetry(kind)
			obs.CountAttempt(kind, int64(wait)*1000, int64(run)*1000)
			if rnd.IntN(4) == 0 {
				obs = savepoint
				continue
			}
			for _, res := range []store.Resolution{store.ByMinute, store.ByHour} {
				p := period{kind, res, res.Period(f.Now)}
				s := want[p]
				want[p] = sums{s.failed + n, s.succeeded + 1, s.retried + 1, s.attempts + 1, s.waitMicros + wait, s.runMicros + run}
			}
		}
		f.save(&obs)
	}
	for p, s := range want {
		a, err := f.Tx.Activity(p.kind, p.res, p.number)
		f.must(err)
		if (a == nil) != (p.kind == NoKind) {
			t.Fatalf("%+v has the record %v", p, a)
		}
		if a == nil {
			continue
		}
		ended := a.Ended
		got := sums{ended[store.Status_STATUS_FAILED], ended[store.Status_STATUS_SUCCEEDED], a.Retried, store.Observations(a.Run), a.Wait.GetSum(), a.Run.GetSum()}
		if got != s {
			t.Fatalf("%+v has %+v, want %+v", p, got, s)
		}
	}
}

func TestBacklogOfAPeriod(t *testing.T) {
	const kind = 1
	f := newFixture(t)
	f.completeQueryIndex()
	start, backlog := f.Now, 0
	for _, c := range []struct {
		after        int64 // the start
		backlog      int
		before, peak uint64
		peakAfter    int64
	}{
		{1, 2, 0, 2, 1},
		{2, 3, 0, 3, 2},
		{3, 1, 0, 3, 3}, // it was that high until now
		{4, 2, 0, 3, 3},
		{minute, 0, 2, 2, minute},
	} {
		f.Now = start + c.after
		for ; backlog < c.backlog; backlog++ {
			f.must(f.Tx.PutExecution("j", key(backlog), waiting(kind)))
		}
		for ; backlog > c.backlog; backlog-- {
			f.must(f.Tx.DeleteExecution("j", key(backlog-1)))
		}
		f.save(&Observations{})
		want := &store.Activity{Kind: kind, Period: store.ByMinute.Period(f.Now), BacklogBefore: c.before, BacklogPeak: c.peak, PeakAt: start + c.peakAfter}
		if got := f.activity(kind, store.ByMinute); !proto.Equal(got, want) {
			t.Errorf("after %d ns the minute is %v, want %v", c.after, got, want)
		}
	}
	f.Now += minute
	var obs Observations
	obs.CountRetry(kind)
	f.save(&obs)
	if a := f.activity(kind, store.ByMinute); a.PeakAt != 0 {
		t.Errorf("a minute without a backlog has a peak: %v", a)
	}
}

func TestNextEntryReusesTheMemory(t *testing.T) {
	var obs Observations
	allocations := testing.AllocsPerRun(10, func() {
		obs = obs.Emptied()
		obs.CountRetry(1)
	})
	if allocations != 0 {
		t.Errorf("an entry allocates %v times", allocations)
	}
}

package findings

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

// expiring adds "job", whose work expires after an hour.
func expiring(s *state) *jobState { return s.job("job", &def{Expires: int64(hour)}) }

func (b batch) expire() batch { return b.miss(store.Reason_REASON_EXPIRED) }

func TestExpiredItems(t *testing.T) {
	for name, c := range map[string]struct {
		expired, succeeded int
		found              string
	}{
		"nine of nine":    {9, 0, ""},
		"ten of ten":      {10, 0, "dropped job (alarm)"},
		"a fifth":         {20, 80, "dropped job (alarm)"},
		"below one fifth": {20, 85, ""},
	} {
		rule(t, name, func(s *state) {
			j := expiring(s)
			j.items(c.expired, 0).expire()
			j.items(c.succeeded, 0).succeed(0)
			s.want(minute, c.found)
		})
	}
	rule(t, "the finding counts those of the heavy loss", func(s *state) {
		j := expiring(s)
		j.items(5, -day).expire()
		j.items(200, -5*hour).succeed(0)
		j.items(15, -hour).after(hour).expire()
		newest := j.items(15, -hour).after(hour + minute).expire()
		f := s.want(2*minute, "dropped job (alarm)").says("30 items of job job expired").began(0).names(newest[14:]).omits("redrive")
		f.advises("chronos dismiss job --all --origin trigger --status missed --expired")
		f.check(*f.Selection.Expired, "a selection of", "expired items")
	})
	rule(t, "the rest of a batch is weighed against the batch", func(s *state) {
		j := s.job("job", &def{Expires: int64(4 * hour)})
		for n := range 180 {
			j.item(0).after(time.Duration(n) * minute).succeed(0)
		}
		j.items(20, 0).after(4 * hour).expire()
		s.want(4*hour+minute, "")
	})
	rule(t, "what is on its way to expire counts, too", func(s *state) {
		j := s.job("job", &def{Expires: int64(4 * hour)})
		for n := range 9 * 60 {
			switch x := j.item(time.Duration(n) * minute); {
			case n >= 5*60:
			case n%3 == 0:
				x.after(4 * hour).expire()
			default:
				x.after(4 * hour).succeed(0)
			}
		}
		s.now = 9 * hour
		if found, err := s.finder.Find(nil); err != nil || found[0].Code != Dropped || found[0].Severity() != Critical {
			t.Errorf("the findings are %+v, %v", found, err)
		}
	})
	rule(t, "they count together with failures", func(s *state) {
		j := expiring(s)
		j.items(5, 0).expire()
		j.items(5, 0).fail(0)
		s.want(minute, "failing job (alarm), dropped job (alarm)")
	})
	rule(t, "the repair names a pause", func(s *state) {
		j := expiring(s)
		j.items(10, 0).in("ann").expire()
		s.want(minute, "dropped job (alarm)").advises("Job.Parallel").omits("pause")
		s.change(func() { j.pauseGroup("ann", 0, "") })
		s.want(minute, "dropped job (alarm)").advises("during a pause").omits("Job.Parallel")
		s.change(func() {
			clear(j.pauses)
			j.pauseForAMonth(0)
		})
		s.want(minute, "dropped job (alarm)").advises("during a pause")
	})
	rule(t, "they prove no stop", func(s *state) {
		j := busy(expiring(s))
		j.items(9, 0).expire()
		j.items(9, 0).fail(0)
		s.want(3*hour, "failing job")
	})
	rule(t, "items that need a repair have a finding of their own", func(s *state) {
		j := expiring(s)
		j.items(10, 0).expire()
		j.item(minute).skip()
		s.want(2*minute, "dropped job (alarm), dropped job (alarm)").says("10 items")
	})
	rule(t, "a dismissal ends the alarm", func(s *state) {
		expiring(s).items(10, 0).expire()[:1].dismiss()
		s.want(minute, "")
	})
	rule(t, "after a week they are forgotten", func(s *state) {
		expiring(s).items(10, 0).expire()
		s.want(6*day, "dropped job (alarm)")
		s.want(8*day, "")
	})
	rule(t, "the next run makes up for an expired due time", func(s *state) {
		j := s.job("job", &def{Schedule: "@hourly", Expires: int64(minute)})
		for i := range 10 {
			j.run(-minute * time.Duration(i)).expire()
		}
		s.want(minute, "")
	})
	rule(t, "more have expired than a look reads", func(s *state) {
		j := expiring(s)
		j.items(listBudget/recordCost, 0).expire()[0].likewise = 100_000
		j.item(0).succeed(0)[0].likewise = 200_000
		s.want(minute, "dropped job (alarm)").says("At least")
	})
}

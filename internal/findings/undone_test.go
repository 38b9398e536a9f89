package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

func TestOverload(t *testing.T) {
	for name, c := range map[string]struct {
		period time.Duration
		runs   string
		says   string // "" without a finding
	}{
		"three occasions":          {2 * minute, ".s.s.s", "left out 3 of its last 6 due times"},
		"two occasions":            {2 * minute, ".sss.sss", ""},
		"within five minutes":      {minute, ".s.s.s", ""},
		"a fifth":                  {minute, "....s....s....s", "3 of its last 15"},
		"less than a fifth":        {minute, ".....s....s....s", ""},
		"older due times":          {minute, strings.Repeat("s.", 20) + strings.Repeat(".", 40), ""},
		"over more than a day":     {7 * hour, ".s.s.s", ""},
		"each miss is an occasion": {3 * minute, ".mmm.", "3 of its last 5 due times, because its runs wait too long"},
	} {
		rule(t, name, func(s *state) {
			s.scheduled().ran(c.period, c.runs)
			if c.says == "" {
				s.want(second, "")
			} else {
				s.want(second, "overloaded job").says(c.says)
			}
		})
	}
	// overloaded adds three runs that wait and work for some time, each followed by a due time that is left out.
	overloaded := func(r series, waits, takes time.Duration) (skipped batch) {
		for i := range 3 {
			due := time.Duration(i-3) * 10 * minute
			r.run(due).after(waits).succeed(takes)
			skipped = append(skipped, r.run(due+5*minute).skip()...)
		}
		return skipped
	}
	rule(t, "the runs take too long", func(s *state) {
		overloaded(s.scheduled().series, 0, 6*minute)
		s.want(0, "overloaded job").began(-25 * minute).says("last beyond the next due time").advises("set Job.Timeout")
		s.wantChange(day-25*minute, "overloaded job", "")
	})
	rule(t, "a timeout declares long runs", func(s *state) {
		overloaded(s.job("job", &def{Schedule: "@hourly", Timeout: int64(hour)}).series, 2*minute, 4*minute)
		s.want(0, "")
	})
	rule(t, "a timeout declares no wait", func(s *state) {
		overloaded(s.job("job", &def{Schedule: "@hourly", Timeout: int64(hour)}).series, 3*minute, 4*minute)
		s.want(0, "overloaded job").says("wait too long for their turn").advises("raise Job.Parallel")
	})
	rule(t, "a full buffer counts like an overlap", func(s *state) {
		j := s.scheduled()
		overloaded(j.series, 0, 6*minute).set(func(x *store.Execution) { x.Status, x.Reason = store.Status_STATUS_DROPPED, store.Reason_REASON_BUFFER })
		s.want(0, "overloaded job") // and no advice to redrive the last one
	})
	rule(t, "owed due times still need their repair", func(s *state) {
		overloaded(billing(s).series, 0, 6*minute).owe()
		s.want(0, "dropped job (warning), overloaded job")
	})
	rule(t, "the finding keeps its beginning", func(s *state) {
		j := s.scheduled()
		overloaded(j.series, 0, 6*minute)
		s.want(0, "overloaded job")
		s.change(func() {
			for _, due := range []time.Duration{23 * hour, 24 * hour, 25 * hour} {
				j.run(due).succeed(6 * minute)
				j.run(due + 5*minute).skip()
			}
		})
		s.want(26*hour, "overloaded job (warning)").began(-25 * minute)
	})
	for name, change := range map[string]func(j *jobState, skipped batch){
		"the job is paused":                func(j *jobState, _ batch) { j.pauseForAMonth(0) },
		"an edit may be the repair":        func(j *jobState, _ batch) { j.record.UpdatedAt = nanos(-25 * minute) },
		"a pause has skipped the due time": func(_ *jobState, b batch) { b[0].Reason = store.Reason_REASON_PAUSED },
		"it is the range of an outage":     func(_ *jobState, b batch) { b[0].RangeCount = 9 },
		"some were dismissed": func(j *jobState, b batch) {
			b[:2].dismiss()
			j.run(-4 * minute).skip()
			j.run(minute).skip()
		},
	} {
		rule(t, "there is no overload if "+name, func(s *state) {
			j := s.scheduled()
			change(j, overloaded(j.series, 0, 6*minute))
			s.want(minute, "")
		})
	}
	rule(t, "items, and runs that may yet miss their deadline, are no due times that ran", func(s *state) {
		j := s.job("job", &def{Schedule: "@hourly", StartDeadline: int64(hour)})
		overloaded(j.series, 0, 6*minute)
		j.item(0).succeed(0)
		j.run(0)
		s.want(0, "overloaded job").says("of its last 6 due times")
	})
	rule(t, "each customer has its own occasions", func(s *state) {
		for i, c := range s.queue().customers(3) {
			c.run(time.Duration(-i) * 5 * minute).skip()
		}
		s.want(0, "overloaded job")
	})
	for name, c := range map[string]struct {
		runs, wanted string
		sharesKind   bool
	}{
		"ten runs have had no turn":        {strings.Repeat("m.", 10), "overloaded job (alarm)", false},
		"beside a busy job of the kind":    {strings.Repeat("m.", 10), "overloaded job (alarm)", true},
		"nine runs have had no turn":       {strings.Repeat("m.", 9), "overloaded job", false},
		"nine beside a busy job":           {strings.Repeat("m.", 9), "overloaded job", true},
		"slow runs alone are no such loss": {strings.Repeat("s.", 10), "overloaded job", false},
	} {
		rule(t, name, func(s *state) {
			j := s.scheduled()
			j.ran(minute, c.runs)
			j.item(-5*minute).end(store.Status_STATUS_CANCELED, 0) // no loss
			if c.sharesKind {
				s.job("other", &def{}).items(100, 0).succeed(0)
			}
			s.want(second, c.wanted)
		})
	}
}

func TestStalls(t *testing.T) {
	rule(t, "an execution was postponed three times, and nothing has succeeded for six hours", func(s *state) {
		x := s.queue().item(0).postpone(3, hour)
		s.wantFrom(6*hour, "stalled job").began(0).names(x).says("postponed its work for 6 hours").advises("chronos retry job --all")
	})
	rule(t, "it was interrupted three times", func(s *state) {
		x := s.queue().item(0).repeat(3, hour, store.Status_STATUS_CANCELED, store.Reason_REASON_SHUTDOWN)
		s.wantFrom(6*hour, "stalled job").says("been interrupted again and again").advises("Checkpoint: chronos why " + x.id())
	})
	for name, c := range map[string]struct {
		build func(*jobState, batch)
		from  time.Duration
	}{
		"the time counts from the last success": {func(j *jobState, _ batch) { j.item(hour).succeed(0) }, 7 * hour},
		"the time counts from a checkpoint":     {func(_ *jobState, x batch) { x.save(&store.Checkpoint{At: nanos(hour)}) }, 7 * hour},
		"polling may take twice as long as before": {func(j *jobState, _ batch) {
			j.item(-3*day).postpone(9, hour).end(store.Status_STATUS_CANCELED, 0)
			j.item(-2*day).postpone(4, hour).succeed(0)
			j.item(-day).succeed(0)
		}, 8 * hour},
	} {
		rule(t, name, func(s *state) {
			j := s.queue()
			c.build(j, j.item(0).postpone(3, hour))
			s.wantFrom(c.from, "stalled job")
		})
	}
	for name, build := range map[string]func(*jobState){
		"two postponements":     func(j *jobState) { j.item(0).postpone(2, hour) },
		"a sleep among them":    func(j *jobState) { j.item(0).postpone(3, hour).sleep(0, hour).postpone(2, hour) },
		"a failure among them":  func(j *jobState) { j.item(0).postpone(3, hour).retry(1, hour).postpone(2, hour) },
		"a redrive among them":  func(j *jobState) { j.item(0).postpone(4, hour)[0].AttemptsBeforeRedrive = 2 },
		"a customer on holiday": func(j *jobState) { j.item(0).in("ann").postpone(3, hour); j.pauseGroup("ann", 3*hour, "") },
	} {
		rule(t, "no stall: "+name, func(s *state) {
			build(s.queue())
			s.want(20*hour, "")
		})
	}
	for name, c := range map[string]struct {
		build  func(*jobState)
		wanted string
	}{
		"two items are no alarm":       {func(j *jobState) { j.items(2, 0).postpone(3, hour) }, "stalled job"},
		"three items are":              {func(j *jobState) { j.items(3, 0).postpone(3, hour) }, "stalled job (alarm)"},
		"so are two behind one":        {func(j *jobState) { j.item(0).postpone(3, hour); j.items(2, 0).queueUp() }, "stalled job (alarm)"},
		"so is the job's own run":      {func(j *jobState) { j.run(0).postpone(3, hour) }, "stalled job (alarm)"},
		"a customer's run is not":      {func(j *jobState) { j.customer("ann").run(0).postpone(3, hour) }, "stalled job"},
		"older sleepers hide no stall": {func(j *jobState) { j.items(25, -day).sleep(0, 9*day); j.item(0).postpone(3, hour) }, "stalled job"},
		"and none is counted twice": {func(j *jobState) {
			j.items(18, -day).sleep(0, 9*day)
			j.items(2, 0).postpone(3, hour)
			j.item(minute).postpone(3, hour).end(store.Status_STATUS_CANCELED, 0)
		}, "stalled job"},
	} {
		rule(t, name, func(s *state) {
			c.build(s.scheduled())
			s.want(7*hour, c.wanted)
		})
	}
}

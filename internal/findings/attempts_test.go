package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

func progressAt(at time.Duration) func(*store.Execution) {
	return func(x *store.Execution) { x.Progress = &store.Progress{At: nanos(at)} }
}

func TestHungAttempts(t *testing.T) {
	rule(t, "a first attempt hangs after ten minutes, but may need that long", func(s *state) {
		x := s.queue().item(0).start()
		f := s.wantFrom(10*minute, "hung job").began(0).names(x).says("has run for 10 minutes, and no earlier success").
			advises("if it needs that long, wait").advises("chronos cancel " + x.id())
		f.check(f.Subject.Node == "a", "the node", "a")
	})
	rule(t, "an attempt that is usually quick also has ten minutes", func(s *state) {
		j := s.queue()
		j.item(-hour).succeed(second)
		j.item(0).start()
		s.wantFrom(10*minute, "hung job").says("instead of the usual 1 s.").advises("set Job.Timeout, and run")
	})
	rule(t, "no attempt hangs before its timeout and ten minutes", func(s *state) {
		s.job("job", &def{Timeout: int64(hour)}).item(0).start()
		s.wantFrom(70*minute, "hung job").advises("if it hangs: chronos cancel").omits("Timeout")
	})
	rule(t, "progress restarts the time", func(s *state) {
		j := s.queue()
		j.item(-hour).succeed(second)
		j.item(0).start().set(progressAt(hour))
		s.wantFrom(70*minute, "hung job").began(0)
	})
	rule(t, "without a usual duration, the limit after progress is an hour", func(s *state) {
		s.queue().item(0).start().set(progressAt(hour))
		s.wantFrom(2*hour, "hung job")
	})
	rule(t, "a checkpoint restarts the time", func(s *state) {
		s.queue().item(0).start().save(&store.Checkpoint{At: nanos(hour)})
		s.wantFrom(70*minute, "hung job")
	})
	rule(t, "the oldest attempt stands for the others", func(s *state) {
		j := s.queue()
		oldest := j.item(0).start()
		j.items(2, minute).start()
		s.want(hour, "hung job").names(oldest).began(0).says("likewise 2 other executions")
	})
}

func TestUsualDuration(t *testing.T) {
	const quick, slow = 10 * minute, 60 * minute // the limits if attempts usually take a moment, or 20 minutes
	rule(t, "it is that of the longest success", func(s *state) {
		j := s.queue()
		j.item(-3 * hour).succeed(20 * minute)
		j.item(-2 * hour).succeed(second)
		j.item(0).start()
		s.wantFrom(slow, "hung job").says("instead of the usual 20 minutes")
	})
	rule(t, "a failed attempt does not count", func(s *state) {
		j := s.queue()
		j.item(-hour).attempt(20*minute, 0, store.Status_STATUS_FAILED, 0).succeed(second)
		j.item(0).start()
		s.wantFrom(quick, "hung job")
	})
	rule(t, "an attempt that ends in a sleep counts", func(s *state) {
		j := s.queue()
		j.item(-hour).sleep(20*minute, minute).succeed(second)
		j.item(0).start()
		s.wantFrom(slow, "hung job")
	})
	rule(t, "the attempts of an execution without success do not count", func(s *state) {
		j := s.queue()
		j.item(-2*hour).sleep(20*minute, minute).end(store.Status_STATUS_CANCELED, 0)
		j.item(-hour).succeed(second)
		j.item(0).start()
		s.wantFrom(quick, "hung job")
	})
	rule(t, "newer executions without a result do not hide the successes", func(s *state) {
		j := s.queue()
		j.item(-2 * hour).succeed(20 * minute)
		j.items(20, -hour).end(store.Status_STATUS_CANCELED, 0)
		j.item(0).start()
		s.wantFrom(slow, "hung job")
	})
	for name, c := range map[string]struct {
		quickRuns int
		limit     time.Duration
	}{"the twentieth last run counts": {19, slow}, "an older run does not": {20, quick}} {
		rule(t, name, func(s *state) {
			s.job("other", &def{})
			j := s.scheduled()
			j.run(-day).succeed(20 * minute)
			j.ran(minute, strings.Repeat(".", c.quickRuns))
			j.run(minute).start()
			s.wantFrom(minute+c.limit, "hung job")
		})
	}
	rule(t, "a large customer has its own", func(s *state) {
		j := s.queue()
		j.customer("large").run(-day).succeed(20 * minute)
		j.items(100, -hour).succeed(0)
		j.customer("large").run(0).start()
		s.wantFrom(slow, "hung job large")
	})
}

func TestUsualDurationOfTheKind(t *testing.T) {
	for name, c := range map[string]struct {
		def                          *def
		hasSucceeded, isAlone, count bool
	}{
		"it counts for items":                          {def: &def{}, hasSucceeded: true, count: true},
		"it counts for a new job":                      {def: &def{Schedule: "@hourly"}, count: true},
		"it counts for the only job of the kind":       {def: &def{Schedule: "@hourly"}, hasSucceeded: true, isAlone: true, count: true},
		"it does not count for a schedule that it has": {def: &def{Schedule: "@hourly"}, hasSucceeded: true},
	} {
		rule(t, name, func(s *state) {
			j := s.job("job", c.def)
			slow := j
			if !c.isAlone {
				slow = s.job("other", &def{})
			}
			slow.items(5, -2*day).succeed(20 * minute)
			if c.hasSucceeded {
				j.items(20, -hour).succeed(0)
			}
			j.item(0).start()
			if c.count {
				s.want(55*minute, "")
			} else {
				s.want(10*minute, "hung job")
			}
			s.want(hour, "hung job").says("instead of the usual")
		})
	}
	rule(t, "a new job with a timeout does not resemble its kind", func(s *state) {
		s.job("other", &def{}).items(5, -day).succeed(second)
		s.job("job", &def{Timeout: int64(hour)}).item(0).start()
		s.wantFrom(70*minute, "hung job").omits("usual")
	})
	rule(t, "four successes say nothing", func(s *state) {
		s.job("other", &def{}).items(4, -day).succeed(20 * minute)
		s.queue().item(0).start()
		s.wantFrom(10*minute, "hung job")
	})
	rule(t, "attempts that were canceled may have hung", func(s *state) {
		other := s.job("other", &def{})
		other.items(50, -2*day).succeed(second)
		other.items(2, -2*day).endAfter(9*hour, store.Status_STATUS_CANCELED)
		s.queue().item(0).start()
		s.wantFrom(10*minute, "hung job")
	})
}

// An attempt that keeps its schedule from running hangs after five minutes instead of ten.
func TestAttemptThatBlocksItsSchedule(t *testing.T) {
	for name, c := range map[string]struct {
		def    *def
		build  func(*jobState)
		wanted string
		from   time.Duration
	}{
		"a due time was skipped": {&def{Schedule: "@hourly"}, func(j *jobState) {
			j.run(0).start()
			j.run(minute).skip()
		}, "hung job", 5 * minute},
		"a customer's due time was skipped": {&def{}, func(j *jobState) {
			j.customer("ann").run(0).start()
			j.customer("ann").run(minute).skip()
		}, "hung job ann", 5 * minute},
		"the next due time has passed by five minutes": {&def{Schedule: "@hourly"}, func(j *jobState) {
			j.run(0).start()
			j.state.NextDue = nanos(2 * minute)
		}, "hung job", 7 * minute},
		"a fixed delay has passed": {&def{FixedDelay: int64(7 * minute)}, func(j *jobState) { j.run(0).start() }, "hung job", 7 * minute},
		"a customer's fixed delay has passed": {&def{}, func(j *jobState) {
			j.customer("ann").run(0).start()
			j.schedules["ann"].Timing = &store.Timing{FixedDelay: int64(7 * minute)}
		}, "hung job ann", 7 * minute},
		"it takes twice as long as usual": {&def{Schedule: "@hourly"}, func(j *jobState) {
			j.run(-hour).succeed(20 * minute)
			j.run(0).start()
			j.run(minute).skip()
		}, "hung job", 40 * minute},
		"it has outlasted its timeout": {&def{Schedule: "@hourly", Timeout: int64(hour)}, func(j *jobState) {
			j.run(0).start()
			j.run(minute).skip()
		}, "hung job", 70 * minute},
	} {
		rule(t, name, func(s *state) {
			c.build(s.job("job", c.def))
			s.wantFrom(c.from, c.wanted).says("keeps its schedule from running")
		})
	}
}

func TestAttemptThatBlocksNoSchedule(t *testing.T) {
	lateDueTime := func(j *jobState) { j.state.NextDue = nanos(0) }
	for name, c := range map[string]struct {
		def    *def
		build  func(*jobState)
		wanted string
	}{
		"no due time has come":      {&def{Schedule: "@hourly"}, func(j *jobState) { j.run(0).start() }, "hung job"},
		"runs may overlap":          {&def{Schedule: "@hourly", Overlap: store.Overlap_OVERLAP_ALLOW_ALL}, func(j *jobState) { j.run(0).start(); lateDueTime(j) }, "hung job"},
		"the job is paused":         {&def{Schedule: "@hourly"}, func(j *jobState) { j.run(0).start(); lateDueTime(j); j.pauseForAMonth(0) }, "hung job"},
		"the schedule was removed":  {&def{}, func(j *jobState) { j.run(0).start(); j.run(minute).skip() }, "hung job"},
		"it is an item of a group":  {&def{Schedule: "@hourly"}, func(j *jobState) { j.item(0).in("ann").start(); lateDueTime(j) }, "hung job ann"},
		"it is one of Parallel":     {&def{Schedule: "@hourly", Parallel: 2}, func(j *jobState) { j.item(0).start(); lateDueTime(j) }, "hung job"},
		"no run follows its delay":  {&def{FixedDelay: int64(minute)}, func(j *jobState) { j.run(0).start(); j.state.Exhausted = true }, "hung job"},
		"its delay began before it": {&def{FixedDelay: int64(minute)}, func(j *jobState) { j.item(0).start(); j.state.NextDue = nanos(hour) }, "hung job"},
		"its customer has left": {&def{}, func(j *jobState) {
			j.customer("ann").run(0).start()
			j.customer("ann").run(minute).skip()
			j.schedules["ann"].Removed = true
		}, "hung job ann"},
	} {
		rule(t, name, func(s *state) {
			c.build(s.job("job", c.def))
			s.wantFrom(10*minute, c.wanted).omits("its schedule")
		})
	}
}

func TestParallelFull(t *testing.T) {
	// fill gives a job with two slots two attempts, and an item that waits.
	fill := func(s *state, d *def) (running batch) {
		d.Parallel = 2
		j := s.job("job", d)
		running = j.items(2, 0)
		j.item(0).queueUp()
		return running
	}
	rule(t, "the same attempts keep all slots for five minutes, which also explains that they hang", func(s *state) {
		fill(s, &def{}).start()
		s.wantFrom(5*minute, "parallel-full job").began(0).says("Parallel: 2").advises("chronos cancel job --all --status running")
		s.want(hour, "parallel-full job")
	})
	rule(t, "an attempt within its timeout does not count", func(s *state) {
		fill(s, &def{Timeout: int64(hour)}).start()
		s.wantChange(70*minute, "capacity job", "parallel-full job")
	})
	rule(t, "a retry counts within its timeout", func(s *state) {
		fill(s, &def{Timeout: int64(hour)}).retry(1, 0).start()
		s.wantFrom(5*minute, "parallel-full job")
	})
	rule(t, "an attempt with progress and no usual duration counts only when it hangs", func(s *state) {
		fill(s, &def{}).start().set(progressAt(0))
		s.wantChange(hour, "capacity job", "parallel-full job")
	})
	rule(t, "progress does not excuse an attempt with a usual duration", func(s *state) {
		fill(s, &def{}).start().set(progressAt(0))
		s.jobs[0].item(-hour).succeed(second)
		s.wantFrom(5*minute, "parallel-full job")
	})
	rule(t, "a slot is free", func(s *state) {
		j := s.job("job", &def{Parallel: 2})
		j.item(0).start()
		j.item(0).queueUp()
		s.wantFrom(5*minute, "capacity job")
	})
	rule(t, "a slot on another node takes new work", func(s *state) {
		fill(s, &def{}).start()
		s.jobs[0].item(4 * minute).start()
		s.wantChange(9*minute, "capacity job", "parallel-full job").began(4 * minute)
	})
	rule(t, "nothing waits", func(s *state) {
		s.job("job", &def{Parallel: 2}).items(2, 0).start()
		s.wantFrom(10*minute, "hung job")
	})
}

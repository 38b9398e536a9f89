package findings

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

// patient is a definition whose attempts do not hang.
func patient() *def { return &def{Timeout: int64(30 * day)} }

// drain adds items that are due at the time 0, and of which some succeed in each of the first minutes.
func drain(j *jobState, minutes, eachMinute int) {
	for i := range minutes {
		j.items(eachMinute, 0).after(time.Duration(i+1)*minute - second).succeed(0)
	}
}

func TestWaitForASlot(t *testing.T) {
	rule(t, "work waits a minute for a handler that no node has", func(s *state) {
		s.job("job", &def{Handler: unknownHandler}).item(0)
		s.wantFrom(minute, "nobody job (alarm)").began(0).says(`no running node has: handler "unknown"`).advises("start a program")
	})
	rule(t, "work waits five minutes for a node", func(s *state) {
		s.queue().items(2, 0)
		s.wantFrom(5*minute, "capacity job").began(0).says("2 unfinished executions, has waited 5 minutes for capacity").
			advises("raise Options.Concurrency")
	})
	rule(t, "with Parallel, the advice names that", func(s *state) {
		s.job("job", &def{Parallel: 2}).item(0)
		s.wantFrom(5*minute, "capacity job").advises("raise Job.Parallel")
	})
	rule(t, "work waits for its key", func(s *state) {
		s.job("job", &def{ConcurrencyKey: "key"}).item(0).wait(store.Wait_WAIT_KEY)
		s.wantFrom(5*minute, "concurrency-key job").says(`the concurrency key "key"`).advises("raise the limit")
	})
	rule(t, "work waits for memory", func(s *state) {
		s.queue().item(0)
		s.node.ShortOfMemory = []string{"job"}
		s.wantFrom(5*minute, "memory job").says("memory for payloads on node a").advises("Options.PayloadMemory")
	})
	rule(t, "an attempt on standby waits, too", func(s *state) {
		s.queue().item(0).start().set(func(x *store.Execution) { x.Standby = 1 })
		s.wantFrom(5*minute, "capacity job")
	})
	rule(t, "a wait is long only after twice the usual duration", func(s *state) {
		j := s.queue()
		j.item(-hour).succeed(20 * minute)
		j.item(0)
		s.wantFrom(40*minute, "capacity job")
	})
	rule(t, "a young retry does not hide an old line", func(s *state) {
		j := s.queue()
		j.item(0).in("ann").lose(1, 4*minute).wait(store.Wait_WAIT_ROOM)
		j.item(0).in("ann").queueUp()
		s.wantFrom(5*minute, "capacity job").began(0)
	})
	rule(t, "a line behind an execution that waits for a node is no trouble of its own", func(s *state) {
		j := s.queue()
		j.item(0).retry(1, minute).wait(store.Wait_WAIT_ROOM)
		j.item(0).queueUp()
		s.want(10*minute, "capacity job")
	})
	rule(t, "a pause explains the wait", func(s *state) {
		j := s.queue()
		j.item(0).retry(1, 0).wait(store.Wait_WAIT_ROOM)
		j.item(0).in("ann")
		j.pauseForAMonth(0)
		s.want(hour, "")
	})
	rule(t, "a resumed job has two minutes to show its pace", func(s *state) {
		j := s.queue()
		j.item(0)
		j.changed(hour, store.Changed_CHANGED_RESUMED)
		j.changed(hour+minute, store.Changed_CHANGED_PUT)
		s.wantFrom(hour+2*minute, "capacity job")
	})
	rule(t, "a look reads only the newest changes of a job", func(s *state) {
		j := s.queue()
		j.item(0)
		j.changed(hour, store.Changed_CHANGED_RESUMED)
		for range neighborsRead {
			j.changed(hour, store.Changed_CHANGED_PUT)
		}
		damage(j.changes[0])
		s.want(hour+10*minute, "capacity job")
	})
	for left, wanted := range map[int]string{40: "", 80: "capacity job"} {
		rule(t, fmt.Sprintf("a backlog of %d shrinks by ten a minute", left), func(s *state) {
			j := s.queue()
			drain(j, 10, 10)
			j.items(left, 0)
			s.want(10*minute, wanted)
		})
	}
}

func TestJobsThatWaitForTheSameThing(t *testing.T) {
	for name, c := range map[string]struct {
		def    func() *def
		wait   store.Wait
		wanted string
	}{
		"a handler":              {func() *def { return &def{Handler: unknownHandler} }, store.Wait_WAIT_ROOM, "nobody a (alarm)"},
		"a node":                 {func() *def { return &def{} }, store.Wait_WAIT_ROOM, "capacity a"},
		"a key":                  {func() *def { return &def{ConcurrencyKey: "key"} }, store.Wait_WAIT_KEY, "concurrency-key a"},
		"each for its own slots": {func() *def { return &def{Parallel: 1} }, store.Wait_WAIT_ROOM, "capacity a, capacity b"},
	} {
		rule(t, name, func(s *state) {
			s.job("a", c.def()).item(0).wait(c.wait)
			s.job("b", c.def()).item(0).wait(c.wait)
			s.want(10*minute, c.wanted)
		})
	}
}

func TestWaitForARate(t *testing.T) {
	limited := func(s *state) *jobState {
		j := s.job("job", &def{ConcurrencyKey: "key", RateLimit: 10, RatePeriod: int64(hour)})
		j.item(0).wait(store.Wait_WAIT_KEY)
		return j
	}
	started := func(n uint64, at, period time.Duration) *store.Places {
		return &store.Places{Windows: []*store.RateWindow{{Period: int64(period), Started: []*store.Started{{Last: nanos(at), Count: n}}}}}
	}
	for name, c := range map[string]struct {
		places *store.Places
		wanted string
	}{
		"the rate holds the work":          {&store.Places{RateExceeded: true}, ""},
		"half of the rate has started":     {started(5, 0, hour), ""},
		"less has started":                 {started(4, 0, hour), "concurrency-key job"},
		"the starts are out of the period": {started(10, -hour, hour), "concurrency-key job"},
		"the starts are of another rate":   {started(10, 0, day), "concurrency-key job"},
	} {
		rule(t, name, func(s *state) {
			limited(s)
			s.places = c.places
			s.want(10*minute, c.wanted)
		})
	}
	rule(t, "a backlog counts if it still grows after six hours", func(s *state) {
		limited(s).item(6*hour - minute).wait(store.Wait_WAIT_KEY)
		s.places = &store.Places{RateExceeded: true}
		s.wantFrom(6*hour, "concurrency-key job (alarm)")
		s.want(7*hour, "")
	})
	rule(t, "the rate of a group never counts", func(s *state) {
		j := s.queue()
		j.items(2, 0).in("ann").queueUp()
		j.rateHolds = "ann"
		s.want(day, "")
	})
	for name, c := range map[string]struct {
		def           *def
		group, wanted string
	}{
		"a line that moves may be slow for the rate of its job":   {&def{RateLimit: 1}, "", ""},
		"a line that moves may be slow for the rate of its group": {&def{RatePerGroup: 1}, "ann", ""},
		"the rate of groups does not slow the queue of the job":   {&def{RatePerGroup: 1}, "", "group-behind job"},
		"a line without a rate has no such reason":                {&def{}, "ann", "group-behind job ann"},
	} {
		rule(t, name, func(s *state) {
			j := s.job("job", c.def)
			j.item(0).in(c.group).after(hour).start()
			j.items(5, 0).in(c.group).queueUp()
			s.want(hour+4*minute, c.wanted)
			s.want(hour+5*minute, map[string]string{"": "group-behind job", "ann": "group-behind job ann"}[c.group])
		})
	}
	rule(t, "a rate does not excuse a line behind a sleep", func(s *state) {
		j := s.job("job", &def{RateLimit: 1})
		j.item(0).sleep(0, day)
		j.item(0).queueUp()
		s.wantFrom(5*minute, "group-behind job")
	})
}

func TestLines(t *testing.T) {
	for name, c := range map[string]struct {
		group, subject string
		wait           store.Wait
	}{
		"queue":  {"", "job", store.Wait_WAIT_TURN},
		"buffer": {"", "job", store.Wait_WAIT_OVERLAP},
		"group":  {"ann", "job ann", store.Wait_WAIT_TURN},
	} {
		rule(t, "a "+name+" is behind after five minutes", func(s *state) {
			j := s.job("job", patient())
			ahead := j.item(0).in(c.group).start()
			j.item(minute).in(c.group).wait(c.wait)
			s.wantFrom(6*minute, "group-behind "+c.subject).began(minute).advises("chronos why " + ahead.id()).omits("sleeps").omits("likewise")
		})
		rule(t, "a "+name+" is blocked after five minutes behind a failure", func(s *state) {
			j := s.queue()
			ahead := j.item(0).in(c.group).retry(1, hour)
			j.item(minute).in(c.group).wait(c.wait)
			s.wantFrom(6*minute, "blocked "+c.subject).began(minute).names(ahead).hasError("boom").says("behind one that fails").
				advises("chronos retry " + ahead.id()).advises("chronos cancel " + ahead.id()).omits("likewise")
		})
	}
	rule(t, "an execution blocks its line only after a minute of failures", func(s *state) {
		j := s.queue()
		j.item(0).after(10*minute).retry(1, hour)
		j.items(8, 0).queueUp()
		s.wantChange(11*minute, "group-behind job", "blocked job")
	})
	for losses, wanted := range map[int]string{1: "group-behind job", 2: "blocked job"} {
		rule(t, fmt.Sprintf("a line waits behind %d losses, of which a crash explains one", losses), func(s *state) {
			j := s.queue()
			j.item(0).lose(losses, minute)
			j.item(0).queueUp()
			s.want(10*minute, wanted)
		})
	}
	rule(t, "a line behind a sleep is no alarm", func(s *state) {
		j := s.queue()
		j.item(0).sleep(0, day)
		j.item(0).queueUp()
		j.items(20, 90*minute).queueUp()
		s.want(2*hour, "group-behind job").says("behind one that sleeps")
	})
	rule(t, "a line may wait twice the usual duration", func(s *state) {
		j := s.queue()
		j.item(-hour).succeed(20 * minute)
		j.item(0).start()
		j.item(0).queueUp()
		s.wantFrom(40*minute, "group-behind job")
	})
	rule(t, "older executions of groups do not hide the queue of the job", func(s *state) {
		j := s.job("job", patient())
		for i := range 2 * neighborsRead {
			j.item(-hour).in(fmt.Sprint("g", i)).start()
		}
		j.item(0).start()
		j.item(0).queueUp()
		s.wantFrom(5*minute, "group-behind job")
	})
	rule(t, "the line of a paused job is not behind", func(s *state) {
		j := s.job("job", patient())
		j.item(0).in("ann").start()
		j.item(0).in("ann").queueUp()
		j.pauseForAMonth(0)
		s.want(hour, "")
	})
	rule(t, "the line of a customer on holiday is not behind", func(s *state) {
		j := s.job("job", patient())
		j.item(0).in("ann").start()
		j.item(0).in("ann").queueUp()
		j.pauseGroup("ann", 0, "")
		s.want(hour, "")
	})
}

func TestRunThatRests(t *testing.T) {
	rule(t, "a sleep keeps its schedule from running", func(s *state) {
		j := s.scheduled()
		x := j.run(0).sleep(0, 35*minute)
		j.run(minute).skip()
		s.wantFrom(5*minute, "schedule-blocked job").began(0).names(x).says("sleeps for another 30 minutes").
			advises("OverlapAllowAll").advises("chronos cancel " + x.id())
	})
	rule(t, "so does the sleep of a customer's run", func(s *state) {
		ann := s.queue().customer("ann")
		ann.run(0).sleep(0, day)
		ann.run(minute).skip()
		s.wantFrom(5*minute, "schedule-blocked job ann")
	})
	rule(t, "a sleep between two due times is no trouble", func(s *state) {
		s.scheduled().run(0).sleep(0, day)
		s.want(hour, "")
	})
	rule(t, "the wait for jitter is no rest", func(s *state) {
		j := s.scheduled()
		j.run(0).wait(store.Wait_WAIT_INSTANT)
		j.run(minute).skip()
		s.want(hour, "")
	})
	rule(t, "a retry that keeps its schedule from running counts from its first failure", func(s *state) {
		j := s.scheduled()
		x := j.run(0).retry(1, hour)
		j.run(minute).skip()
		s.wantFrom(5*minute, "attempts-failing job").hasError("boom").says("failed 1 time, and keeps its schedule").advises("chronos retry " + x.id())
	})
	rule(t, "the blocked schedule matters more than the number of failures", func(s *state) {
		j := s.scheduled()
		j.run(0).retry(5, minute)
		j.run(minute).skip()
		s.want(10*minute, "attempts-failing job").says("keeps its schedule")
	})
}

// After leaves out no due time, so its runs may rest twice as long as they usually do.
func TestRunThatRestsWithAfter(t *testing.T) {
	// rested gives a schedule a success for each rest.
	rested := func(r series, rests ...time.Duration) {
		for i, rest := range rests {
			r.run(time.Duration(i-len(rests))*day).sleep(0, rest).succeed(0)
		}
	}
	after := func(s *state) *jobState { return s.job("job", &def{FixedDelay: int64(minute)}) }
	for name, c := range map[string]struct {
		rests []time.Duration
		from  time.Duration
	}{
		"the first run has a long wait":          {nil, 5 * minute},
		"one success is the measure":             {[]time.Duration{10 * minute}, 20 * minute},
		"the longest success may be an outage":   {[]time.Duration{10 * minute, hour}, 20 * minute},
		"the second longest success is the rule": {[]time.Duration{minute, 10 * minute, 12 * minute, minute, minute}, 20 * minute},
	} {
		rule(t, name, func(s *state) {
			j := after(s)
			rested(j.series, c.rests...)
			j.run(0).sleep(0, day)
			s.wantFrom(c.from, "schedule-blocked job").advises("if it needs that long, wait").omits("OverlapAllowAll")
		})
	}
	rule(t, "items and runs without success are no measure", func(s *state) {
		j := after(s)
		j.item(-3*day).sleep(0, hour).succeed(0)
		j.items(2, -2*day).sleep(0, hour).succeed(0)
		j.run(-3*day).sleep(0, hour).end(store.Status_STATUS_CANCELED, 0)
		j.run(-2*day).sleep(0, hour).end(store.Status_STATUS_CANCELED, 0)
		rested(j.series, 10*minute)
		j.run(0).sleep(0, day)
		s.wantFrom(20*minute, "schedule-blocked job")
	})
	rule(t, "a large customer may rest as long as in its last run", func(s *state) {
		j := s.queue()
		rested(j.customer("small"), minute, minute)
		rested(j.customer("large"), hour)
		j.schedules["large"].Timing = &store.Timing{FixedDelay: int64(minute)}
		j.customer("large").run(0).sleep(0, day)
		s.wantFrom(2*hour, "schedule-blocked job large")
	})
	rule(t, "a run that fails has no such time", func(s *state) {
		j := after(s)
		rested(j.series, hour)
		j.run(0).retry(1, hour)
		s.wantFrom(5*minute, "attempts-failing job")
	})
	rule(t, "fixed due times have no such time", func(s *state) {
		j := s.scheduled()
		rested(j.series, hour)
		j.run(0).sleep(0, day)
		j.run(minute).skip()
		s.wantFrom(5*minute, "schedule-blocked job")
	})
	rule(t, "the rest of a first run is no alarm", func(s *state) {
		after(s).run(0).sleep(0, day)
		s.want(3*hour, "schedule-blocked job")
	})
	rule(t, "the rest of a later run is", func(s *state) {
		j := after(s)
		rested(j.series, minute)
		j.run(0).sleep(0, day)
		s.wantChange(2*hour, "schedule-blocked job", "schedule-blocked job (alarm)")
	})
}

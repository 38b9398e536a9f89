package findings

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

// busy adds 100 successes just before the time 0, so that a few losses are not much.
func busy(j *jobState) *jobState {
	j.items(100, -minute).succeed(0)
	return j
}

func TestList(t *testing.T) {
	rule(t, "a finding turns yellow after a day", func(s *state) {
		s.queue().item(0).start()
		s.wantChange(day, "hung job", "hung job (warning)")
	})
	rule(t, "a failure turns yellow if its job does not succeed for a day", func(s *state) {
		j := s.queue()
		j.item(0).fail(hour)
		j.item(2 * hour).fail(0)
		s.wantChange(day+hour, "failing job", "failing job (warning)")
	})
	rule(t, "a retry is no failure yet", func(s *state) {
		j := s.queue()
		j.item(0).retry(1, 9*day)
		j.item(hour).fail(0)
		s.wantChange(day+hour, "failing job", "failing job (warning)")
	})
	rule(t, "after a success, a failure stays on the list at any age", func(s *state) {
		j := s.queue()
		j.item(0).fail(0)
		j.item(hour).succeed(0)
		s.want(20*day, "failing job")
	})
	rule(t, "work that never ran stands above the list", func(s *state) {
		j := s.queue()
		j.item(0).fail(0)
		j.item(0).skip()
		s.want(second, "dropped job (warning), failing job")
	})
}

// A stop is a trouble that may have stopped its job.
type stop struct {
	build func(*state)
	found string
	alarm time.Duration // when the finding becomes one
}

const noAlarm = 0

func (c stop) check(s *state) {
	if c.build(s); c.alarm == noAlarm {
		s.want(20*hour, c.found)
	} else {
		s.wantChange(c.alarm, c.found, c.found+" (alarm)")
	}
}

func TestStoppedByFailures(t *testing.T) {
	for name, c := range map[string]stop{
		"a run has failed":     {func(s *state) { s.scheduled().run(0).fail(0) }, "failing job", 2 * hour},
		"a run is retried":     {func(s *state) { s.scheduled().run(0).retry(3, minute) }, "attempts-failing job", 2 * hour},
		"nine runs in a row":   {func(s *state) { s.scheduled().ran(minute, ".FFFFFFFFF") }, "failing job", 2*hour - 8*minute},
		"nine items in a row":  {func(s *state) { busy(s.queue()).items(9, 0).fail(0) }, "failing job", noAlarm},
		"ten items in a row":   {func(s *state) { busy(s.queue()).items(10, 0).fail(0) }, "failing job", 15 * minute},
		"two items retried":    {func(s *state) { busy(s.queue()).items(2, 0).retry(4, minute) }, "attempts-failing job", noAlarm},
		"three items retried":  {func(s *state) { busy(s.queue()).items(3, 0).retry(4, minute) }, "attempts-failing job", 2 * hour},
		"ten items retried":    {func(s *state) { busy(s.queue()).items(10, 0).retry(4, minute) }, "attempts-failing job", 15 * minute},
		"a job that runs once": {func(s *state) { s.scheduled().run(0).fail(0); s.jobs[0].state.Exhausted = true }, "failing job", noAlarm},
		"the last of two runs": {func(s *state) { s.scheduled().ran(hour, ".F"); s.jobs[0].state.Exhausted = true }, "failing job", 2 * hour},
		"ten items that began before the last success": {func(s *state) {
			busy(s.queue()).items(10, -2*minute).retry(1, 2*minute).fail(0)
		}, "failing job", noAlarm},
		"ten items that began with the last success": {func(s *state) {
			busy(s.queue()).items(10, -minute).retry(1, minute).fail(0)
		}, "failing job", noAlarm},
		"a run that began with the last success": {func(s *state) {
			j := s.scheduled()
			j.item(0).succeed(0)
			j.run(0).fail(second)
		}, "failing job", 2 * hour},
		"ten items, of which one was dismissed": {func(s *state) {
			busy(s.queue()).items(10, 0).fail(0)[:1].dismiss()
		}, "failing job", noAlarm},
		"nine items, and one of an earlier job with that ID": {func(s *state) {
			busy(s.queue()).items(10, 0).fail(0)[0].Generation = 0
		}, "failing job", noAlarm},
		"all customers": {func(s *state) {
			for _, c := range s.queue().customers(2) {
				c.run(0).fail(0)
			}
		}, "failing job", 2 * hour},
		"two of three customers": {func(s *state) {
			for _, c := range s.queue().customers(3)[1:] {
				c.run(0).fail(0)
			}
		}, "failing job", noAlarm},
		"an item of the only customer": {func(s *state) {
			j := s.queue()
			j.customer("ann")
			j.item(0).in("ann").fail(0)
		}, "failing job ann", noAlarm},
		"a run that a redrive has not repaired": {func(s *state) {
			s.scheduled().run(0).after(hour).fail(0)
		}, "failing job", 2 * hour},
		"an old run, redriven after a success": {func(s *state) {
			j := s.scheduled()
			j.item(-hour).succeed(0)
			j.run(-2 * hour).after(2 * hour).fail(0)
		}, "failing job", 2 * hour},
		"runs of which retention has removed the first": {func(s *state) {
			j := s.scheduled()
			j.ran(30*minute, ".FF")
			prune(j, -30*minute)
		}, "failing job", hour},
		"a run, after retention has removed an earlier outage": {func(s *state) {
			j := s.scheduled()
			j.ran(30*minute, "F.F")
			prune(j, -hour)
		}, "failing job", 2 * hour},
		"a run, after retention has removed a dismissed one": {func(s *state) {
			j := s.scheduled()
			j.run(-hour).fail(0).dismiss()
			j.run(0).fail(0)
			prune(j, -hour)
		}, "failing job", 2 * hour},
		"a run, and an item that began before the last success": {func(s *state) {
			j := s.scheduled()
			j.item(-2*hour).retry(1, 2*hour).fail(0)
			j.ran(hour, ".F")
		}, "failing job", 2 * hour},
		"a run whose record is gone": {func(s *state) {
			j := s.scheduled()
			j.run(0).fail(0)
			prune(j, 0)
		}, "failing job", 2 * hour},
		"a run, after earlier runs of another job with that ID": {func(s *state) {
			j := s.scheduled()
			j.run(-day).fail(0)[0].Generation = 0
			j.run(0).fail(0)
			j.record.CreatedAt = nanos(-hour)
		}, "failing job", 2 * hour},
		"a run of a paused job": {func(s *state) { s.scheduled().run(0).fail(0); s.jobs[0].pauseForAMonth(0) }, "failing job", noAlarm},
		"a run of a resumed job": {func(s *state) {
			s.scheduled().run(0).fail(0)
			s.jobs[0].changed(30*minute, store.Changed_CHANGED_RESUMED)
			s.jobs[0].changed(hour, store.Changed_CHANGED_RESUMED)
		}, "failing job", 3 * hour},
		"ten workflows, before another went to sleep": {func(s *state) {
			j := busy(s.queue())
			j.items(10, 0).fail(0)
			j.item(minute).sleep(0, day)
		}, "failing job", noAlarm},
		"ten workflows, after another went to sleep": {func(s *state) {
			j := busy(s.queue())
			j.item(-minute).sleep(0, day)
			j.items(10, 0).fail(0)
		}, "failing job", 15 * minute},
	} {
		rule(t, name, c.check)
	}
	rule(t, "the alarm is about the failures, and not about other troubles of the job", func(s *state) {
		j := s.scheduled()
		j.run(0).fail(0)
		j.item(0).skip()
		s.want(2*hour, "failing job (alarm), dropped job (warning)")
	})
	rule(t, "items that never ran prove no stop", func(s *state) {
		busy(s.queue()).items(10, 0).skip()
		s.want(3*hour, "dropped job (warning)")
	})
}

func TestStoppedByWorkThatStandsStill(t *testing.T) {
	// behind adds an item that has the trouble, and a line behind it.
	behind := func(j *jobState, group string, waiting int) (ahead batch) {
		ahead = j.item(0).in(group)
		j.items(waiting, 0).in(group).queueUp()
		return ahead
	}
	experienced := func(s *state) *jobState {
		j := s.queue()
		j.item(-hour).succeed(second)
		return j
	}
	for name, c := range map[string]stop{
		"nine items wait for a node":   {func(s *state) { s.queue().items(9, 0) }, "capacity job", 2 * hour},
		"ten items wait for a node":    {func(s *state) { s.queue().items(10, 0) }, "capacity job", 15 * minute},
		"a few items of a group hang":  {func(s *state) { s.queue().items(3, 0).in("ann").start() }, "hung job ann", noAlarm},
		"a hang holds up nothing":      {func(s *state) { s.queue().item(0).start() }, "hung job", noAlarm},
		"a hang holds up a queue":      {func(s *state) { behind(s.queue(), "", 1).start() }, "hung job", 2 * hour},
		"a retry holds up a queue":     {func(s *state) { behind(s.queue(), "", 1).retry(1, day) }, "blocked job", 2 * hour},
		"nine hang beside free slots":  {func(s *state) { experienced(s).items(9, 0).start() }, "hung job", noAlarm},
		"ten hang beside free slots":   {func(s *state) { experienced(s).items(10, 0).start() }, "hung job", 15 * minute},
		"ten first attempts are long":  {func(s *state) { s.queue().items(10, 0).start() }, "hung job", noAlarm},
		"a hang holds up one item":     {func(s *state) { behind(s.queue(), "ann", 1).start() }, "hung job ann", noAlarm},
		"a hang holds up two items":    {func(s *state) { behind(s.queue(), "ann", 2).start() }, "hung job ann", 2 * hour},
		"a failure has paused a group": {func(s *state) { behind(s.queue(), "ann", 3).failAndPause() }, "blocked job ann", 2 * hour},
		"a paused group has no line": {func(s *state) {
			j := s.job("job", patient())
			behind(j, "ann", 0).failAndPause()
			j.items(3, 0).start()
		}, "blocked job ann", noAlarm},
		"ten hang, but later ones have succeeded": {func(s *state) {
			j := s.queue()
			j.items(10, 0).start()
			j.item(minute).succeed(second)
		}, "hung job", noAlarm},
		"a hang holds up a schedule": {func(s *state) {
			j := s.scheduled()
			j.run(0).start()
			j.run(hour).skip()
		}, "hung job", 2 * hour},
		"a hang holds up the only customer": {func(s *state) {
			ann := s.queue().customer("ann")
			ann.run(0).start()
			ann.run(hour).skip()
		}, "hung job ann", 2 * hour},
		"a hang holds up one of two customers": {func(s *state) {
			c := s.queue().customers(2)[0]
			c.run(0).start()
			c.run(hour).skip()
		}, "hung job g0", noAlarm},
		"another group has gone on since": {func(s *state) {
			j := s.queue()
			behind(j, "ann", 2).start()
			j.item(minute).in("bob").succeed(0)
		}, "hung job ann", noAlarm},
		"another group succeeded before": {func(s *state) {
			j := s.queue()
			j.item(-minute).in("bob").succeed(0)
			behind(j, "ann", 2).start()
		}, "hung job ann", 2 * hour},
		"the group itself had the last success": {func(s *state) {
			j := s.queue()
			j.item(-second).in("ann").succeed(second)
			behind(j, "ann", 2).start()
		}, "hung job ann", 2 * hour},
		"retention has removed the last success": {func(s *state) {
			j := s.queue()
			behind(j, "ann", 2).start()
			j.state.LastSuccess = nanos(minute)
		}, "hung job ann", noAlarm},
		"the time counts from the last success": {func(s *state) {
			j := s.queue()
			j.item(0)
			j.item(hour).succeed(0)
		}, "capacity job", 3 * hour},
		"work waits for an attempt within its timeout": {func(s *state) {
			behind(s.job("job", &def{Parallel: 1, Timeout: int64(day)}), "", 10).start()
		}, "capacity job", noAlarm},
	} {
		rule(t, name, c.check)
	}
}

func TestWaitForTheKeyOfAnotherJob(t *testing.T) {
	for name, c := range map[string]struct {
		timeout, start time.Duration
		wanted         string
	}{
		"the holder is within its timeout":     {day, 0, "concurrency-key job"},
		"the holder hangs":                     {0, 0, "hung holder (alarm)"},
		"later attempts have taken the key":    {day, hour, "concurrency-key job (alarm)"},
		"the holder has only just got the key": {day, 2*hour - minute, "concurrency-key job (alarm)"},
	} {
		rule(t, name, func(s *state) {
			s.job("holder", &def{Handler: "other", ConcurrencyKey: "key", Timeout: int64(c.timeout)}).item(c.start).start()
			s.job("job", &def{ConcurrencyKey: "key"}).item(0).wait(store.Wait_WAIT_KEY)
			s.want(2*hour, c.wanted)
		})
	}
}

// Other customers succeed all the time, so the job has not stopped.
func TestStuckSchedulesCountAsLost(t *testing.T) {
	for name, c := range map[string]struct {
		customers, stuck, skipped int
		isAlarm                   bool
	}{
		"a fifth, with ten runs": {15, 3, 7, true},
		"less than a fifth":      {16, 3, 7, false},
		"only nine runs":         {15, 3, 6, false},
		"only two schedules":     {5, 2, 8, false},
	} {
		rule(t, name, func(s *state) {
			j := s.queue()
			all := j.customers(c.customers)
			var listed, alarms string
			for i, one := range all[:c.stuck] {
				one.run(0).sleep(0, day)
				listed += fmt.Sprint(", schedule-blocked job g", i)
				alarms += fmt.Sprint(", schedule-blocked job g", i, " (alarm)")
			}
			for i := range c.skipped {
				all[i%c.stuck].run(time.Duration(i+1) * second).skip()
			}
			all[c.stuck].run(10 * minute).succeed(0)
			if c.isAlarm {
				s.wantChange(15*minute, listed[2:], alarms[2:])
			} else {
				s.want(15*minute, listed[2:])
			}
		})
	}
}

// A success shortly before the look shows that the job has not stopped.
func TestFallingBehind(t *testing.T) {
	growing := func(s *state, arrivals int) *jobState {
		j := s.queue()
		j.item(0)
		j.items(arrivals, 30*minute)
		j.item(55 * minute).succeed(0)
		return j
	}
	rule(t, "work has waited an hour, in which the backlog has grown by ten", func(s *state) {
		growing(s, 10)
		s.wantChange(hour, "capacity job", "capacity job (alarm)")
	})
	rule(t, "it has grown by nine", func(s *state) {
		growing(s, 9)
		s.want(hour, "capacity job")
	})
	for done, wanted := range map[int]string{9: "capacity job (alarm)", 10: "capacity job"} {
		rule(t, fmt.Sprintf("it has shrunk by %d since its peak", done), func(s *state) {
			growing(s, 100).items(done, 30*minute).after(29 * minute).succeed(0)
			s.want(hour, wanted)
		})
	}
	rule(t, "it is below its peak, but does not shrink any more", func(s *state) {
		growing(s, 100).items(50, 30*minute).after(10 * minute).succeed(0)
		s.want(hour, "capacity job (alarm)")
	})
	rule(t, "the backlog makes no other trouble an alarm", func(s *state) {
		growing(s, 10).item(0).fail(0)
		s.want(hour, "capacity job (alarm), failing job")
	})
	rule(t, "a line grows", func(s *state) {
		j := s.job("job", patient())
		j.item(0).in("ann").start()
		j.item(0).in("ann").queueUp()
		j.items(10, 30*minute).in("ann").queueUp()
		s.wantChange(hour, "group-behind job ann", "group-behind job ann (alarm)")
	})
	for successes, wanted := range map[int]string{44: "blocked job ann (alarm)", 45: "blocked job ann"} {
		rule(t, fmt.Sprintf("ten more wait behind a failure, beside %d successes", successes), func(s *state) {
			j := s.queue()
			j.item(0).in("ann").failAndPause()
			j.items(10, 30*minute).in("ann").queueUp()
			j.items(successes, 55*minute).succeed(0)
			s.want(hour, wanted)
		})
	}
}

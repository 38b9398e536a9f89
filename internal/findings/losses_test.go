package findings

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

// In these tests, a job succeeds after its losses, so only the test "losing much" can raise an alarm.

// lose adds items that fail at a time, and others that succeed a second later.
func lose(j *jobState, at time.Duration, failures, successes int) {
	j.items(failures, at).fail(0)
	j.items(successes, at+second).succeed(0)
}

func prune(j *jobState, through time.Duration) {
	j.state.Pruned = &store.Pruned{Any: nanos(through), Failed: nanos(through)}
}

// flood is about as many executions as a look reads of one list.
const flood = 3_000

func TestLosingMuch(t *testing.T) {
	const listed, alarm = "failing job", "failing job (alarm)"
	for name, c := range map[string]struct {
		build  func(*jobState)
		wanted string
	}{
		"a fifth":                      {func(j *jobState) { lose(j, 0, 20, 80) }, alarm},
		"less than a fifth":            {func(j *jobState) { lose(j, 0, 19, 81) }, listed},
		"ten":                          {func(j *jobState) { lose(j, 0, 10, 1) }, alarm},
		"nine":                         {func(j *jobState) { lose(j, 0, 9, 1) }, listed},
		"successes of the same hour":   {func(j *jobState) { lose(j, -59*minute, 0, 100); lose(j, 0, 20, 80) }, listed},
		"successes before that hour":   {func(j *jobState) { lose(j, -61*minute, 0, 100); lose(j, 0, 20, 80) }, alarm},
		"failures before that hour":    {func(j *jobState) { lose(j, -61*minute, 90, 0); lose(j, 0, 0, 100) }, listed},
		"few results, after successes": {func(j *jobState) { lose(j, -3*day, 0, 100); lose(j, 0, 10, 1) }, listed},
		"few results, after failures":  {func(j *jobState) { lose(j, -3*day, 30, 0); lose(j, 0, 1, 30) }, alarm},
		"failures of over a week ago":  {func(j *jobState) { lose(j, -8*day, 30, 0); lose(j, 0, 1, 30) }, listed},
		"a small batch after a large":  {func(j *jobState) { lose(j, -day, 0, 300); lose(j, 0, 20, 1) }, alarm},
		"a good batch after a bad":     {func(j *jobState) { lose(j, -day, 100, 100); lose(j, 0, 0, 70) }, listed},
		"dismissed failures":           {func(j *jobState) { j.items(50, 0).fail(0).dismiss(); lose(j, 0, 10, 90) }, listed},
		"successes while the failures were retried": {func(j *jobState) {
			j.items(20, -2*hour).retry(2, hour).fail(0)
			lose(j, -150*minute, 0, 100)
			lose(j, 0, 0, 80)
		}, listed},
	} {
		for _, kind := range []string{"alone in its kind", "beside a busy job"} {
			rule(t, name+", "+kind, func(s *state) {
				c.build(s.queue())
				if kind == "beside a busy job" {
					lose(s.job("other", &def{}), 0, 0, 200)
				}
				if f := s.want(minute, c.wanted); c.wanted == alarm {
					f.says("a fifth of the recent work")
				} else {
					f.omits("a fifth")
				}
			})
		}
	}
	rule(t, "time alone ends the alarm only after a week", func(s *state) {
		lose(s.queue(), 0, 10, 1)
		s.want(6*day, alarm)
		s.want(8*day, listed)
	})
	rule(t, "items that never ran count, but not the job's other troubles", func(s *state) {
		j := s.queue()
		j.add(store.Origin_ORIGIN_FOLLOW, 0).skip().owe()
		j.items(10, 0).skip()
		usedUp(j.customer("ann"))
		lose(j, 0, 0, 1)
		s.want(minute, "dropped job (alarm), dropped job (warning), dropped job (warning)").says("10 items")
	})
	rule(t, "an old trouble is no part of the loss", func(s *state) {
		j := s.queue()
		j.item(-day).skip()
		lose(j, 0, 20, 80)
		s.want(minute, "failing job (alarm), dropped job (warning)")
	})
	rule(t, "failures that pause their groups count", func(s *state) {
		j := s.queue()
		for i := range 10 {
			j.item(0).in(fmt.Sprint("g", i)).failAndPause()
		}
		lose(j, 0, 0, 1)
		s.want(minute, "blocked job g0 (alarm)")
	})
	for successes, wanted := range map[int]string{19: alarm, 20: listed} {
		rule(t, fmt.Sprintf("a run fails %d successes after an outage", successes), func(s *state) {
			s.scheduled().ran(hour, strings.Repeat("F", 10)+strings.Repeat(".", successes)+"F")
			s.want(minute, wanted)
		})
		rule(t, fmt.Sprintf("a customer's run fails %d successes after an outage", successes), func(s *state) {
			s.queue().customer("ann").ran(hour, strings.Repeat("F", 10)+strings.Repeat(".", successes)+"F")
			s.want(minute, strings.Replace(wanted, "job", "job ann", 1))
		})
	}
	rule(t, "successes that are not in a row end no outage", func(s *state) {
		s.scheduled().ran(hour, strings.Repeat("...F", 10))
		s.want(minute, alarm)
	})
}

func TestLosingMuchByRetries(t *testing.T) {
	rule(t, "retries count after 15 minutes", func(s *state) {
		j := s.queue()
		j.items(20, 0).retry(2, minute)
		lose(j, 5*minute, 0, 80)
		s.wantChange(15*minute, "", "attempts-failing job (alarm)").says("Many attempts of job job fail")
	})
	rule(t, "one failed attempt may still recover", func(s *state) {
		j := s.queue()
		j.items(20, 0).retry(1, day)
		lose(j, 5*minute, 0, 80)
		s.want(hour, "")
	})
	rule(t, "an execution that is postponed after failures is not failing", func(s *state) {
		j := s.queue()
		j.items(20, 0).retry(2, minute).postpone(1, day)
		lose(j, 5*minute, 0, 80)
		s.want(hour, "")
	})
	rule(t, "young retries do not share the alarm of failures", func(s *state) {
		j := s.queue()
		j.items(10, 0).retry(1, day)
		lose(j, 0, 30, 70)
		s.want(10*minute, "failing job (alarm)")
	})
	// 16 have failed after an hour, beside 84 successes.
	for name, c := range map[string]struct {
		timeout time.Duration
		later   func(batch) batch
		now     time.Duration
		wanted  string
	}{
		"retries on their way to fail count":        {0, func(b batch) batch { return b.retry(1, day) }, hour, "failing job (alarm)"},
		"attempts on their way to a timeout count":  {hour, batch.start, hour, "failing job (alarm)"},
		"unless the failures came before a timeout": {2 * hour, batch.start, hour, "failing job"},
		"or the job has no timeout":                 {0, batch.start, hour, "failing job"},
		"or the last failure is an hour old":        {hour, func(b batch) batch { return b.after(hour).start() }, 2 * hour, "failing job"},
	} {
		rule(t, name, func(s *state) {
			j := s.job("job", &def{Timeout: int64(c.timeout)})
			j.items(16, 0).fail(hour)
			c.later(j.items(5, 55*minute))
			j.items(84, hour).succeed(0)
			s.want(c.now, c.wanted)
		})
	}
	rule(t, "so do attempts on their way to the timeout of their triggers", func(s *state) {
		j := s.queue()
		append(j.items(16, 0).fail(hour), j.items(5, 55*minute).start()...).set(func(x *store.Execution) { x.Timeout = int64(hour) })
		j.items(84, hour).succeed(0)
		s.want(hour, "failing job (alarm)")
	})
	rule(t, "they count at most at the rate of the failures", func(s *state) {
		j := s.queue()
		j.items(9, 0).retry(1, day)
		lose(j, 0, 16, 84)
		s.want(minute, "failing job (alarm)") // 16 and 4 of 104
		s.change(func() { lose(j, 0, 0, 1) })
		s.want(minute, "failing job")
	})
	rule(t, "they do not make up the ten losses", func(s *state) {
		j := s.queue()
		j.items(9, 0).retry(1, day)
		lose(j, 0, 9, 1)
		s.want(minute, "failing job")
	})
}

func TestLossesOfAKind(t *testing.T) {
	for jobs, wanted := range map[int]string{54: "failing job00 (alarm)", 55: "failing job00"} {
		rule(t, fmt.Sprintf("ten of %d jobs have failed once", jobs), func(s *state) {
			for i := range jobs {
				if x := s.job(fmt.Sprintf("job%02d", i), &def{}).item(0); i < 10 {
					x.fail(0)
				} else {
					x.succeed(0)
				}
			}
			s.want(minute, wanted)
		})
	}
	rule(t, "a bounce is no part of another job's outage", func(s *state) {
		lose(s.job("a", &def{}), 0, 30, 1)
		bounces := s.job("b", &def{})
		lose(bounces, -2*day, 9, 100)
		lose(bounces, 0, 1, 70)
		s.want(minute, "failing a (alarm), failing b")
	})
	rule(t, "the five jobs with the most recent losses are also weighed alone", func(s *state) {
		lose(s.job("busy", &def{}), 0, 0, 500)
		for i, id := range []string{"a", "b", "c", "d", "e", "f"} {
			lose(s.job(id, &def{}), time.Duration(i-9)*minute, 10, 1)
		}
		s.now = minute
		for id, wanted := range map[string]string{"a": "failing a", "b": "failing b (alarm)", "f": "failing f (alarm)"} {
			s.wantFor(only(id), wanted)
		}
	})
	rule(t, "the week of a job that is weighed alone ends, too", func(s *state) {
		s.job("other", &def{})
		lose(s.queue(), 0, 10, 1)
		s.want(6*day, "failing job (alarm)")
		s.want(8*day, "failing job")
	})
	rule(t, "young retries share the alarm of older retries", func(s *state) {
		for i := range 10 {
			s.job(fmt.Sprint("job", i), &def{}).item(0).retry(2, second)
		}
		s.job("young", &def{}).item(10*minute).retry(3, second)
		s.now = 20 * minute
		s.wantFor(only("young"), "attempts-failing young (alarm)")
	})
	rule(t, "failures from before the kind's first counts lack their successes", func(s *state) {
		j := s.queue()
		lose(j, -day, 30, 300)
		j.executions.each(func(x *executionState) { x.isUncounted = true })
		s.want(0, "failing job")
		s.change(func() { lose(j, 0, 1, 30) })
		s.want(minute, "failing job")
	})
	rule(t, "the only job of a kind is weighed by all results, and not by its newest records", func(s *state) {
		j := s.queue()
		j.item(-minute).succeed(0)[0].likewise = 999
		lose(j, 0, 20, 1)
		s.want(minute, "failing job")
	})
	rule(t, "a backlog of newer records hides no loss", func(s *state) {
		lose(s.job("busy", &def{}), 0, 0, 200)
		j := s.queue()
		lose(j, 0, 10, 1)
		j.items(recordsWeighed, day).wait(store.Wait_WAIT_TRIGGER)
		s.want(minute, "failing job (alarm)")
	})
	rule(t, "without counts by kind, each job is weighed alone", func(s *state) {
		s.unindexed = true
		lose(s.job("a", &def{}), 0, 10, 1)
		lose(s.job("b", &def{}), 0, 10, 90)
		s.want(minute, "failing a (alarm), failing b")
	})
}

func TestLossesThatRetentionHasRemoved(t *testing.T) {
	for failures, wanted := range map[int]string{19: "failing job (alarm)", 18: "failing job"} {
		rule(t, fmt.Sprintf("%d removed failures and one that is left, of 100", failures), func(s *state) {
			j := s.queue()
			lose(j, -10*minute, failures, 90-failures)
			lose(j, 0, 1, 9)
			prune(j, -5*minute)
			s.want(minute, wanted)
		})
	}
	rule(t, "a failure in the minute of the removed ones counts once", func(s *state) {
		j := s.queue()
		lose(j, 0, 10, 0)
		lose(j, 30*second, 9, 81)
		prune(j, second)
		s.want(minute, "failing job")
	})
	rule(t, "removed failures have taken as long as the newest", func(s *state) {
		j := s.queue()
		j.items(30, -3*hour).retry(1, 2*hour).fail(0)
		j.item(-2*hour).retry(1, 2*hour).fail(0)
		lose(j, 90*minute, 0, 100)
		prune(j, -hour)
		s.want(2*hour, "failing job")
	})
	rule(t, "dismissed failures since then do not count", func(s *state) {
		j := s.queue()
		lose(j, -10*minute, 1, 0)
		j.items(50, 0).fail(0).dismiss()
		lose(j, 0, 10, 90)
		prune(j, -5*minute)
		s.want(minute, "failing job")
	})
	rule(t, "failures that have outlived the successes of their time are not all of the work", func(s *state) {
		s.job("other", &def{})
		j := s.queue()
		lose(j, -10*minute, 0, 100)
		j.items(10, -10*minute).retry(1, 9*minute).fail(0)
		lose(j, 0, 0, 1)
		j.state.Pruned = &store.Pruned{Any: nanos(-5 * minute)}
		s.want(minute, "failing job")
	})
}

func TestSleepingWorkflowsCountAsSuccesses(t *testing.T) {
	for name, c := range map[string]struct {
		failed, asleep, succeeded, older int
		wanted                           string
	}{
		"a fifth has failed":           {20, 40, 40, 0, "failing job (alarm)"},
		"less has failed":              {20, 45, 40, 0, "failing job"},
		"sleepers of earlier days":     {20, 40, 40, 100, "failing job (alarm)"},
		"a fifth of more than is read": {300, 1_000, 0, 400, "failing job (alarm)"},
		"less, of more than is read":   {240, 1_100, 0, 0, "failing job"},
	} {
		rule(t, name, func(s *state) {
			j := s.queue()
			j.items(c.older, -day).sleep(0, 9*day)
			const parts = 20 // mix the records
			for range parts {
				j.items(c.failed/parts, 0).fail(0)
				j.items(c.asleep/parts, 0).after(second).sleep(0, day)
			}
			j.items(c.asleep%parts, 0).after(second).sleep(0, day)
			lose(j, 0, 0, c.succeeded)
			s.want(minute, c.wanted)
		})
	}
	rule(t, "the unread sleepers have come at the pace of those that are read", func(s *state) {
		j := s.queue()
		j.items(300, 0).fail(0)
		for i := range 1_500 {
			j.item(time.Duration(i+1)*second).sleep(0, day)
		}
		s.want(30*minute, "failing job")
		s.change(func() { j.items(120, 0).fail(0); j.items(500, -day).sleep(0, 9*day) })
		s.want(30*minute, "failing job (alarm)")
	})
	rule(t, "with a job for each customer, it is the other jobs that sleep", func(s *state) {
		for i := range 55 {
			if x := s.job(fmt.Sprintf("job%02d", i), &def{}).item(0); i < 10 {
				x.fail(0)
			} else {
				x.sleep(0, day)
			}
		}
		s.want(minute, "failing job00")
	})
	rule(t, "enough sleepers keep an earlier outage out", func(s *state) {
		j := s.queue()
		lose(j, -day, 90, 0)
		j.item(0).fail(0)
		j.items(100, 0).after(second).sleep(0, day)
		s.want(minute, "failing job")
	})
}

// A look reads only a part of these losses, so it takes their number from the counts of the kind.
func TestFloodOfLosses(t *testing.T) {
	for name, c := range map[string]struct {
		harm   func(batch) batch
		wanted string
	}{
		"failures": {func(b batch) batch { return b.fail(0) }, "failing job (alarm)"},
		"skips":    {batch.skip, "dropped job (alarm)"},
		"retries":  {func(b batch) batch { return b.retry(2, minute) }, "attempts-failing job (alarm)"},
	} {
		rule(t, name, func(s *state) {
			j := s.queue()
			c.harm(j.items(2*flood, 0))
			j.item(5 * minute).succeed(0)[0].likewise = 8*flood - 1
			s.want(20*minute, c.wanted).says("t least")
		})
	}
	rule(t, "a flood hides no loss of another kind, and is none of a third", func(s *state) {
		lose(s.job("losing", &def{Handler: "losing"}), -minute, 10, 1)
		healthy := s.job("healthy", &def{Handler: "healthy"})
		healthy.items(50, -minute).fail(0).dismiss()
		lose(healthy, -minute, 10, 90)
		s.job("flood", &def{Handler: "flood"}).items(2*flood, 0).fail(0)
		for _, j := range s.jobs[:2] { // the look meets only this failure of theirs
			lose(j, second, 1, 1)
		}
		s.want(minute, "failing flood (alarm), failing losing (alarm), failing healthy")
		s.want(minute, "failing flood (alarm), failing losing (alarm), failing healthy") // this look reads another part
	})
	rule(t, "a flood of retries counts from the oldest, which a look does not meet", func(s *state) {
		j := s.queue()
		j.item(-5*minute).retry(1, hour)
		j.items(3*flood, 0).retry(1, hour)
		j.item(minute).succeed(0)[0].likewise = flood
		s.want(10*minute-1, "")
		clear(s.finder.bookmarks) // or the next look would reach the oldest
		s.want(10*minute, "attempts-failing job (alarm)")
	})
	rule(t, "postponed executions are no part of a flood of retries", func(s *state) {
		j := s.queue()
		for range flood {
			j.item(0).retry(2, minute)
			j.item(0).lose(1, 0).postpone(1, hour)
		}
		j.item(5 * minute).succeed(0)[0].likewise = 6 * flood
		s.want(20*minute, "")
	})
}

package findings

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

func TestOneExecutionKeepsFailing(t *testing.T) {
	for name, c := range map[string]struct {
		failures, losses int
		othersSucceed    bool
		counts           bool
	}{
		"twice, while nothing succeeds":       {failures: 2},
		"three times, while nothing succeeds": {failures: 3, counts: true},
		"losses count like failures":          {failures: 1, losses: 2, counts: true},
		"four times, while others succeed":    {failures: 4, othersSucceed: true},
		"five times, while others succeed":    {failures: 5, othersSucceed: true, counts: true},
	} {
		rule(t, name, func(s *state) {
			j := s.queue()
			x := j.item(0).lose(c.losses, second).retry(c.failures, second)
			if c.othersSucceed {
				j.item(minute).succeed(0)
			}
			if !c.counts {
				s.want(hour, "")
				return
			}
			s.wantFrom(5*minute, "attempts-failing job").began(0).names(x).hasError("boom").
				says(fmt.Sprintf("has failed %d times in 5 minutes", c.failures+c.losses)).advises("chronos retry " + x.id())
		})
	}
	rule(t, "a pause holds it", func(s *state) {
		j := s.queue()
		j.item(0).retry(5, second).wait(store.Wait_WAIT_PAUSE)
		j.pauseForAMonth(minute)
		s.want(hour, "")
	})
	rule(t, "its group is paused", func(s *state) {
		j := s.queue()
		j.item(0).in("ann").retry(5, second)
		j.item(0).in("bob").retry(5, second)
		j.pauseGroup("ann", minute, "")
		s.want(hour, "attempts-failing job bob")
	})
	for name, c := range map[string]struct {
		add    func(*jobState) batch
		wanted string
	}{
		"Until cancels a run at its turn": {func(j *jobState) batch { return j.run(0) }, ""},
		"but no item":                     {func(j *jobState) batch { return j.item(0) }, "attempts-failing job"},
		"and no run that was redriven": {func(j *jobState) batch {
			return j.run(0).set(func(x *store.Execution) { x.RedrivenUnder = 1 })
		}, "attempts-failing job"},
	} {
		rule(t, name, func(s *state) {
			c.add(s.job("job", &def{Schedule: endedAt(-hour)})).retry(5, second)
			s.want(hour, c.wanted)
		})
	}
}

// endedAt returns a schedule with Until.
func endedAt(at time.Duration) string { return "@hourly; until=" + epoch.Add(at).Format(time.RFC3339) }

func TestOutageBehindRetries(t *testing.T) {
	rule(t, "ten attempts of three executions have failed in a row, for a minute", func(s *state) {
		j := s.queue()
		j.items(2, 0).retry(4, second)
		newest := j.item(second).retry(2, second)
		s.wantFrom(minute, "attempts-failing job").began(0).names(newest).hasError("boom").
			says("10 attempts of job job have failed in a row, with 3 executions waiting").advises("chronos retry job --all")
		s.want(hour, "attempts-failing job").says("in a row").omits("likewise")
	})
	for name, c := range map[string]struct {
		build  func(*jobState)
		wanted string
	}{
		"nine attempts":           {func(j *jobState) { j.items(3, 0).retry(3, second) }, ""},
		"two executions":          {func(j *jobState) { j.items(2, 0).retry(5, second) }, ""},
		"one crash loses many":    {func(j *jobState) { j.items(20, 0).lose(1, second) }, ""},
		"a success lies between":  {func(j *jobState) { j.items(3, 0).retry(4, 10*second); j.item(5 * second).succeed(0) }, ""},
		"a success follows a few": {func(j *jobState) { j.items(9, 0).retry(4, second); j.item(minute).succeed(0) }, ""},
		"each has failed again since a success": {func(j *jobState) {
			j.items(10, 0).retry(2, 10*second)
			j.items(100, 5*second).succeed(0)
		}, "attempts-failing job"},
		"attempts before a success do not count": {func(j *jobState) {
			j.items(10, -10*minute).retry(1, hour)
			j.item(-9 * minute).succeed(0)
		}, ""},
		"half of the attempts fail": {func(j *jobState) { j.items(10, 0).retry(1, hour); j.items(10, second).succeed(0) }, ""},
		"most attempts fail":        {func(j *jobState) { j.items(10, 0).retry(1, hour); j.items(9, second).succeed(0) }, "attempts-failing job"},
		"most of a few fail": {func(j *jobState) {
			j.items(10, -10*minute).retry(1, hour)
			j.items(9, 0).retry(1, hour)
			j.item(second).succeed(0)
		}, ""},
	} {
		rule(t, name, func(s *state) {
			c.build(s.queue())
			s.want(2*minute, c.wanted)
		})
	}
	for failures, wanted := range map[int]string{99: "", 100: "attempts-failing job"} {
		rule(t, fmt.Sprintf("%d attempts have failed within a second", failures), func(s *state) {
			s.queue().items(failures, 0).retry(1, hour)
			s.want(second, wanted)
		})
	}
}

// Each job has only one execution.
func TestOutageOfAKindBehindRetries(t *testing.T) {
	for name, c := range map[string]struct {
		retrying, idle int
		now            time.Duration
		wanted         string
	}{
		"ten of 19 jobs":                        {10, 9, 10 * minute, "attempts-failing job00"},
		"ten of 20 jobs":                        {10, 10, 10 * minute, ""},
		"ten of 20, and most recent attempts":   {10, 10, 2 * minute, "attempts-failing job00"},
		"nine jobs, even if there are no other": {9, 0, 2 * minute, ""},
	} {
		rule(t, name, func(s *state) {
			for i := range c.retrying + c.idle {
				if j := s.job(fmt.Sprintf("job%02d", i), &def{}); i < c.retrying {
					j.item(0).retry(1, hour)
				}
			}
			if f := s.want(c.now, c.wanted); c.wanted != "" {
				f.says("likewise 9 other jobs").advises("chronos retry --kind h --all")
			}
		})
	}
	rule(t, "a job counts once, and not after a success", func(s *state) {
		for i := range 9 {
			s.job(fmt.Sprint("job", i), &def{}).items(2, 0).retry(1, hour)
		}
		recovered := s.job("recovered", &def{})
		recovered.item(0).retry(1, hour)
		recovered.item(second).succeed(0)
		s.want(2*minute, "")
		s.change(func() { s.job("tenth", &def{}).item(0).retry(1, hour) })
		s.want(2*minute, "attempts-failing job0").says("likewise 9 other jobs")
	})
}

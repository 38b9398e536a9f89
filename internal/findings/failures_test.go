package findings

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

func TestFailedItems(t *testing.T) {
	for _, status := range failedStatuses {
		rule(t, "an item with "+status.String()+" counts until it is dismissed", func(s *state) {
			j := s.queue()
			x := j.item(0).endAfter(0, status)
			j.item(second).succeed(0)
			s.want(minute, "failing job").began(0).names(x).says("1 execution of job job failed 60 seconds ago.")
			s.want(9*day, "failing job")
			s.change(func() { x.dismiss() })
			s.want(9*day, "")
		})
	}
	rule(t, "the finding begins with the first failure, and shows the last", func(s *state) {
		j := s.queue()
		last := j.item(0).after(hour).failWith("no row 2")
		j.item(minute).failWith("no row 1")
		s.want(hour+2*minute, "failing job").began(minute).names(last).hasError("no row 2").
			says("2 executions of job job failed, the last 2 minutes ago").advises("fix the cause, then")
	})
	rule(t, "the beginning moves on when the first failure is dismissed", func(s *state) {
		j := s.queue()
		first := j.item(0).fail(0)
		j.item(minute).fail(0)
		s.want(hour, "failing job").began(0)
		s.change(func() { first.dismiss() })
		s.want(hour, "failing job").began(minute)
	})
	rule(t, "a failure that had paused its group counts as one after the resume", func(s *state) {
		j := s.queue()
		j.item(0).in("ann").failAndPause()
		clear(j.pauses)
		s.wantChange(day, "failing job ann", "failing job ann (warning)")
	})
	rule(t, "different errors have several causes", func(s *state) {
		j := s.queue()
		j.item(0).failWith("timeout")
		j.item(0).failWith("no such mailbox")
		j.item(0).failWith("timeout")
		s.want(minute, "failing job").advises("fix the causes, which --dry-run lists")
	})
	for groups, wanted := range map[string]string{"ann,ann": "failing job ann", "ann,bob": "failing job", "ann,": "failing job"} {
		rule(t, "it names a group only if that has all failures: "+groups, func(s *state) {
			j := s.queue()
			for i, group := range strings.Split(groups, ",") {
				j.item(-time.Duration(i) * second).in(group).fail(0)
			}
			s.want(minute, wanted).omits("schedules")
		})
	}
	rule(t, "a deleted job has no findings", func(s *state) {
		j := s.queue()
		j.item(0).fail(0)
		j.record.Deleted = true
		s.want(minute, "")
	})
	rule(t, "a job that has removed itself has", func(s *state) {
		j := s.job("job", &def{Schedule: "@hourly", SucceedWithin: 1})
		j.run(0).fail(0)
		j.record.Deleted, j.state.RemovedByItself, j.state.SucceedFrom = true, true, nanos(0)
		s.want(minute, "failing job")
	})
}

// The dashboard repairs the selection, so that must be what the finding counts, and what the command takes.
func TestRepairOfFailedItems(t *testing.T) {
	for name, c := range map[string]struct {
		def          *def
		build        func(*jobState)
		isPlainQueue bool
	}{
		"a queue":                    {&def{}, func(*jobState) {}, true},
		"a job with a schedule":      {&def{Schedule: "@daily"}, func(*jobState) {}, false},
		"a job that had a schedule":  {&def{}, func(j *jobState) { j.run(-day).succeed(0) }, false},
		"a follower":                 {&def{Follow: &store.Follow{Job: "other"}}, func(*jobState) {}, false},
		"a job with customers":       {&def{}, func(j *jobState) { j.customer("ann") }, false},
		"a job with a paused group":  {&def{}, func(j *jobState) { j.pauseGroup("ann", 0, "") }, false},
		"a job that a restore found": {&def{}, func(j *jobState) { j.item(-9*day).end(store.Status_STATUS_LOST, store.Reason_REASON_RESTORE) }, false},
	} {
		rule(t, name, func(s *state) {
			j := s.job("job", c.def)
			j.item(0).fail(0)
			c.build(j)
			f := s.want(minute, "failing job").advises("chronos dismiss job --all --owed")
			if c.isPlainQueue {
				f.advises("chronos redrive job --all;")
			} else {
				f.advises("chronos redrive job --all --owed;")
			}
			f.check(f.Selection != nil && f.Selection.Job == "job" && f.Selection.Owed != c.isPlainQueue, "a selection like", f.Repair)
		})
	}
}

// After a day, a look counts most failed items from the index alone.
func TestOldFailedItems(t *testing.T) {
	old := func(j *jobState) (oldest batch) {
		oldest = j.item(-3 * day).fail(0)
		j.items(29, -2*day).fail(0)
		j.items(200, 0).succeed(0)
		return oldest
	}
	rule(t, "all count", func(s *state) {
		old(s.queue())
		s.want(minute, "failing job").says("30 executions").began(-3 * day)
	})
	rule(t, "one that a trigger has replaced does not", func(s *state) {
		j := s.queue()
		old(j)[0].Superseded = true
		j.state.LastSuperseded = nanos(-3*day + hour)
		s.want(minute, "failing job").says("29 executions")
	})
	rule(t, "one of an earlier job with that ID does not", func(s *state) {
		j := s.queue()
		old(j)[0].Generation = 0
		j.record.CreatedAt = nanos(-3*day + hour)
		s.want(minute, "failing job").says("29 executions")
	})
	rule(t, "a run that a later one has made up for does not", func(s *state) {
		j := s.scheduled()
		old(j)
		j.run(-5 * day).fail(0)
		j.run(-4 * day).succeed(0)
		s.want(minute, "failing job").says("30 executions")
	})
	rule(t, "those that are not read also count for the alarm", func(s *state) {
		j := s.queue()
		lose(j, -2*day, 40, 160)
		s.want(minute, "failing job (alarm)")
	})
	rule(t, "more count than a look could read", func(s *state) {
		s.queue().items(flood, -2*day).fail(0)
		s.want(minute, "failing job (alarm)").says(fmt.Sprint(flood, " executions")).omits("At least")
	})
}

func TestFailedRuns(t *testing.T) {
	rule(t, "the last run counts until the next succeeds", func(s *state) {
		j := s.scheduled()
		x := j.ran(hour, ".FF")
		s.want(minute, "failing job").names(x).hasError("boom").says("The last run of job job failed").
			advises("chronos redrive " + x.id()).advises("chronos dismiss " + x.id())
		s.change(func() { j.run(hour).succeed(0) })
		s.want(hour, "")
	})
	rule(t, "it keeps its beginning through further failures", func(s *state) {
		j := s.scheduled()
		j.run(0).fail(0)
		s.want(minute, "failing job").began(0)
		s.change(func() { j.run(hour).fail(0) })
		s.want(hour, "failing job").began(0)
	})
	rule(t, "an owed run counts after the next success", func(s *state) {
		s.job("job", &def{Schedule: "@hourly", Misfire: store.Misfire_MISFIRE_ALL}).ran(hour, "F.")
		s.want(minute, "failing job").says("A run of job job failed")
	})
	rule(t, "each owed run counts", func(s *state) {
		s.job("job", &def{Schedule: "@hourly", Misfire: store.Misfire_MISFIRE_ALL}).ran(hour, "FFF.")
		s.want(minute, "failing job").says("3 executions").advises("--all --owed")
	})
	rule(t, "the last run of a customer counts", func(s *state) {
		x := s.queue().customer("ann").ran(hour, "FF")
		s.want(minute, "failing job ann").says(`The last run of group "ann" of job job failed`).advises("chronos redrive " + x.id())
	})
	rule(t, "the last run of each customer counts, beside a schedule of the job", func(s *state) {
		j := s.scheduled()
		for _, c := range j.customers(5)[:3] {
			c.run(0).fail(0)
		}
		s.want(minute, "failing job").says("3 executions of job job failed for 3 of its 5 schedules")
	})
	rule(t, "a customer with several owed runs is one schedule", func(s *state) {
		s.job("job", &def{Misfire: store.Misfire_MISFIRE_ALL}).customer("ann").ran(hour, "FF.")
		s.want(minute, "failing job ann").says("2 executions").omits("schedules")
	})
	rule(t, "the last run on each node counts", func(s *state) {
		j := s.job("job", &def{Schedule: "@hourly", EveryNode: true})
		for _, node := range []string{"a", "b"} {
			x := j.run(0).fail(0)[0]
			x.Target, x.key = node, store.TargetKey(x.key, node)
		}
		s.want(minute, "failing job").says("2 executions")
	})
	for name, d := range map[string]*def{"a schedule": {Schedule: "@hourly"}, "a follower": {Follow: &store.Follow{Job: "other"}}} {
		rule(t, "the last run of "+name+" counts after retention has removed it", func(s *state) {
			j := s.job("job", d)
			j.run(0).fail(0)
			prune(j, 0)
			s.want(hour, "failing job").began(0).says("The last run of job job failed 60 minutes ago").advises("chronos trigger job")
		})
	}
	rule(t, "an earlier failure does not stand in for the removed last run", func(s *state) {
		j := s.scheduled()
		j.ran(hour, "F.")
		j.state.Failures, j.state.LastEnd = 1, nanos(hour)
		s.want(hour, "failing job").began(hour).advises("chronos trigger job")
	})
	rule(t, "a flood of newer failures does not hide it", func(s *state) {
		s.scheduled().run(0).fail(0)
		s.job("flood", &def{Handler: "flood"}).items(2*flood, second).fail(0)
		s.want(minute, "failing flood (alarm), failing job")
	})
	rule(t, "a removed item does not", func(s *state) {
		j := s.queue()
		j.item(0).fail(0)
		prune(j, 0)
		s.want(hour, "")
	})
}

func TestSlipWaitsForTheNextRun(t *testing.T) {
	for name, c := range map[string]struct {
		period time.Duration
		runs   string
		waits  bool
	}{
		"after four successes":        {15 * minute, "....F", true},
		"an older failure":            {minute, "F....F", true},
		"skips among the successes":   {minute, "..s..F", true},
		"the schedule is rarer":       {15*minute + second, "....F", false},
		"after three successes":       {minute, "...F", false},
		"a failure four runs earlier": {minute, ".F...F", false},
		"two in a row":                {minute, "....FF", false},
	} {
		for group, wanted := range map[string]string{"": "failing job", "ann": "failing job ann"} {
			rule(t, name+" "+group, func(s *state) {
				j := s.scheduled()
				r := j.series
				if group != "" {
					r = j.customer(group)
					j.customer("bob").run(-second).succeed(0)
					s.job("other", &def{}).item(-second).in(group).fail(0).dismiss()
				}
				if r.ran(c.period, c.runs); c.waits {
					s.wantFrom(15*minute, wanted)
				} else {
					s.want(0, wanted)
				}
			})
		}
	}
	rule(t, "an owed run does not wait", func(s *state) {
		s.job("job", &def{Schedule: "@hourly", Misfire: store.Misfire_MISFIRE_ALL}).ran(minute, "....F")
		s.want(0, "failing job")
	})
	rule(t, "an item beside the slip does not wait", func(s *state) {
		j := s.scheduled()
		j.ran(minute, "....F")
		j.item(0).fail(0)
		s.want(0, "failing job").says("2 executions")
	})
	rule(t, "an item of a frequent customer is no slip", func(s *state) {
		j := s.queue()
		j.customer("ann").ran(minute, ".....")
		j.item(second).in("ann").fail(0)
		s.want(second, "failing job ann")
	})
	rule(t, "many items do not hide the runs", func(s *state) {
		j := s.job("job", &def{Schedule: "@hourly", Parallel: 9})
		j.ran(minute, "....F")
		j.items(runsWeighed*neighborsRead, second).succeed(0)
		s.wantFrom(15*minute, "failing job")
	})
	for customers, wanted := range map[int]string{5: "", 6: "failing job"} {
		rule(t, fmt.Sprintf("%d customers slip at once", customers), func(s *state) {
			for _, c := range s.queue().customers(customers) {
				c.ran(minute, "....F")
			}
			s.want(0, wanted)
		})
	}
}

package findings

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

// billing adds "job" with a schedule of which each due time is owed.
func billing(s *state) *jobState {
	return s.job("job", &def{Schedule: "@hourly", Misfire: store.Misfire_MISFIRE_ALL})
}

// hourly makes a record stand for n due times of "@hourly".
func hourly(n int) func(*store.Execution) {
	return func(x *store.Execution) {
		x.RangeCount, x.RangeTo = uint64(n), x.Due+int64(time.Duration(n-1)*hour)
		x.RangeTimings = []*store.Timing{{Schedule: "@hourly"}}
	}
}

func TestItemsThatNeverRan(t *testing.T) {
	const selection = "job --all --owed --origin trigger --status skipped --status missed --status dropped"
	rule(t, "an overlap has skipped them", func(s *state) {
		j := s.queue()
		j.item(0).skip()
		newest := j.item(minute).skip()
		s.want(9*day, "dropped job (warning)").began(0).names(newest).says("left out 2 items because it was busy").
			advises("chronos redrive " + selection + ";").advises("chronos dismiss " + selection)
	})
	rule(t, "they have missed their deadline", func(s *state) {
		s.queue().item(0).miss(store.Reason_REASON_DEADLINE)
		s.want(minute, "dropped job (warning)").says("1 item after Job.StartDeadline").omits("Parallel")
	})
	rule(t, "the index cannot tell the origin of one that was moved to another time", func(s *state) {
		s.queue().item(0).skip()[0].Due -= int64(hour)
		s.want(minute, "dropped job (warning)")
	})
	rule(t, "the program has chosen to skip them", func(s *state) {
		s.job("job", &def{HasTriggerOverlap: true}).item(0).skip()
		s.want(minute, "")
	})
}

func TestDueTimesThatNeverRan(t *testing.T) {
	const selection = "job --all --never-ran --owed"
	const dropped = "dropped job (warning)"
	rule(t, "an owed one counts at any age", func(s *state) {
		j := billing(s)
		j.run(0).skip().owe()
		j.run(hour).succeed(0)
		f := s.want(20*day, dropped).began(0).says("1 due time because it was busy, and no later run has made up for that")
		f.check(f.Repair == "chronos redrive "+selection+"; or accept it: chronos dismiss "+selection, "a repair of", selection)
	})
	rule(t, "it stays owed after an edit of the policy", func(s *state) {
		j := s.scheduled()
		j.run(0).skip().owe()
		j.run(hour).skip().owe()
		s.job("other", &def{Schedule: "@hourly"}).run(0).skip().owe()
		s.want(day, dropped+", dropped other (warning)").says("2 due times")
	})
	rule(t, "a record from below format 8 is owed by the present policy", func(s *state) {
		j := billing(s)
		j.run(0).skip()[0].Obligation = store.Obligation_OBLIGATION_UNKNOWN
		j.run(hour).succeed(0)
		s.want(9*day, dropped)
	})
	rule(t, "a skip that is not owed is no trouble", func(s *state) {
		s.scheduled().run(0).skip()
		s.want(minute, "")
	})
	rule(t, "one beyond a limit counts until a later run", func(s *state) {
		j := s.scheduled()
		j.run(0).miss(store.Reason_REASON_WINDOW)
		s.want(2*day, dropped).says("beyond Job.CatchUpWindow")
		s.change(func() { j.run(2 * day).succeed(0) })
		s.want(2*day, "")
	})
	rule(t, "that of a customer needs a later run of that customer", func(s *state) {
		j := s.scheduled()
		j.customer("ann").run(0).miss(store.Reason_REASON_WINDOW)
		j.run(hour).succeed(0)
		s.want(2*day, dropped)
	})
	rule(t, "one that was noticed only after the next due time counts, too", func(s *state) {
		j := s.scheduled()
		j.run(0).miss(store.Reason_REASON_WINDOW).set(hourly(3))
		s.want(3*hour, dropped).says("3 due times")
	})
	rule(t, "the repair waits for the end of a pause", func(s *state) {
		j := billing(s)
		j.run(0).end(store.Status_STATUS_SKIPPED, store.Reason_REASON_PAUSED).owe()
		j.pauseForAMonth(0)
		s.want(minute, dropped).says("during a pause, and").advises("after the pause: chronos redrive")
	})
	rule(t, "a job that has returned may have been absent", func(s *state) {
		j := billing(s)
		j.run(0).end(store.Status_STATUS_SKIPPED, store.Reason_REASON_PAUSED).owe()
		j.state.ReturnedAt = nanos(0)
		s.want(minute, dropped).says("during a pause or its absence from the program")
	})
	rule(t, "its absence explains no other reason", func(s *state) {
		j := billing(s)
		j.run(0).skip().owe()
		j.state.ReturnedAt = nanos(0)
		s.want(minute, dropped).omits("absence")
	})
	rule(t, "after a restore, they may have run", func(s *state) {
		billing(s).run(0).skip().owe()
		s.node.RestoredAt = epoch
		s.want(2*day, dropped).advises("unless they ran between the backup and the restore")
	})
}

func TestRangeOfDueTimes(t *testing.T) {
	for name, c := range map[string]struct {
		build  func(*jobState)
		amount string
	}{
		"each counts": {func(j *jobState) { j.run(0).skip().owe().set(hourly(5)) }, "5 due times"},
		"Until has cut off two": {func(j *jobState) {
			j.run(0).skip().owe().set(hourly(5))
			j.record.Definition.Schedule = endedAt(2 * hour)
		}, "3 due times"},
		"Until has cut off two of a customer": {func(j *jobState) {
			j.customer("ann").run(0).skip().owe().set(hourly(5))
			j.schedules["ann"].Timing.Until = nanos(2 * hour)
		}, "3 due times"},
		"a backfill has covered one": {func(j *jobState) {
			j.run(0).skip().owe().set(hourly(5))
			j.add(store.Origin_ORIGIN_BACKFILL, hour).succeed(0)
			j.backfill = &store.BackfillCount{Number: 1, First: nanos(hour), Last: nanos(hour)}
		}, "4 due times"},
		"it is too long to list": {func(j *jobState) {
			j.run(0).skip().owe().set(hourly(1_001))
			j.record.Definition.Schedule = endedAt(2 * hour)
		}, "1001 due times"},
	} {
		rule(t, name, func(s *state) {
			c.build(billing(s))
			s.want(50*day, "dropped job (warning)").says("left out " + c.amount)
		})
	}
}

func TestResultsThatNoFollowerGot(t *testing.T) {
	results := func(j *jobState, n uint64, areKept bool) {
		j.add(store.Origin_ORIGIN_FOLLOW, 0).end(store.Status_STATUS_SKIPPED, store.Reason_REASON_PAUSED).owe().
			set(func(x *store.Execution) { x.ParentCount, x.ParentsDropped = n, !areKept })
	}
	follower := func(s *state) *jobState { return s.job("job", &def{Follow: &store.Follow{Job: "other", Each: true}}) }
	rule(t, "a pause has kept them", func(s *state) {
		j := follower(s)
		results(j, 3, true)
		j.state.ReturnedAt = nanos(0)
		s.want(minute, "dropped job (warning)").says("3 results during a pause, and no later run").advises("or accept it")
	})
	rule(t, "it has kept some", func(s *state) {
		j := follower(s)
		results(j, 3, true)
		results(j, 2, false)
		s.want(minute, "dropped job (warning)").says("5 results during a pause, and has not kept 2").advises("then accept the rest")
	})
	rule(t, "it has kept none", func(s *state) {
		results(follower(s), 2, false)
		s.want(minute, "dropped job (warning)").advises("do their work by hand").omits("redrive")
	})
	rule(t, "jobs follow each other in a cycle", func(s *state) {
		follower(s).add(store.Origin_ORIGIN_FOLLOW, 0).end(store.Status_STATUS_DROPPED, store.Reason_REASON_DEPTH)
		s.want(minute, "dropped job (warning)").advises("end the cycle").omits("redrive")
	})
}

// usedUp adds the record of a new schedule that MaxRuns leaves without a run.
func usedUp(r series) batch {
	r.job.record.Definition.MaxRuns = 1
	return r.run(0).end(store.Status_STATUS_DROPPED, store.Reason_REASON_MAX_RUNS).owe().set(func(x *store.Execution) { x.RunsBefore = 1 })
}

func TestSchedulesThatMaxRunsLeavesWithoutARun(t *testing.T) {
	rule(t, "that of the job", func(s *state) {
		x := usedUp(billing(s).series)
		s.want(minute, "dropped job (warning)").says("1 new schedule without any run").
			advises("raise Job.MaxRuns; or accept it: chronos dismiss " + x.id())
	})
	rule(t, "those of customers are dismissed together", func(s *state) {
		for _, c := range s.queue().customers(2) {
			usedUp(c)
		}
		s.want(minute, "dropped job (warning)").says("2 new schedules").advises("call Unschedule and Schedule").
			advises("chronos dismiss job --all --never-ran --owed --status dropped")
	})
	rule(t, "unless that would give up owed work", func(s *state) {
		j := s.queue()
		for _, c := range j.customers(2) {
			usedUp(c)
		}
		j.add(store.Origin_ORIGIN_FOLLOW, minute).skip().owe()
		s.want(minute, "dropped job (warning), dropped job (warning)").says("2 new schedules").omits("--all")
	})
}

func TestWorkThatARestoreHasEnded(t *testing.T) {
	const leftOut = "restore-left-out job (warning)"
	rule(t, "it counts for a day", func(s *state) {
		j := s.scheduled()
		j.run(0).miss(store.Reason_REASON_RESTORE)
		j.item(0).end(store.Status_STATUS_LOST, store.Reason_REASON_RESTORE)
		s.want(minute, leftOut).began(0).says("left out 2 executions of job job")
		s.wantChange(day, leftOut, "")
	})
	rule(t, "owed work counts at any age", func(s *state) {
		billing(s).run(0).miss(store.Reason_REASON_RESTORE).owe()
		s.want(20*day, leftOut)
	})
	rule(t, "work that was replaced, dismissed or excused does not count", func(s *state) {
		j := s.scheduled()
		j.item(0).miss(store.Reason_REASON_RESTORE)[0].Superseded = true
		j.run(0).miss(store.Reason_REASON_RESTORE)[0].Obligation = store.Obligation_OBLIGATION_EXCUSED
		j.item(0).miss(store.Reason_REASON_RESTORE).dismiss()
		s.want(minute, "")
		s.change(func() { s.unindexed = true })
		s.want(minute, "")
	})
	rule(t, "all jobs have one finding", func(s *state) {
		s.scheduled().run(0).miss(store.Reason_REASON_RESTORE)
		s.job("other", &def{Schedule: "@daily"}).run(0).miss(store.Reason_REASON_RESTORE)
		s.want(minute, leftOut).says("likewise 1 other job")
	})
}

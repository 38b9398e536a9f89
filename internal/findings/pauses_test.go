package findings

import (
	"testing"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

func TestPauseOfAJob(t *testing.T) {
	rule(t, "without an end, it is reported after a day", func(s *state) {
		s.queue().pause(0)
		s.wantFrom(day, "paused job (warning)").began(0).says("for 24 hours, without an end.").advises("chronos resume job")
	})
	rule(t, "with an end, it is no trouble, and explains the backlog", func(s *state) {
		j := s.queue()
		j.pauseForAMonth(0)
		j.item(0).wait(store.Wait_WAIT_PAUSE)
		s.want(9*day, "")
	})
	for name, wait := range map[string]store.Wait{"an execution": store.Wait_WAIT_PAUSE, "a trigger whose time has come": store.Wait_WAIT_TRIGGER} {
		rule(t, "it is named as soon as it holds "+name, func(s *state) {
			j := s.queue()
			j.pause(0)
			j.state.PauseActor = "ann"
			j.item(9 * hour).wait(store.Wait_WAIT_TRIGGER)
			s.want(hour, "")
			s.change(func() { j.item(hour).wait(wait) })
			s.want(hour, "paused job").says("by ann, without an end, and due work waits")
		})
	}
	rule(t, "older work counts at once", func(s *state) {
		j := s.queue()
		j.item(-hour).wait(store.Wait_WAIT_PAUSE)
		j.pause(0)
		s.want(0, "paused job")
	})
	rule(t, "it does not hold the backlog of another job", func(s *state) {
		s.queue().pause(0)
		s.job("other", &def{}).item(0)
		s.want(hour, "capacity other")
	})
	rule(t, "it does not hold an attempt that runs", func(s *state) {
		j := s.job("job", patient())
		j.item(0).start()
		j.pause(0)
		s.want(hour, "")
	})
	rule(t, "a failure has paused it", func(s *state) {
		j := s.scheduled()
		x := j.run(-second).fail(second)
		j.item(0).in("ann").failWith("another error")
		j.pause(0)
		j.state.SelfPause = 1
		s.want(minute, "paused-by-failure job (alarm)").began(0).names(x).hasError("boom").says("A failure paused job job 60 seconds ago").
			advises("fix the cause, then: chronos resume job")
	})
	rule(t, "the failure is the newest since the last success", func(s *state) {
		j := s.queue()
		j.item(-hour).fail(0)
		j.item(-9 * minute).succeed(0)
		j.item(-minute).in("ann").fail(0)
		newest := j.item(0).in("bob").fail(0)
		j.pause(0)
		j.state.SelfPause = 1
		s.want(minute, "paused-by-failure job (alarm)").names(newest)
	})
	rule(t, "a restore holds all jobs", func(s *state) {
		for _, id := range []string{"a", "b"} {
			j := s.job(id, &def{})
			j.pause(0)
			j.state.PauseNote = raftfsm.HeldNote
		}
		s.want(0, "restore-held a (alarm)").says("Hold has paused job a (likewise 1 other job)").advises("chronos resume --all --note")
	})
}

func TestPausesOfGroups(t *testing.T) {
	rule(t, "that of a person is reported after a day", func(s *state) {
		s.queue().pauseGroup("ann b", 0, "support")
		s.wantFrom(day, "groups-paused job ann b (warning)").began(0).says(`Group "ann b" of job job has been paused for 24 hours`).
			advises("chronos resume job --group 'ann b'").omits("holiday")
	})
	rule(t, "or when it has held work for five minutes", func(s *state) {
		j := s.queue()
		j.pauseGroup("ann", 0, "support")
		j.item(hour).in("ann").queueUp()
		s.wantFrom(hour+5*minute, "groups-paused job ann").says("due work waits")
	})
	rule(t, "that of the program is no trouble, and explains the backlog", func(s *state) {
		j := s.queue()
		j.pauseGroup("ann", 0, "")
		j.item(0).in("ann").queueUp()
		s.want(9*day, "")
	})
	rule(t, "one finding has the newest forgotten pause, and all older ones", func(s *state) {
		j := s.queue()
		j.pauseGroup("a", hour, "support")
		j.pauseGroup("b", 0, "support")
		j.pauseGroup("c", 9*hour, "support")
		s.want(day+hour, "groups-paused job (warning)").began(0).says("2 groups of job job have been paused, the last for 24 hours").
			advises("chronos resume job --groups-before 2030-01-10T01:00:00Z")
	})
	rule(t, "each job has its own", func(s *state) {
		s.job("a", &def{}).pauseGroup("zoe", 0, "support")
		s.job("b", &def{}).pauseGroup("ann", 0, "support")
		s.want(day, "groups-paused a zoe (warning), groups-paused b ann (warning)")
	})
	rule(t, "a customer with a schedule may be on holiday", func(s *state) {
		j := s.queue()
		j.customer("ann")
		j.pauseGroup("ann", 0, "support")
		s.want(day, "groups-paused job ann (warning)").advises("unless a customer is on holiday: chronos resume")
	})
	rule(t, "a job that is gone has none", func(s *state) {
		for _, id := range []string{"deleted", "removed"} {
			j := s.job(id, &def{})
			j.pauseGroup("ann", 0, "support")
			j.pauseGroup("bob", 0, "").Note = store.EndingNote
			j.record.Deleted, j.state.RemovedByItself = true, id == "removed"
		}
		s.want(day, "")
	})
}

func TestGroupThatAFailureHasPaused(t *testing.T) {
	rule(t, "it is blocked at once", func(s *state) {
		x := s.queue().item(0).in("ann").failAndPause()
		s.want(0, "blocked job ann").began(0).names(x).hasError("boom").omits("waiting").
			advises("chronos redrive " + x.id() + "; or go on without it: chronos resume job --group ann")
	})
	rule(t, "the finding counts its line", func(s *state) {
		j := s.queue()
		j.item(0).in("ann").failAndPause()
		j.items(2, 0).in("ann").queueUp()
		s.want(hour, "blocked job ann").says("(2 items waiting)")
	})
	rule(t, "a run beyond the end of its schedule needs no redrive", func(s *state) {
		j := s.queue()
		j.customer("ann").run(0).failAndPause()
		j.schedules["ann"].Timing.Until = nanos(-hour)
		s.want(hour, "blocked job ann").advises("its schedule has ended, so go on without it: chronos resume").omits("redrive")
	})
	rule(t, "the job has stopped if it was the only customer", func(s *state) {
		s.queue().customer("ann").run(0).failAndPause()
		s.wantChange(2*hour, "blocked job ann", "blocked job ann (alarm)")
	})
	rule(t, "its schedule is stuck, and counts as lost", func(s *state) {
		all := s.queue().customers(4)
		for _, c := range all[:3] {
			c.run(0).failAndPause()
			c.run(minute).skip()
			c.run(2 * minute).skip()
			c.run(3 * minute).skip()
		}
		all[3].run(10 * minute).succeed(0)
		s.wantChange(15*minute, "blocked job g0, blocked job g1, blocked job g2", "blocked job g0 (alarm), blocked job g1 (alarm), blocked job g2 (alarm)")
	})
}

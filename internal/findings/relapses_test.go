package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

func TestFailuresThatComeBack(t *testing.T) {
	for name, c := range map[string]struct{ runs, wanted string }{
		"one failure":                      {"..F.", ""},
		"one outage":                       {".FFF.", ""},
		"a second failure":                 {"F.F.", "failing job"},
		"three successes since":            {"F.F...", "failing job"},
		"four successes since":             {"F.F....", ""},
		"three successes between":          {"F...F...", "failing job"},
		"four successes between":           {"F....F.", ""},
		"much is lost, and four successes": {strings.Repeat("F.", 10) + "...", "failing job (alarm)"},
		"much was lost 20 successes ago":   {strings.Repeat("F.", 10) + strings.Repeat(".", 19), ""},
	} {
		rule(t, name, func(s *state) {
			s.scheduled().ran(hour, c.runs)
			s.want(minute, c.wanted)
		})
	}
	// comesBack returns the newest of two failures.
	comesBack := func(r series) batch {
		r.run(-3 * hour).fail(0)
		r.run(-2 * hour).succeed(0)
		r.run(0).succeed(0)
		return r.run(-hour).fail(0)
	}
	rule(t, "the finding is about the newest failure, and keeps its beginning", func(s *state) {
		j := s.scheduled()
		x := comesBack(j.series)
		s.want(minute, "failing job").began(-hour).names(x).hasError("boom").says("keep coming back").advises("chronos dismiss " + x.id())
		s.change(func() { j.run(hour).fail(0); j.run(2 * hour).succeed(0) })
		s.want(2*hour, "failing job").began(-hour)
	})
	rule(t, "a dismissal ends it", func(s *state) {
		j := s.scheduled()
		j.run(-5 * hour).fail(0)
		j.run(-4 * hour).succeed(0)
		comesBack(j.series).dismiss()
		s.want(minute, "")
	})
	rule(t, "a redrive ends it", func(s *state) {
		j := s.scheduled()
		comesBack(j.series)
		j.run(hour).succeed(0)[0].AttemptsBeforeRedrive = 1
		s.want(hour, "")
	})
	rule(t, "it ends when the job removes itself", func(s *state) {
		j := s.scheduled()
		comesBack(j.series)
		j.record.Deleted, j.state.RemovedByItself = true, true
		s.want(minute, "")
	})
	rule(t, "a customer has it until it leaves", func(s *state) {
		j := s.queue()
		comesBack(j.customer("ann"))
		s.want(minute, "failing job ann")
		s.change(func() { j.schedules["ann"].Removed = true })
		s.want(minute, "")
	})
	for name, c := range map[string]struct {
		def    *def
		origin store.Origin
		wanted string
	}{
		"a follower has it":           {&def{Follow: &store.Follow{Job: "other"}}, store.Origin_ORIGIN_FOLLOW, "failing job"},
		"a follower with Parallel":    {&def{Follow: &store.Follow{Job: "other"}, Parallel: 2}, store.Origin_ORIGIN_FOLLOW, "failing job"},
		"runs by hand do not have it": {&def{Schedule: "@yearly"}, store.Origin_ORIGIN_TRIGGER, ""},
	} {
		rule(t, name, func(s *state) {
			j := s.job("job", c.def)
			j.run(-day).succeed(0) // of an earlier schedule
			for _, at := range []time.Duration{-3 * hour, -hour} {
				j.add(c.origin, at).fail(0)
				j.add(c.origin, at+hour).succeed(0)
			}
			s.want(minute, c.wanted)
		})
	}
	rule(t, "several customers have one finding, and one dismissal", func(s *state) {
		for _, c := range s.queue().customers(2) {
			comesBack(c)
		}
		s.want(minute, "failing job").began(-3 * hour).says("4 runs of job job failed").
			advises("chronos dismiss job --all --origin schedule --status failed --status timed_out --status lost")
	})
	rule(t, "a customer who has recovered is no part of it", func(s *state) {
		j := s.queue()
		comesBack(j.customer("ann"))
		j.customer("bob").ran(hour, "F.....")
		s.want(minute, "failing job ann")
	})
	rule(t, "the dismissal spares failures that may pause a group", func(s *state) {
		j := s.job("job", &def{PauseGroupOnFailure: true})
		x := comesBack(j.customer("ann"))
		j.customer("bob").ran(hour, "F..")
		s.want(minute, "failing job ann").advises("chronos dismiss " + x.id())
	})
	rule(t, "the dismissal spares what a restore has ended", func(s *state) {
		j := s.queue()
		x := comesBack(j.customer("ann"))
		j.customer("bob").ran(hour, "F..")
		j.item(-9*day).end(store.Status_STATUS_LOST, store.Reason_REASON_RESTORE)
		s.want(minute, "failing job ann").advises("chronos dismiss " + x.id())
	})
}

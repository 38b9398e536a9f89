package machine

import (
	"errors"
	"fmt"
	"strings"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// level is the feature level of the scenario's state.
func (s *scenario) level() uint32 { return max(s.f.st.Applied().GetLevel(), level1) }

// pauseOrSkip pauses a job, for good or for a while, or skips its next run.
func (s *scenario) pauseOrSkip() *command.Command {
	pause := &command.Pause{Job: s.job()}
	if s.level() < level4 {
		return &command.Command{Body: &command.Command_Pause{Pause: pause}}
	}
	pause.HoldAll = s.level() >= level5 && s.pick(3) == 0
	switch s.pick(3) {
	case 0:
		pause.Until = s.now + int64(s.pick(5000))*1e6
	case 1:
		_, st := s.state(pause.Job)
		return &command.Command{Actor: "ann", Body: &command.Command_SkipRun{SkipRun: &command.SkipRun{Job: pause.Job, Due: st.NextDue}}}
	}
	return &command.Command{Body: &command.Command_Pause{Pause: pause}}
}

// endPause answers the entry of the due index for the end of a pause.
func (s *scenario) endPause(e store.DueEntry) *command.Command {
	rec, st := s.state(e.Job)
	return &command.Command{Body: &command.Command_Resume{Resume: &command.Resume{
		Job: e.Job, BaseVersion: rec.GetVersion(), BaseDue: st.PausedDue, NextDue: s.now + 1e9, BaseWithdrawn: st.Withdrawn, ExpectUntil: e.At,
	}}}
}

// placeRate gives some jobs with a concurrency key a rate.
func (s *scenario) placeRate(def *store.Definition) {
	if s.level() < level4 || s.pick(2) == 0 {
		return
	}
	def.RateLimit, def.RatePeriod = int64(1+s.pick(4)), []int64{2e9, 5e9}[s.pick(2)]
	if s.pick(2) == 0 {
		def.ConcurrencyLimit = 0
	}
}

// mayAwaitRate reports whether the first execution at a key may wait although a slot is free.
func mayAwaitRate(p *store.Places, others int, def *store.Definition) bool {
	return p.GetRateExceeded() || others > 0 || hasRate(def) && p.GetReservedStarts() >= uint64(def.RateLimit)
}

// rates holds what the record of a key counts for its rates against the rows and the jobs.
func (a *auditor) rates(key string, p *store.Places) error {
	if p.GetReservedStarts() != a.admitted[key] {
		return fmt.Errorf("%d executions count as started, the record says %d", a.admitted[key], p.GetReservedStarts())
	}
	if p.GetCheckAt() != 0 {
		a.want[fmt.Sprintf("due %d %d %s %s", p.CheckAt, store.DueRate, "", key)]++
	} else if p.GetRateExceeded() {
		return errors.New("it is blocked, and nobody looks at it again")
	}
	for _, w := range p.GetWindows() {
		name := fmt.Sprint(key, w.Period)
		if w.Jobs != a.rateJobs[name] {
			return fmt.Errorf("%d jobs have a rate for %d, the record says %d", a.rateJobs[name], w.Period, w.Jobs)
		}
		delete(a.rateJobs, name)
		for i, s := range w.Started {
			if s.Count == 0 || s.Count > 1<<40 || i > 0 && s.Last <= w.Started[i-1].Last {
				return fmt.Errorf("its starts are not in order: %v", w.Started)
			}
		}
	}
	for name := range a.rateJobs {
		if strings.HasPrefix(name, key) {
			return fmt.Errorf("no window counts for %s", name)
		}
	}
	return nil
}

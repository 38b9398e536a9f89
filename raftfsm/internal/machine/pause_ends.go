package machine

import (
	"cmp"
	"math"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A job can have several pauses at once: one of each actor, one of all callers without an actor, and one that its failures
// have caused. It resumes by itself when the last of them ends. The others are remembered, because the longest can go: its
// actor shortens it, or the return of the job ends the pause of its failures.

// namedPausesMax limits the size of a job's state, because a program may name another actor in each call.
const namedPausesMax = 8

// endOf returns the end of a pause for comparisons.
func endOf(p *store.JobPause) int64 { return cmp.Or(p.Until, math.MaxInt64) }

func compareEnds(a, b *store.JobPause) int { return cmp.Compare(endOf(a), endOf(b)) }

func isByFailures(p *store.JobPause) bool { return p.ByFailures }

func isNamed(p *store.JobPause) bool { return p.Actor != "" && !p.ByFailures }

// rememberPause adds a pause to those of a paused job, and reports whether it is new.
func (e *entry) rememberPause(job *jobState, p *store.JobPause) (isNew bool) {
	if !job.state.Paused || !e.follows(pausesKeepTheirEnds) {
		return false
	}
	before := e.presentPauses(job)
	all := withPause(slices.Clone(before), p)
	if slices.Equal(all, before) {
		return false
	}
	job.state.Pauses = withinNamedPausesMax(all)
	return true
}

// presentPauses returns the pauses of a job that have not ended.
func (e *entry) presentPauses(job *jobState) []*store.JobPause {
	st := job.state
	all := store.PausesOf(st)
	if len(st.Pauses) == 0 && st.PauseUntil == never && st.SelfPausedFrom > e.now { // feature level 9 keeps only the end of that request
		all = append(all, &store.JobPause{Until: st.SelfPausedFrom})
	}
	return slices.DeleteFunc(all, func(p *store.JobPause) bool { return endOf(p) <= e.now })
}

// withPause adds p to a list, in the place of an earlier pause of its actor. Two callers without an actor need not be the
// same, so the later of their ends counts.
func withPause(all []*store.JobPause, p *store.JobPause) []*store.JobPause {
	i := slices.IndexFunc(all, func(old *store.JobPause) bool { return old.Actor == p.Actor && old.ByFailures == p.ByFailures })
	switch {
	case i < 0:
		return append(all, p)
	case endOf(p) > endOf(all[i]), endOf(p) < endOf(all[i]) && isNamed(p):
		all[i] = p
	}
	return all
}

// withinNamedPausesMax takes the actor from the shortest pause if there are too many. Its end still counts.
func withinNamedPausesMax(all []*store.JobPause) []*store.JobPause {
	named := slices.DeleteFunc(slices.Clone(all), func(p *store.JobPause) bool { return !isNamed(p) })
	if len(named) <= namedPausesMax {
		return all
	}
	slices.Reverse(named) // of equal ones, the job's state names the oldest
	shortest := slices.MinFunc(named, compareEnds)
	all = slices.DeleteFunc(all, func(p *store.JobPause) bool { return p == shortest })
	return withPause(all, &store.JobPause{Note: shortest.Note, Until: shortest.Until})
}

// longestRequest returns the requested pause of a job that ends last, nil if it remembers none.
func (job *jobState) longestRequest() *store.JobPause {
	requests := slices.DeleteFunc(slices.Clone(job.state.Pauses), isByFailures)
	if len(requests) == 0 {
		return nil
	}
	return slices.MaxFunc(requests, compareEnds)
}

// lastRequestedEnd returns when the last requested pause of a job ends, of those that have an end.
func (e *entry) lastRequestedEnd(job *jobState) (end int64) {
	for _, p := range e.presentPauses(job) {
		end = max(end, p.Until)
	}
	return end
}

// pauseBeyond returns the pause that keeps a job paused after a request has ended, nil if there is none.
func (e *entry) pauseBeyond(job *jobState, request *store.JobPause) *store.JobPause {
	all := e.presentPauses(job)
	if len(all) == 0 || !e.follows(pausesKeepTheirEnds) {
		return nil
	}
	longest := slices.MaxFunc(all, compareEnds)
	if other := job.longestRequest(); other != nil && other.Until == never { // somebody has looked at the failures
		longest = other
	}
	if endOf(longest) <= endOf(request) {
		return nil
	}
	return longest
}

// pauseWithin applies a request that ends before another pause of the job. The state describes that longer pause.
func (e *entry) pauseWithin(job *jobState, c *command.Pause, longer *store.JobPause) (*command.Result, error) {
	st := job.state
	wasByFailures := st.SelfPausedFrom != never && st.PauseUntil == never
	takesOver := longer.Until != st.PauseUntil || longer.ByFailures != wasByFailures // the caller has shortened their own
	shown := &store.JobPause{Actor: st.PauseActor, Note: st.PauseNote}
	if takesOver || (isNamed(shown) && shown.Actor == e.cmd.Actor) {
		shown = longer
	}
	changed := takesOver || (c.HoldAll && !st.PauseHoldsAll)
	if changed {
		if err := cmp.Or(e.recordPause(job, e.cmd.Actor, e.cmd.Note), e.holdFor(job, c), e.setPauseEnd(job, longer.Until)); err != nil {
			return nil, err
		}
	}
	st.PauseActor = shown.Actor
	st.PauseNote = shown.Note
	if longer.ByFailures {
		st.SelfPausedFrom = max(e.lastRequestedEnd(job), e.now)
		if takesOver {
			e.restartSuccessTimer(job)
		}
	}
	return &command.Result{Version: job.version(), Changed: changed}, e.saveJob(job)
}

// leaveRequestedPauses ends the pause that failures have caused, while a requested one has yet to reach its end.
func (e *entry) leaveRequestedPauses(job *jobState) error {
	st := job.state
	if request := job.longestRequest(); request != nil {
		st.Pauses = slices.DeleteFunc(slices.Clone(st.Pauses), isByFailures)
		st.PauseActor = request.Actor
		st.PauseNote = request.Note
		st.SelfPausedFrom = request.Until
	}
	return e.setPauseEnd(job, st.SelfPausedFrom)
}

package store

import "slices"

// PauseKeeps reports whether a job is paused, and the due times of one of its schedules wait for the end of that pause.
// ofJob may be nil.
func PauseKeeps(ofJob *Schedule, policies *Definition, schedule string, fixedDelay int64) bool {
	return ofJob.GetPaused() && ofJob.PauseKeepsOwed && Owes(policies, schedule, fixedDelay)
}

// PauseKeepsOwn is PauseKeeps for the job's own schedule. def may be nil.
func PauseKeepsOwn(st *Schedule, def *Definition) bool {
	return PauseKeeps(st, def, def.GetSchedule(), def.GetFixedDelay())
}

// PausesOf returns the pauses that a job has at once, oldest first. The caller may change the list, but not its elements.
func PausesOf(st *Schedule) []*JobPause {
	switch {
	case !st.GetPaused():
		return nil
	case len(st.Pauses) > 0:
		return slices.Clone(st.Pauses)
	}
	byFailures := st.SelfPausedFrom != 0 && st.PauseUntil == 0
	return []*JobPause{{Actor: st.PauseActor, Note: st.PauseNote, Until: st.PauseUntil, ByFailures: byFailures}}
}

// HasRequestedPause reports whether an actor has paused a job with this end.
func HasRequestedPause(st *Schedule, actor string, until int64) bool {
	return slices.ContainsFunc(PausesOf(st), func(p *JobPause) bool { return !p.ByFailures && p.Actor == actor && p.Until == until })
}

package findings

import (
	"cmp"
	"slices"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger"
)

// allowed returns the findings about nodes, and about the jobs that a filter allows. A kind with several jobs is left out.
func (l *look) allowed(allows bridge.JobFilter) (found []*Finding, err error) {
	var known ledger.Memo
	for _, f := range l.found {
		isAllowed := f.Subject.Kind == ""
		if f.Subject.Job != "" {
			if isAllowed, err = known.Of(f.Subject.Job, allows); err != nil {
				return nil, err
			}
		}
		if isAllowed {
			found = append(found, f)
		}
	}
	if l.hasOverflowed {
		found = append(found, &Finding{
			Code: Incomplete, urgency: warning, Since: timeOf(l.now),
			Text: "Not all of your jobs could be checked.", Repair: "chronos jobs --failing; or ask somebody who may read all jobs",
		})
	}
	return found, nil
}

// verdict leaves one finding for each cause, and a bounded number for each code, most urgent first. isCut says that
// there may be further findings.
func verdict(found []*Finding, isCut bool) []Finding {
	causes := withoutEffects(found)
	slices.SortFunc(causes, byUrgency)
	return shorten(joinShared(causes, isCut), isCut)
}

func byUrgency(a, b *Finding) int {
	if a.urgency != b.urgency || a.Code != b.Code {
		return cmp.Or(cmp.Compare(b.urgency, a.urgency), slices.Index(Codes, a.Code)-slices.Index(Codes, b.Code))
	}
	x := a.Subject
	y := b.Subject
	return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(x.Job, y.Job), cmp.Compare(x.Group, y.Group), cmp.Compare(x.Kind, y.Kind), cmp.Compare(x.Node, y.Node))
}

// causesOf says which findings about the same job or group make a finding needless.
var causesOf = map[Code][]Code{
	Nobody:          {Trouble},
	Paused:          {Trouble},
	Hung:            {ParallelFull},
	Failing:         {PausedByFailure},
	AttemptsFailing: {AttemptsFailing, Blocked},
	Blocked:         {AttemptsFailing},
	Capacity:        {Nobody, ParallelFull, AttemptsFailing},
	ConcurrencyKey:  {Nobody, ParallelFull, AttemptsFailing},
	GroupBehind:     {Nobody, ParallelFull, Hung, ScheduleBlocked, AttemptsFailing, Stalled, Capacity, ConcurrencyKey, Memory},
	Behind:          {Nobody, ParallelFull, Hung, AttemptsFailing},
	Slower:          {AttemptsFailing},
	Overdue:         {Trouble, Nobody, ParallelFull, Hung, ScheduleBlocked, PausedByFailure, Blocked, AttemptsFailing, Failing, Stalled},
	ScheduleBlocked: {Stalled},
	Overloaded:      {Nobody, ParallelFull, AttemptsFailing, Capacity, ConcurrencyKey, Memory},
}

// explains reports whether a finding with a code from causesOf is the cause of another finding about its job.
func (f *Finding) explains(effect *Finding) bool {
	switch {
	case f == nil || f == effect || f.isPast || !f.canStandFor(effect):
		return false
	case effect.Code == Blocked:
		return f.ofWholeJob && effect.isRetried
	case f.ofWholeJob, f.Code == Failing:
		return true
	case effect.Code == Slower: // one execution does not move a median
		return false
	}
	return !effect.ofWholeJob && f.Subject.Group == effect.Subject.Group
}

// canStandFor reports whether a cause may become as urgent as its effect. That of a muted job stays on the list.
func (f *Finding) canStandFor(effect *Finding) bool { return !f.isMuted || f.urgency >= effect.urgency }

// withoutEffects leaves out the findings that others explain. A cause is as urgent as its effects.
func withoutEffects(found []*Finding) (causes []*Finding) {
	byIdentity := make(map[identity]*Finding, len(found))
	holders := map[string]*Finding{}
	for _, f := range found {
		byIdentity[f.identity()] = f
		holders[f.heldKey] = f
		f.heldUp = "" // an earlier verdict may have seen jobs that this caller must not
	}
	causeOf := func(effect *Finding) *Finding {
		for _, code := range causesOf[effect.Code] {
			for _, group := range []string{"", effect.Subject.Group} {
				if f := byIdentity[identity{code: code, job: effect.Subject.Job, group: group}]; f.explains(effect) {
					return f
				}
			}
		}
		if f := holders[effect.shared]; effect.Code == ConcurrencyKey && effect.shared != "" && f != nil && f.canStandFor(effect) {
			return f
		}
		return nil
	}
	for _, f := range found {
		cause := causeOf(f)
		if cause != nil && cause.Subject.Job != f.Subject.Job {
			cause.heldUp = f.Subject.Job
		}
		for ; cause != nil && cause.urgency < f.urgency; cause = causeOf(cause) {
			cause.urgency = f.urgency
			cause.isByTests = f.isByTests
			cause.isForOtherJob = f.isForOtherJob || cause.Subject.Job != f.Subject.Job
		}
	}
	for _, f := range found {
		if causeOf(f) == nil {
			causes = append(causes, f)
		}
	}
	return causes
}

// shorten keeps shownMax findings of each code and urgency, and the first of each kind, so that one kind cannot crowd out
// another. A further finding counts the rest.
func shorten(sorted []*Finding, isCut bool) (shown []Finding) {
	for len(sorted) > 0 {
		first := sorted[0]
		hasKind := map[string]bool{}
		var rest []*Finding
		for n := 0; len(sorted) > 0 && sorted[0].Code == first.Code && sorted[0].urgency == first.urgency; n++ {
			f := sorted[0]
			sorted = sorted[1:]
			if n < shownMax || !hasKind[f.Subject.Kind] {
				shown = append(shown, *f)
			} else {
				rest = append(rest, f)
			}
			hasKind[f.Subject.Kind] = true
		}
		if len(rest) > 0 {
			repair := "repair those that are listed, and the next appear"
			if rest[0].isByTests {
				repair += howToMute(rest)
			}
			shown = append(shown, Finding{
				Code: first.Code, urgency: first.urgency, Since: rest[0].Since,
				Text:   sentence("and %s with the code %s", atLeast(isCut, plural(len(rest), "more finding")), first.Code),
				Repair: repair,
			})
		}
	}
	return shown
}

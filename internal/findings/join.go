package findings

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/ledger"
)

// ofHandler has the codes that probably have one cause if many jobs or groups of a kind have them with the same error.
var ofHandler = []Code{Hung, ScheduleBlocked, PausedByFailure, Blocked, AttemptsFailing, Failing, Stalled, Overloaded, Overdue}

// cause identifies a finding after joinShared.
func (f *Finding) cause() identity {
	switch {
	case f.isWidespread:
		return f.causeInKind()
	case f.shared != "":
		return identity{code: f.Code, shared: f.shared}
	}
	return f.identity()
}

func (f *Finding) causeInKind() identity {
	return identity{code: f.Code, kind: f.Subject.Kind, shared: "error " + f.pattern}
}

// unifyPatterns gives the same pattern to errors that differ only in a name, such as that of their group or job.
// It clears the patterns of rare errors, so that many of those make one finding together.
func unifyPatterns(found []*Finding) {
	var samples []ledger.Sample
	seen := map[string]bool{"": true}
	for _, f := range found {
		if !seen[f.pattern] {
			seen[f.pattern] = true
			samples = append(samples, ledger.Sample{Pattern: f.pattern, Group: cmp.Or(f.Subject.Group, f.Subject.Job)})
		}
	}
	templates := ledger.Templates(samples)
	for _, f := range found {
		f.pattern = cmp.Or(templates[f.pattern], f.pattern)
	}
	inKind := countInKinds(found)
	for _, f := range found {
		if inKind[f.causeInKind()] <= separateMax {
			f.pattern = ""
		}
	}
}

// countInKinds counts the findings that may have their cause in their kind.
func countInKinds(found []*Finding) map[identity]int {
	inKind := map[identity]int{}
	for _, f := range found {
		if f.Subject.Kind != "" && slices.Contains(ofHandler, f.Code) {
			inKind[f.causeInKind()]++
		}
	}
	return inKind
}

// joinShared makes one finding of those with the same cause. It keeps their order, and does not change them.
func joinShared(sorted []*Finding, isCut bool) (joined []*Finding) {
	inKind := countInKinds(sorted)
	isWidespread := func(f *Finding) bool { return inKind[f.causeInKind()] > separateMax }
	causeOf := func(f *Finding) identity {
		if isWidespread(f) {
			return f.causeInKind()
		}
		return f.cause()
	}
	byCause := map[identity][]*Finding{}
	for _, f := range sorted {
		byCause[causeOf(f)] = append(byCause[causeOf(f)], f)
	}
	for _, f := range sorted {
		alike := byCause[causeOf(f)]
		if f != alike[0] {
			continue
		}
		one := *f
		if f.heldUp != "" {
			one.Text = withRemark(one.Text, "job "+f.heldUp+" waits for its concurrency key")
		}
		if others := countOthers(alike); others != "" {
			one.Text = withRemark(one.Text, "likewise "+atLeast(isCut, others))
		}
		if isWidespread(f) {
			one.isWidespread = true
			one.Repair = one.repairOfAll(alike)
		}
		if f.Code == RestoreLeftOut {
			one.Repair = repairAfterRestore(risksOfAll(alike))
		}
		if f.isByTests {
			one.Repair += howToMute(alike)
		}
		joined = append(joined, &one)
	}
	return joined
}

// countOthers says for what else the first of some findings stands, "" for nothing.
func countOthers(alike []*Finding) string {
	switch jobs := countJobs(alike); {
	case jobs > 1:
		return plural(jobs-1, "other job")
	case len(alike) > 1:
		return plural(len(alike)-1, "other group")
	case alike[0].others > 0:
		return plural(alike[0].others, "other execution")
	}
	return ""
}

func countJobs(found []*Finding) int {
	jobs := map[string]bool{}
	for _, f := range found {
		jobs[f.Subject.Job] = true
	}
	return len(jobs)
}

// repairOfAll returns the repair of several findings with one code, kind and pattern, for which f stands.
func (f *Finding) repairOfAll(alike []*Finding) string {
	first := alike[0]
	kind := "--kind " + ShellWord(first.Subject.Kind)
	all := first.Subject.Job
	if countJobs(alike) > 1 {
		all = kind
	}
	switch {
	case first.Code == Failing && first.Subject.Execution != "":
		r := f.repairMany(failuresOf(alike), risksOfAll(alike))
		if first.pattern == "" { // nobody should dismiss errors that they have not seen
			return r.withFirstStep(fixCauses, r.settle())
		}
		return r.withFirstStep(fixCause, r.redriveOrDismiss())
	case first.Code == AttemptsFailing || first.Code == Stalled || first.isRetried:
		return "fix the cause, then: chronos retry " + all + " --all"
	case first.Code == Hung:
		return first.Repair + "; to see the others: chronos runs " + all + " --status running"
	case all != kind && first.Code == Blocked:
		return first.Repair + "; to see the others: chronos paused-groups " + all
	case all != kind:
		return first.Repair + "; to see the others: chronos schedules " + all
	}
	return first.Repair + "; to see the others: chronos jobs " + kind
}

func risksOfAll(alike []*Finding) (all risks) {
	for _, f := range alike {
		all.add(f.risks)
		all.mayExpire = all.mayExpire || f.kindHasExpires
	}
	return all
}

// failuresOf selects the executions of several Failing findings with one kind and pattern. A job has only one of those.
func failuresOf(alike []*Finding) Selection {
	// The time spares older failures, for which later runs have made up.
	oldest := slices.MinFunc(alike, func(a, b *Finding) int { return a.countsFrom.Compare(b.countsFrom) })
	s := Selection{Kind: oldest.Subject.Kind, ErrorGroup: oldest.pattern, EndedFrom: oldest.countsFrom.Truncate(time.Second)}
	if slices.ContainsFunc(alike, func(f *Finding) bool { return f.isRelapse }) {
		s.Status = onlyFailures
	} else {
		s.Owed = true
	}
	return s
}

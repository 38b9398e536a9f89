package metrics

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/ledger/backlog"
)

// kindsMax is how many kinds have series besides chronos.KindOther. The state machine has the same limit, but
// its kinds may still be incomplete.
const kindsMax = 300

// workByKind has what is known of each kind of work. Its parts come from different searches.
type workByKind struct {
	byName                                     map[string]*kindOfWork
	hasSurvey, counted, hasFailing, hasOverdue bool // counted is backlog.Survey.Counted
}

type kindOfWork struct {
	backlog.Kind
	failing, overdue jobsOfKind
}

// jobsOfKind sums up the failing or the overdue jobs of a kind.
type jobsOfKind struct{ jobs, unrepaired, failuresInARow int }

func (n jobsOfKind) plus(m jobsOfKind) jobsOfKind {
	return jobsOfKind{n.jobs + m.jobs, n.unrepaired + m.unrepaired, max(n.failuresInARow, m.failuresInARow)}
}

type jobsByKind map[string]jobsOfKind

func (all jobsByKind) add(j *Job) {
	name := cmp.Or(j.State.Kind, backlog.KindOfHandler(j.Handler))
	all[name] = all[name].plus(jobsOfKind{1, j.Unrepaired, j.State.Failures})
}

// joinKinds combines the results of three searches by kind. The argument for a search without a result yet is
// zero.
func joinKinds(survey backlog.Survey, failing, overdue jobsByKind) workByKind {
	w := workByKind{
		byName:     map[string]*kindOfWork{},
		hasSurvey:  survey.Kinds != nil,
		counted:    survey.Counted,
		hasFailing: failing != nil,
		hasOverdue: overdue != nil,
	}
	for _, name := range slices.Sorted(maps.Keys(survey.Kinds)) {
		k := survey.Kinds[name]
		into := w.named(name)
		for cause, part := range k.Backlog {
			into.Backlog.Add(cause, part)
		}
		into.Jobs += k.Jobs
		into.Running += k.Running
		into.Retrying += k.Retrying
		into.Sleeping += k.Sleeping
		into.Booked += k.Booked
		into.Attempts += k.Attempts
		into.Calls += k.Calls
		into.LatenessP99 = max(into.LatenessP99, k.LatenessP99)
	}
	for _, name := range slices.Sorted(maps.Keys(failing)) {
		into := w.named(name)
		into.failing = into.failing.plus(failing[name])
	}
	for _, name := range slices.Sorted(maps.Keys(overdue)) {
		into := w.named(name)
		into.overdue = into.overdue.plus(overdue[name])
	}
	return w
}

// named returns the entry for the name of a kind, and creates it if needed. Beyond kindsMax, new names share
// the entry of chronos.KindOther.
func (w workByKind) named(name string) *kindOfWork {
	name = labelOfKind(name)
	others := len(w.byName)
	if w.byName[chronos.KindOther] != nil {
		others--
	}
	if w.byName[name] == nil && others == kindsMax {
		name = chronos.KindOther
	}
	if w.byName[name] == nil {
		w.byName[name] = &kindOfWork{Kind: backlog.Kind{Backlog: backlog.Parts{}}}
	}
	return w.byName[name]
}

// labelOfKind returns the name of a kind as valid UTF-8, because Prometheus' client panics at any other label.
func labelOfKind(name string) string { return strings.ToValidUTF8(name, "\uFFFD") }

// ofKinds returns a reader that reports a value for each kind, or nothing while isKnown is false.
func ofKinds(isKnown func(w *workByKind) bool, value func(k *kindOfWork) float64) reader {
	return func(s *State, report Report) {
		if !isKnown(&s.kinds) {
			return
		}
		for name, k := range s.kinds.byName {
			report(value(k), name)
		}
	}
}

func ofCounts(value func(k *kindOfWork) float64) reader {
	return ofKinds(func(w *workByKind) bool { return w.counted }, value)
}

func ofFailing(value func(n jobsOfKind) int) reader {
	return ofKinds(func(w *workByKind) bool { return w.hasFailing }, func(k *kindOfWork) float64 { return float64(value(k.failing)) })
}

var reportOverdueJobs = ofKinds(func(w *workByKind) bool { return w.hasOverdue }, func(k *kindOfWork) float64 { return float64(k.overdue.jobs) })

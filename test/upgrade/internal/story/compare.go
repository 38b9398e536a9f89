package story

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"time"
)

// A Case is one job of a story, as an earlier and a later release have played it.
type Case struct {
	Plan
	Story    Story
	Was, Is  *JobOutcome
	Followed *JobOutcome // in the earlier release; nil unless the job follows another
}

// Cases pairs two outcomes of a story.
func Cases(s Story, earlier, later Outcome) (all []Case) {
	for _, plan := range s.Plans {
		all = append(all, Case{plan, s, earlier[plan.Job.ID], later[plan.Job.ID], earlier[plan.Job.Follow.Job]})
	}
	return all
}

// A Difference is a Call, Record, Answer or State that is not the same in both releases.
type Difference struct {
	Subject string
	Was, Is any // zero in a release that lacks it
}

// Differences lists all that one release has more, fewer or other than the other one.
func (c Case) Differences() (all []Difference) {
	for _, id := range c.runIDs() {
		was := c.Was.run(id)
		is := c.Is.run(id)
		all = append(all, compareLists(string(id)+", call", was.Calls, is.Calls)...)
		all = append(all, compareLists(string(id)+", redrive", was.Redrives, is.Redrives)...)
		all = append(all, compare(string(id)+", record", was.Record, is.Record)...)
	}
	all = append(all, compareLists("answer", c.Was.Answers, c.Is.Answers)...)
	for _, group := range keysOf(c.Was.States, c.Is.States) {
		all = append(all, compare("state of "+cmp.Or(group, "the job"), c.Was.States[group], c.Is.States[group])...)
	}
	return all
}

func compare[T any](subject string, was, is T) []Difference {
	if reflect.DeepEqual(was, is) {
		return nil
	}
	return []Difference{{subject, was, is}}
}

func compareLists[T any](subject string, was, is []T) (all []Difference) {
	for i := range max(len(was), len(is)) {
		all = append(all, compare(fmt.Sprint(subject, " ", i+1), elementOf(was, i), elementOf(is, i))...)
	}
	return all
}

func elementOf[T any](list []T, i int) (element T) {
	if i < len(list) {
		element = list[i]
	}
	return element
}

func keysOf[K cmp.Ordered, V any](a, b map[K]V) []K {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}

// runIDs lists the runs of both releases by due time.
func (c Case) runIDs() []RunID {
	due := func(id RunID) time.Duration { return max(c.Was.run(id).Due(), c.Is.run(id).Due()) }
	ids := keysOf(c.Was.Runs, c.Is.Runs)
	slices.SortStableFunc(ids, func(a, b RunID) int { return cmp.Compare(due(a), due(b)) })
	return ids
}

// Runs yields each run as it was and as it is, by due time. It is zero in a release that lacks it.
func (c Case) Runs() iter.Seq2[*Run, *Run] {
	return func(yield func(was, is *Run) bool) {
		for _, id := range c.runIDs() {
			if !yield(c.Was.run(id), c.Is.run(id)) {
				return
			}
		}
	}
}

// Events returns the events of the job and of the process, or only those with some actions.
func (c Case) Events(actions ...Action) []Event {
	return slices.DeleteFunc(slices.Clone(c.Story.Events), func(e Event) bool {
		isOfOtherJob := e.Job != "" && e.Job != c.Job.ID
		return isOfOtherJob || len(actions) > 0 && !slices.Contains(actions, e.Action)
	})
}

// Agrees reports whether both releases have played the job alike.
func (c Case) Agrees() bool { return len(c.Differences()) == 0 }

// Reconcile lets a function edit an intended difference into the earlier outcome of each case, so a case that still has
// the old behavior differs afterwards. It returns the seeds of the stories in which that has left fewer differences.
func Reconcile(cases []Case, edit func(Case)) (met []uint64) {
	for _, c := range cases {
		before := c.distance()
		edit(c)
		if c.distance() < before {
			met = append(met, c.Story.Seed)
		}
	}
	return slices.Compact(met)
}

// distance returns the number of fields that differ.
func (c Case) distance() (fields int) {
	for _, d := range c.Differences() {
		fields += len(d.fields())
	}
	return fields
}

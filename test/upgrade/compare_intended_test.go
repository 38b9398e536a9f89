//go:build campaign

package upgrade

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

// An intention is a way in which this tree differs from some releases on purpose.
type intention struct {
	// unlike lists the releases with the old behavior. The row applies if the earlier release is one of them, and the later
	// one is not.
	unlike []release
	reason string
	// retell gives the earlier release other events, with which it does by hand what the later one does by itself. It gets
	// one job, and the events of the whole story.
	retell func(story.Plan, []story.Event) []story.Event
	// reconcile finds the situation, and edits Case.Was into what the program must see now. The exact comparison follows,
	// so a row hides only what it writes. It must not copy from Case.Is what it has not checked.
	reconcile func(story.Case)
}

var level9 = []release{"4b6e541"}

// intended has the rows, which apply in this order. A release empties it. A row needs only one of its functions.
var intended = []intention{
	{level9, "a pause holds items and retries", pauseHoldsAll, onlyHoldShowsAsHold},
	{level9, "due times and results that must not be lost wait in a pause", repairAfterPause, unscheduleCancelsWaiting},
	{level9, "time in a pause does not count toward MaxElapsed", pauseExtendsMaxElapsed, nil},
	{level9, "a paused follower keeps its results at any age", nil, resultsWait},
	{level9, "a late run waits behind an interrupted one", runBehindInterrupted, nil},
	{level9, "Misfire applies to the part of an absence in which no program ran", runMissedAtReturn, outageInAbsenceIsMissed},
	{level9, "an item of a group gets the previous success of that group", nil, successIsOfOwnGroup},
}

// retold returns the events of a story for the earlier release.
func retold(s story.Story, rows []intention) []story.Event {
	events := slices.Clone(s.Events)
	for _, row := range rows {
		for _, plan := range s.Plans {
			if row.retell != nil {
				events = row.retell(plan, events)
			}
		}
	}
	slices.SortStableFunc(events, func(a, b story.Event) int { return cmp.Compare(a.At, b.At) })
	return slices.DeleteFunc(events, func(e story.Event) bool { return e.At >= s.Lasts })
}

// apply reconciles some cases. It returns the seeds of the stories that the row has retold, or in which it has left fewer
// differences.
func (row intention) apply(cases []story.Case) (met []uint64) {
	if row.reconcile != nil {
		met = story.Reconcile(cases, row.reconcile)
	}
	for _, c := range cases {
		if row.retell != nil && !reflect.DeepEqual(row.retell(c.Plan, slices.Clone(c.Story.Events)), c.Story.Events) {
			met = append(met, c.Story.Seed)
		}
	}
	slices.Sort(met)
	return slices.Compact(met)
}

// checkRowsAreNarrow is the control of the rows, in the fixed stories.
func checkRowsAreNarrow(t *testing.T, cases []story.Case, rows []intention) {
	for _, c := range cases {
		if c.Story.Seed <= fixedStories && !c.Agrees() {
			damageEachRun(t, c, rows)
		}
	}
}

// damageEachRun damages each changed run of a case in turn, and expects that the rows then fail to explain the case.
func damageEachRun(t *testing.T, c story.Case, rows []intention) {
	agreesAfter := func(damage func(*story.JobOutcome)) bool {
		damaged := c
		damaged.Was = clone(t, c.Was)
		damaged.Is = clone(t, c.Is)
		damage(damaged.Is)
		for _, row := range rows {
			if row.reconcile != nil {
				row.reconcile(damaged)
			}
		}
		return damaged.Agrees()
	}
	if !agreesAfter(func(*story.JobOutcome) {}) {
		return
	}
	for id, run := range c.Is.Runs {
		if len(run.Calls) == 0 && run.Record.Status == "" || reflect.DeepEqual(run, c.Was.Runs[id]) {
			continue
		}
		damages := map[string]func(*story.JobOutcome){
			"is dropped":            func(o *story.JobOutcome) { delete(o.Runs, id) },
			"is called once more":   func(o *story.JobOutcome) { o.Runs[id].Calls = append(o.Runs[id].Calls, story.Call{Began: run.Due()}) },
			"counts another result": func(o *story.JobOutcome) { o.Runs[id].Record.Parents++ },
		}
		if last := len(run.Calls) - 1; last >= 0 {
			damages["repeats its call"] = func(o *story.JobOutcome) { o.Runs[id].Calls = append(o.Runs[id].Calls, run.LastCall()) }
			damages["has another payload"] = func(o *story.JobOutcome) { o.Runs[id].Calls[last].Payload = "other" }
			damages["has another effect"] = func(o *story.JobOutcome) { o.Runs[id].Calls[last].Effects = []string{"other"} }
		}
		for name, damage := range damages {
			if agreesAfter(damage) {
				t.Errorf("seed %d, job %s: a row hides that the run %q %s", c.Story.Seed, c.Job.ID, id, name)
			}
		}
	}
}

func clone(t *testing.T, o *story.JobOutcome) (copied *story.JobOutcome) {
	data, err := json.Marshal(o)
	if err == nil {
		err = json.Unmarshal(data, &copied)
	}
	if err != nil {
		t.Fatal(err)
	}
	return copied
}

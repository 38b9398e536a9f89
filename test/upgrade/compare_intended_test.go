//go:build campaign

package upgrade

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

// An intention is a way in which this tree differs from some releases on purpose.
type intention struct {
	// unlike lists the releases with the old behavior. The row applies if the earlier release is one of them, and the later
	// one is not.
	unlike []release
	reason string
	// reconcile finds the situation, and edits Case.Was into what the program must see now. The exact comparison follows,
	// so a row hides only what it writes. It must not copy from Case.Is what it has not checked.
	reconcile func(story.Case)
}

// intended has the rows, which apply in this order. A release empties it. A row looks like this:
//
//	{[]release{"4b6e541"}, "a shorter After postpones no run", shorterDelayKeepsRun},
var intended = []intention{}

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
			row.reconcile(damaged)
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

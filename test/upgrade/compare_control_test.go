//go:build campaign

package upgrade

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

// A fault reports whether a run shows it.
type fault func(c story.Case, was, is *story.Run) bool

// The stories find the known faults of a release, and no row hides them.
func TestControlFaultsOfLevel9(t *testing.T) {
	skipWithoutStories(t)
	cases := playReleases(t, releaseOfLevel8, releaseOfLevel9, seedsFrom(1, fixedStories))
	rows := rowsBetween(t, releaseOfLevel8, releaseOfLevel9)
	checkRowsAreNarrow(t, cases, rows)
	skipsAfter := func(end story.Action) fault {
		return func(c story.Case, was, is *story.Run) bool {
			isAlwaysInCode := len(c.Nodes) == 1 && len(c.Events(story.Leave)) == 0
			isSkipped := was.Record.Status == chronos.StatusSucceeded && is.Record.Reason == chronos.ReasonPaused
			return isAlwaysInCode && isSkipped && lastEventBefore(c, was.Due()).Action == end
		}
	}
	expectFaults(t, unintended(t, cases, rows, true), map[string]fault{
		"a due time never runs if the only node with its job is stopped for some minutes": skipsAfter(story.Stop),
		"a due time never runs if the only node with its job is killed":                   skipsAfter(story.Kill),
		"a job that is to run once is reported for each new schedule": func(c story.Case, was, is *story.Run) bool {
			return c.Theme == story.Spent && was.Record.Status == "" && is.Record.Reason == chronos.ReasonMaxRuns
		},
	})
}

func lastEventBefore(c story.Case, at time.Duration) (last story.Event) {
	for _, e := range c.Events() {
		if e.At < at {
			last = e
		}
	}
	return last
}

func TestControlFaultsOfLevel8(t *testing.T) {
	skipWithoutStories(t)
	cases := playReleases(t, releaseOfLevel7, releaseOfLevel8, seedsFrom(1, fixedStories))
	rows := rowsBetween(t, releaseOfLevel7, releaseOfLevel8)
	checkRowsAreNarrow(t, cases, rows)
	expectFaults(t, unintended(t, cases, rows, true), map[string]fault{
		"a redrive charges the card after the wallet has paid": func(c story.Case, was, is *story.Run) bool {
			return hasEffect(is, "wallet") && hasEffect(is, "card") && !hasEffect(was, "card")
		},
		"a job that returns to the code runs at once": func(c story.Case, was, is *story.Run) bool {
			return c.Theme == story.Switched && len(was.Calls) == 0 && is.LastCall().Began == lastStart(c)
		},
		"a corrected payload does not reach a failed run": func(c story.Case, was, is *story.Run) bool {
			return hasEffect(was, "invoice") && is.LastCall().Error == story.BadAddress
		},
		"a paused follower keeps more than its Retention allows": func(c story.Case, was, is *story.Run) bool {
			return c.Job.Retention.Age > 0 && was.Record.Status == "" && len(is.Record.Kept) > 0
		},
		"a new schedule gets the previous success of a removed one": func(c story.Case, was, is *story.Run) bool {
			return len(c.Events(story.Unschedule)) > 0 && was.LastCall().Previous == story.None && is.LastCall().Previous == story.Newest
		},
	})
}

func TestControlFaultsOfLevel7(t *testing.T) {
	skipWithoutStories(t)
	failsOnlyNow := func(work story.Work) fault {
		return func(c story.Case, was, is *story.Run) bool {
			return c.Theme == story.Orders && c.Work == work && was.Record.Status == chronos.StatusSucceeded && is.Record.Status == chronos.StatusFailed
		}
	}
	expectFaults(t, playReleases(t, releaseOfLevel6, releaseOfLevel7, seedsFrom(1, fixedStories)), map[string]fault{
		"two kills make long items run one by one": func(c story.Case, was, is *story.Run) bool {
			return c.Theme == story.Long && is.LastCall().Began > was.LastCall().Began+30*time.Minute
		},
		"MaxElapsed ends work that has never failed": func(c story.Case, was, is *story.Run) bool {
			return c.Theme == story.Long && was.Record.Status == chronos.StatusSucceeded && is.Record.Reason == chronos.ReasonDeadline
		},
		"a redrive cannot finish a payout": failsOnlyNow(story.Payout),
		"a redrive cannot finish an order": failsOnlyNow(story.Apology),
		"prefetched items are misreported": func(c story.Case, was, is *story.Run) bool {
			return was.LastCall().Shown == chronos.StatusRunning && is.LastCall().Shown == chronos.StatusPending
		},
	})
}

func expectFaults(t *testing.T, cases []story.Case, faults map[string]fault) {
	for name, isShownBy := range faults {
		var seeds []uint64
		for _, c := range cases {
			for was, is := range c.Runs() {
				if isShownBy(c, was, is) && !c.Agrees() {
					seeds = append(seeds, c.Story.Seed)
				}
			}
		}
		t.Logf("%s: seeds %v", name, slices.Compact(seeds))
		if len(seeds) == 0 {
			t.Errorf("no story shows that %s", name)
		}
	}
}

func hasEffect(run *story.Run, effect string) bool {
	return slices.ContainsFunc(run.Calls, func(call story.Call) bool { return slices.Contains(call.Effects, effect) })
}

// checkRowsAreNarrow is the control of the rows, in the fixed stories.
func checkRowsAreNarrow(t *testing.T, cases []story.Case, rows []intention) {
	for _, c := range cases {
		if c.Story.Seed <= fixedStories && !c.Agrees() {
			damageEachRun(t, c, rows)
		}
	}
}

// damageEachRun expects that rows which explain a case no longer do so if one of its changed runs goes wrong.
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

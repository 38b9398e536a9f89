package chronoshttp

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestLimitsAreDocumented(t *testing.T) {
	l := defaultLimits
	for format, n := range map[string]int{
		"estimate the others from them; default and maximum %d.": l.simulated,
		"executions were read, at most %d,":                      l.grouped,
		"more than %d unrepaired failures":                       l.failures,
		"changes at most %d executions":                          l.selected,
		"reads at most %d groups":                                l.searched,
		"reads at most %d jobs":                                  l.scheduled,
		"at most %d concurrency keys":                            l.keys,
	} {
		if want := fmt.Sprintf(format, n); !strings.Contains(string(openAPIFile), want) {
			t.Errorf("openapi.json lacks %q", want)
		}
	}
}

// At its limit, an answer is whole. Beyond it, it says what it lacks, or changes nothing.
func TestAnswersAtTheirLimits(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.putCustomers(30)
		for _, limit := range []int{29, 30} {
			cut := limit < 30
			r.h.limits.failures, r.h.limits.grouped, r.h.limits.selected = limit, limit, limit
			equal(t, "list", decode[apijson.Jobs](r.get(base+"/jobs")).FailuresCut, cut)
			sum := decode[apijson.Summary](r.get(base + fmt.Sprint("/jobs:summary?q=CUSTOMER&up_to=", limit)))
			equal(t, "summary", [3]any{sum.FailuresCut, sum.IsFloor, sum.Total}, [3]any{cut, cut, limit})
			groups := decode[apijson.ErrorGroups](r.get(base + "/executions:errors"))
			equal(t, "errors", [2]any{groups.IsFloor, groups.Items[0].Count}, [2]any{cut, limit})
			if got := r.call("POST", base+"/executions:cancel?stage=waiting", nil); cut {
				got.problem(http.StatusBadRequest, codeInvalid, "query")
			} else {
				equal(t, "canceled", decode[apijson.Changed](got).Count, 30)
			}
		}
	})
}

func TestStatusJoinsManyKeys(t *testing.T) {
	waiting := []chronos.Backlog{
		{Key: "new", Count: 1, Since: epoch.Add(3)}, {Handler: "h", Count: 2, Since: epoch.Add(9)}, {Key: "old", Count: 4, Since: epoch}, {Key: "middle", Count: 8, Since: epoch.Add(2)},
	}
	show := func(most int) (text string) {
		for _, b := range withFewKeys(slices.Clone(waiting), most) {
			text += fmt.Sprintf("%s%s %d %d; ", b.Key, b.Handler, b.Count, b.Since.Sub(epoch))
		}
		return text
	}
	equal(t, "at the limit", show(3), "new 1 3; h 2 9; old 4 0; middle 8 2; ")
	equal(t, "beyond it", show(1), "h 2 9; old 4 0; (2 other keys) 9 2; ")
}

// Above the limit, a caller who has asked for no sample gets one, and the answer says that it is not complete.
func TestSimulationAboveTheLimit(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.h.limits.simulated = 10
		var ids []string
		var drafts []object
		for i := range 30 {
			ids = append(ids, r.put(chronos.Job{ID: fmt.Sprint("job/", i), Schedule: chronos.Cron("0 8 * * *")}).ID)
			drafts = append(drafts, object{"id": fmt.Sprint("draft/", i), "definition": object{"handler": "ok", "schedule": "0 8 * * *"}})
		}
		for name, body := range map[string]object{
			"stored": {}, "named": {"jobs": ids}, "drafts": {"drafts": drafts}, "both": {"jobs": ids[1:], "drafts": drafts[:1]},
		} {
			sim := decode[apijson.Simulation](r.call("POST", base+"/simulate", body).want(http.StatusOK))
			equal(t, name+": marks", [3]any{sim.Sampled, sim.Complete, len(sim.Cut)}, [3]any{true, false, 1})
			equal(t, name+": estimate", [2]int{sim.AllJobs, sim.Total}, [2]int{30, 7 * 30})
			equal(t, name+": within the limit", len(sim.Jobs) <= 10, true)
		}
		r.call("POST", base+"/simulate", object{"jobs": append(ids, "none")}).problem(http.StatusNotFound, codeNotFound, "")
	})
}

func TestSimulationOfASample(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		jobs := []chronos.Job{{ID: "report", Handler: "report", Schedule: chronos.Cron("30 2 * * *")}, {ID: "poll", Handler: "report", Schedule: chronos.Every(59 * time.Second)}}
		for i := range 3000 {
			jobs = append(jobs, chronos.Job{ID: fmt.Sprint("customer/", i), Handler: "ok", Schedule: chronos.Cron(fmt.Sprintf("0 %d * * *", 8+i%2))})
		}
		_, err := r.s.PutAll(t.Context(), jobs)
		equal(t, "error", err, nil)
		week := func(r *rig, body object) apijson.Simulation {
			return decode[apijson.Simulation](r.call("POST", base+"/simulate", body).want(http.StatusOK))
		}
		r.h.limits.simulated = len(jobs)
		sim := week(r, object{"skip_frequent": true})
		equal(t, "at the limit", [4]any{sim.Sampled, sim.Total, len(sim.Jobs), sim.Frequent}, [4]any{false, 7 * 3001, 3001, 1})

		r.h.limits.simulated--
		sim = week(r, object{"sample": 500, "skip_frequent": true})
		equal(t, "estimate", [4]any{sim.Sampled, sim.AllJobs, sim.Total, sim.Frequent}, [4]any{true, 3002, 7 * 3001, 1})
		equal(t, "the small kind", sim.Load[0], apijson.Load{At: epoch.Add(2 * time.Hour), Count: 1})
		if at8 := sim.Load[1].Count; len(sim.Jobs) > 500 || at8 < 1300 || at8 > 1700 {
			t.Errorf("%d jobs were simulated, and %d are due at 08:00", len(sim.Jobs), at8)
		}
		sim = week(r.as(allowing(func(a Access) bool { return a.Job == "report" || a.Job == "" })), object{"sample": 5})
		equal(t, "for a caller with one job", [3]any{sim.Sampled, sim.AllJobs, sim.Total}, [3]any{false, 1, 7})
	})
}

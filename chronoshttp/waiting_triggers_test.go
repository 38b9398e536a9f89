package chronoshttp

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestWaitingTriggersAreDue(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		var triggers []object
		for i := range 300 { // one each hour
			triggers = append(triggers, object{"at": epoch.Add(time.Duration(300-i) * time.Hour)})
		}
		r.put(chronos.Job{ID: "reminder"})
		r.put(chronos.Job{ID: "daily", Schedule: chronos.Cron("30 1 * * *")})
		r.call("POST", base+"/jobs/reminder:trigger-all", object{"triggers": triggers}).want(http.StatusAccepted)

		next := decode[apijson.Next](r.get(base + "/jobs/reminder:next?limit=299").want(http.StatusOK))
		equal(t, "next", [3]any{len(next.Triggers), next.Triggers[0].At, next.Triggers[298].At}, [3]any{299, epoch.Add(time.Hour), epoch.Add(299 * time.Hour)})

		week := func(triggers bool) apijson.Simulation {
			return decode[apijson.Simulation](r.call("POST", base+"/simulate", object{"triggers": triggers}).want(http.StatusOK))
		}
		equal(t, "without triggers", week(false).Total, 7)
		sim := week(true)
		equal(t, "with them", [5]any{sim.Total, sim.Triggers, sim.Jobs[0].Count, sim.Jobs[0].First[0], sim.Load[0].Count}, [5]any{174, 167, 167, epoch.Add(time.Hour), 2})

		r.call("POST", base+"/jobs/reminder:pause", object{"until": epoch.Add(10 * time.Hour)}).want(http.StatusOK)
		equal(t, "at the end of a pause", week(true).Busiest[0], apijson.Load{At: epoch.Add(10 * time.Hour), Count: 10})
		r.call("POST", base+"/jobs/daily:pause", object{"until": epoch.Add(time.Hour)}).want(http.StatusOK)
		next = decode[apijson.Next](r.get(base + "/jobs/daily:next?from=2000-01-03T00:00:00Z"))
		equal(t, "long after the end of a pause", next.Items[0], epoch.Add(49*time.Hour+30*time.Minute))
		r.call("POST", base+"/jobs/reminder:pause", nil).want(http.StatusOK)
		equal(t, "in a pause without end", week(true).Total, 7)
	})
}

func TestJobsShareTheBudgetOfTriggers(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		var jobs []chronos.Job
		for _, n := range []int{20, 2} {
			id := r.put(chronos.Job{ID: fmt.Sprint("has-", n)}).ID
			for i := range n {
				r.call("POST", base+"/jobs/"+id+":trigger", object{"at": epoch.Add(time.Duration(i+1) * time.Hour)}).want(http.StatusAccepted)
			}
			j, err := r.s.Get(t.Context(), id)
			equal(t, "error", err, nil)
			jobs = append(jobs, j)
		}
		all := triggerLoad{countedTo: map[string]time.Time{"a": epoch.Add(2 * time.Hour), "b": epoch.Add(time.Hour), "c": epoch.Add(3 * time.Hour)}}
		cut := apijson.Simulation{Jobs: []apijson.SimulatedJob{{ID: "a"}, {ID: "b"}, {ID: "c"}}}
		all.addTo(&cut)
		equal(t, "all jobs are counted to the earliest end", cut.CountedTo, epoch.Add(time.Hour))
		for budget, end := range map[int]time.Time{10: epoch.Add(9 * time.Hour), 22: {}} {
			c := call{h: r.h, ctx: t.Context()}
			load, err := c.readTriggerLoad(apijson.Simulate{From: epoch, To: epoch.Add(24 * time.Hour), Triggers: true}, jobs, budget)
			equal(t, "error", err, nil)
			sim := apijson.Simulation{Complete: true, Jobs: []apijson.SimulatedJob{{ID: "has-20"}, {ID: "has-2"}}}
			load.addTo(&sim)
			equal(t, "counts", [3]any{sim.Total, sim.Jobs[1].Count, sim.Complete}, [3]any{budget, 2, end.IsZero()})
			equal(t, "counted to", [3]time.Time{sim.CountedTo, sim.Jobs[0].CountedTo, sim.Jobs[1].CountedTo}, [3]time.Time{end, end, {}})
		}
	})
}

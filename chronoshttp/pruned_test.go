package chronoshttp

import (
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// The time for all jobs is the end of an execution of any of them.
func TestPrunedUpToTellsNothingOfOtherJobs(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		for _, id := range []string{"billing/invoice", "hr/payroll"} {
			r.put(chronos.Job{ID: id, Handler: "fails", Retention: chronos.Retention{Age: time.Hour}})
			r.fillGroup(id, "g", 1)
			r.pass(3 * time.Hour)
		}
		team := r.as(allowing(func(a Access) bool { return a.Job == "" || ofBilling(a) }))
		for _, c := range []struct {
			caller *rig
			query  string
			want   time.Time // zero: unknown
		}{
			{r, "", epoch.Add(3 * time.Hour)}, {r, "job=billing/none", epoch.Add(3 * time.Hour)},
			{team, "job=billing/invoice", epoch}, {team, "", time.Time{}}, {team, "job=billing/none", time.Time{}},
		} {
			got := decode[apijson.Executions](c.caller.get(base + "/executions?" + c.query).want(http.StatusOK))
			if !got.PrunedUpTo.Truncate(time.Minute).Equal(c.want) || got.PrunedUnknown != c.want.IsZero() {
				t.Errorf("%q, for the team %t: %v, unknown %t", c.query, c.caller == team, got.PrunedUpTo, got.PrunedUnknown)
			}
		}
	})
}

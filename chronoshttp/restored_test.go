package chronoshttp

import (
	"bytes"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// Every caller learns of a restore, and those who may read all jobs also of its totals.
func TestRestoreIsShown(t *testing.T) {
	var file bytes.Buffer
	var backup time.Time
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a", Schedule: chronos.Every(time.Minute)})
		r.call("POST", base+"/jobs/a:pause", `{"hold_all": true}`).want(http.StatusOK)
		r.call("POST", base+"/jobs/a:trigger", `{}`)
		r.put(chronos.Job{ID: "b", Schedule: chronos.Every(time.Minute)})
		equal(t, "without a restore", decode[apijson.Cluster](r.get(base+"/cluster")).Restored, nil)
		backup = time.Now().UTC()
		if err := r.s.Backup(t.Context(), &file); err != nil {
			t.Fatal(err)
		}
	})
	open(t, func(t *testing.T, r *rig) {
		r.pass(5 * time.Minute)
		if err := r.s.Restore(t.Context(), &file); err != nil {
			t.Fatal(err)
		}
		want := apijson.Restored{Backup: backup, At: time.Now().UTC(), RepeatFrom: backup, Missed: 5, Lost: 1}
		equal(t, "restored", *decode[apijson.Cluster](r.get(base + "/cluster")).Restored, want)
		equal(t, "newest change", decode[apijson.Changes](r.get(base + "/changes?limit=1")).Items[0].Kind, chronos.EventRestored)

		team := r.as(func(_ *http.Request, a Access) (string, error) {
			if a.Job == AllJobs {
				return "", errors.New("only single jobs")
			}
			return "bob", nil
		})
		want.Missed, want.Lost = 0, 0
		equal(t, "restored, for a team", *decode[apijson.Cluster](team.get(base + "/cluster")).Restored, want)
		equal(t, "newest change, for a team", decode[apijson.Changes](team.get(base + "/changes?limit=1")).Items[0].Kind, chronos.EventJobPut)
	})
}

package chronoshttp

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

func TestNeverRan(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a", Handler: "fails", Schedule: chronos.Cron("* * * * *")})
		r.call("POST", base+"/jobs/a:pause", nil).want(http.StatusOK)
		r.pass(5*time.Minute + time.Second)
		equal(t, "skipped", decode[apijson.Job](r.call("POST", base+"/jobs/a:resume", nil).want(http.StatusOK)).Skipped.Count, 5)
		count := func(r *rig, filter string) int {
			return decode[apijson.NeverRan](r.get(base + "/executions:never-ran?" + filter).want(http.StatusOK)).Count
		}
		denied := r.as(func(_ *http.Request, a Access) (string, error) {
			if a.Job != "" {
				return "", errors.New("refused")
			}
			return "bob", nil
		})
		equal(t, "without access to the job", count(denied, ""), 0)
		denied.get(base + "/findings?job=a").want(http.StatusForbidden)
		equal(t, "owed", count(r, "owed=true"), 0)

		const redrive = base + "/executions:redrive?job=a&"
		const part = "never_ran=true&from=2000-01-01T00:04:00Z"
		r.call("POST", redrive+"owed=false", nil).problem(http.StatusBadRequest, codeInvalid, "owed")
		equal(t, "without never_ran", decode[apijson.Changed](r.call("POST", redrive+"status=skipped", nil).want(http.StatusOK)).Count, 0)
		equal(t, "counted", count(r, part), 2)
		equal(t, "redriven", decode[apijson.Changed](r.call("POST", redrive+part, nil).want(http.StatusOK)).Count, 2)
		equal(t, "left", count(r, ""), 3)
	})
}

func TestPauseOfAGroupAlwaysHasAnActor(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a", Handler: "fails"})
		nameless := r.as(func(*http.Request, Access) (string, error) { return "", nil })
		nameless.call("POST", base+"/jobs/a:pause-group", apijson.Group{Group: "g"}).want(http.StatusOK)
		equal(t, "actor", decode[apijson.PausedGroups](r.get(base + "/jobs/a:paused-groups").want(http.StatusOK)).Items[0].PausedBy, "anonymous")
	})
}

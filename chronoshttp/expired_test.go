package chronoshttp

import (
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// failCodes gives a job three failed items that have expired, and two that have half an hour left. It returns one of each.
func (r *rig) failCodes(job string) (expired, fresh chronos.Execution) {
	r.t.Helper()
	r.put(chronos.Job{ID: job, Handler: "fails", Parallel: 5, Expires: time.Hour})
	expired = r.triggerAll(job, make([]chronos.TriggerRequest, 3)...)[0]
	r.pass(time.Hour)
	fresh = r.triggerAll(job, make([]chronos.TriggerRequest, 2)...)[0]
	r.pass(30 * time.Minute)
	return expired, fresh
}

// countFailed counts failed executions, and checks that the list and the groups of errors have as many.
func (r *rig) countFailed(filter string) int {
	r.t.Helper()
	query := "?stage=failed&" + filter
	n := decode[apijson.Counts](r.get(base + "/executions:counts" + query).want(http.StatusOK)).Failed.Count
	equal(r.t, "listed with "+filter, len(decode[apijson.Executions](r.get(base+"/executions"+query).want(http.StatusOK)).Items), n)
	grouped := 0
	for _, g := range decode[apijson.ErrorGroups](r.get(base + "/executions:errors" + query).want(http.StatusOK)).Items {
		grouped += g.Count
	}
	equal(r.t, "grouped with "+filter, grouped, n)
	return n
}

func TestFilterExpired(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "mail", Handler: "fails"})
		r.put(chronos.Job{ID: "sent", Expires: time.Minute})
		r.triggerAll("mail", chronos.TriggerRequest{})
		r.triggerAll("sent", chronos.TriggerRequest{})
		expired, fresh := r.failCodes("code")
		counts := func() [2]int { return [2]int{r.countFailed("expired=true"), r.countFailed("expired=false")} }
		equal(t, "expired, and the others", counts(), [2]int{3, 3})
		equal(t, "their fields", [2]bool{r.executionOf(expired).Expired, r.executionOf(fresh).Expired}, [2]bool{true, false})
		equal(t, "expired successes", decode[apijson.Counts](r.get(base+"/executions:counts?expired=true")).Succeeded.Count, 0)
		r.pass(30 * time.Minute)
		equal(t, "half an hour later", counts(), [2]int{5, 1})
	})
}

func TestRepairByExpiry(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		expired, fresh := r.failCodes("code")
		equal(t, "redriven", r.changed("/executions:redrive?job=code"), 2)
		r.pass(time.Second)
		equal(t, "attempts", [2]int{r.executionOf(expired).Attempt, r.executionOf(fresh).Attempt}, [2]int{1, 2})

		equal(t, "redriven on request", r.changed("/executions:redrive?job=code&expired=true"), 3)
		r.pass(time.Second)
		equal(t, "attempts of the expired one", r.executionOf(expired).Attempt, 2)

		equal(t, "dismissed", r.changed("/executions:dismiss?job=code&expired=true"), 3)
		equal(t, "their fields", [2]bool{r.executionOf(expired).Dismissed, r.executionOf(fresh).Dismissed}, [2]bool{true, false})
	})
}

func TestOwedWorkNeverExpires(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		hourly := chronos.Cron("0 * * * *")
		r.put(chronos.Job{ID: "bill", Handler: "fails", Schedule: hourly, Expires: time.Minute, Misfire: chronos.MisfireAll})
		r.put(chronos.Job{ID: "poll", Handler: "fails", Schedule: hourly, Expires: time.Minute})
		r.pass(90 * time.Minute)
		r.call("POST", base+"/jobs/bill:pause", nil).want(http.StatusOK)
		r.call("POST", base+"/jobs/poll:pause", nil).want(http.StatusOK)
		r.pass(2 * time.Hour)
		r.call("POST", base+"/jobs/bill:resume", nil).want(http.StatusOK)
		r.call("POST", base+"/jobs/poll:resume", nil).want(http.StatusOK)
		counts := func(filter string) [2]int {
			return [2]int{r.countFailed(filter), decode[apijson.NeverRan](r.get(base + "/executions:never-ran?" + filter).want(http.StatusOK)).Count}
		}
		equal(t, "expired bills", counts("job=bill&expired=true"), [2]int{0, 0})
		equal(t, "other bills", counts("job=bill&expired=false"), [2]int{1, 2})
		equal(t, "expired polls", counts("job=poll&expired=true"), [2]int{1, 2})
		equal(t, "other polls", counts("job=poll&expired=false"), [2]int{0, 0})
		equal(t, "the dry run", decode[apijson.NeverRan](r.get(base+"/executions:never-ran")).Count, 2)
		equal(t, "due times that run", r.changed("/executions:redrive?never_ran=true"), 2)
	})
}

func TestExpiredWorkOfOthersStaysHidden(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.failCodes("hidden")
		r.failCodes("mine")
		team := r.as(seesButOwnsOnly("", "mine"))
		equal(t, "counted", team.countFailed("expired=true"), 3)
		r.as(seesButOwnsOnly("hidden", "mine")).call("POST", base+"/executions:dismiss?stage=failed&expired=true", nil).want(http.StatusForbidden)
		equal(t, "dismissed", team.changed("/executions:dismiss?stage=failed&expired=true"), 3)
		equal(t, "left of the others", r.countFailed("job=hidden&dismissed=false"), 5)
	})
}

func TestRefusedOptionsOfRepairs(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		expired, _ := r.failCodes("code")
		for _, name := range []string{"expired", "kept_steps"} {
			for _, path := range []string{"", ":counts", ":errors", ":never-ran"} {
				r.get(base+"/executions"+path+"?"+name+"=maybe").problem(http.StatusBadRequest, codeInvalid, name)
			}
		}
		for _, c := range []struct{ call, field string }{
			{"redrive?job=code&expired=maybe", "expired"},
			{"redrive?job=code&kept_steps=false", "kept_steps"},
			{"redrive?job=code&failed_steps=maybe", "failed_steps"},
			{"redrive?job=code&never_ran=true&failed_steps=true", "failed_steps"},
			{"redrive?failed_steps=true", "query"}, // an option selects nothing
			{"redrive?expired=false", "query"},
			{"dismiss?job=code&failed_steps=true", "failed_steps"},
		} {
			r.call("POST", base+"/executions:"+c.call, nil).problem(http.StatusBadRequest, codeInvalid, c.field)
		}
		x := r.executionOf(expired)
		equal(t, "it has changed", x.Attempt > 1 || x.Dismissed, false)
	})
}

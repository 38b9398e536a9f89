package chronoshttp

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

var hourly = chronos.Retry{MaxAttempts: 5, Initial: time.Hour, NoJitter: true}

func (r *rig) triggerAll(job string, requests ...chronos.TriggerRequest) []chronos.Execution {
	r.t.Helper()
	xs, err := r.s.TriggerAll(r.t.Context(), job, requests)
	if err != nil {
		r.t.Fatal(err)
	}
	r.pass(time.Second)
	return xs
}

func (r *rig) executionOf(x chronos.Execution) apijson.Execution {
	r.t.Helper()
	return decode[apijson.Execution](r.get(base + "/executions/" + x.ID).want(http.StatusOK))
}

func TestGroupsHaveAnyName(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a"})
		names := []string{" ", "..", "<b>&amp;", "a", "a/../b", "a:cancel", "two\nlines", "ü+%2F"} // sorted
		for i, name := range names {
			got := decode[apijson.Job](r.call("POST", base+"/jobs/a:pause-group", apijson.PauseGroup{Group: name, Note: "why"}).want(http.StatusOK))
			equal(t, "paused groups", got.State.PausedGroups, i+1)
		}
		var listed []string
		for cursor, more := "", true; more; more = cursor != "" {
			page := decode[apijson.PausedGroups](r.get(base + "/jobs/a:paused-groups?limit=3&cursor=" + url.QueryEscape(cursor)).want(http.StatusOK))
			for _, g := range page.Items {
				listed = append(listed, g.Group)
				equal(t, "pause", g, apijson.PausedGroup{Group: g.Group, PausedAt: epoch, PausedBy: "ann", PauseNote: "why"})
			}
			cursor = page.NextCursor
		}
		if !slices.Equal(listed, names) {
			t.Errorf("the pages have %q", listed)
		}
		for _, name := range names {
			one := base + "/jobs/a:paused-groups?group=" + url.QueryEscape(name)
			first := r.triggerAll("a", chronos.TriggerRequest{Group: name})[0]
			equal(t, "waits for", r.executionOf(first).Waiting, chronos.WaitingPaused)
			equal(t, "canceled", decode[apijson.Changed](r.call("POST", base+"/jobs/a:cancel-group", apijson.Group{Group: name}).want(http.StatusOK)).Count, 1)
			equal(t, "still paused", len(decode[apijson.PausedGroups](r.get(one)).Items), 1)
			second := r.triggerAll("a", chronos.TriggerRequest{Group: name})[0]
			r.call("POST", base+"/jobs/a:resume-group", apijson.Group{Group: name}).want(http.StatusOK)
			r.pass(time.Second)
			equal(t, "after the resume", r.executionOf(second).Status, chronos.StatusSucceeded)
			equal(t, "paused after the resume", len(decode[apijson.PausedGroups](r.get(one)).Items), 0)
		}
		for _, action := range []string{"pause", "resume", "cancel"} {
			r.call("POST", base+"/jobs/b:"+action+"-group", apijson.Group{Group: "g"}).problem(http.StatusNotFound, codeNotFound, "")
		}
		r.get(base+"/jobs/b:paused-groups").problem(http.StatusNotFound, codeNotFound, "")
	})
}

func TestEmptyGroupIsRefused(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a"})
		x := r.triggerAll("a", chronos.TriggerRequest{Group: "g", At: epoch.Add(time.Hour)})[0]
		for _, action := range []string{"pause", "resume", "cancel"} {
			r.call("POST", base+"/jobs/a:"+action+"-group", `{"group": ""}`).problem(http.StatusBadRequest, codeInvalid, "group")
			r.call("POST", base+"/jobs/a:"+action+"-group", `{}`).problem(http.StatusBadRequest, codeInvalid, "group")
		}
		for _, action := range []string{"cancel", "redrive", "retry"} {
			r.call("POST", base+"/executions:"+action+"?job=a&group=", nil).problem(http.StatusBadRequest, codeInvalid, "group")
		}
		r.get(base+"/jobs/a:paused-groups?group=").problem(http.StatusBadRequest, codeInvalid, "group")
		equal(t, "status", r.executionOf(x).Status, chronos.StatusPending)
		equal(t, "executions", len(decode[apijson.Executions](r.get(base+"/executions?group=")).Items), 1)
		equal(t, "the status of a trigger with an empty group", r.call("POST", base+"/jobs/a:trigger", `{"group": ""}`).status/100, 2)
	})
}

func TestJobsWithPausedGroups(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		for i, id := range []string{"a", "a-b", "a/b", "b"} {
			r.put(chronos.Job{ID: id, Handler: "fails", PauseGroupOnFailure: id != "a/b"})
			r.triggerAll(id, chronos.TriggerRequest{Group: "g"}, chronos.TriggerRequest{Group: fmt.Sprint(i)})
		}
		for query, want := range map[string]string{"true": "a a-b b ", "true&cursor=a": "a-b b ", "false": "a/b "} {
			got := ""
			for _, j := range decode[apijson.Jobs](r.get(base + "/jobs?paused_groups=" + query).want(http.StatusOK)).Items {
				got += j.ID + " "
			}
			equal(t, query, got, want)
		}
		g := decode[apijson.PausedGroups](r.get(base + "/jobs/b:paused-groups?group=g")).Items[0]
		if g.Failure == nil || g.Failure.ID != g.Failed || g.Failure.Error != "boom" {
			t.Errorf("the pause has %+v", g)
		}
	})
}

func TestRetryNow(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a", Handler: "fails", Parallel: 5, Retry: hourly})
		xs := r.triggerAll("a", chronos.TriggerRequest{}, chronos.TriggerRequest{}, chronos.TriggerRequest{At: epoch.AddDate(0, 0, 1)})
		attempts := func() string {
			r.pass(time.Second)
			return fmt.Sprint(r.executionOf(xs[0]).Attempt, r.executionOf(xs[1]).Attempt, r.executionOf(xs[2]).Attempt)
		}
		n := decode[apijson.Counts](r.get(base + "/executions:counts?awaits_retry=true").want(http.StatusOK))
		equal(t, "counted", [2]int{n.Waiting.Count, n.Retrying.Count}, [2]int{0, 2})

		r.call("POST", base+"/executions/"+xs[1].ID+":retry", nil).want(http.StatusOK)
		equal(t, "attempts after one of the same instant", attempts(), "1 2 0")
		r.call("POST", base+"/executions/"+xs[2].ID+":retry", nil).problem(http.StatusConflict, codeConflict, "")
		r.call("POST", base+"/executions/"+xs[2].ID+"0:retry", nil).problem(http.StatusNotFound, codeNotFound, "")
		r.call("POST", base+"/executions:retry", nil).problem(http.StatusBadRequest, codeInvalid, "query")
		r.as(func(_ *http.Request, a Access) (string, error) {
			if a.Job != "" && a.Action != ActionRead {
				return "", errors.New("may only look")
			}
			return "bob", nil
		}).call("POST", base+"/executions:retry?status=pending", nil).want(http.StatusForbidden)
		equal(t, "changed", decode[apijson.Changed](r.call("POST", base+"/executions:retry?job=a", nil).want(http.StatusOK)).Count, 2)
		equal(t, "attempts after all", attempts(), "2 3 0")
	})
}

func TestCountWithoutReplaced(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a", Handler: "fails"})
		r.triggerAll("a", chronos.TriggerRequest{Group: "g"}, chronos.TriggerRequest{Group: "h"}, chronos.TriggerRequest{})
		r.triggerAll("a", chronos.TriggerRequest{Group: "g", Replace: true, At: epoch.Add(time.Hour)})
		for query, want := range map[string]int{"": 3, "replaced=false": 2, "replaced=false&job=a": 2, "replaced=true": 1} {
			equal(t, "count of "+query, decode[apijson.Counts](r.get(base+"/executions:counts?"+query)).Failed.Count, want)
			equal(t, "errors of "+query, decode[apijson.ErrorGroups](r.get(base + "/executions:errors?" + query)).Items[0].Count, want)
		}
		equal(t, "redriven", decode[apijson.Changed](r.call("POST", base+"/executions:redrive?job=a", nil)).Count, 2)
	})
}

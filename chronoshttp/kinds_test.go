package chronoshttp

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
)

// fillGroup gives a group of a job some items.
func (r *rig) fillGroup(job, group string, n int) []chronos.Execution {
	r.t.Helper()
	requests := make([]chronos.TriggerRequest, n)
	for i := range requests {
		requests[i].Group = group
	}
	xs, err := r.s.TriggerAll(r.t.Context(), job, requests)
	if err != nil {
		r.t.Fatal(err)
	}
	return xs
}

func TestKindsAndActivity(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		equal(t, "without jobs", string(r.get(base+"/kinds").want(http.StatusOK).body), `{"items":[]}`)
		r.put(chronos.Job{ID: "export", Handler: "waits", Retention: chronos.Retention{Count: 1}})
		r.put(chronos.Job{ID: "mail/1", Handler: "fails"})
		r.put(chronos.Job{ID: "mail/2", Handler: "fails"})
		r.fillGroup("export", "acme", 30)
		r.fillGroup("mail/1", "a", 2)
		r.pass(10*time.Minute + time.Second)

		kinds := decode[apijson.Kinds](r.get(base + "/kinds").want(http.StatusOK)).Items
		if len(kinds) != 2 {
			t.Fatalf("%+v", kinds)
		}
		mail, export := kinds[0], kinds[1]
		equal(t, "mail", fmt.Sprint(mail.Name, mail.Jobs, mail.Backlog, mail.LastDay.Ended), "fails2 0 map[failed:2]")
		equal(t, "export", fmt.Sprint(export.Name, export.Backlog, export.Running, export.Waiting, export.LastHour.Ended), "waits19 1 map[overlap:19] map[succeeded:10]")
		equal(t, "it takes", time.Duration(export.LastHour.Run.Mean).Round(time.Second), time.Minute)
		equal(t, "it shrinks", export.Growth < 0 && export.DoneAt.After(time.Now()), true)
		equal(t, "since", export.Since.Round(time.Second), epoch)
		equal(t, "kind of a job", decode[apijson.Job](r.get(base+"/jobs/export")).State.Kind, "waits")
		waiting := decode[apijson.Cluster](r.get(base + "/cluster")).Waiting
		if len(waiting) != 1 || waiting[0].Waiting != chronos.WaitingOverlap || waiting[0].Kind != "waits" || waiting[0].Count != 19 {
			t.Errorf("the status has %+v", waiting)
		}

		periods := func(query string) []apijson.Activity {
			return decode[apijson.Periods](r.get(base + "/activity?" + query).want(http.StatusOK)).Items
		}
		equal(t, "minutes", len(periods("")), 60)
		equal(t, "quarters", len(periods("last=24h&step=15m")), 96)
		equal(t, "all", fmt.Sprint(periods("last=24h&step=24h")[0].Ended), "map[failed:2 succeeded:10]")
		equal(t, "one kind", fmt.Sprint(periods("last=24h&step=24h&kind=fails")[0].Ended), "map[failed:2]")
		for query, field := range map[string]string{"last=soon": "last", "last=-1h": "last", "last=169h": "last", "step=0s": "step", "step=90s": "step"} {
			r.get(base+"/activity?"+query).problem(http.StatusBadRequest, codeInvalid, field)
		}
	})
}

// jobIDs returns the IDs of a page of jobs, and its cursor.
func (r *rig) jobIDs(query string) (ids, cursor string) {
	r.t.Helper()
	page := decode[apijson.Jobs](r.get(base + "/jobs?" + query).want(http.StatusOK))
	for _, j := range page.Items {
		ids += " " + j.ID
	}
	return strings.TrimSpace(ids), page.NextCursor
}

func TestSelectByKind(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		for id, handler := range map[string]string{"a": "waits", "b1": "fails", "b2": "fails", "b3": "fails", "c": "ok", "d": "waits"} {
			r.put(chronos.Job{ID: id, Handler: handler})
		}
		r.fillGroup("a", "g", 3)
		r.fillGroup("b2", "g", 2)
		r.pass(time.Second)
		for query, want := range map[string]string{
			"kind=fails": "b1 b2 b3", "kind=fails&cursor=b1": "b2 b3", "kind=fails&failing=true": "b2", "kind=ok&failing=true": "", "kind=none": "",
			"fold=2": "a c d", "fold=1": "c", "fold=3": "a b1 b2 b3 c d", "fold=2&cursor=a": "c d", "fold=2&unfinished=true": "a",
		} {
			got, _ := r.jobIDs(query)
			equal(t, query, got, want)
		}
		_, cursor := r.jobIDs("fold=2&limit=2")
		equal(t, "cursor", cursor, "c")
		r.get(base+"/jobs?fold=51").problem(http.StatusBadRequest, codeInvalid, "fold")
		equal(t, "summary", decode[apijson.Summary](r.get(base+"/jobs:summary?kind=waits")).Total, 2)

		equal(t, "list", len(decode[apijson.Executions](r.get(base+"/executions?kind=waits")).Items), 3)
		counts := decode[apijson.Counts](r.get(base + "/executions:counts?kind=fails"))
		equal(t, "counts", [2]int{counts.Failed.Count, counts.Waiting.Count}, [2]int{2, 0})
		equal(t, "errors of another kind", decode[apijson.ErrorGroups](r.get(base+"/executions:errors?kind=waits")).Groups, 0)
		r.call("POST", base+"/executions:cancel?stage=waiting&kind=", nil).problem(http.StatusBadRequest, codeInvalid, "kind")
		equal(t, "cancel another kind", decode[apijson.Changed](r.call("POST", base+"/executions:cancel?kind=ok", nil).want(http.StatusOK)).Count, 0)
		equal(t, "cancel", decode[apijson.Changed](r.call("POST", base+"/executions:cancel?kind=waits", nil).want(http.StatusOK)).Count, 3)
	})
}

func TestWaitingGroups(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "booking", Handler: "fails", Retry: hourly})
		r.put(chronos.Job{ID: "export", Handler: "waits"})
		poisoned := r.fillGroup("booking", "hotel", 3)[0]
		r.pass(10 * time.Second)
		r.fillGroup("export", "acme", 6)
		r.pass(time.Second)
		groups := func(r *rig, query string) (text string) {
			for _, g := range decode[apijson.WaitingGroups](r.get(base + "/groups?" + query).want(http.StatusOK)).Items {
				text += fmt.Sprintf("%s %s %s %d;", g.Kind, g.Job, g.Group, g.Backlog)
			}
			return text
		}
		const acme, hotel = "waits export acme 5;", "fails booking hotel 2;"
		for query, want := range map[string]string{"": acme + hotel, "oldest=true": hotel + acme, "limit=1": acme, "job=booking": hotel, "kind=waits": acme} {
			equal(t, query, groups(r, query), want)
		}
		if x := decode[apijson.WaitingGroups](r.get(base + "/groups?job=booking")).Items[0].Blocker; x == nil || x.ID != poisoned.ID || x.Error != "boom" {
			t.Errorf("the blocker is %+v", x)
		}
		team := r.as(func(_ *http.Request, a Access) (string, error) {
			if a.Job != "" && a.Job != "booking" {
				return "", errors.New("not yours")
			}
			return "ann", nil
		})
		equal(t, "the largest of a team", groups(team, "limit=1"), hotel)
	})
}

func TestKindsWhileTheyAreBeingCounted(t *testing.T) {
	removeIndexes := testrig.Unindexed(t)
	open(t, func(t *testing.T, r *rig) {
		removeIndexes()
		r.put(chronos.Job{ID: "a"})
		r.put(chronos.Job{ID: "b"})
		for _, path := range []string{"/kinds", "/activity", "/jobs?kind=ok", "/jobs?kind=ok&paused=true", "/jobs?kind=ok&failing=true", "/jobs:summary?kind=ok&failing=true", "/executions?kind=ok"} {
			r.get(base+path).problem(http.StatusConflict, codeConflict, "")
		}
		r.get(base + "/groups").want(http.StatusOK)
		got, _ := r.jobIDs("fold=1")
		equal(t, "nothing is folded", got, "a b")
	})
}

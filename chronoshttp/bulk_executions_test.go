package chronoshttp

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// book triggers a job for later.
func (r *rig) book(job string, req chronos.TriggerRequest) string {
	r.t.Helper()
	req.At = epoch.Add(time.Hour)
	x, err := r.s.Trigger(r.t.Context(), job, req)
	if err != nil {
		r.t.Fatal(err)
	}
	return x.ID
}

func TestCancelAndRedriveMany(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "a"})
		r.put(chronos.Job{ID: "b"})
		r.book("a", chronos.TriggerRequest{Group: "ann", Key: "k"})
		r.book("b", chronos.TriggerRequest{Group: "ann"})
		r.book("b", chronos.TriggerRequest{Group: "bob"})
		r.pass(time.Minute)
		listed := func(query string) int {
			return len(decode[executionsJSON](r.get(base + "/executions?" + query).want(http.StatusOK)).Items)
		}
		changed := func(path string) int {
			return decode[changedJSON](r.call("POST", base+path, nil).want(http.StatusOK)).Count
		}
		equal(t, "by group and by key", [2]int{listed("group=ann"), listed("key=k")}, [2]int{2, 1})
		r.call("POST", base+"/executions:cancel", nil).problem(http.StatusBadRequest, codeInvalid, "query")
		equal(t, "canceled", changed("/executions:cancel?group=ann"), 2)
		equal(t, "by end", [2]int{listed("ended_from=2000-01-01T00:00:30Z"), listed("ended_to=2000-01-01T00:00:30Z")}, [2]int{2, 0})
		equal(t, "redriven", changed("/executions:redrive?status=canceled&limit=1"), 1)
		equal(t, "pending", listed("status=pending"), 2)
	})
}

// An Authorize that lets requests without a job pass, for lists, still protects the jobs of others.
func TestBulkCallNeedsAccessToEachJob(t *testing.T) {
	onlyMine := func(_ *http.Request, a Access) (string, error) {
		if a.Job != "" && a.Job != "mine" {
			return "", errors.New("not yours")
		}
		return "ann", nil
	}
	bubble(t, Config{Authorize: onlyMine}, func(t *testing.T, r *rig) {
		for _, id := range []string{"mine", "other"} {
			r.put(chronos.Job{ID: id})
			r.book(id, chronos.TriggerRequest{Group: id})
		}
		r.call("POST", base+"/executions:cancel?status=pending", nil).problem(http.StatusForbidden, codeForbidden, "")
		equal(t, "canceled", decode[changedJSON](r.call("POST", base+"/executions:cancel?group=mine", nil).want(http.StatusOK)).Count, 1)
	})
}

func TestPayloadHasToBeAllowed(t *testing.T) {
	for _, allowed := range []bool{false, true} {
		bubble(t, Config{Authorize: anybody, AllowPayloads: allowed}, func(t *testing.T, r *rig) {
			r.put(chronos.Job{ID: "a"})
			got := r.get(base + "/executions/" + r.book("a", chronos.TriggerRequest{Payload: []byte("private")}) + ":payload")
			if !allowed {
				got.problem(http.StatusForbidden, codeForbidden, "")
				return
			}
			equal(t, "payload", *decode[payloadJSON](got.want(http.StatusOK)).Payload, "private")
		})
	}
}

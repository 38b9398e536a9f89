package chronoshttp

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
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
			return len(decode[apijson.Executions](r.get(base + "/executions?" + query).want(http.StatusOK)).Items)
		}
		equal(t, "by group and by key", [2]int{listed("group=ann"), listed("key=k")}, [2]int{2, 1})
		r.call("POST", base+"/executions:cancel", nil).problem(http.StatusBadRequest, codeInvalid, "query")
		equal(t, "canceled", r.changed("/executions:cancel?group=ann"), 2)
		equal(t, "by end", [2]int{listed("ended_from=2000-01-01T00:00:30Z"), listed("ended_to=2000-01-01T00:00:30Z")}, [2]int{2, 0})
		equal(t, "redriven", r.changed("/executions:redrive?status=canceled&limit=1"), 1)
		equal(t, "pending", listed("status=pending"), 2)
	})
}

// seesButOwnsOnly returns an Authorize that lets requests without a job pass, and allows everything for one job and
// reading for another.
func seesButOwnsOnly(seen, own string) func(*http.Request, Access) (string, error) {
	return func(_ *http.Request, a Access) (string, error) {
		if a.Job == "" || a.Job == own || a.Job == seen && a.Action == ActionRead {
			return "ann", nil
		}
		return "", errors.New("not yours")
	}
}

func (r *rig) statusOf(id string) chronos.Status {
	r.t.Helper()
	x, err := r.s.Execution(r.t.Context(), id)
	if err != nil {
		r.t.Fatal(err)
	}
	return x.Status
}

func (r *rig) changed(path string) int {
	r.t.Helper()
	return decode[apijson.Changed](r.call("POST", base+path, nil).want(http.StatusOK)).Count
}

// An Authorize that lets requests without a job pass, for lists, still protects the jobs of others.
func TestBulkCallNeedsAccessToEachJob(t *testing.T) {
	bubble(t, Config{Authorize: seesButOwnsOnly("seen", "mine")}, func(t *testing.T, r *rig) {
		ids := map[string]string{}
		for i, job := range []string{"seen", "mine", "mine", "hidden"} { // the last is the newest
			r.put(chronos.Job{ID: job})
			ids[fmt.Sprint(job, i)] = r.book(job, chronos.TriggerRequest{})
			r.pass(time.Second)
		}
		canceled := func() string {
			all := slices.Sorted(maps.Keys(ids))
			return strings.Join(slices.DeleteFunc(all, func(name string) bool { return r.statusOf(ids[name]) != chronos.StatusCanceled }), " ")
		}
		r.call("POST", base+"/executions:cancel?status=pending", nil).problem(http.StatusForbidden, codeForbidden, "")
		equal(t, "after a refusal", canceled(), "")
		equal(t, "count", r.changed("/executions:cancel?status=pending&limit=1"), 1)
		equal(t, "the newest that the caller sees", canceled(), "mine2")
		r.call("POST", base+"/executions:cancel?status=pending&limit=2", nil).problem(http.StatusForbidden, codeForbidden, "")
		equal(t, "after a refusal", canceled(), "mine2")
	})
}

// Other users go on while Authorize is asked. What they add is not changed unasked.
func TestBulkCallSelectsOnce(t *testing.T) {
	var meanwhile func()
	asked := 0
	authorize := func(req *http.Request, a Access) (string, error) {
		if a.Job == "mine" {
			asked++
			meanwhile()
		}
		return seesButOwnsOnly("", "mine")(req, a)
	}
	bubble(t, Config{Authorize: authorize}, func(t *testing.T, r *rig) {
		r.put(chronos.Job{ID: "mine"})
		r.put(chronos.Job{ID: "other"})
		r.book("mine", chronos.TriggerRequest{})
		r.book("mine", chronos.TriggerRequest{})
		var added string
		meanwhile = func() { added = r.book("other", chronos.TriggerRequest{}) }
		equal(t, "canceled", r.changed("/executions:cancel?status=pending"), 2)
		equal(t, "the other", r.statusOf(added), chronos.StatusPending)
		meanwhile = func() {
			if err := r.s.Cancel(t.Context(), added); err != nil {
				t.Error(err)
			}
		}
		equal(t, "redriven", r.changed("/executions:redrive?status=canceled"), 2)
		equal(t, "the other", r.statusOf(added), chronos.StatusCanceled)
		equal(t, "questions about a job in two calls", asked, 2)
	})
}

// A redrive that names no status takes executions with any of these, so it has to ask about the jobs of all.
func TestRedriveOfManyNeedsAccessForEachStatus(t *testing.T) {
	bubble(t, Config{Authorize: func(_ *http.Request, a Access) (string, error) {
		if a.Action == ActionRedrive && a.Job != "" {
			return "", errors.New("not yours")
		}
		return "ann", nil
	}}, func(t *testing.T, r *rig) {
		ctx := t.Context()
		trigger := func(job string) string {
			x, err := r.s.Trigger(ctx, job, chronos.TriggerRequest{Payload: []byte("kept")})
			if err != nil {
				t.Fatal(err)
			}
			r.pass(time.Second)
			return x.ID
		}
		for status, job := range map[chronos.Status]chronos.Job{
			chronos.StatusFailed:     {Handler: "fails"},
			chronos.StatusTimedOut:   {Handler: "waits", Timeout: time.Second},
			chronos.StatusCanceled:   {Handler: "waits", Overlap: chronos.OverlapCancelOther},
			chronos.StatusTerminated: {Handler: "waits", Overlap: chronos.OverlapTerminateOther},
			chronos.StatusSkipped:    {Handler: "waits", TriggerOverlap: chronos.OverlapSkip},
			chronos.StatusMissed:     {Handler: "nobody", StartDeadline: time.Second},
			chronos.StatusDropped:    {Handler: "waits", Overlap: chronos.OverlapBufferAll, BufferMax: 1},
			chronos.StatusLost:       {Handler: "waits", Overlap: chronos.OverlapAllowAll, Delivery: chronos.AtMostOnce},
		} {
			job.ID, job.Labels = string(status), map[string]string{"ends": string(status)}
			r.put(job)
			for range 3 {
				trigger(job.ID)
			}
		}
		r.pass(time.Second)
		r.stop() // the running attempts of the last job are lost
		for status := range statuses {
			if status == chronos.StatusPending || status == chronos.StatusRunning || status == chronos.StatusSucceeded {
				continue
			}
			count := func() int {
				return len(decode[apijson.Executions](r.get(fmt.Sprintf("%s/executions?job=%s&status=%[2]s", base, status))).Items)
			}
			before := count()
			r.call("POST", fmt.Sprintf("%s/executions:redrive?labels=ends%%3D%s&status=%[2]s", base, status), nil).problem(http.StatusForbidden, codeForbidden, "")
			if after := count(); before == 0 || after != before {
				t.Errorf("%d are %s before the call, and %d after it", before, status, after)
			}
		}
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
			equal(t, "payload", *decode[apijson.Payload](got.want(http.StatusOK)).Payload, "private")
			for want, payload := range map[string][]byte{`{"payload":""}`: {}, `{}`: nil} {
				equal(t, "answer", string(r.get(base+"/executions/"+r.book("a", chronos.TriggerRequest{Payload: payload})+":payload").body), want)
			}
		})
	}
}

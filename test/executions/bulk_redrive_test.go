package executions

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// endInAllWays gives a job items that have ended without success. Their payloads say how; those with "old" have expired.
func endInAllWays(r *rig.Node) (ids map[string]string) {
	ids = map[string]string{}
	handler := func(ctx context.Context, x chronos.Execution) error {
		switch {
		case x.Attempt > 1:
			return nil
		case strings.Contains(string(x.Payload), "failed"):
			return rig.ErrBoom
		}
		return rig.Busy(2*time.Minute)(ctx, x)
	}
	r.MustHandle(handler)
	r.MustPut(chronos.Job{Parallel: 5, Expires: 10 * time.Minute, StartDeadline: time.Minute})
	r.Start()
	add := func(what string) string {
		ids[what] = r.MustTrigger("job", chronos.TriggerRequest{Group: "ann", Payload: []byte(what)}).ID
		time.Sleep(time.Second)
		return ids[what]
	}
	cancel := func(what string) {
		_, err := r.CancelAll(r.Ctx, chronos.Query{ID: add(what)})
		r.Must(err)
	}
	add("old-failed")
	cancel("old-canceled")
	add("old-interrupted")
	r.StopFor(11 * time.Minute)
	r.MustHandle(handler)
	r.Start()
	add("failed")
	cancel("canceled")
	r.Must(r.Terminate(r.Ctx, add("terminated")))
	add("slow")
	add("missed")
	time.Sleep(3 * time.Minute)
	return ids
}

func TestBulkRedriveLeavesCanceledAndExpiredWork(t *testing.T) {
	canceled := []chronos.Status{chronos.StatusCanceled}
	for name, c := range map[string]struct {
		query chronos.Query
		id    string
		want  string
	}{
		"a job":                {query: chronos.Query{Job: "job"}, want: "failed missed"},
		"a group":              {query: chronos.Query{Group: "ann"}, want: "failed missed"},
		"the failed stage":     {query: chronos.Query{Stage: chronos.StageFailed}, want: "failed"},
		"the other stage":      {query: chronos.Query{Stage: chronos.StageOther}, want: "missed"},
		"canceled":             {query: chronos.Query{Status: canceled}, want: "canceled"},
		"terminated":           {query: chronos.Query{Status: []chronos.Status{chronos.StatusTerminated}}, want: "terminated"},
		"expired":              {query: chronos.Query{Job: "job", Expired: new(true)}, want: "old-failed old-interrupted"},
		"canceled and expired": {query: chronos.Query{Status: canceled, Expired: new(true)}, want: "old-canceled old-interrupted"},
		"an ID":                {id: "old-canceled", want: "old-canceled"},
	} {
		t.Run(name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{DrainTimeout: time.Second}, func(r *rig.Node) {
				ids := endInAllWays(r)
				c.query.ID = ids[c.id]
				n, err := r.RedriveAll(r.Ctx, c.query)
				r.Must(err)
				var redriven []string
				time.Sleep(5 * time.Minute)
				for what, id := range ids {
					if what != "slow" && r.MustExecution(id).Status == chronos.StatusSucceeded {
						redriven = append(redriven, what)
					}
				}
				if slices.Sort(redriven); strings.Join(redriven, " ") != c.want || n != len(redriven) {
					t.Errorf("%d are redriven: %q, want %s; the history is %q", n, redriven, c.want, r.LedgerText("job"))
				}
			})
		})
	}
}

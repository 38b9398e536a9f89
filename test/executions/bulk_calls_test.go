package executions

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

func idsOfQuery(r *rig.Node, q chronos.Query) (ids []string) {
	r.T.Helper()
	for x, err := range r.Executions(r.Ctx, q) {
		r.Must(err)
		ids = append(ids, x.ID)
	}
	return ids
}

func wantChanged(r *rig.Node, want int) func(int, error) {
	return func(n int, err error) {
		r.T.Helper()
		if n != want || err != nil {
			r.T.Errorf("%d executions were changed (%v), want %d", n, err, want)
		}
	}
}

func TestBulkCallsRefuseQueryForAll(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		for _, q := range []chronos.Query{{}, {Limit: 5}, {Status: []chronos.Status{}}, {Origin: "nowhere"}} {
			_, cancelErr := r.CancelAll(r.Ctx, q)
			_, redriveErr := r.RedriveAll(r.Ctx, q)
			if !errors.Is(cancelErr, chronos.ErrInvalid) || !errors.Is(redriveErr, chronos.ErrInvalid) {
				r.T.Errorf("%+v: %v and %v", q, cancelErr, redriveErr)
			}
		}
	})
}

// A reminder is due when it is booked, so only its end shows that it has failed recently.
func TestRecentFailuresIncludeOldReminder(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("mail", func(context.Context, chronos.Execution) error { return errors.New("down") })
		r.MustPut(chronos.Job{ID: "reminder", Handler: "mail"})
		r.Start()
		r.MustTrigger("reminder", chronos.TriggerRequest{})
		late := r.MustTrigger("reminder", chronos.TriggerRequest{At: time.Now().Add(3 * time.Hour), Key: "k", Payload: []byte("pay")})
		time.Sleep(3*time.Hour + time.Minute)
		recent := chronos.Query{Status: []chronos.Status{chronos.StatusFailed}, EndedFrom: time.Now().Add(-time.Hour)}
		for _, q := range []chronos.Query{recent, {Key: "k"}} {
			if got := idsOfQuery(r, q); !slices.Equal(got, []string{late.ID}) {
				r.T.Errorf("%+v: %v", q, got)
			}
		}
		if payload, err := r.Payload(r.Ctx, late.ID); string(payload) != "pay" || err != nil {
			r.T.Errorf("its payload is %q (%v)", payload, err)
		}
		if _, err := r.Payload(r.Ctx, late.ID+"0"); !errors.Is(err, chronos.ErrNotFound) {
			r.T.Errorf("the payload of no execution: %v", err)
		}
	})
}

func TestCancelAllOfPendingLeavesRunning(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("slow", func(ctx context.Context, _ chronos.Execution) error { <-ctx.Done(); return ctx.Err() })
		r.MustPut(chronos.Job{ID: "import", Handler: "slow"})
		r.Start()
		for i := range 10 {
			r.MustTrigger("import", chronos.TriggerRequest{Group: []string{"ann", "bob"}[i%2]})
			time.Sleep(time.Second)
		}
		pending := []chronos.Status{chronos.StatusPending}
		wantChanged(r, 1)(r.CancelAll(r.Ctx, chronos.Query{Group: "ann", Status: pending, Limit: 1}))
		wantChanged(r, 3)(r.CancelAll(r.Ctx, chronos.Query{Group: "ann", Status: pending}))
		wantChanged(r, 0)(r.CancelAll(r.Ctx, chronos.Query{Status: []chronos.Status{chronos.StatusCanceled}}))
		wantChanged(r, 5)(r.CancelAll(r.Ctx, chronos.Query{Group: "bob"}))
		time.Sleep(time.Second)
		left := idsOfQuery(r, chronos.Query{Status: []chronos.Status{chronos.StatusPending, chronos.StatusRunning}})
		if len(left) != 1 || r.MustExecution(left[0]).Group != "ann" || r.MustExecution(left[0]).Status != chronos.StatusRunning {
			r.T.Errorf("%v are left", left)
		}
	})
}

// RedriveAll repeats each item once and in order, although all fail again, and although the job allows no overlap.
func TestRedriveAllEndsAndKeepsOrder(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		req   chronos.TriggerRequest
		items int
	}{"skip": {chronos.TriggerRequest{}, 10}, "group": {chronos.TriggerRequest{Group: "ann"}, 10}, "several steps": {chronos.TriggerRequest{}, 1_010}} {
		t.Run(name, func(t *testing.T) {
			if tc.items > 1_000 {
				testlong.SkipUnlessAsked(t)
			}
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				var mu sync.Mutex
				var calls, want []string
				r.MustHandleAs("mail", func(_ context.Context, x chronos.Execution) error {
					mu.Lock()
					defer mu.Unlock()
					calls = append(calls, string(x.Payload))
					return errors.New("down")
				})
				r.MustPut(chronos.Job{ID: "send", Handler: "mail"})
				r.Start()
				for i := range tc.items {
					tc.req.Payload = fmt.Append(nil, i)
					r.MustTrigger("send", tc.req)
					want = append(want, fmt.Sprint(i))
					time.Sleep(20 * time.Millisecond)
				}
				wantChanged(r, tc.items)(r.RedriveAll(r.Ctx, chronos.Query{Status: []chronos.Status{chronos.StatusFailed}}))
				time.Sleep(time.Minute)
				mu.Lock()
				defer mu.Unlock()
				if !slices.Equal(calls, slices.Concat(want, want)) {
					same := 0
					for same < len(calls) && calls[same] == want[same%len(want)] {
						same++
					}
					r.T.Errorf("%d calls, want each item twice; from call %d on: %.200s", len(calls), same, fmt.Sprint(calls[same:]))
				}
			})
		})
	}
}

// The numbers and lists of jobs agree with the state of each job.
func TestJobConditions(t *testing.T) {
	t.Parallel()
	withAndWithoutIndex(t, func(r *rig.Node) {
		r.MustHandleAs("bad", func(context.Context, chronos.Execution) error { return errors.New("down") })
		var jobs []chronos.Job
		for i := range 300 { // more than a page
			jobs = append(jobs, chronos.Job{ID: fmt.Sprintf("p/%03d", i), Handler: "absent", Labels: map[string]string{"pause": "yes"}})
		}
		jobs = append(jobs, chronos.Job{ID: "bad", Handler: "bad"}, chronos.Job{ID: "gone", Handler: "bad"},
			chronos.Job{ID: "late", Handler: "absent", SucceedWithin: time.Second})
		_, err := r.PutAll(r.Ctx, jobs)
		r.Must(err)
		for _, id := range []string{"bad", "gone", "late"} {
			r.MustTrigger(id, chronos.TriggerRequest{})
		}
		_, err = r.PauseAll(r.Ctx, chronos.Selector{"pause": "yes"}, "")
		time.Sleep(5 * time.Second)
		r.Must(errors.Join(err, r.Delete(r.Ctx, "gone"), r.Delete(r.Ctx, "p/007")))
		if got, err := r.CountJobs(r.Ctx); err != nil || got != (chronos.JobCounts{Total: 301, Failing: 1, Overdue: 1, Active: 1, Paused: 299}) {
			r.T.Errorf("%+v (%v)", got, err)
		}
		for condition, want := range map[chronos.JobCondition]string{
			chronos.JobFailing: "1 bad", chronos.JobOverdue: "1 late", chronos.JobActive: "1 late", chronos.JobPaused: "299 p/299",
		} {
			n, last := 0, ""
			for job, err := range r.JobsWith(r.Ctx, condition, "a") {
				r.Must(err)
				n, last = n+1, job.ID
			}
			if got := fmt.Sprint(n, " ", last); got != want {
				r.T.Errorf("%s: %s, want %s", condition, got, want)
			}
		}
	})
}

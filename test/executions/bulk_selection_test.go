package executions

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func wantStatus(r *rig.Node, want chronos.Status, all ...chronos.Execution) {
	r.T.Helper()
	for _, x := range all {
		if got := r.MustExecution(x.ID).Status; got != want {
			r.T.Errorf("%s is %s, want %s", x.ID, got, want)
		}
	}
}

// triggerAndSleep triggers a job, and lets a second pass.
func triggerAndSleep(r *rig.Node, job string, req chronos.TriggerRequest) chronos.Execution {
	defer time.Sleep(time.Second)
	return r.MustTrigger(job, req)
}

func TestLimitCountsOnlyWhatACallCanChange(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustHandleAs("slow", rig.Busy(time.Hour))
		r.MustPut(chronos.Job{ID: "fails"})
		r.MustPut(chronos.Job{ID: "busy", Handler: "slow", Schedule: chronos.Every(time.Minute)})
		r.Start()
		waiting := triggerAndSleep(r, "fails", chronos.TriggerRequest{At: rig.At("12:00:00")})
		failed := triggerAndSleep(r, "fails", chronos.TriggerRequest{})
		wantChanged(r, 1)(r.CancelAll(r.Ctx, chronos.Query{Job: "fails", Limit: 1}))
		wantStatus(r, chronos.StatusCanceled, waiting)

		r.AdvanceTo("00:03:30") // newer ones run, or are skipped due times
		wantChanged(r, 1)(r.RedriveAll(r.Ctx, chronos.Query{From: rig.Epoch, Limit: 1}))
		time.Sleep(time.Second)
		if x := r.MustExecution(failed.ID); x.Attempt != 2 {
			r.T.Errorf("the failed one has had %d attempts", x.Attempt)
		}
	})
}

func TestCancelAllOfWhatStartsMeanwhile(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Hour))
		r.MustHandleAs("fails", rig.Fail)
		r.MustPut(chronos.Job{ID: "job", Overlap: chronos.OverlapAllowAll})
		r.MustPut(chronos.Job{ID: "retries", Handler: "fails", Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Hour, NoJitter: true}})
		r.Start()
		slowly := onlyJobs(r.Ctx, func(string) (bool, error) { time.Sleep(time.Minute); return true, nil })
		pending := []chronos.Status{chronos.StatusPending}
		for key, c := range map[string]struct {
			statuses []chronos.Status
			changed  int
			want     chronos.Status
		}{
			"pending": {pending, 0, chronos.StatusRunning},
			"both":    {append(pending, chronos.StatusRunning), 1, chronos.StatusCanceled},
		} {
			x := r.MustTrigger("job", chronos.TriggerRequest{Key: key, At: time.Now().Add(10 * time.Second)})
			wantChanged(r, c.changed)(r.CancelAll(slowly, chronos.Query{Key: key, Status: c.statuses}))
			time.Sleep(time.Second)
			wantStatus(r, c.want, x)
		}
		retrying := triggerAndSleep(r, "retries", chronos.TriggerRequest{})
		wantChanged(r, 1)(r.CancelAll(r.Ctx, chronos.Query{Job: "retries", Status: pending}))
		wantStatus(r, chronos.StatusCanceled, retrying)
	})
}

// A job that has left the code may have lost its handler, too.
func TestRedriveAllShowsARetiredJobThatCannotRun(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.Start()
		declare := func(id string) {
			_, err := r.Declare(r.Ctx, "app", []chronos.Job{{ID: id, Handler: "gone"}})
			r.Must(err)
		}
		declare("old")
		r.Must(r.Cancel(r.Ctx, r.MustTrigger("old", chronos.TriggerRequest{Payload: []byte("work"), At: rig.At("00:00:01")}).ID))
		declare("new")
		time.Sleep(time.Minute)
		wantChanged(r, 1)(r.RedriveAll(r.Ctx, chronos.Query{Status: []chronos.Status{chronos.StatusCanceled}}))
		time.Sleep(5 * time.Minute)
		if trouble := r.Status().Trouble; trouble["old"] == "" {
			r.T.Errorf("the status has %v", trouble)
		}
	})
}

// The HTTP API keeps a caller to their own jobs in this way.
func TestCallsSelectOnlyAllowedJobs(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.Start()
		var all []chronos.Execution
		for _, job := range []string{"mine", "mine", "other"} {
			r.MustPut(chronos.Job{ID: job})
			all = append(all, triggerAndSleep(r, job, chronos.TriggerRequest{}))
		}
		r.StopRun()
		only := func(otherwise error, job string) context.Context {
			return onlyJobs(r.Ctx, func(asked string) (bool, error) {
				if asked == job {
					return true, nil
				}
				return false, otherwise
			})
		}
		failed, newest := chronos.Query{Stage: chronos.StageFailed}, chronos.Query{Stage: chronos.StageFailed, Limit: 1}
		wantChanged(r, 2)(r.CountExecutions(only(nil, "mine"), failed))
		wantChanged(r, 1)(r.CountExecutions(only(nil, "mine"), newest))
		if groups, err := r.ErrorGroups(only(nil, "mine"), failed); err != nil || len(groups) != 1 || groups[0].Count != 2 {
			r.T.Errorf("groups %+v (%v)", groups, err)
		}

		refusal := errors.New("not yours")
		_, err := r.RedriveAll(only(refusal, "other"), failed)
		rig.WantError(r.T, err, refusal)
		wantStatus(r, chronos.StatusFailed, all...)

		wantChanged(r, 1)(r.RedriveAll(only(nil, "mine"), newest))
		wantStatus(r, chronos.StatusFailed, all[0], all[2])

		r.MustPut(chronos.Job{ID: "waits"})
		r.MustTrigger("waits", chronos.TriggerRequest{Key: "k"})
		wantChanged(r, 0)(r.RedriveAll(only(refusal, "mine"), chronos.Query{Key: "k"})) // it asks only about jobs with something to redrive
	})
}

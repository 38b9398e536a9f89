package executions

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// wantRounds checks the durations of the attempts of the only execution of "job". A "!" marks LastAttempt.
func wantRounds(r *rig.Node, want string) {
	r.T.Helper()
	time.Sleep(5 * time.Minute)
	x := r.Ledger("job")[0]
	var got []string
	for i, call := range r.Calls() {
		got = append(got, x.Attempts[i].Ended.Sub(x.Attempts[i].Started).String())
		if call.LastAttempt {
			got[i] += "!"
		}
		if call.MaxAttempts != x.MaxAttempts || call.Timeout != x.Timeout {
			r.T.Errorf("the handler sees the limits %d and %v, and a read %d and %v", call.MaxAttempts, call.Timeout, x.MaxAttempts, x.Timeout)
		}
	}
	rig.WantSame(r.T, "attempts", got, strings.Fields(want))
}

func TestItemHasItsOwnLimits(t *testing.T) {
	t.Parallel()
	type requests = []chronos.TriggerRequest
	soon := rig.At("00:01:00")
	for name, c := range map[string]struct {
		job      chronos.Job
		requests requests
		want     string
	}{
		"the job's":  {requests: requests{{}}, want: "5s 5s!"},
		"lower":      {requests: requests{{MaxAttempts: 1, Timeout: time.Second}}, want: "1s!"},
		"higher":     {requests: requests{{MaxAttempts: 3, Timeout: 9 * time.Second}}, want: "9s 9s 9s!"},
		"MaxElapsed": {chronos.Job{Retry: chronos.Retry{MaxElapsed: 7 * time.Second, NoJitter: true}}, requests{{MaxAttempts: 9}}, "5s 5s!"},
		"every node": {chronos.Job{Placement: chronos.Placement{EveryNode: true}}, requests{{At: soon, MaxAttempts: 1, Timeout: time.Second}}, "1s!"},
		"replaced": {want: "5s 5s 5s!", requests: requests{
			{Group: "g", At: soon, MaxAttempts: 1, Timeout: time.Second}, {Group: "g", Replace: true, MaxAttempts: 3},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(time.Hour))
				c.job.Timeout, c.job.Retry.MaxAttempts = 5*time.Second, 2
				r.MustPut(c.job)
				r.Start()
				r.Must(errOf(r.TriggerAll(r.Ctx, "job", c.requests)))
				wantRounds(r, c.want)
				r.Must(errOf(r.Redrive(r.Ctx, r.Ledger("job")[0].ID)))
				wantRounds(r, c.want+" "+c.want)
			})
		})
	}
}

func TestOwnLimitsOutlastAPauseARestoreAndAnEdit(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Parallel: 1})
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.MustTrigger("job", chronos.TriggerRequest{MaxAttempts: 2, Timeout: time.Second})
		var backup bytes.Buffer
		r.Must(r.Backup(r.Ctx, &backup))
		r.StopFor(time.Minute)
		r.Must(r.RestoreWith(r.Ctx, &backup, chronos.RestoreOptions{CarryOn: true}))
		r.MustPut(chronos.Job{Timeout: time.Minute, Retry: chronos.Retry{MaxAttempts: 9}})
		r.MustHandle(rig.Busy(time.Hour))
		r.Start()
		r.Must(r.Resume(r.Ctx, "job"))
		wantRounds(r, "1s 1s!")
	})
}

func TestOwnTimeoutAnnouncesALongAttempt(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	for timeout, want := range map[time.Duration]int{0: 1, 9 * time.Hour: 0} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			r.MustHandle(rig.Busy(5 * time.Hour))
			r.MustPut(chronos.Job{})
			r.Start()
			r.MustTrigger("job", chronos.TriggerRequest{Timeout: timeout})
			r.AdvanceTo("03:00:00")
			if n := countFindings(r.T, r.Scheduler); n != want {
				r.T.Errorf("with a timeout of %v, there are %d findings, want %d", timeout, n, want)
			}
		})
	}
}

func TestOwnLimitsAreChecked(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Expires: time.Millisecond})
		r.MustTrigger("job", chronos.TriggerRequest{MaxAttempts: 10_000})
		for _, n := range []int{-1, 10_001} {
			rig.WantField(r.T, errOf(r.Trigger(r.Ctx, "job", chronos.TriggerRequest{MaxAttempts: n})), "TriggerRequest.MaxAttempts")
		}
		for _, d := range []time.Duration{-1, 1 << 62} {
			rig.WantField(r.T, errOf(r.Trigger(r.Ctx, "job", chronos.TriggerRequest{Timeout: d})), "TriggerRequest.Timeout")
		}
		for _, d := range []time.Duration{-1, 300, 1 << 62} {
			rig.WantField(r.T, errOf(r.Put(r.Ctx, chronos.Job{ID: "job", Handler: "h", Expires: d})), "Job.Expires")
		}
	})
}

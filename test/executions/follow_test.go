package executions

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// reportParents is a handler whose output lists what it follows, and which takes a while.
func reportParents(takes time.Duration) chronos.Handler {
	return func(ctx context.Context, x chronos.Execution) error {
		parents, n := chronos.Parents(ctx), 0
		for range parents { // a handler may go through them more than once
			if n++; n == 2 {
				break
			}
		}
		text := fmt.Sprintf("%d:", x.Parents)
		for p, err := range parents {
			if err != nil {
				return err
			}
			text += fmt.Sprintf(" %s %s %s%s", p.Job, rig.ClockText(p.EndedAt), p.Status, p.Output)
		}
		chronos.SetOutput(ctx, []byte(text))
		return rig.Busy(takes)(ctx, x)
	}
}

// outputs lists the outputs of a job's executions, oldest first.
func outputs(r *rig.Node, job string) (out []string) {
	for _, x := range r.Ledger(job) {
		if x = r.MustExecution(x.ID); x.Origin != chronos.OriginFollow {
			r.T.Errorf("%s has origin %s", x.ID, x.Origin)
		}
		out = append(out, string(x.Output))
	}
	return out
}

func TestFollow(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			chronos.SetOutput(ctx, []byte("!"))
			return nil
		})
		r.MustHandleAs("report", reportParents(24*time.Minute))
		r.MustPut(chronos.Job{ID: "load", Schedule: chronos.Every(10 * time.Minute)})
		r.MustPut(chronos.Job{ID: "report", Handler: "report", Follow: chronos.Follow{Job: "load"}})
		r.Start()
		r.AdvanceTo("00:36:00")
		if st := r.MustGet("report").State; st.Unfinished != 1 || st.Buffered != 0 {
			t.Errorf("%+v", st)
		}
		r.AdvanceTo("00:59:00")
		rig.WantSame(t, "outputs", outputs(r, "report"), []string{
			"1: load 00:10:00 succeeded!",
			"2: load 00:20:00 succeeded! load 00:30:00 succeeded!",
			"", // it has not ended
		})
		if n := r.Ledger("report")[2].Parents; n != 2 {
			t.Errorf("the third follows %d", n)
		}
	})
}

// TestFollowEach: the job runs once for each, in order, however long it takes.
func TestFollowEach(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustHandleAs("report", reportParents(7*time.Minute))
		r.MustPut(chronos.Job{ID: "load", Schedule: chronos.Every(5 * time.Minute), MaxRuns: 3})
		r.MustPut(chronos.Job{ID: "report", Handler: "report", Follow: chronos.Follow{Job: "load", Each: true}})
		r.Start()
		r.AdvanceTo("00:16:00")
		if st := r.MustGet("report").State; st.Unfinished != 1 || st.Buffered != 1 {
			t.Errorf("%+v", st)
		}
		r.AdvanceTo("01:00:00")
		rig.WantSame(t, "outputs", outputs(r, "report"), []string{
			"1: load 00:05:00 succeeded", "1: load 00:10:00 succeeded", "1: load 00:15:00 succeeded",
		})
	})
}

// TestFollowFailures: a webhook without a payload sends what it follows, of all jobs with a label.
// Retries are not ends, nor is what never ran.
func TestFollowFailures(t *testing.T) {
	rig.WithReceiver(t, chronos.Options{}, rig.AnswerWith(500, 200), func(r *rig.Node, rc *rig.Receiver) {
		r.MustHandle(rig.Fail)
		r.MustHandleAs("ok", rig.Succeed)
		team := map[string]string{"team": "payments", "tier": "1"}
		r.MustPut(chronos.Job{ID: "a", Labels: team, Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Minute, NoJitter: true}})
		r.MustPut(chronos.Job{ID: "b", Labels: team, Handler: "ok"})
		r.MustPut(chronos.Job{ID: "c"})
		r.MustPut(chronos.Job{
			ID: "alert", Labels: team, Webhook: &chronos.Webhook{URL: "http://receiver"}, Retry: chronos.Retry{MaxAttempts: 3, NoJitter: true},
			Follow: chronos.Follow{Labels: map[string]string{"team": "payments"}, On: chronos.FollowFailure},
		})
		r.Start()
		a := r.MustTrigger("a", chronos.TriggerRequest{})
		for _, job := range []string{"b", "c"} {
			r.MustTrigger(job, chronos.TriggerRequest{})
		}
		r.AdvanceTo("00:00:30")
		if rc.Starts() != "" {
			t.Errorf("requests at %s", rc.Starts())
		}
		r.AdvanceTo("00:02:00")
		if rc.Starts() != "00:01:00 00:01:01" { // the first answer was 500
			t.Errorf("requests at %s", rc.Starts())
		}
		var body struct {
			Total   int
			Parents []struct{ ID, Job, Status, Error string }
		}
		for _, text := range rc.Body {
			if err := json.Unmarshal([]byte(text), &body); err != nil || body.Total != 1 || len(body.Parents) != 1 ||
				body.Parents[0].ID != a.ID || body.Parents[0].Error != "boom" || body.Parents[0].Status != "failed" {
				t.Errorf("%v: %s", err, text)
			}
		}
	})
}

// TestFollowOverRestarts: each end has its execution, also if the process dies right after the end,
// and an interrupted execution follows the same ones when it is repeated.
func TestFollowOverRestarts(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustHandleAs("report", reportParents(time.Hour))
		r.MustPut(chronos.Job{ID: "load"})
		r.MustPut(chronos.Job{ID: "report", Handler: "report", Follow: chronos.Follow{Job: "load"}})
		r.Start()
		for range 3 {
			x := r.MustTrigger("load", chronos.TriggerRequest{})
			if _, err := r.Wait(r.Ctx, x.ID); err != nil {
				t.Fatal(err)
			}
		}
		r = r.Crash()
		r.MustHandle(rig.Succeed)
		r.MustHandleAs("report", reportParents(time.Minute))
		r.Start()
		r.AdvanceTo("00:10:00")
		rig.WantSame(t, "outputs", outputs(r, "report"), []string{
			"1: load 00:00:00 succeeded",
			"2: load 00:00:00 succeeded load 00:00:00 succeeded",
		})
		if x := r.Ledger("report")[0]; x.Attempt != 2 {
			t.Errorf("the first had %d attempts", x.Attempt)
		}
		r.Stop()
	})
}

// TestFollowPaused: what ends during a pause is counted in one record, and does not run later.
func TestFollowPaused(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{ID: "load", Schedule: chronos.Every(time.Minute)})
		r.MustPut(chronos.Job{Follow: chronos.Follow{Job: "load", On: chronos.FollowAny}})
		r.Start()
		r.Must(r.Pause(r.Ctx, "job", ""))
		r.AdvanceTo("00:03:30")
		r.Must(r.Resume(r.Ctx, "job"))
		r.AdvanceTo("00:04:30")
		r.WantLedger("follow 00:01:00 succeeded", "follow 00:04:00 succeeded")
		if x := r.Ledger("job")[0]; x.Parents != 3 {
			t.Errorf("%d ends during the pause", x.Parents)
		}
	})
}

func TestFollowRefused(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		follow := func(id, other string) chronos.Job {
			return chronos.Job{ID: id, Handler: "h", Follow: chronos.Follow{Job: other}}
		}
		labels := map[string]string{"a": "b"}
		for field, job := range map[string]chronos.Job{
			"Job.Follow.On":     {Follow: chronos.Follow{Job: "x", On: "sometimes"}},
			"Job.Follow.Job":    follow("job", "job"),
			"Job.Follow":        {Follow: chronos.Follow{Job: "x"}, Placement: chronos.Placement{EveryNode: true}},
			"Job.Follow.Labels": {Follow: chronos.Follow{Labels: map[string]string{"": "b"}}},
		} {
			job.ID, job.Handler = "job", "h"
			_, err := r.Put(r.Ctx, job)
			rig.WantField(t, err, field)
		}
		for _, f := range []chronos.Follow{{On: chronos.FollowAny}, {Job: "x", Labels: labels}} {
			_, err := r.Put(r.Ctx, chronos.Job{ID: "job", Handler: "h", Follow: f})
			rig.WantField(t, err, "Job.Follow.Job")
		}

		r.MustPut(follow("b", "a"))
		r.MustPut(follow("c", "b"))
		_, err := r.Put(r.Ctx, follow("a", "c"))
		rig.WantField(t, err, "Job.Follow.Job")
		_, _, err = r.Check(r.Ctx, follow("a", "c"))
		rig.WantField(t, err, "Job.Follow.Job")
		circle := []chronos.Job{follow("x", "y"), follow("y", "z"), follow("z", "x")}
		_, err = r.PutAll(r.Ctx, circle)
		rig.WantField(t, err, "Job.Follow.Job")
		_, err = r.Declare(r.Ctx, "owner", circle)
		var all *chronos.DeclareError
		if !errors.As(err, &all) || len(all.Jobs) != 3 {
			t.Errorf("Declare: %v", err)
		}
		// What the list replaces does not count.
		_, err = r.PutAll(r.Ctx, []chronos.Job{follow("a", "c"), follow("b", "")})
		r.Must(err)
	})
}

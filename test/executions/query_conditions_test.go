package executions

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// withOneOfEach runs a test on a job that has an execution for each condition of a Query. Its note says which.
func withOneOfEach(t *testing.T, test func(r *rig.Node)) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			switch x.Note {
			case "running":
				<-ctx.Done()
			case "sleeping":
				return chronos.Sleep(ctx, "nap", 5*time.Minute)
			case "retrying":
				return rig.ErrBoom
			case "kept":
				_, _ = chronos.Step(ctx, "pay", func(context.Context) (int, error) { return 0, chronos.Permanent(errors.New("declined")) })
				_, _ = chronos.Step(ctx, "apologize", func(context.Context) (int, error) { return 0, nil })
			}
			return chronos.Permanent(rig.ErrBoom)
		})
		r.Start()
		r.MustPut(chronos.Job{ID: "job", Handler: "h", Parallel: 9, Expires: 10 * time.Minute, Retry: chronos.Retry{MaxAttempts: 2, Initial: 5 * time.Minute, NoJitter: true}})
		add := func(note string, req chronos.TriggerRequest) string {
			req.Note = note
			defer time.Sleep(time.Second)
			return r.MustTrigger("job", req).ID
		}
		add("expired", chronos.TriggerRequest{})
		time.Sleep(11 * time.Minute)
		_, err := r.DismissAll(r.Ctx, chronos.Query{ID: add("dismissed", chronos.TriggerRequest{})})
		r.Must(err)
		_, err = r.Redrive(r.Ctx, add("kept", chronos.TriggerRequest{}))
		r.Must(err)
		add("replaced", chronos.TriggerRequest{Group: "edited"})
		add("booked", chronos.TriggerRequest{Group: "edited", Replace: true, At: time.Now().Add(time.Hour)})
		add("sleeping", chronos.TriggerRequest{})
		add("retrying", chronos.TriggerRequest{})
		add("running", chronos.TriggerRequest{Group: "busy"})
		add("due", chronos.TriggerRequest{Group: "busy"})
		test(r)
	})
}

func sortedNotes(r *rig.Node, q chronos.Query) string {
	var notes []string
	for x, err := range r.Executions(r.Ctx, q) {
		r.Must(err)
		notes = append(notes, x.Note)
	}
	slices.Sort(notes)
	return strings.Join(notes, " ")
}

func TestConditionsOfAQuery(t *testing.T) {
	t.Parallel()
	withOneOfEach(t, func(r *rig.Node) {
		const failed = chronos.StageFailed
		for _, c := range []struct {
			q    chronos.Query
			want string
		}{
			{chronos.Query{Stage: failed}, "dismissed expired kept replaced"},
			{chronos.Query{Dismissed: new(true)}, "dismissed"},
			{chronos.Query{Stage: failed, Dismissed: new(false)}, "expired kept replaced"},
			{chronos.Query{Replaced: new(true)}, "replaced"},
			{chronos.Query{Stage: failed, Replaced: new(false)}, "dismissed expired kept"},
			{chronos.Query{Expired: new(true)}, "expired"},
			{chronos.Query{Stage: failed, Expired: new(false)}, "dismissed kept replaced"},
			{chronos.Query{KeptSteps: true}, "kept"},
			{chronos.Query{Owed: true}, "expired kept"},
			{chronos.Query{AwaitsRetry: true}, "retrying"},
			{chronos.Query{Phase: chronos.PhaseDue}, "due"},
			{chronos.Query{Phase: chronos.PhaseBooked}, "booked"},
			{chronos.Query{Phase: chronos.PhaseSleeping}, "sleeping"},
			{chronos.Query{Phase: chronos.PhaseRetrying}, "retrying"},
			{chronos.Query{Phase: chronos.PhaseRunning}, "running"},
			{chronos.Query{Phase: chronos.PhaseRunning, Stage: failed}, ""},
		} {
			n, err := r.CountExecutions(r.Ctx, c.q)
			if got := sortedNotes(r, c.q); got != c.want || n != len(strings.Fields(c.want)) || err != nil {
				t.Errorf("%+v lists %q and counts %d (%v), want %q", c.q, got, n, err, c.want)
			}
		}
		for _, q := range []chronos.Query{{KeptSteps: true}, {Phase: chronos.PhaseRetrying}, {Stage: chronos.StageRetrying}} {
			if groups, err := r.ErrorGroups(r.Ctx, q); err != nil || len(groups) != 1 || groups[0].Count != 1 {
				t.Errorf("%+v has the errors %+v: %v", q, groups, err)
			}
		}
	})
}

func TestBulkCallsObeyTheConditions(t *testing.T) {
	t.Parallel()
	withOneOfEach(t, func(r *rig.Node) {
		for _, c := range []struct {
			name string
			call func(context.Context, chronos.Query) (int, error)
			q    chronos.Query
			want int
		}{
			{"RetryNow", r.RetryNow, chronos.Query{Phase: chronos.PhaseDue}, 0},
			{"CancelAll", r.CancelAll, chronos.Query{Phase: chronos.PhaseBooked}, 1},
			{"RedriveAll", r.RedriveAll, chronos.Query{Stage: chronos.StageFailed, Dismissed: new(true)}, 1},
			{"DismissAll", r.DismissAll, chronos.Query{Job: "job", Expired: new(true)}, 1},
		} {
			if _, err := c.call(r.Ctx, chronos.Query{Dismissed: new(false), Wanted: true}); !errors.Is(err, chronos.ErrInvalid) {
				t.Errorf("%s with nothing but refinements: %v", c.name, err)
			}
			if _, err := c.call(r.Ctx, chronos.Query{Phase: "late"}); !errors.Is(err, chronos.ErrInvalid) {
				t.Errorf("%s with an unknown phase: %v", c.name, err)
			}
			if n, err := c.call(r.Ctx, c.q); n != c.want || err != nil {
				t.Errorf("%s has changed %d, want %d: %v", c.name, n, c.want, err)
			}
		}
	})
}

func TestWantedLeavesOutWhatWasSkippedOnPurpose(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Cron("0 * * * *")})
		r.Start()
		r.Must(r.SkipRun(r.Ctx, "job", rig.At("01:00:00")))
		time.Sleep(150 * time.Minute)
		all, err := r.CountExecutions(r.Ctx, chronos.Query{Job: "job", To: time.Now()})
		r.Must(err)
		if wanted, err := r.CountExecutions(r.Ctx, chronos.Query{Job: "job", To: time.Now(), Wanted: true}); wanted != all-1 || err != nil {
			t.Errorf("%d of %d records are wanted: %v", wanted, all, err)
		}
	})
}

func TestSelectionOfAFindingEndsIt(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(_ context.Context, x chronos.Execution) error {
			if x.Note == "bad" {
				return rig.ErrBoom
			}
			return nil
		})
		r.MustPut(chronos.Job{ID: "job", Handler: "h", Parallel: 2})
		r.Start()
		for _, note := range append([]string{"bad", "bad"}, make([]string, 50)...) {
			r.MustTrigger("job", chronos.TriggerRequest{Note: note})
		}
		time.Sleep(time.Minute)
		found, err := r.Findings(r.Ctx)
		if err != nil || len(found) != 1 || !found[0].OnList || found[0].Selection == nil {
			r.T.Fatalf("got %+v: %v", found, err)
		}
		if got := sortedNotes(r, *found[0].Selection); got != "bad bad" {
			t.Errorf("the selection has %q", got)
		}
		_, err = r.DismissAll(r.Ctx, *found[0].Selection)
		r.Must(err)
		if left, err := r.Findings(r.Ctx); len(left) > 0 || err != nil {
			t.Errorf("%+v is left: %v", left, err)
		}
	})
}

func TestFailedStepHasItsError(t *testing.T) {
	t.Parallel()
	withOneOfEach(t, func(r *rig.Node) {
		for x, err := range r.Executions(r.Ctx, chronos.Query{KeptSteps: true}) {
			r.Must(err)
			if steps, err := r.Steps(r.Ctx, x.ID); err != nil || len(steps) != 2 || steps[0].Error != `step "pay": declined` {
				t.Errorf("got %+v: %v", steps, err)
			}
			return
		}
		t.Error("no execution has kept its steps")
	})
}

// The command and the dashboard set both when they dismiss what a finding counts. No redrive can run such work.
func TestOwedWorkIsSelectedEvenIfItIsNotWanted(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		for id, other := range map[string]string{"c": "d", "d": "c"} {
			r.MustPut(chronos.Job{ID: id, Labels: map[string]string{"is": id}, Follow: chronos.Follow{Labels: map[string]string{"is": other}}})
		}
		r.Start()
		r.MustTrigger("c", chronos.TriggerRequest{})
		time.Sleep(time.Minute)
		wantCount(r, 0)(r.CountExecutions(r.Ctx, chronos.Query{NeverRan: true, Wanted: true}))
		wantCount(r, 1)(r.DismissAll(r.Ctx, chronos.Query{NeverRan: true, Owed: true, Wanted: true}))
	})
}

func TestSelectionOfAFindingHasOnlyWhatItCounts(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{Parallel: 2})
		r.Start()
		add := func(req chronos.TriggerRequest) string {
			req.Payload = []byte("x")
			defer time.Sleep(time.Second)
			return r.MustTrigger("job", req).ID
		}
		add(chronos.TriggerRequest{})
		add(chronos.TriggerRequest{})
		wantCount(r, 1)(r.DismissAll(r.Ctx, chronos.Query{ID: add(chronos.TriggerRequest{})}))
		add(chronos.TriggerRequest{Group: "edited"})
		add(chronos.TriggerRequest{Group: "edited", Replace: true, At: time.Now().Add(time.Hour)})
		time.Sleep(10 * time.Minute)
		found, err := r.Findings(r.Ctx)
		if err != nil || len(found) != 1 || found[0].Selection == nil {
			r.T.Fatalf("%+v, %v", found, err)
		}
		wantCount(r, 2)(r.CountExecutions(r.Ctx, *found[0].Selection))
		wantCount(r, 2)(r.RedriveAll(r.Ctx, *found[0].Selection))
	})
}

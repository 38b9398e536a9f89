package executions

import (
	"context"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// wantSameExecution compares all fields of two executions, apart from some.
func wantSameExecution(t *testing.T, who string, got, want chronos.Execution, except ...string) {
	t.Helper()
	for field, value := range reflect.ValueOf(got).Fields() {
		wanted := reflect.ValueOf(want).FieldByName(field.Name)
		if !slices.Contains(except, field.Name) && !reflect.DeepEqual(value.Interface(), wanted.Interface()) {
			t.Errorf("in attempt %d of %s, %s gets the %s %v, want %v", want.Attempt, want.ID, who, field.Name, value, wanted)
		}
	}
}

// Each function of a program gets what a read returns at that time, unless the comment of the field says otherwise.
func TestFunctionsGetAllFieldsOfAnExecution(t *testing.T) {
	t.Parallel()
	const attempts = 12 // more than a record lists
	labels := map[string]string{"team": "mail"}
	var called chronos.Execution
	var failed, actedOn []chronos.Execution
	opts := chronos.Options{
		DrainTimeout: time.Millisecond, MaxOutput: 4,
		Around: []chronos.Around{func(ctx context.Context, c chronos.Call) (context.Context, func(chronos.Attempt)) {
			called = c.Execution
			return ctx, nil
		}},
		OnFailure: func(x chronos.Execution, _ chronos.Attempt) { failed = append(failed, x) },
	}
	rig.InMemory(t, opts, func(r *rig.Node) {
		job := chronos.Job{ID: "job", Labels: labels, Retry: chronos.Retry{MaxAttempts: attempts, Initial: time.Second, Max: time.Second}}
		queue := chronos.Define(r.Scheduler, job, func(ctx context.Context, x chronos.Execution, _ string) error {
			wantSameExecution(t, "Around", called, x, "Payload")
			wantSameExecution(t, "the handler", x, r.MustExecution(x.ID), "Payload", "Labels", "LastAttempt", "Attempts", "Elided", "Error", "RedrivenBy")
			chronos.Progress(ctx, int64(x.Attempt), 100)
			chronos.SetOutput(ctx, []byte("too long"))
			if err := rig.Busy(time.Second)(ctx, x); err != nil {
				return err
			}
			if x.LastAttempt {
				r.Must(chronos.Checkpoint(ctx, []byte("saved")))
			}
			return rig.ErrBoom
		})
		queue.AfterFailure(func(_ context.Context, x chronos.Execution, _ string) error {
			actedOn = append(actedOn, x)
			return nil
		})
		r.Start()
		request := chronos.TriggerRequest{At: time.Now().Add(time.Second), Key: "key", Group: "group", Note: "note", Timeout: time.Hour}
		item, err := queue.Trigger(chronos.WithActor(r.Ctx, "ann"), "payload", request)
		r.Must(err)
		time.Sleep(1500 * time.Millisecond)
		r.StopRun() // the next attempt gets the output of the interrupted one
		r.Start()
		for round := range 2 {
			time.Sleep(time.Minute)
			if len(failed) != round+1 || len(actedOn) != round+1 {
				t.Fatalf("%d calls of OnFailure, and %d of AfterFailure", len(failed), len(actedOn))
			}
			record := r.MustExecution(item.ID)
			record.Labels = r.MustGet("job").Labels
			wantSameExecution(t, "OnFailure", failed[round], record, "LastAttempt", "Progress")
			wantSameExecution(t, "AfterFailure", actedOn[round], record, "Payload")
			if got := failed[round].Progress; got.Done != record.Progress.Done || got.At.IsZero() {
				t.Errorf("OnFailure gets the progress %v, want %v", got, record.Progress)
			}
			_, err = r.Redrive(chronos.WithActor(r.Ctx, "bob"), item.ID)
			r.Must(err)
		}
	})
}

package operation

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// logged is InMemory with a logbook.
func logged(t *testing.T, opts chronos.Options, test func(r *rig.Node, j *logbook)) {
	t.Helper()
	j := &logbook{}
	opts.Logger = j.logger("local")
	rig.InMemory(t, opts, func(r *rig.Node) { test(r, j) })
}

func TestLogOneLineForEachFailedExecution(t *testing.T) {
	logged(t, chronos.Options{StuckAfter: time.Second}, func(r *rig.Node, j *logbook) {
		r.MustHandle(rig.Fail)
		r.MustHandleAs("slow", func(ctx context.Context, _ chronos.Execution) error { <-ctx.Done(); return ctx.Err() })
		r.MustHandleAs("good", rig.Succeed)
		r.MustPut(chronos.Job{ID: "bad", Retry: chronos.Retry{MaxAttempts: 3, NoJitter: true}})
		r.MustPut(chronos.Job{ID: "late", Handler: "slow", Timeout: time.Second})
		r.MustPut(chronos.Job{ID: "fine", Handler: "good"})
		r.Start()
		for _, id := range []string{"bad", "late", "fine"} {
			r.MustTrigger(id, chronos.TriggerRequest{Key: "k"})
		}
		time.Sleep(time.Minute)
		id := func(job string) string { return r.Ledger(job)[0].ID }
		wantLines(t, j.about("bad")[1:], fmt.Sprintf("WARN execution failed attempts=3 error=boom execution=%s job=bad", id("bad")))
		wantLines(t, j.about("late")[1:], fmt.Sprintf("WARN execution timed out attempts=1 error=context deadline exceeded execution=%s job=late", id("late")))
		wantLines(t, j.about("fine")[1:])
	})
}

func TestLogOfAJobThatKeepsFailing(t *testing.T) {
	t.Parallel()
	logged(t, chronos.Options{}, func(r *rig.Node, j *logbook) {
		var bad atomic.Bool
		bad.Store(true)
		r.MustHandle(func(context.Context, chronos.Execution) error {
			if bad.Load() {
				return rig.ErrBoom
			}
			return nil
		})
		period := testlong.Size(10*time.Second, time.Second)
		runsPerHour := int64(time.Hour / period)
		r.MustPut(chronos.Job{Schedule: chronos.Every(period)})
		r.Start()
		time.Sleep(time.Hour + 500*time.Millisecond)
		bad.Store(false)
		time.Sleep(time.Hour)
		var want []string
		total := int64(0)
		for i, l := range j.about("job")[1:] {
			want = append(want, l.message)
			if count, ok := l.fields["count"].(int64); ok {
				total += count
			} else if i < 3 {
				total++
			}
		}
		rest := j.about("job succeeds again")
		if len(want) != 3+5+1 || want[2] != "chronos: execution failed" || want[3] != "chronos: job keeps failing" || len(rest) != 1 {
			t.Errorf("the log says %q", want)
		} else if failures := rest[0].fields["failures"]; failures != runsPerHour || total > runsPerHour || total < runsPerHour*5/6 {
			t.Errorf("it failed %v times, and %d times by the lines before", failures, total)
		}
	})
}

func TestLogHasAPanicWithItsStackOnce(t *testing.T) {
	logged(t, chronos.Options{}, func(r *rig.Node, j *logbook) {
		r.MustHandle(func(context.Context, chronos.Execution) error { panic("oh no") })
		r.MustPut(chronos.Job{Retry: chronos.Retry{MaxAttempts: 4, NoJitter: true}})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Minute)
		id := r.Ledger("job")[0].ID
		lines := j.about("job")[1:]
		wantLines(t, lines,
			fmt.Sprintf("WARN handler panicked; trying again attempt=1 error=panic: oh no execution=%s job=job", id),
			fmt.Sprintf("WARN execution failed attempts=4 error=panic: oh no execution=%s job=job", id))
		if stack, _ := lines[0].fields["stack"].(string); len(stack) < 100 || lines[1].fields["stack"] != nil {
			t.Errorf("stacks: %q, %v", stack, lines[1].fields["stack"])
		}
	})
}

func TestLogKeepsAnErrorAsOneValue(t *testing.T) {
	text := "first\nlevel=ERROR msg=\"forged\" \x1b[31mred\x1b[0m"
	logged(t, chronos.Options{}, func(r *rig.Node, j *logbook) {
		r.MustHandle(func(context.Context, chronos.Execution) error { return errors.New(text) })
		r.MustPut(chronos.Job{Payload: []byte("payload-secret")})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("payload-secret")})
		lines := j.about("execution failed")
		if len(lines) != 1 || lines[0].fields["error"] != text {
			t.Errorf("got %v", lines)
		}
	})
}

package operation

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// The field attempt has the attempt's number, and token the fencing token.
func TestLogNamesTheAttemptThatWasAbandoned(t *testing.T) {
	logged(t, chronos.Options{StuckAfter: time.Second}, func(r *rig.Node, j *logbook) {
		first := true
		r.MustHandle(func(context.Context, chronos.Execution) error {
			if first {
				first = false
				return rig.ErrBoom
			}
			time.Sleep(time.Minute)
			return errors.New("late")
		})
		r.MustPut(chronos.Job{Timeout: time.Second, Retry: chronos.Retry{MaxAttempts: 2}})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(10 * time.Second)
		x = r.MustExecution(x.ID)
		lines := j.about("handler did not return")
		if len(lines) != 1 || lines[0].fields["attempt"] != int64(2) || lines[0].fields["token"] != x.FencingToken {
			t.Errorf("the log says %v of attempt 2 with token %d", lines, x.FencingToken)
		}
		time.Sleep(time.Minute)
	})
}

// stalled is a log handler that hangs until it is let go.
type stalled struct {
	logbookPage
	free chan struct{}
}

func (s stalled) Handle(ctx context.Context, r slog.Record) error {
	<-s.free
	return s.logbookPage.Handle(ctx, r)
}

func TestSlowLogHandlerHoldsNothingUp(t *testing.T) {
	j := &logbook{}
	var free chan struct{}
	inside := func(o *chronos.Options) {
		free = make(chan struct{})
		o.Logger = slog.New(stalled{logbookPage{j, "local"}, free})
	}
	rig.InMemoryWith(t, chronos.Options{}, inside, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Second)})
		r.Start()
		time.Sleep(time.Minute + 500*time.Millisecond)
		if n := len(r.Calls()); n != 60 {
			t.Errorf("it was called %d times", n)
		}
		close(free)
		if lines := j.about("execution failed"); len(lines) != 3 {
			t.Errorf("the log says %v", lines)
		}
	})
}

package dispatch

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// statusError is made as those of gRPC are.
type statusError struct{ status }

type status struct{ code uint32 }

func (s statusError) Error() string       { return "rpc error" }
func (s statusError) GRPCStatus() *status { return &s.status }
func (s *status) Code() uint32            { return s.code }

type panicError struct{}

func (panicError) Error() string   { return "" }
func (panicError) Is(error) bool   { panic("x") }
func (panicError) GRPCStatus() int { return 1 }

// clientError is what an HTTP client returns whose request was cut off.
func clientError(t *testing.T) error {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, err = server.Client().Do(req)
	return err
}

// An attempt that fails because its program was asked to stop is handed back; what fails
// for a reason of its own while the node stops has failed.
func TestInterruptedAttemptIsHandedBack(t *testing.T) {
	shutdown := errors.New("the service is going down")
	for _, tc := range []struct {
		name string
		err  error
		want Outcome
	}{
		{"context", fmt.Errorf("query: %w", context.Canceled), HandedBack},
		{"cause", fmt.Errorf("query: %w", shutdown), HandedBack},
		{"says so itself", ErrDraining, HandedBack},
		{"HTTP client", clientError(t), HandedBack},
		{"gRPC client", fmt.Errorf("call: %w", errors.Join(errors.New("x"), statusError{status{1}})), HandedBack},
		{"gRPC status of a failure", statusError{status{5}}, Failed},
		{"failure", errors.New("no such table"), Failed},
		{"deadline of its own", context.DeadlineExceeded, Failed},
		{"permanent", Permanent(errors.New("no such customer")), Failed},
		{"permanent on purpose", Permanent(fmt.Errorf("half of it is done: %w", context.Canceled)), Failed},
		{"error that panics", panicError{}, Failed},
		{"success", nil, Succeeded},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, rec := start(t, Config{})
				program, stop := context.WithCancelCause(t.Context())
				d.ResumeUntil(program)
				mustHandle(t, d, "h", func(context.Context, *Attempt) error { <-program.Done(); return tc.err })
				d.Assign([]*Attempt{attempt("x", "h")})
				synctest.Wait()
				stop(shutdown)
				time.Sleep(100 * time.Millisecond) // the log hears first that this node takes nothing more
				if early := rec.all(); tc.want == HandedBack && len(early) > 0 {
					t.Errorf("handed back before the drain: %+v", early)
				}
				if err := d.Drain(t.Context()); err != nil {
					t.Error(err)
				}
				if r := rec.only(t); r.Outcome != tc.want || r.NotStarted {
					t.Errorf("%+v, want %v", r, tc.want)
				}
			})
		})
	}
}

// A handler may see the end of a context before the node does. Only where the node does
// not stop at all has it failed, at the time at which it returned.
func TestInterruptedBeforeTheNodeKnows(t *testing.T) {
	for _, stops := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			d, rec := start(t, Config{})
			program, stop := context.WithCancel(t.Context())
			defer stop()
			d.ResumeUntil(program)
			mustHandle(t, d, "h", func(context.Context, *Attempt) error { return context.Canceled })
			begin := time.Now()
			d.Assign([]*Attempt{attempt("x", "h")})
			time.Sleep(stopWait / 2)
			want := Failed
			if stops {
				want = HandedBack
				stop()
				if err := d.Drain(t.Context()); err != nil {
					t.Error(err)
				}
			}
			time.Sleep(stopWait)
			if r := rec.only(t); r.Outcome != want || !r.Ended.Equal(begin) {
				t.Errorf("stops: %v: %+v", stops, r)
			}
		})
	}
}

// A panic is a failure, whatever it is made of.
func TestPanicWhileTheNodeStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, rec := start(t, Config{})
		program, stop := context.WithCancel(t.Context())
		d.ResumeUntil(program)
		mustHandle(t, d, "h", func(context.Context, *Attempt) error { <-program.Done(); panic(program.Err()) })
		d.Assign([]*Attempt{attempt("x", "h")})
		synctest.Wait()
		stop()
		if err := d.Drain(t.Context()); err != nil {
			t.Error(err)
		}
		if r := rec.only(t); r.Outcome != Failed || r.Stack == "" {
			t.Errorf("%+v", r)
		}
	})
}

// What comes due when the node has been asked to stop does not begin: a handler that is
// not to be repeated would be lost at once.
func TestNothingBeginsWhenTheNodeStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, rec := start(t, Config{})
		program, stop := context.WithCancel(t.Context())
		d.ResumeUntil(program)
		mustHandle(t, d, "h", func(context.Context, *Attempt) error { t.Error("it began"); return nil })
		later := attempt("x", "h")
		later.StartAt = later.StartAt.Add(time.Second)
		d.Assign([]*Attempt{later})
		time.Sleep(999 * time.Millisecond)
		stop()
		time.Sleep(time.Second)
		if err := d.Drain(t.Context()); err != nil {
			t.Error(err)
		}
		if r := rec.only(t); r.Outcome != HandedBack || !r.NotStarted {
			t.Errorf("%+v", r)
		}
	})
}

// When the time to finish is over, a handler that says what is to follow is believed.
func TestVerdictAfterTheDrain(t *testing.T) {
	for _, tc := range []struct {
		err  error
		want Outcome
	}{
		{Permanent(errors.New("no such customer")), Failed},
		{RetryAfter(time.Hour, nil), Failed},
		{RetryAfter(time.Hour, errors.New("cut off")), HandedBack},
		{errors.New("cut off"), HandedBack},
	} {
		synctest.Test(t, func(t *testing.T) {
			d, rec := start(t, Config{})
			mustHandle(t, d, "h", func(ctx context.Context, _ *Attempt) error { <-ctx.Done(); return tc.err })
			d.Assign([]*Attempt{attempt("x", "h")})
			synctest.Wait()
			over, cancel := context.WithCancel(t.Context())
			cancel()
			if err := d.Drain(over); err != nil {
				t.Error(err)
			}
			if r := rec.only(t); r.Outcome != tc.want || r.Snooze != (tc.want == Failed && !r.Permanent) {
				t.Errorf("%v: %+v", tc.err, r)
			}
		})
	}
}

// A child process gets the signal when its parent does: from a terminal, and from systemd.
func TestSignaledChildProcess(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("there are no signals")
	}
	// A shell starts a background job with SIGINT ignored. Children inherit that, but not a handler.
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	defer signal.Stop(interrupts)
	ended := func(script string) error { return exec.Command("/bin/sh", "-c", script).Run() }
	var wg sync.WaitGroup
	for script, want := range map[string]bool{
		"kill -TERM $$": true, "kill -INT $$": true, "kill -KILL $$": true, "exit 143": true, "exit 130": true,
		"exit 1": false, "exit 0": false, "kill -SEGV $$": false,
	} {
		wg.Go(func() {
			if err := ended(script); isInterruption(t.Context(), err) != want {
				t.Errorf("%s: %v: want %v", script, err, want)
			}
		})
	}
	wg.Wait()
}

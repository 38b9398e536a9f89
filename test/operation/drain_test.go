package operation

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// What a drain does to attempts that finish, that obey, and that ignore it.
func TestDrain(t *testing.T) {
	for _, tc := range []struct {
		name    string
		job     chronos.Job
		handler chronos.Handler
		took    time.Duration // of the end of Run
		row     string        // right after it
		attempt int           // after the next Run
		stuck   bool
	}{
		{"finishes in time", chronos.Job{}, rig.Busy(15 * time.Second), 5 * time.Second, "00:01:00 succeeded", 1, false},
		{"is handed back without burning an attempt", chronos.Job{Retry: chronos.Retry{MaxAttempts: 1}}, rig.Busy(time.Hour), 10 * time.Second, "00:01:00 pending[room]", 2, false},
		{"at most once is lost", chronos.Job{Delivery: chronos.AtMostOnce}, rig.Busy(time.Hour), 10 * time.Second, "00:01:00 lost(shutdown)", 1, false},
		// Nobody else may have what still runs here.
		{"ignores it: named, and kept", chronos.Job{}, rig.IgnoreContext(10*time.Minute, nil), 15 * time.Second, "00:01:00 running", 1, true},
		{"done late, but done", chronos.Job{}, rig.IgnoreContext(22*time.Second, nil), 12 * time.Second, "00:01:00 succeeded", 1, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{DrainTimeout: 10 * time.Second, StuckAfter: 5 * time.Second}, func(r *rig.Node) {
				work := tc.handler
				r.MustHandle(func(ctx context.Context, x chronos.Execution) error { return work(ctx, x) })
				tc.job.Schedule = chronos.At(rig.At("00:01:00"))
				r.MustPut(tc.job)
				r.Start()
				r.AdvanceTo("00:01:10")
				begin := time.Now()
				err := r.EndRun()
				if took := time.Since(begin); took != tc.took {
					t.Errorf("Run ended after %v, want %v", took, tc.took)
				}
				if (err != nil) != tc.stuck || tc.stuck && !strings.Contains(err.Error(), "handler h") {
					t.Errorf("Run: %v", err)
				}
				r.WantLedger(tc.row)
				work = rig.Succeed
				r.Start() // Run may be called again
				time.Sleep(time.Second)
				x := r.Ledger("job")[0]
				if x.Attempt != tc.attempt || len(r.Calls()) != tc.attempt {
					t.Errorf("attempt %d, %d calls, want %d", x.Attempt, len(r.Calls()), tc.attempt)
				}
				if tc.attempt == 2 && (x.Status != chronos.StatusSucceeded || x.Attempts[0].Reason != chronos.ReasonShutdown) {
					t.Errorf("row %+v", x)
				}
				time.Sleep(20 * time.Minute)
			})
		})
	}
}

// What ignored the drain is found by the next start.
func TestDrainStuckIsResolvedByTheNextStart(t *testing.T) {
	rig.OnDisk(t, chronos.Options{DrainTimeout: 10 * time.Second, StuckAfter: 5 * time.Second}, func(r *rig.Node) {
		r.MustHandle(rig.IgnoreContext(10*time.Minute, nil))
		r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:01:00"))})
		r.Start()
		r.AdvanceTo("00:01:10")
		if err := r.EndRun(); err == nil {
			t.Error("Run names nobody")
		}
		r.StopFor(time.Minute)
		r.MustHandle(rig.Succeed)
		r.Start()
		r.WantLedger("00:01:00 succeeded #2")
		time.Sleep(20 * time.Minute)
	})
}

// The cause tells a handler that the node stops.
func TestDrainCause(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var cause error
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			<-ctx.Done()
			cause = context.Cause(ctx)
			return cause
		})
		r.MustPut(chronos.Job{})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Second)
		r.StopRun()
		rig.WantError(t, cause, chronos.ErrStopping)
		r.WantLedger("trigger 00:00:00 pending[room]")
	})
}

// While Run drains, what comes due waits for the next Run.
func TestDrainStartsNothingNew(t *testing.T) {
	rig.InMemory(t, chronos.Options{DrainTimeout: time.Minute}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(40 * time.Second))
		r.MustPut(chronos.Job{ID: "long", Schedule: chronos.At(rig.At("00:01:00"))})
		r.MustPut(chronos.Job{Schedule: chronos.Cron("10,20 1 0 * * *"), Misfire: chronos.MisfireSkip})
		r.Start()
		r.AdvanceTo("00:01:05")
		r.StopRun()
		if now := time.Now(); !now.Equal(rig.At("00:01:40")) {
			t.Errorf("drained until %s", rig.ClockText(now))
		}
		r.WantStarts("00:01:00")
	})
}

func TestRunRules(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.Start()
		rig.WantError(t, r.Run(r.Ctx), chronos.ErrConflict)
		if st := r.Status(); !st.Running || !st.Ready || st.Err != nil || st.Node != "local" {
			t.Errorf("status %+v", st)
		}
		r.StopRun()
		if st := r.Status(); st.Running {
			t.Errorf("status %+v", st)
		}
		over, cancel := context.WithCancel(r.Ctx)
		cancel()
		rig.WantError(t, r.Run(over), context.Canceled)
		r.Start()
		r.StopRun()
	})
}

// Close ends Run with its drain, twice is once, and from several places.
func TestClose(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(5 * time.Second))
		r.MustPut(chronos.Job{})
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Second)
		for range 3 {
			r.Must(r.Close())
		}
		if since := time.Since(rig.Epoch); since != 5*time.Second {
			t.Errorf("closed after %v", since)
		}
		r.StopRun()
		rig.WantError(t, r.Run(r.Ctx), chronos.ErrClosed)
		if st := r.Status(); st.Ready || st.Running {
			t.Errorf("status %+v", st)
		}
	})
}

// A handler that closes its own scheduler does not lock it up.
func TestCloseFromAHandler(t *testing.T) {
	rig.InMemory(t, chronos.Options{DrainTimeout: 10 * time.Second, StuckAfter: 5 * time.Second}, func(r *rig.Node) {
		r.MustHandle(func(context.Context, chronos.Execution) error {
			time.Sleep(time.Second)
			return r.Close()
		})
		r.MustPut(chronos.Job{})
		ran := make(chan error)
		s := r.Scheduler
		go func() { ran <- s.Run(r.Ctx) }()
		synctest.Wait()
		r.MustTrigger("job", chronos.TriggerRequest{})
		if err := <-ran; err == nil {
			t.Error("Run names nobody")
		}
		time.Sleep(time.Minute)
	})
}

// A directory belongs to one process at a time, and to one node.
func TestRegressionObanPy32TwoOfOneName(t *testing.T) {
	rig.OnDisk(t, chronos.Options{Node: "one"}, func(r *rig.Node) {
		_, err := rig.New(t, r.Opts)
		rig.WantError(t, err, chronos.ErrLocked)
		if err == nil || !strings.Contains(err.Error(), strconv.Quote(r.Opts.Dir)) {
			t.Errorf("the error does not name the directory: %v", err)
		}
		r.MustPut(chronos.Job{}) // the first one goes on
		r.Stop()
		other := r.Opts
		other.Node = "two"
		if s, err := rig.New(t, other); err == nil {
			t.Error("another node took the directory")
			_ = s.Close()
		}
		r.Open()
		r.MustGet("job")
	})
}

// Opening and closing leaves no goroutine and no file open. (A goroutine that is
// left makes the bubble panic.)
func TestCloseLeavesNothing(t *testing.T) {
	fds := func() int {
		list, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			return 0
		}
		return len(list)
	}
	dir := t.TempDir()
	before, goroutines := fds(), ourGoroutines()
	for range 20 {
		synctest.Test(t, func(t *testing.T) {
			s, err := rig.New(t, chronos.Options{Dir: dir, Logger: rig.Quiet})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			events, done := s.Events(ctx), make(chan error)
			go func() { done <- s.Run(ctx) }()
			if _, err := s.Put(ctx, chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Every(time.Second)}); err != nil {
				t.Error(err)
			}
			time.Sleep(1500 * time.Millisecond)
			cancel()
			<-done
			for range events {
			}
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		})
	}
	if after := fds(); after > before {
		t.Errorf("%d files open before, %d after", before, after)
	}
	if after := ourGoroutines(); after > goroutines {
		stacks := make([]byte, 1<<20)
		t.Errorf("%d goroutines before, %d after:\n%s", goroutines, after, stacks[:runtime.Stack(stacks, true)])
	}
}

// ourGoroutines counts the goroutines that run code of a module, Chronos or one
// below it. The runtime has some of its own, which it starts when it likes.
func ourGoroutines() (n int) {
	stacks := make([]byte, 1<<20)
	for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
		if strings.Contains(stack, "github.com/") || strings.Contains(stack, "go.etcd.io/") {
			n++
		}
	}
	return n
}

// A directory that cannot be used is an error, not a panic or a wait.
func TestNewErrors(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for field, opts := range map[string]chronos.Options{
		"Options.Dir":          {},
		"Options.InMemory":     {Dir: "x", InMemory: true},
		"Options.Node":         {InMemory: true, Node: "a b"},
		"Options.Concurrency":  {InMemory: true, Concurrency: -1},
		"Options.DrainTimeout": {InMemory: true, DrainTimeout: 1<<63 - 1},
		"Options.StuckAfter":   {InMemory: true, StuckAfter: 1<<63 - 1},
		"Options.MaxOutput":    {InMemory: true, MaxOutput: 1 << 20},
	} {
		_, err := rig.New(t, opts)
		rig.WantField(t, err, field)
	}
	if _, err := rig.New(t, chronos.Options{Dir: file, Logger: rig.Quiet}); err == nil {
		t.Error("a file was taken for a directory")
	}
	if _, err := rig.New(t, chronos.Options{Dir: filepath.Join(file, "under"), Logger: rig.Quiet}); err == nil || errors.Is(err, chronos.ErrLocked) {
		t.Errorf("got %v", err)
	}
}

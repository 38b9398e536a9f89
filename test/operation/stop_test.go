package operation

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

// grace is what docker stop gives a process.
const grace = 10 * time.Second

// withDisk has the disks of all nodes that a test opens be slow or full.
func withDisk(t *testing.T, write func() error, free func() uint64) {
	rig.AdjustRaft(t, func(c *raftfsm.Config) {
		c.LogWrite = write
		c.Guard.Reserve = -1
		c.Guard.Free = func(string) (uint64, uint64, error) { return free(), 1 << 40, nil }
	})
}

// With the default options a process is gone within the ten seconds of docker stop,
// whatever its disk does, if its handlers respect their contexts.
func TestStopFitsIntoTenSeconds(t *testing.T) {
	t.Parallel()
	const plenty = 1 << 39
	for _, tc := range []struct {
		name  string
		delay time.Duration // of each write to the log
		free  uint64
		row   string // afterwards
	}{
		{"a good disk", 0, plenty, "00:01:00 succeeded #2"},
		{"a slow disk", 300 * time.Millisecond, plenty, "00:01:00 succeeded #2"},
		{"a disk that hangs", 30 * time.Second, plenty, "00:01:00 succeeded #2"},
		{"a full disk", 0, 0, "00:01:00 succeeded #2"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var bad atomic.Bool
			withDisk(t, func() error {
				if bad.Load() {
					time.Sleep(tc.delay)
				}
				return nil
			}, func() uint64 {
				if bad.Load() {
					return tc.free
				}
				return plenty
			})
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(time.Hour))
				r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:01:00"))})
				r.Start()
				r.AdvanceTo("00:01:10")
				bad.Store(true)
				begin := time.Now()
				ran := r.EndRun()
				drained := time.Since(begin)
				closed := r.Close()
				if took := time.Since(begin); took > grace {
					t.Errorf("Run took %v (%v), and Close ended after %v (%v)", drained, ran, took, closed)
				}
				bad.Store(false)
				time.Sleep(time.Minute)
				_ = r.Close() // who has gone on after a full disk
				r.Open()
				r.MustHandle(rig.Succeed)
				r.Start()
				r.WantLedger(tc.row)
			})
		})
	}
}

// Without a limit Run waits as long as a handler takes, and a program that closes its
// scheduler when it gets the signal does not cut it off.
func TestNoDrainTimeout(t *testing.T) {
	for name, stop := range map[string]func(s *chronos.Scheduler, end func() error) error{
		"the end of Run's context": func(_ *chronos.Scheduler, end func() error) error { return end() },
		"Close":                    func(s *chronos.Scheduler, _ func() error) error { return s.Close() },
		"both": func(s *chronos.Scheduler, end func() error) error {
			go func() { _ = end() }()
			time.Sleep(5 * time.Second) // its servers end first
			return s.Close()
		},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{DrainTimeout: -1}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(3 * time.Hour))
				r.MustPut(chronos.Job{})
				r.Start()
				x := r.MustTrigger("job", chronos.TriggerRequest{})
				time.Sleep(time.Second)
				ended := r.Events(r.Ctx)
				r.Must(stop(r.Scheduler, r.EndRun))
				if took := time.Since(rig.Epoch); took != 3*time.Hour {
					t.Errorf("stopped after %v", took)
				}
				for ev := range ended {
					if ev.Execution != nil && ev.Execution.ID == x.ID && ev.Execution.Final() {
						if ev.Execution.Status != chronos.StatusSucceeded {
							t.Errorf("%+v", ev.Execution)
						}
						return
					}
				}
				t.Error("it did not end")
			})
		})
	}
}

// A drain without a limit can be ended: by Close when the stop is under way, or by a
// second Close. The executions are requeued as after any other drain.
func TestNoDrainTimeoutCanBeEnded(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		close []time.Duration // after the stop began
		want  time.Duration
	}{
		"Close during the drain": {[]time.Duration{time.Minute}, time.Minute},
		"a second Close":         {[]time.Duration{0, 4 * time.Second}, 4 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{DrainTimeout: -1}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(3 * time.Hour))
				r.MustPut(chronos.Job{Schedule: chronos.At(rig.At("00:01:00"))})
				r.Start()
				r.AdvanceTo("00:02:00")
				begin, s := time.Now(), r.Scheduler
				var closing sync.WaitGroup
				for _, after := range tc.close {
					closing.Go(func() {
						time.Sleep(after)
						r.Must(s.Close())
					})
				}
				r.Must(r.EndRun())
				if took := time.Since(begin); took != tc.want {
					t.Errorf("Run ended after %v, want %v", took, tc.want)
				}
				closing.Wait()
				r.Open()
				r.MustHandle(rig.Succeed)
				r.Start()
				r.WantLedger("00:01:00 succeeded #2")
			})
		})
	}
}

// A handler that uses its program's context fails as soon as the signal comes. That is no
// failure of the job: the next start repeats it. Failures that have nothing to do with it
// count, and so do successes.
func TestProgramContextEnds(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name string
		job  chronos.Job
		end  func(program context.Context) error // of the handler, once the program's context has ended
		row  string                              // after the next start
	}{
		{"canceled", chronos.Job{}, func(p context.Context) error { return fmt.Errorf("query: %w", p.Err()) }, "00:01:00 succeeded #2"},
		{"its cause", chronos.Job{}, func(p context.Context) error { return context.Cause(p) }, "00:01:00 succeeded #2"},
		{"canceled, at most once", chronos.Job{Delivery: chronos.AtMostOnce}, func(p context.Context) error { return p.Err() }, "00:01:00 lost(shutdown)"},
		{"a failure", chronos.Job{}, func(context.Context) error { return rig.ErrBoom }, "00:01:00 failed"},
		{"permanent", chronos.Job{Retry: chronos.Retry{MaxAttempts: 5}}, func(context.Context) error { return chronos.Permanent(rig.ErrBoom) }, "00:01:00 failed"},
		{"a panic", chronos.Job{}, func(p context.Context) error { panic(p.Err()) }, "00:01:00 failed"},
		{"a success", chronos.Job{}, func(context.Context) error { time.Sleep(time.Second); return nil }, "00:01:00 succeeded"},
	} {
		for _, by := range []string{"the context of Run", "a context above it", "Close right after it"} {
			if tc.name == "its cause" && by == "Close right after it" {
				continue // Chronos has never seen that context, and the error says nothing
			}
			t.Run(tc.name+"/"+by, func(t *testing.T) {
				rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
					program, signal := context.WithCancelCause(r.Ctx)
					defer signal(nil)
					r.MustHandle(func(context.Context, chronos.Execution) error {
						<-program.Done()
						return tc.end(program)
					})
					tc.job.Schedule = chronos.At(rig.At("00:01:00"))
					r.MustPut(tc.job)
					ctx, s, ran := program, r.Scheduler, make(chan error, 1)
					switch by {
					case "a context above it":
						below, cancel := context.WithCancel(program)
						defer cancel()
						ctx = below
					case "Close right after it":
						ctx = r.Ctx
					}
					go func() { ran <- s.Run(ctx) }()
					r.AdvanceTo("00:01:10")
					signal(errors.New("terminated"))
					if by == "Close right after it" {
						time.Sleep(100 * time.Millisecond) // the handler is faster
						r.Must(s.Close())
					}
					r.Must(<-ran)
					r.Must(s.Close())
					r.Open()
					r.MustHandle(rig.Succeed)
					r.Start()
					r.WantLedger(tc.row)
				})
			})
		}
	}
}

// All nodes of a cluster are stopped at once. Those that have nothing to do stay until what
// the last one runs is committed, and all are gone within ten seconds.
func TestStopClusterAtOnce(t *testing.T) {
	t.Parallel()
	rig.PromptFollowers(t)
	for name, tc := range map[string]struct {
		takes time.Duration
		want  chronos.Status // before the next start, as far as the log knows
		again int            // attempts after it
	}{
		"a job that finishes":     {5 * time.Second, chronos.StatusSucceeded, 1},
		"a job that is requeued":  {time.Hour, chronos.StatusPending, 2},
		"a job that ends at once": {100 * time.Millisecond, chronos.StatusSucceeded, 1},
	} {
		for _, apart := range []time.Duration{0, 50 * time.Millisecond} {
			t.Run(fmt.Sprint(name, apart), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := rig.NewCluster(t, "a", "b", "c")
					var attempts, takes atomic.Int64
					takes.Store(int64(tc.takes))
					handle := func() {
						for _, name := range c.Names {
							err := c.Nodes[name].Handle("work", func(ctx context.Context, _ chronos.Execution) error {
								attempts.Add(1)
								return rig.Busy(time.Duration(takes.Load()))(ctx, chronos.Execution{})
							})
							if err != nil {
								t.Fatal(err)
							}
							c.Run(name)
						}
					}
					c.Open(c.Names...)
					handle()
					time.Sleep(time.Second)
					s := c.LeaderNode()
					if _, err := s.Put(t.Context(), chronos.Job{ID: "job", Handler: "work"}); err != nil {
						t.Fatal(err)
					}
					x, err := s.Trigger(t.Context(), "job", chronos.TriggerRequest{})
					if err != nil {
						t.Fatal(err)
					}
					time.Sleep(50 * time.Millisecond)

					var stopping sync.WaitGroup
					for i, name := range c.Names {
						stopping.Go(func() {
							time.Sleep(time.Duration(i) * apart)
							begin := time.Now()
							if err := errors.Join(c.EndRun(name), c.Nodes[name].Close()); err != nil {
								t.Errorf("%s: %v", name, err)
							}
							if took := time.Since(begin); took > grace {
								t.Errorf("%s took %v", name, took)
							}
						})
					}
					stopping.Wait()
					takes.Store(0)
					c.Open(c.Names...)
					before, err := c.LeaderNode().Execution(t.Context(), x.ID)
					if err != nil || before.Status != tc.want || before.Attempts[0].Reason == "" && tc.again > 1 {
						t.Errorf("%+v, %v", before, err)
					}
					handle()
					time.Sleep(20 * time.Second)
					if after, err := c.LeaderNode().Execution(t.Context(), x.ID); err != nil || after.Status != chronos.StatusSucceeded || attempts.Load() != int64(tc.again) {
						t.Errorf("%d attempts, %+v, %v", attempts.Load(), after, err)
					}
					c.CloseAll()
				})
			})
		}
	}
}

// A node without a limit waits for those that stop, too, and not for one that goes on: that
// one always runs something.
func TestNoDrainTimeoutLeavesTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Change = func(o *chronos.Options) { o.DrainTimeout = -1 }
		c.Open(c.Names...)
		for _, name := range c.Names {
			if err := c.Nodes[name].Handle("work", rig.Busy(time.Hour)); err != nil {
				t.Fatal(err)
			}
		}
		c.Run("a")
		if _, err := c.Nodes["a"].Put(t.Context(), chronos.Job{ID: "job", Handler: "work"}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Nodes["a"].Trigger(t.Context(), "job", chronos.TriggerRequest{}); err != nil {
			t.Fatal(err)
		}
		c.Run("b")
		c.Run("c")
		time.Sleep(time.Second)
		begin := time.Now()
		c.Close("c")
		c.Close("b")
		if took := time.Since(begin); took > grace {
			t.Errorf("took %v", took)
		}
		c.CloseAll() // a has lost its majority, and with it what it ran
	})
}

// A slow write delays the announcement of their stop, and the idle nodes still keep their votes for the busy one.
func TestStopClusterAtOnceDuringASlowWrite(t *testing.T) {
	t.Parallel()
	for name, drainTimeout := range map[string]time.Duration{"default": 0, "without a limit": -1} {
		t.Run(name, func(t *testing.T) { stopDuringASlowWrite(t, drainTimeout) })
	}
}

func stopDuringASlowWrite(t *testing.T, drainTimeout time.Duration) {
	rig.PromptFollowers(t)
	var slowUntil atomic.Int64
	rig.AdjustRaft(t, func(c *raftfsm.Config) {
		c.LogWrite = func() error {
			time.Sleep(time.Until(time.Unix(0, slowUntil.Load())))
			return nil
		}
	})
	newCluster := func(t *testing.T) *rig.Cluster {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Change = func(o *chronos.Options) { o.DrainTimeout = drainTimeout }
		return c
	}
	rig.WithNodes(t, newCluster, func(t *testing.T, c *rig.Cluster) {
		busy := c.LeaderNode()
		work := chronos.Define(busy, chronos.Job{ID: "work"}, func(ctx context.Context, x chronos.Execution, _ struct{}) error {
			return rig.Busy(5*time.Second)(ctx, x)
		})
		x, err := work.Trigger(t.Context(), struct{}{}, chronos.TriggerRequest{})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
		slowUntil.Store(time.Now().Add(700 * time.Millisecond).UnixNano())
		c.CloseAll()

		c.Open(c.Names...)
		if x, err = c.LeaderNode().Execution(t.Context(), x.ID); err != nil || x.Status != chronos.StatusSucceeded {
			t.Errorf("%s after the attempts %+v: %v", x.Status, x.Attempts, err)
		}
	})
}

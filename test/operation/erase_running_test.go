package operation

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestEraseLeavesNothingThatHandlersEnqueue(t *testing.T) {
	t.Parallel()
	now := chronos.TriggerRequest{Group: ada}
	handlers := map[string]func(ctx context.Context, r *rig.Node){
		"a loop": func(ctx context.Context, r *rig.Node) {
			for ctx.Err() == nil {
				_, _ = r.Trigger(ctx, "mail", now)
			}
		},
		"a loop with another context": func(ctx context.Context, r *rig.Node) {
			for ctx.Err() == nil {
				_, _ = r.Trigger(r.Ctx, "mail", now)
			}
		},
		"each page enqueues the next": func(ctx context.Context, r *rig.Node) {
			_, _ = r.Trigger(ctx, "job", now)
		},
		"a cleanup": func(ctx context.Context, r *rig.Node) {
			<-ctx.Done()
			ctx = context.WithoutCancel(ctx)
			time.AfterFunc(time.Second, func() {
				_, err := r.TriggerAll(ctx, "mail", []chronos.TriggerRequest{now})
				rig.WantError(r.T, err, chronos.ErrFenced)
				_, err = r.Put(ctx, chronos.Job{ID: "digest", Handler: "absent", Payload: []byte(ada)})
				rig.WantError(r.T, err, chronos.ErrFenced)
				rig.WantError(r.T, r.PauseGroup(ctx, "mail", ada, ""), chronos.ErrFenced)
			})
		},
	}
	rig.SlowLog(t)
	for name, handler := range handlers {
		var log rig.SafeBuffer
		rig.InMemory(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
			r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
				handler(ctx, r)
				return nil
			})
			r.MustPut(chronos.Job{Concurrency: chronos.Concurrency{PerGroup: 5}})
			r.MustPut(chronos.Job{ID: "mail", Handler: "absent"})
			r.Start()
			r.MustTrigger("job", now)
			time.Sleep(30 * time.Millisecond)
			mustCount(r)(r.Erase(r.Ctx, ada))
			time.Sleep(2 * time.Second)
			rig.WantSame(r.T, name, inBackup(r.T, r.Scheduler, ada), nil)
			if strings.Contains(log.String(), ada) {
				r.T.Errorf("%s: the log names the group:\n%s", name, &log)
			}
		})
	}
}

// The handler's calls are still on their way to the leader when its execution is erased.
func TestEraseAnImportOnAnotherNode(t *testing.T) {
	t.Parallel()
	rig.SlowLog(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		leader, far := c.LeaderNode(), c.Follower()
		proceed := make(chan struct{})
		err := c.Nodes[far].Handle("import", func(ctx context.Context, x chronos.Execution) error {
			<-proceed
			_, err := c.Nodes[far].Trigger(ctx, "mail", chronos.TriggerRequest{Group: x.Group})
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		c.MustPut(chronos.Job{ID: "import", Handler: "import"}, chronos.Job{ID: "mail", Handler: "absent"})
		if _, err := leader.Trigger(t.Context(), "import", chronos.TriggerRequest{Group: ada}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		c.Net.DelayData("addr-"+far, "addr-"+c.Leader(), 900*time.Millisecond)
		close(proceed)
		time.Sleep(time.Millisecond)
		if _, err := leader.Erase(t.Context(), ada); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		rig.WantSame(t, "left", inBackup(t, leader, ada), nil)
	})
}

// Items are stored faster than they are erased, so the import has to stop first.
func TestEraseStopsAnImportBeforeItsBacklog(t *testing.T) {
	t.Parallel()
	rig.SlowLog(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		item := chronos.TriggerRequest{Group: ada}
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) (err error) {
			for err == nil {
				_, err = r.TriggerAll(ctx, "mail", slices.Repeat([]chronos.TriggerRequest{item}, 50))
			}
			return err
		})
		r.MustPut(chronos.Job{})
		r.MustPut(chronos.Job{ID: "mail", Handler: "absent"})
		r.Start()
		r.MustTrigger("job", item)
		time.Sleep(60 * time.Millisecond)
		backlog := r.CountRecords("mail")
		if n, err := r.Erase(r.Ctx, ada); err != nil || n > backlog+400 {
			r.T.Errorf("Erase has removed %d items of a backlog of %d: %v", n, backlog, err)
		}
	})
}

func TestEraseEndsWhileTheProgramKeepsTriggering(t *testing.T) {
	t.Parallel()
	rig.SlowLog(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(leaveTraces)
		r.MustPut(chronos.Job{})
		r.Start()
		ctx, cancel := context.WithTimeout(r.Ctx, time.Second)
		defer cancel()
		go func() {
			for ctx.Err() == nil {
				_, _ = r.Trigger(ctx, "job", chronos.TriggerRequest{Group: ada})
			}
		}()
		time.Sleep(20 * time.Millisecond)
		mustCount(r)(r.Erase(ctx, ada))
		_, err := r.Wait(ctx, r.MustTrigger("job", chronos.TriggerRequest{Group: ada}).ID)
		r.Must(err)
	})
}

func TestHandlerErasesItsOwnGroup(t *testing.T) {
	t.Parallel()
	rig.SlowLog(t)
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		done := make(chan error)
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			_, err := r.Erase(ctx, x.Group)
			if err == nil {
				_, err = r.Trigger(context.WithoutCancel(ctx), "mail", chronos.TriggerRequest{Note: "an account is closed"})
			}
			done <- err
			return err
		})
		r.MustPut(chronos.Job{})
		r.MustPut(chronos.Job{ID: "mail", Handler: "absent"})
		r.Must(r.PauseGroup(r.Ctx, "mail", ada, ""))
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{Group: ada})
		r.Must(<-done)
		rig.WantSame(r.T, "left", inBackup(r.T, r.Scheduler, ada), nil)
	})
}

// A goroutine may keep the context of a handler for longer than retention keeps the execution.
func TestRetentionIsNoErasure(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{Retention: chronos.Retention{Age: time.Minute}}, func(r *rig.Node) {
		kept := make(chan context.Context, 1)
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			kept <- context.WithoutCancel(ctx)
			return rig.ErrBoom
		})
		r.MustPut(chronos.Job{})
		r.Start()
		x := r.MustTrigger("job", chronos.TriggerRequest{Group: ada})
		time.Sleep(time.Hour)
		_, err := r.Wait(r.Ctx, x.ID)
		rig.WantError(r.T, err, chronos.ErrNotFound)
		_, err = r.Trigger(<-kept, "job", chronos.TriggerRequest{Group: ada})
		r.Must(err)
	})
}

func TestRetryFinishesTheErasureOfItsOwnGroup(t *testing.T) {
	rig.SlowLog(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		must := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		s, node := c.LeaderNode(), c.Follower()
		left := func() int {
			n, err := s.CountExecutions(t.Context(), chronos.Query{Group: ada})
			must(err)
			return n
		}
		worker := c.Nodes[node]
		must(worker.Handle("close", func(ctx context.Context, x chronos.Execution) error {
			_, err := worker.Erase(ctx, x.Group)
			return err
		}))
		c.MustPut(chronos.Job{ID: "close", Handler: "close", Retry: chronos.Retry{MaxAttempts: 9}}, chronos.Job{ID: "mail", Handler: "absent"})
		for _, job := range []string{"mail", "close"} {
			_, err := s.TriggerAll(t.Context(), job, []chronos.TriggerRequest{{Group: ada}, {Group: ada}})
			must(err)
		}
		for left() == 4 {
			time.Sleep(time.Millisecond)
		}
		c.Net.Isolate("addr-" + node)
		time.Sleep(10 * time.Second)
		c.Net.Join("addr-" + node)
		time.Sleep(20 * time.Second)
		mail, err := s.Get(t.Context(), "mail")
		if n := left(); err != nil || n > 0 || mail.State.PausedGroups > 0 {
			t.Errorf("%d items and %d pauses are left: %v", n, mail.State.PausedGroups, err)
		}
	})
}

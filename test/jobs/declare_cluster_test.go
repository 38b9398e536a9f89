package jobs

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Three processes start together and declare the same: each job is put once.
func TestDeclareOnAllNodesAtOnce(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		var jobs []chronos.Job
		for i := range 40 {
			jobs = append(jobs, hourly(fmt.Sprintf("job-%02d", i)))
		}
		for _, part := range [][]chronos.Job{jobs, jobs[10:], jobs[20:]} {
			errs := make([]error, 3)
			var wg sync.WaitGroup
			for i, name := range c.Names {
				wg.Go(func() { _, errs[i] = c.Nodes[name].Declare(t.Context(), "app", part) })
			}
			wg.Wait()
			if err := errors.Join(errs...); err != nil {
				t.Fatal(err)
			}
			n := 0
			for j, err := range c.LeaderNode().Jobs(t.Context(), nil) {
				if err != nil || j.Version != 1 {
					t.Errorf("%s is at version %d, %v", j.ID, j.Version, err)
				}
				n++
			}
			if n != len(part) {
				t.Errorf("%d jobs, want %d", n, len(part))
			}
		}
	})
}

// A program that starts during an election declares its jobs when there is a leader; one
// whose context ends before says so.
func TestDeclareWaitsForALeader(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		for _, n := range c.Names {
			c.Net.Isolate("addr-" + n)
		}
		time.Sleep(10 * time.Second) // nobody leads by now
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if _, err := c.Nodes["a"].Declare(ctx, "app", []chronos.Job{hourly("early")}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("without a leader: %v", err)
		}
		done := make(chan error, 1)
		go func() {
			_, err := c.Nodes["b"].Declare(t.Context(), "app", []chronos.Job{hourly("late")})
			done <- err
		}()
		time.Sleep(2 * time.Minute)
		select {
		case err := <-done:
			t.Errorf("it has not waited: %v", err)
		default:
		}
		for _, n := range c.Names {
			c.Net.Join("addr-" + n)
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
		if _, err := c.LeaderNode().Get(t.Context(), "late"); err != nil {
			t.Error(err)
		}
	})
}

// A job that is no longer declared ends on the node that runs it.
func TestUndeclaredJobFinishesInACluster(t *testing.T) {
	t.Parallel()
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		ended := make(chan error, 1)
		for _, n := range c.Names {
			err := c.Nodes[n].Handle("long", func(ctx context.Context, _ chronos.Execution) error {
				err := rig.Busy(time.Minute)(ctx, chronos.Execution{})
				ended <- err
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		long := chronos.Job{ID: "long", Handler: "long", Schedule: chronos.Every(10 * time.Second)}
		if _, err := c.Nodes["a"].Declare(t.Context(), "app", []chronos.Job{long, hourly("kept")}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(15 * time.Second)
		if _, err := c.Nodes["b"].Declare(t.Context(), "app", []chronos.Job{hourly("kept")}); err != nil {
			t.Fatal(err)
		}
		if err := <-ended; err != nil {
			t.Errorf("the handler was canceled: %v", err)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if _, err := c.LeaderNode().Get(t.Context(), "long"); !errors.Is(err, chronos.ErrNotFound) {
			t.Errorf("the job is still there: %v", err)
		}
		if len(ended) > 0 {
			t.Error("it has started again")
		}
	})
}

// A process that dies in the middle of a Declare leaves a part of it. The next start
// completes it.
func TestDeclareCutShort(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var jobs, more []chronos.Job
		for i := range 3_000 {
			jobs = append(jobs, hourly(fmt.Sprintf("a-%04d", i)))
			more = append(more, hourly(fmt.Sprintf("b-%04d", i)))
		}
		cut := false
		for range 20 { // it may be done before anybody can stop it
			declare(r, "app", jobs...)
			if cut = cutShort(r, more); cut {
				break
			}
		}
		if !cut {
			t.Fatal("Declare is never cut short")
		}
		declare(r, "app", more...)
		n := 0
		for j, err := range r.Jobs(r.Ctx, chronos.Selector{chronos.OwnerLabel: "app"}) {
			if err != nil || j.ID[0] != 'b' {
				t.Fatalf("%s is there, %v", j.ID, err)
			}
			n++
		}
		if n != len(more) {
			t.Errorf("%d jobs, want %d", n, len(more))
		}
	})
}

// cutShort declares jobs, and stops that when some of them are put. It reports whether that
// was in time.
func cutShort(r *rig.Node, jobs []chronos.Job) bool {
	ctx, cancel := context.WithCancel(r.Ctx)
	defer cancel()
	events := r.Events(ctx)
	go func() {
		for e := range events {
			if e.Job == "b-0500" {
				cancel()
			}
		}
	}()
	d, err := r.Declare(ctx, "app", jobs)
	if err == nil {
		return false
	}
	if !errors.Is(err, context.Canceled) || len(d.Added) < len(jobs) && len(d.Removed) > 0 { // it removes only after it has put all
		r.T.Fatalf("%v, %v", d, err)
	}
	return len(d.Added) < len(jobs)
}

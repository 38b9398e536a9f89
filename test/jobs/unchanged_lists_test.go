package jobs

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func hourlyJobs(n int) []chronos.Job {
	jobs := make([]chronos.Job, n)
	for i := range jobs {
		jobs[i] = hourly(fmt.Sprintf("job-%05d", i))
	}
	return jobs
}

// wantSecondCallWritesNothing makes each call for a list twice.
func wantSecondCallWritesNothing(t *testing.T, s *chronos.Scheduler, jobs []chronos.Job) {
	t.Helper()
	ctx := context.Background()
	for _, c := range []struct {
		name string
		call func() (int, error)
	}{
		{"PutAll", func() (int, error) { return s.PutAll(ctx, jobs) }},
		{"PauseAll", func() (int, error) { return s.PauseAll(ctx, nil, "") }},
		{"ResumeAll", func() (int, error) { return s.ResumeAll(ctx, nil) }},
	} {
		if n, err := c.call(); n != len(jobs) || err != nil {
			t.Fatalf("%s has changed %d jobs: %v", c.name, n, err)
		}
		synctest.Wait() // until nodes that start have announced themselves, and the status has the last entry
		before := s.Status().AppliedIndex
		if n, err := c.call(); n != 0 || err != nil || s.Status().AppliedIndex != before {
			t.Errorf("%s has changed %d jobs again, in %d entries: %v", c.name, n, s.Status().AppliedIndex-before, err)
		}
	}
}

func TestUnchangedListWritesNothing(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		jobs := hourlyJobs(600) // several pages
		wantSecondCallWritesNothing(t, r.Scheduler, jobs)
		jobs[0].Version = 7
		if _, err := r.PutAll(r.Ctx, jobs); !errors.Is(err, chronos.ErrConflict) {
			t.Errorf("an unchanged job with another version: %v", err)
		}
	})
}

// A follower writes nothing either, and yet sees what the leader has acknowledged a moment ago.
func TestUnchangedListOnFollower(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		ctx, jobs := context.Background(), hourlyJobs(3)
		leader, follower := c.LeaderNode(), c.Nodes[c.Follower()]
		time.Sleep(10 * time.Second) // until the cluster has written what a start needs
		wantSecondCallWritesNothing(t, follower, jobs)
		edited := jobs[0]
		edited.Description = "edited"
		for _, c := range []struct {
			onLeader   func() error
			onFollower func() (int, error)
			want       int
		}{
			{func() error { return errOf(leader.Put(ctx, edited)) }, func() (int, error) { return follower.PutAll(ctx, jobs) }, 1},
			{func() error { return leader.Pause(ctx, edited.ID, "") }, func() (int, error) { return follower.ResumeAll(ctx, nil) }, 1},
			{func() error { return leader.Pause(ctx, edited.ID, "") }, func() (int, error) { return follower.PauseAll(ctx, nil, "") }, 2},
			{func() error { return leader.Resume(ctx, edited.ID) }, func() (int, error) { return follower.PauseAll(ctx, nil, "") }, 1},
		} {
			if err := c.onLeader(); err != nil {
				t.Fatal(err)
			}
			if n, err := c.onFollower(); n != c.want || err != nil {
				t.Errorf("the follower has changed %d jobs, not %d: %v", n, c.want, err)
			}
		}
	})
}

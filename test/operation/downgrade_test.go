package operation

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm"
)

const day = 24 * time.Hour

func wantLevel(t *testing.T, s *chronos.Scheduler, want uint32, when string) {
	t.Helper()
	if at := s.Status().Level; at != int(want) {
		t.Errorf("level %d %s, want %d", at, when, want)
	}
}

// For a week after an upgrade the older program opens the directory again; then the
// newer one uses what it knows.
func TestOneNodeGoesBackWithinAWeek(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	t.Parallel()
	rig.UpgradedToNext(t, chronos.Options{}, func(r *rig.Node, next *rig.NextRelease) {
		goBack := func() { next.RollBack("one"); r.StopFor(0) }
		upgrade := func() { next.Install("one"); r.StopFor(0) }
		goBack()
		r.MustPut(chronos.Job{})
		upgrade()
		time.Sleep(6 * day)
		wantLevel(r.T, r.Scheduler, raftfsm.Level, "after six days")
		goBack() // an older program was at work: the week begins again
		time.Sleep(time.Hour)
		upgrade()
		time.Sleep(4 * day)
		r = r.Crash()
		time.Sleep(3*day - 2*time.Hour)
		wantLevel(r.T, r.Scheduler, raftfsm.Level, "before the second week has passed")
		time.Sleep(4 * time.Hour)
		wantLevel(r.T, r.Scheduler, rig.NextLevel, "after the second week")
		r.MustGet("job")
	})
}

// The week goes on while nothing runs, and ends with the next start at the latest.
func TestLevelRisesAtTheStart(t *testing.T) {
	rig.UpgradedToNext(t, chronos.Options{}, func(r *rig.Node, _ *rig.NextRelease) {
		wantLevel(r.T, r.Scheduler, raftfsm.Level, "after the upgrade")
		r.StopFor(8 * day)
		wantLevel(r.T, r.Scheduler, rig.NextLevel, "eight days later")
	})
}

// A clock that was wrong at the upgrade, as that of a machine that boots in 1970, does
// not end the week.
func TestWrongClockDoesNotEndTheWeek(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	rig.UpgradedToNext(t, chronos.Options{}, func(r *rig.Node, _ *rig.NextRelease) {
		r.Stop()
		name := filepath.Join(r.Opts.Dir, "level.json")
		text, err := os.ReadFile(name)
		r.Must(err)
		wrong := bytes.Replace(text, []byte(`"at":"2000-01-01`), []byte(`"at":"1970-01-01`), 1)
		if bytes.Equal(text, wrong) {
			r.T.Fatalf("%s has no such time: %s", name, text)
		}
		r.Must(os.WriteFile(name, wrong, 0o600))
		r.Open()
		time.Sleep(6 * day)
		wantLevel(r.T, r.Scheduler, raftfsm.Level, "after six days")
		time.Sleep(2 * day)
		wantLevel(r.T, r.Scheduler, rig.NextLevel, "after eight days")
	})
}

var anyJob = chronos.Job{ID: "job", Handler: "h"}

// A call that needs what is new does not wait for a week, and the log says why there is
// no way back any more.
func TestCallRaisesTheLevel(t *testing.T) {
	var log rig.SafeBuffer
	rig.UpgradedToNext(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node, next *rig.NextRelease) {
		if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "you can go back") {
			r.T.Errorf("after the upgrade: %s", text)
		}
		next.Require("Job.Future")
		begun := time.Now()
		r.MustPut(anyJob)
		if waited := time.Since(begun); waited > time.Second {
			r.T.Errorf("waited %v", waited)
		}
		wantLevel(r.T, r.Scheduler, rig.NextLevel, "after a call that needs it")
		if text := log.String(); strings.Count(text, "raised the feature level") != 1 || !strings.Contains(text, "Job.Future") {
			r.T.Errorf("log: %s", text)
		}
	})
}

func TestNewDirectoryLogsNothing(t *testing.T) {
	var log rig.SafeBuffer
	rig.OnDisk(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		if text := log.String(); text != "" {
			r.T.Error(text)
		}
	})
}

// shortWeek has clusters that are opened afterwards wait a minute instead of a week.
func shortWeek(t *testing.T) {
	rig.AdjustRaft(t, func(cfg *raftfsm.Config) {
		cfg.RollbackPeriod = time.Minute
	})
}

// A cluster counts from when its last node was upgraded, whoever leads, and goes on
// when nodes are restarted and replaced.
func TestClusterGoesBackWithinAWeek(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	shortWeek(t)
	synctest.Test(t, func(t *testing.T) {
		next := rig.PlayNext(t)
		c := rig.NewCluster(t, "a", "b", "c")
		all := func(want uint32, when string) {
			t.Helper()
			for _, s := range c.Nodes {
				wantLevel(t, s, want, when)
			}
		}
		restart := func(name string) {
			c.Close(name)
			c.Open(name)
			c.Run(name, "h")
		}
		c.Open("a", "b", "c")
		for _, n := range c.Names {
			c.Run(n, "h")
		}
		time.Sleep(time.Second)
		for _, n := range c.Names {
			all(raftfsm.Level, "before the upgrade")
			next.Install(n)
			restart(n)
			time.Sleep(40 * time.Second)
		}
		all(raftfsm.Level, "40 s after the last node was upgraded")

		next.RollBack("b") // one goes back
		restart("b")
		time.Sleep(time.Minute)
		all(raftfsm.Level, "while one node is older")
		next.Install("b")
		restart("b")
		time.Sleep(20 * time.Second)
		for _, n := range c.Names { // each leads for a time, or not
			restart(n)
			time.Sleep(5 * time.Second)
		}
		all(raftfsm.Level, "before a minute has passed since")
		time.Sleep(30 * time.Second)
		all(rig.NextLevel, "a minute after")
		c.CloseAll()
	})
}

// A new cluster has no release to go back to.
func TestNewClusterBeginsAtTheNewestLevel(t *testing.T) {
	rig.PlayNext(t).Install("a", "b", "c")
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		for _, s := range c.Nodes {
			wantLevel(t, s, rig.NextLevel, "in a new cluster")
		}
	})
}

func TestCallOnAFollowerRaisesTheLevel(t *testing.T) {
	next := rig.PlayNext(t)
	next.Install("a", "c")
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		time.Sleep(time.Second)
		c.Close("b")
		next.Install("b")
		c.Open("b")
		c.Run("b", "h")
		next.Require("Job.Future")
		for _, s := range c.Nodes {
			if !s.Status().Leading {
				if _, err := s.Put(t.Context(), anyJob); err != nil {
					t.Error(err)
				}
				wantLevel(t, s, rig.NextLevel, "on the node that asked")
				return
			}
		}
	})
}

// A member that is too old is named.
func TestOldMemberIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := rig.PlayNext(t)
		next.Install("a", "c")
		c := rig.NewCluster(t, "a", "b", "c")
		c.Open("a", "b", "c")
		for _, n := range c.Names {
			c.Run(n, "h")
		}
		next.Require("Job.Future")
		for _, s := range c.Nodes {
			_, err := s.Put(t.Context(), anyJob)
			if !errors.Is(err, chronos.ErrInvalid) || !strings.Contains(err.Error(), `member "b" runs an older Chronos`) {
				t.Error(err)
			}
		}
		c.CloseAll()
	})
}

// Whichever founder leads later, it knows that a member has run the previous release.
func TestFoundersOfTwoReleasesKeepTheWayBack(t *testing.T) {
	t.Parallel()
	next := rig.PlayNext(t)
	next.Install("a", "b")
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		time.Sleep(3 * time.Second)
		c.Close("c")
		next.Install("c")
		c.Open("c")
		for range 3 {
			leader := c.Leader()
			time.Sleep(3 * time.Second)
			wantLevel(t, c.Nodes[leader], raftfsm.Level, "while "+leader+" leads")
			c.Close(leader)
			c.Open(leader)
		}
	})
}

func TestNewDirectoryBeginsAtTheNewestLevel(t *testing.T) {
	rig.PlayNext(t).Install("one")
	rig.OnDisk(t, chronos.Options{Node: "one"}, func(r *rig.Node) { wantLevel(t, r.Scheduler, rig.NextLevel, "in a new directory") })
}

// A node in memory is new at each start, but the cluster that it joins is not.
func TestJoiningNodeInMemoryKeepsTheWayBack(t *testing.T) {
	t.Parallel()
	rig.PlayNext(t).Install("new")
	rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) { o.InMemory, o.Dir, o.Cluster.Ephemeral = true, "", true }
		f.Start("old")
		f.Start("new")
		f.Stop("old")
		time.Sleep(10 * time.Second)
		wantLevel(t, f.Nodes["new"], raftfsm.Level, "after the rollout")
	})
}

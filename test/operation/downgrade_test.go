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

// restartAs closes a scheduler and opens its directory with a program that knows a level.
func restartAs(r *rig.Node, level uint32) {
	r.T.Helper()
	r.Stop()
	upgrade := rig.PlayOlder(r.T, level, "one")
	r.Open()
	upgrade("one")
}

// For a week after an upgrade the older program opens the directory again; then the
// newer one uses what it knows.
func TestOneNodeGoesBackWithinAWeek(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	t.Parallel()
	rig.Upgraded(t, chronos.Options{}, func(r *rig.Node) {
		restartAs(r, raftfsm.Level2)
		r.MustPut(chronos.Job{})
		restartAs(r, raftfsm.Level)
		time.Sleep(6 * day)
		wantLevel(r.T, r.Scheduler, raftfsm.Level2, "after six days")
		restartAs(r, raftfsm.Level2) // an older program was at work: the week begins again
		time.Sleep(time.Hour)
		restartAs(r, raftfsm.Level)
		time.Sleep(4 * day)
		r = r.Crash()
		time.Sleep(3*day - 2*time.Hour)
		wantLevel(r.T, r.Scheduler, raftfsm.Level2, "before the second week has passed")
		time.Sleep(4 * time.Hour)
		wantLevel(r.T, r.Scheduler, raftfsm.Level, "after the second week")
		r.MustGet("job")
	})
}

// The week goes on while nothing runs, and ends with the next start at the latest.
func TestLevelRisesAtTheStart(t *testing.T) {
	rig.Upgraded(t, chronos.Options{}, func(r *rig.Node) {
		wantLevel(r.T, r.Scheduler, raftfsm.Level2, "after the upgrade")
		r.StopFor(8 * day)
		wantLevel(r.T, r.Scheduler, raftfsm.Level, "eight days later")
	})
}

// A clock that was wrong at the upgrade, as that of a machine that boots in 1970, does
// not end the week.
func TestWrongClockDoesNotEndTheWeek(t *testing.T) {
	t.Parallel()
	rig.Upgraded(t, chronos.Options{}, func(r *rig.Node) {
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
		wantLevel(r.T, r.Scheduler, raftfsm.Level2, "after six days")
		time.Sleep(2 * day)
		wantLevel(r.T, r.Scheduler, raftfsm.Level, "after eight days")
	})
}

// needsLevel3 is a job that the release before does not know.
var needsLevel3 = chronos.Job{ID: "job", Handler: "h", RunOnFullDisk: true}

// A call that needs what is new does not wait for a week, and the log says why there is
// no way back any more.
func TestCallRaisesTheLevel(t *testing.T) {
	var log rig.SafeBuffer
	rig.Upgraded(t, chronos.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(r *rig.Node) {
		if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "you can go back") {
			r.T.Errorf("after the upgrade: %s", text)
		}
		begun := time.Now()
		r.MustPut(needsLevel3)
		if waited := time.Since(begun); waited > time.Second {
			r.T.Errorf("waited %v", waited)
		}
		wantLevel(r.T, r.Scheduler, raftfsm.Level3, "after a call that needs it")
		if text := log.String(); strings.Count(text, "raised the feature level") != 1 || !strings.Contains(text, "Job.RunOnFullDisk") {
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
		upgrade := rig.PlayOlder(t, raftfsm.Level2, "a", "b", "c")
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
			all(raftfsm.Level2, "before the upgrade")
			upgrade(n)
			restart(n)
			time.Sleep(40 * time.Second)
		}
		all(raftfsm.Level2, "40 s after the last node was upgraded")

		upgrade = rig.PlayOlder(t, raftfsm.Level2, "b") // one goes back
		restart("b")
		time.Sleep(time.Minute)
		all(raftfsm.Level2, "while one node is older")
		upgrade("b")
		restart("b")
		time.Sleep(20 * time.Second)
		for _, n := range c.Names { // each leads for a time, or not
			restart(n)
			time.Sleep(5 * time.Second)
		}
		all(raftfsm.Level2, "before a minute has passed since")
		time.Sleep(30 * time.Second)
		all(raftfsm.Level, "a minute after")
		c.CloseAll()
	})
}

// A new cluster has no release to go back to.
func TestNewClusterBeginsAtTheNewestLevel(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		time.Sleep(time.Second)
		for _, s := range c.Nodes {
			wantLevel(t, s, raftfsm.Level, "in a new cluster")
		}
	})
}

func TestCallOnAFollowerRaisesTheLevel(t *testing.T) {
	upgrade := rig.PlayOlder(t, raftfsm.Level2, "b")
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		time.Sleep(time.Second)
		c.Close("b")
		upgrade("b")
		c.Open("b")
		c.Run("b", "h")
		for _, s := range c.Nodes {
			if !s.Status().Leading {
				if _, err := s.Put(t.Context(), needsLevel3); err != nil {
					t.Error(err)
				}
				wantLevel(t, s, raftfsm.Level3, "on the node that asked")
				return
			}
		}
	})
}

// A member that is too old is named.
func TestOldMemberIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rig.PlayOlder(t, raftfsm.Level2, "b")
		c := rig.NewCluster(t, "a", "b", "c")
		c.Open("a", "b", "c")
		for _, n := range c.Names {
			c.Run(n, "h")
		}
		for _, s := range c.Nodes {
			_, err := s.Put(t.Context(), needsLevel3)
			if !errors.Is(err, chronos.ErrInvalid) || !strings.Contains(err.Error(), `member "b" runs an older Chronos`) {
				t.Error(err)
			}
		}
		c.CloseAll()
	})
}

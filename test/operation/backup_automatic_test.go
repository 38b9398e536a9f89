package operation

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// backedUpTo returns options with a backup each minute, of which three stay.
func backedUpTo(s *shelf, log *logbook) chronos.Options {
	return chronos.Options{InMemory: true, Logger: log.logger("local"), Backups: &chronos.Backups{Store: s, Interval: time.Minute, Keep: 3, Restore: &carryOn}}
}

// work puts a new job in each of some minutes.
func work(r *rig.Node, name string, minutes int) {
	r.T.Helper()
	for i := range minutes {
		time.Sleep(time.Second) // not at the moment of a backup
		r.MustPut(chronos.Job{ID: fmt.Sprint(name, i)})
		time.Sleep(59 * time.Second)
	}
	synctest.Wait()
}

// beside opens another scheduler.
func beside(r *rig.Node, o chronos.Options) *rig.Node {
	other := &rig.Node{T: r.T, Ctx: r.Ctx, Opts: o}
	other.Open()
	return other
}

func wantJobs(t *testing.T, s *chronos.Scheduler, want ...string) {
	t.Helper()
	var got []string
	for j, err := range s.Jobs(t.Context(), nil) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, j.ID)
	}
	rig.WantSame(t, "jobs", got, want)
}

func wantCount(t *testing.T, what string, got, want int) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %d, want %d", what, got, want)
	}
}

func TestBackupsFollowChanges(t *testing.T) {
	t.Parallel()
	s := newShelf()
	s.files["notes.txt"] = nil
	rig.InMemory(t, backedUpTo(s, &logbook{}), func(r *rig.Node) {
		r.Start()
		time.Sleep(10*time.Minute + time.Second)
		wantCount(t, "backups of a scheduler without jobs", s.count(&s.puts), 0)
		work(r, "job", 5)
		wantCount(t, "backups after five changes", s.count(&s.puts), 5)
		time.Sleep(5 * time.Minute) // for what the scheduler does by itself after a change
		before := s.count(&s.puts)
		r.Must(r.Sync(r.Ctx))
		time.Sleep(30 * time.Minute)
		wantCount(t, "backups without a change", s.count(&s.puts), before)
		names := s.names()
		if st := r.Status().Backup; len(names) != 4 || st.Name != names[2] || names[3] != "notes.txt" || st.Overdue || st.Err != nil || time.Since(st.Newest) < 30*time.Minute {
			t.Errorf("%+v, with %v", st, names)
		}

		r.MustPut(chronos.Job{ID: "last"})
		r.StopFor(0) // in memory, so only the store has the jobs
		wantJobs(t, r.Scheduler, "job0", "job1", "job2", "job3", "job4", "last")
		work(r, "later", 1)
		time.Sleep(62 * time.Minute)
		wantCount(t, "files when the earlier process has had its hour", len(s.names()), 4)
	})
}

func TestBackupStoreFails(t *testing.T) {
	t.Parallel()
	for name, faults := range map[string]shelfFaults{"down": {down: true}, "stalls": {stalls: true}, "cuts uploads": {cutsPuts: true}, "cuts downloads": {cutsReads: true}} {
		t.Run(name, func(t *testing.T) {
			s, log := newShelf(), &logbook{}
			rig.InMemory(t, backedUpTo(s, log), func(r *rig.Node) {
				r.MustHandle(rig.Succeed)
				r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute)})
				r.Start()
				r.AdvanceTo("00:05:30")
				good := s.names()
				s.fail(faults)
				r.AdvanceTo("00:20:30")
				wantCount(t, "runs", len(r.Calls()), 20)
				wantCount(t, "log lines", len(log.about("backups fail")), 1)
				if st := r.Status().Backup; st.Err == nil || !st.Overdue || st.Name != good[2] {
					t.Errorf("%+v", st)
				}
				if now := s.names(); !slices.Equal(now[:3], good) {
					t.Errorf("verified backups are gone: %v", now)
				}
				s.fail(shelfFaults{})
				r.AdvanceTo("00:25:30")
				wantCount(t, "log lines of the end", len(log.about("backups work again")), 1)
				if st := r.Status().Backup; st.Err != nil || st.Overdue || time.Since(st.Newest) > time.Minute || len(s.names()) != 3 {
					t.Errorf("%+v, with %v", st, s.names())
				}

				s.fail(faults)
				r.MustPut(chronos.Job{ID: "last"})
				began := time.Now()
				_ = r.StopWithError()
				if took := time.Since(began); took > 9*time.Second || len(log.about("cannot complete a last backup")) != 1 {
					t.Errorf("the stop took %v, and logged %v", took, log.about("cannot"))
				}
			})
		})
	}
}

func TestRestoreAtStart(t *testing.T) {
	t.Parallel()
	s, log := newShelf(), &logbook{}
	o := backedUpTo(s, log)
	rig.InMemory(t, o, func(r *rig.Node) {
		work(r, "job", 3)
		r.Stop()
		r.Opts.InMemory, r.Opts.Dir = false, t.TempDir()
		refused := func(want error) {
			t.Helper()
			if _, err := rig.New(t, r.Opts); !errors.Is(err, want) {
				t.Fatalf("New: %v, want %v", err, want)
			}
		}
		s.fail(shelfFaults{down: true})
		refused(rig.ErrBoom)
		s.fail(shelfFaults{cutsReads: true})
		if _, err := rig.New(t, r.Opts); err == nil || errors.Is(err, chronos.ErrCorrupt) || len(log.about("a backup is damaged")) != 0 {
			t.Fatalf("a broken connection counts as damage: %v", err)
		}
		s.fail(shelfFaults{})
		names := s.names()
		for _, name := range names {
			s.damage(name)
		}
		refused(chronos.ErrCorrupt)
		s.damage(names[0]) // flips the bit back

		before := len(log.about("a backup is damaged"))
		r.Open()
		wantCount(t, "errors about damaged backups", len(log.about("a backup is damaged"))-before, len(names)-1)
		wantJobs(t, r.Scheduler, "job0")
		wantLines(t, log.about("a restore was given up")) // each New that failed has cleaned up
		if st := r.Status().Backup; st.Err != nil || slices.Contains(names, st.Name) {
			t.Errorf("it does not take over the store: %+v", st)
		}

		r.Must(r.Delete(r.Ctx, "job0"))
		s.fail(shelfFaults{down: true})
		rig.WantError(t, r.StopWithError(), rig.ErrBoom)
		r.Open() // it has state, so it needs no store
		s.fail(shelfFaults{})
		r.Opts.Backups = &chronos.Backups{Store: s, Restore: &carryOn, ReadOnly: true}
		r.StopFor(0)
		wantJobs(t, r.Scheduler)
	})
}

// A lock has given out a fencing token, so its scheduler is not new, although it has no job.
func TestUsedSchedulerRestoresNothing(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		_, err := r.TryLock(r.Ctx, "migration")
		r.Must(err)
		s := newShelf()
		s.fail(shelfFaults{down: true})
		r.Opts.Backups = &chronos.Backups{Store: s, Restore: &carryOn, ReadOnly: true}
		r.StopFor(0)
	})
}

// A node that joins a new cluster restores only if the cluster is still unused then.
func TestJoiningNodeMustNotRestore(t *testing.T) {
	t.Parallel()
	rig.PromptFollowers(t)
	s := newShelf()
	rig.InMemory(t, backedUpTo(s, &logbook{}), func(r *rig.Node) { r.MustPut(chronos.Job{}) })
	s.fail(shelfFaults{slow: true})
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a")
		c.Change = func(o *chronos.Options) {
			if o.InMemory, o.Dir, o.Cluster.JoinTimeout = true, "", 5*time.Second; o.Node == "b" {
				o.Cluster.Worker, o.Backups = true, &chronos.Backups{Store: s, Restore: &carryOn, ReadOnly: true}
			}
		}
		c.Open("a")
		defer c.CloseAll()
		c.Names = append(c.Names, "b")
		var opening sync.WaitGroup
		lists := s.count(&s.lists)
		opening.Go(func() { c.Open("b") })
		for s.count(&s.lists) == lists {
			time.Sleep(100 * time.Millisecond)
		}
		if _, err := c.Nodes["a"].TryLock(t.Context(), "migration"); err != nil {
			t.Error(err)
		}
		opening.Wait()
		wantJobs(t, c.Nodes["b"])
	})
}

// TestBackupsOfACopy: a copy of production that was not made read-only removes none of production's backups,
// and stops writing. Both say so.
func TestBackupsOfACopy(t *testing.T) {
	t.Parallel()
	for _, from := range []string{"directory", "nothing", "read-only"} {
		t.Run(from, func(t *testing.T) {
			s, log, stagingLog := newShelf(), &logbook{}, &logbook{}
			o := backedUpTo(s, log)
			if from == "directory" {
				o.InMemory, o.Dir = false, t.TempDir()
			}
			rig.InMemory(t, o, func(r *rig.Node) {
				work(r, "job", 5)
				time.Sleep(2*time.Minute + 10*time.Second)
				before, puts := s.names(), s.count(&s.puts)
				o := backedUpTo(s, stagingLog)
				o.Backups.Interval, o.Backups.Keep, o.Backups.ReadOnly = time.Second, 1, from == "read-only"
				switch from {
				case "directory":
					o.InMemory, o.Dir = false, t.TempDir()
					copyState(r, o.Dir)
				case "nothing":
					o.Backups.Restore = nil
				}
				staging := beside(r, o)
				for i := range 9 { // until production looks at the store
					staging.MustPut(chronos.Job{ID: fmt.Sprint("test", i)})
					time.Sleep(time.Second)
				}
				if now := s.names(); !slices.Equal(now[:3], before) {
					t.Fatalf("production's backups are gone: %v", now)
				}
				writes := from == "directory"
				if wrote := s.count(&s.puts) > puts; wrote != writes {
					t.Errorf("the copy has written: %v", wrote)
				}
				work(staging, "more", 3)
				if ready := staging.Status().Ready; ready != (from == "read-only") || !r.Status().Ready {
					t.Errorf("the copy is ready: %t; production: %t", ready, r.Status().Ready)
				}
				if !writes {
					staging.Stop()
				} else {
					rig.WantError(t, staging.StopWithError(), chronos.ErrConflict)
					wantCount(t, "errors of production", len(log.about("a copy of this scheduler")), 1)
				}
				if from != "read-only" {
					wantCount(t, "errors of the copy", len(stagingLog.about("the newest backup is of another")), 1)
					rig.WantError(t, staging.Status().Backup.Err, chronos.ErrConflict)
				}
				r.Opts = backedUpTo(s, log)
				r.StopFor(0)
				wantJobs(t, r.Scheduler, "job0", "job1", "job2", "job3", "job4")
			})
		})
	}
}

// TestBackupsOfAnOldMachine: one that comes back after it was replaced writes nothing, whether it restarts or
// was only cut off, and also if its successor restarts.
func TestBackupsOfAnOldMachine(t *testing.T) {
	t.Parallel()
	for _, restarts := range []bool{true, false} {
		s, log := newShelf(), &logbook{}
		link := &cutOffShelf{shelf: s}
		o := backedUpTo(s, log)
		o.InMemory, o.Dir, o.Backups.Store = false, t.TempDir(), link
		rig.InMemory(t, o, func(old *rig.Node) {
			work(old, "job", 2)
			link.cut.Store(true)
			time.Sleep(2 * time.Minute)
			successor := beside(old, backedUpTo(s, &logbook{}))
			work(successor, "new", 1)
			link.cut.Store(false)
			if restarts {
				rig.WantError(t, old.StopWithError(), chronos.ErrConflict)
				old.Open()
			}
			work(old, "stale", 3)
			successor.StopFor(10 * time.Second)
			before := s.names()
			work(old, "staler", 3)
			rig.WantError(t, old.StopWithError(), chronos.ErrConflict)
			rig.WantSame(t, "backups", s.names(), before)
			if lines := log.about("the newest backup is of another"); len(lines) != 1 || !strings.Contains(lines[0].String(), "ReadOnly") {
				t.Errorf("the old machine logs %v", lines)
			}
			successor.StopFor(0)
			wantJobs(t, successor.Scheduler, "job0", "job1", "new0")
			successor.Stop()
		})
	}
}

// TestBackupsOfACluster: the leaders write, a rolling stop needs no backup, the last nodes write one without
// a majority, and a new cluster restores it once.
func TestBackupsOfACluster(t *testing.T) {
	t.Parallel()
	s, log := newShelf(), &logbook{}
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Change = func(o *chronos.Options) {
			o.Logger, o.Backups = log.logger(o.Node), &chronos.Backups{Store: s, Interval: 5 * time.Second, Restore: &carryOn}
		}
		c.Open(c.Names...)
		for _, name := range c.Names {
			c.Run(name, "other")
		}
		c.MustPut(chronos.Job{ID: "queue", Handler: "h", Overlap: chronos.OverlapQueue})
		trigger := func() {
			if _, err := c.LeaderNode().Trigger(t.Context(), "queue", chronos.TriggerRequest{}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(11 * time.Second)
		for name, node := range c.Nodes {
			if st := node.Status().Backup; st.Name == "" || st.Err != nil {
				t.Errorf("%s: %+v", name, st)
			}
		}
		trigger()
		puts := s.count(&s.puts)
		c.Close(c.Leader())
		wantCount(t, "backups when one of three stops", s.count(&s.puts), puts)
		time.Sleep(6 * time.Second)
		wantCount(t, "backups of the next leader", s.count(&s.puts), puts+1)
		trigger()
		c.CloseAll()

		next := rig.NewCluster(t, "x", "y", "z")
		next.Change = c.Change
		s.fail(shelfFaults{slow: true}) // so that all three try to restore
		next.Open(next.Names...)
		defer next.CloseAll()
		s.fail(shelfFaults{})
		wantCount(t, "nodes that wait for the restore", len(log.about("waiting while another node restores")), 2)
		for _, name := range next.Names {
			wantJobs(t, next.Nodes[name], "queue")
			next.Run(name, "h")
		}
		time.Sleep(2 * time.Second)
		wantCount(t, "restores", len(log.about("a backup was restored")), 1)
		wantCount(t, "runs of the queued work", len(next.Starts()), 2)
		wantLines(t, slices.Concat(log.about("the newest backup"), log.about("a copy"), log.about("backups fail"), log.about("cannot complete")))
	})
}

// A node that stops tries a last backup unless it knows that a majority of the voters goes on. The store is down,
// so the log names each node that has tried.
func TestLastBackupUnlessOthersGoOn(t *testing.T) {
	t.Parallel()
	s, log := newShelf(), &logbook{}
	s.fail(shelfFaults{down: true})
	rig.WithNodes(t, func(t *testing.T) *rig.Cluster {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Change = func(o *chronos.Options) {
			o.InMemory, o.Dir, o.Logger, o.Backups = true, "", log.logger(o.Node), &chronos.Backups{Store: s}
		}
		return c
	}, func(t *testing.T, c *rig.Cluster) {
		leader, follower := c.Leader(), c.Follower()
		c.Names, c.Workers = append(c.Names, "v", "w"), map[string]bool{"v": true, "w": true}
		c.Open("v", "w")
		c.Run("v", "h")
		c.Run("w", "h")
		cutOff(c, follower)
		time.Sleep(3 * time.Second)
		c.Close(follower) // it has no leader, so it does not know
		c.Close(leader)   // workers go on, but only one of three voters
		wantLoggedBy(t, log, "cannot complete a last backup", follower, leader)
	})
}

// An ephemeral node that finds no successor tries once, also if it has expected the others to go on.
func TestLastBackupWithoutASuccessor(t *testing.T) {
	t.Parallel()
	s, log := newShelf(), &logbook{}
	s.fail(shelfFaults{down: true})
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) {
			o.InMemory, o.Dir, o.Logger, o.Backups, o.Cluster.Ephemeral = true, "", log.logger(o.Node), &chronos.Backups{Store: s}, true
		}
		f.Start("a", "b", "c")
		f.Names = []string{"a", "b", "c"}
		time.Sleep(time.Second)
		leader, follower := f.Leader(), f.Follower()
		for _, node := range []string{follower, leader} {
			cutOff(f.Cluster, node)
			f.Stop(node)
		}
		wantLoggedBy(t, log, "cannot complete a last backup", follower, leader)
		wantLoggedBy(t, log, "ephemeral node closes without a successor; its directory", follower, leader)
	})
}

// cutOff ends Run on a node, and takes it off the network.
func cutOff(c *rig.Cluster, node string) {
	if err := c.EndRun(node); err != nil {
		c.T.Fatal(err)
	}
	c.Net.Isolate("addr-" + node)
}

func wantLoggedBy(t *testing.T, log *logbook, message string, want ...string) {
	t.Helper()
	var got []string
	for _, line := range log.about(message) {
		got = append(got, line.node)
	}
	rig.WantSame(t, message, got, want)
}

func TestBackupOptions(t *testing.T) {
	s := newShelf()
	for field, b := range map[string]chronos.Backups{
		"Store": {}, "Interval": {Store: s, Interval: time.Millisecond}, "Keep": {Store: s, Keep: -1}, "ReadOnly": {Store: s, ReadOnly: true},
		"CloseTimeout": {Store: s, CloseTimeout: -1}, "Required": {Store: s, Required: true},
		"RestoreBefore": {Store: s, RestoreBefore: time.Now()},
	} {
		_, err := chronos.New(chronos.Options{InMemory: true, Backups: &b})
		rig.WantField(t, err, "Options.Backups."+field)
	}
	_, err := chronos.New(chronos.Options{InMemory: true, Backups: &chronos.Backups{Store: s, Restore: &carryOn, RestoreBefore: time.Now().AddDate(300, 0, 0)}})
	rig.WantField(t, err, "Options.Backups.RestoreBefore")
}

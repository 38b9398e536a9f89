package upkeep

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/raftfsm/internal/space"
	"github.com/chronos-go/chronos/store"
)

// fillWithLog lets the log take nearly all of the volume, with entries that leave the state as it is.
func (f *fixture) fillWithLog(t *testing.T) {
	t.Helper()
	for range 14 {
		must(t, f.files.Commit(make([]byte, 1<<20), nil))
	}
	f.commit(t, nil) // a new log keeps the last entry
	f.files.Leave(1100 << 10)
}

// startBloatChecks starts reclaimSpace alone. On 32 bits, a measurement would have an emptied snapshot replaced at once.
func (f *fixture) startBloatChecks(t *testing.T) {
	f.tasks.Go(func() { f.reclaimSpace(t.Context()) })
}

func TestTightDiskIsReclaimedAtOnce(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.fillWithLog(t)
		f.start(t)
		if r := f.Reading(); !r.IsTight || !r.MustWait {
			t.Errorf("before: %+v", r)
		}
		time.Sleep(time.Second)
		if r := f.Reading(); r.IsTight || r.MustWait || f.dir.Measure().Log > 1<<20 {
			t.Errorf("after: %+v, with %+v", r, f.dir.Measure())
		}
	})
}

func TestWritesDoNotWaitForAReclaimThatKeepsFailing(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.snapshotErr.Store(&errBroken)
		f.fillWithLog(t)
		f.start(t)
		time.Sleep(reclaimRetryMin / 2)
		if !f.Reading().MustWait {
			t.Error("one failure ends the wait")
		}
		time.Sleep(reclaimRetryMin)
		if r := f.Reading(); !r.IsTight || r.MustWait {
			t.Errorf("after the second failure: %+v", r)
		}
	})
}

func TestLogIsDroppedIfNoSnapshotFits(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.snapshotErr.Store(&disk.ErrNoRoom)
		f.fillWithLog(t)
		f.start(t)
		time.Sleep(3*reclaimRetryMin + time.Second/2)
		if files := f.dir.Measure(); files.Log > 1<<20 {
			t.Errorf("%+v", files)
		}
	})
}

// An emptied snapshot counts like bloated files.
func TestFilesAreDueAfterTwoChecksInARow(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.putJobs(t)
		must(t, f.files.TakeSnapshot())
		must(t, f.dir.EmptyNewestSnapshot(t.Context()))
		var check bloatCheck
		for i, want := range []bool{false, true, false, true} {
			f.commit(t, nil)
			if got := check.isDue(f.dir); got != want {
				t.Errorf("check %d: due is %v", i, got)
			}
		}
	})
}

func TestOnlyADirectoryThatMayBeCopiedRenewsItsSnapshot(t *testing.T) {
	for name, mayBeCopied := range map[string]bool{"single node": true, "member": false} {
		t.Run(name, func(t *testing.T) {
			withKeeper(t, func(t *testing.T, f *fixture) {
				f.cfg.MayBeCopied = mayBeCopied
				f.putJobs(t)
				must(t, f.files.TakeSnapshot())
				want := []uint64{f.dir.State.Index()}
				f.commit(t, nil)
				f.start(t)
				time.Sleep(snapshotAge - time.Second)
				if got := f.files.SnapshotIndexes(t); !slices.Equal(got, want) {
					t.Errorf("early: %v, want %v", got, want)
				}
				time.Sleep(3 * snapshotAge) // an unchanged state needs no further one
				if mayBeCopied {
					want = slices.Insert(want, 0, f.dir.State.Index())
				}
				if got := f.files.SnapshotIndexes(t); !slices.Equal(got, want) {
					t.Errorf("later: %v, want %v", got, want)
				}
			})
		})
	}
}

func TestShrinksAreThrottledOnlyWhileTheLogGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var throttle shrinkThrottle
		var appended int64
		for i, c := range []struct {
			after  time.Duration
			growth int64
			want   bool
		}{
			{0, 1 << 20, true},
			{9 * time.Minute, 1 << 20, false},
			{time.Minute, 1 << 20, true},
			{time.Minute, 1 << 20, false},
			{time.Minute, 1000, true},
		} {
			time.Sleep(c.after)
			appended += c.growth
			if got := throttle.mayBegin(appended); got != c.want {
				t.Errorf("call %d: %v", i, got)
			}
		}
	})
}

func TestPauseAfterAFailedReclaimDoubles(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		log := f.keepLog()
		f.node.IsOpen = no // so it does not also shorten the log during the pauses
		f.snapshotErr.Store(&errBroken)
		f.fillWithLog(t)
		ctx, stop := context.WithTimeout(t.Context(), 20*time.Second)
		defer stop()
		f.StartReclaiming(ctx)
		f.Wait()
		if tries := f.snapshots.Load(); tries != 5 || strings.Count(log.String(), "cannot free disk space") != 1 { // after 0, 1, 3, 7 and 15 s
			t.Errorf("after %d tries:\n%s", tries, log)
		}
	})
}

// Without a leader, the new log must keep all entries that a leader may send again.
func TestStepThatFreesNothingIsRepeatedOnlyAfterAChange(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.leaderless.Store(true)
		data := make([]byte, 2*measureAfterBytes)
		f.commit(t, func(tx *store.Tx) error { return tx.PutPayload("job", "item", data) })
		f.fillWithLog(t)
		must(t, f.rewriter.ShortenLog(t.Context())) // this frees the unused pages of the file
		for _, c := range []struct {
			name      string
			meanwhile func()
			steps     int64
		}{
			{"no change", nil, 1},
			{"the state shrinks", func() { f.commit(t, func(tx *store.Tx) error { return tx.DeletePayload("job", "item") }) }, 2},
		} {
			f.files.Leave(1100 << 10)
			f.snapshots.Store(0)
			f.meanwhile = c.meanwhile
			ctx, stop := context.WithTimeout(t.Context(), 10*time.Millisecond)
			if err := f.reclaimOnTightDisk(ctx); !errors.Is(err, errNothingFreed) || f.snapshots.Load() != c.steps {
				t.Errorf("%s: after %d steps: %v", c.name, f.snapshots.Load(), err)
			}
			stop()
		}
	})
}

// It may have more of the log to apply.
func TestStartingNodeDoesNotDropItsLog(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		must(t, f.files.Grow(2_000_000))
		f.fillWithLog(t)
		f.files.Leave(mib / 2)
		if step := f.dir.Measure().Next(); step != space.DropLog {
			t.Fatalf("the next step is %d", step)
		}
		f.node.IsOpen = no
		began := time.Now()
		if err := f.reclaimOnTightDisk(t.Context()); err != nil || f.snapshots.Load() > 0 || time.Since(began) != reclaimRetryMin {
			t.Errorf("after %v and %d snapshots: %v", time.Since(began), f.snapshots.Load(), err)
		}
	})
}

func TestOpenNodeOrFullDiskDropsTheLog(t *testing.T) {
	for name, isOpen := range map[string]bool{"an open node": true, "a start on a full disk": false} {
		t.Run(name, func(t *testing.T) {
			withKeeper(t, func(t *testing.T, f *fixture) {
				must(t, f.files.Grow(2_000_000))
				f.fillWithLog(t)
				f.setDiskFull(t, !isOpen)
				f.files.Leave(mib / 2) // the guard learns of this only at the next write
				f.node.IsOpen = func() bool { return isOpen }
				if err := f.reclaimOnTightDisk(t.Context()); f.snapshots.Load() == 0 {
					t.Errorf("it takes no step: %v", err)
				}
			})
		})
	}
}

func TestLogStaysIfASnapshotFailsForAnotherReason(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.snapshotErr.Store(&errBroken)
		if err := f.shortenOrDropLog(t.Context()); !errors.Is(err, errBroken) || f.snapshots.Load() != 1 {
			t.Errorf("after %d snapshots: %v", f.snapshots.Load(), err)
		}
	})
}

func TestPauseShortensOnlyALogThatFillsTheDisk(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.snapshotErr.Store(&errBroken)
		f.fillWithLog(t)
		for name, c := range map[string]struct {
			keepsFailing bool
			spare, tries int64
		}{
			"after the first failure": {false, mib / 2, 0},
			"with some space left":    {true, 64 * mib, 0},
			"it fills the disk":       {true, mib / 2, 1}, // a try that fails is not repeated within the pause
		} {
			f.reclaimFails.Store(c.keepsFailing)
			f.files.Leave(c.spare)
			began := time.Now()
			f.pauseReclaiming(t.Context(), time.Minute)
			if tries, took := f.snapshots.Swap(0), time.Since(began); tries != c.tries || took < time.Minute {
				t.Errorf("%s: %d tries in %v", name, tries, took)
			}
		}
	})
}

func TestSingleNodeDoesNotShrinkAgainWhileItsLogGrows(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.cfg.MayBeCopied = true
		f.putJobs(t)
		must(t, f.files.TakeSnapshot())
		f.startBloatChecks(t)
		time.Sleep(time.Second)
		for i, c := range []struct{ growth, snapshots int }{{mib, 1}, {mib, 1}, {0, 2}} {
			must(t, f.files.Commit(make([]byte, c.growth), nil))
			if !f.dir.Measure().Emptied { // which counts like bloated files
				must(t, f.dir.EmptyNewestSnapshot(t.Context()))
			}
			time.Sleep(bloatCheckEvery)
			if got := f.snapshots.Load(); got != int64(c.snapshots) {
				t.Errorf("%d snapshots after check %d, want %d", got, i, c.snapshots)
			}
		}
	})
}

// An emptied snapshot counts like bloated files. A node that may be copied takes one snapshot at a time.
func TestRunningNodeShrinksBloatedFiles(t *testing.T) {
	for name, c := range map[string]struct {
		mayBeCopied bool
		snapshots   []int64 // after each check
	}{"member": {false, []int64{0, 2, 2}}, "single node": {true, []int64{1, 1, 1}}} {
		t.Run(name, func(t *testing.T) {
			withKeeper(t, func(t *testing.T, f *fixture) {
				f.cfg.MayBeCopied = c.mayBeCopied
				f.putJobs(t)
				must(t, f.files.TakeSnapshot())
				must(t, f.dir.EmptyNewestSnapshot(t.Context()))
				f.startBloatChecks(t)
				time.Sleep(time.Second)
				for i, want := range c.snapshots {
					time.Sleep(bloatCheckEvery)
					if got := f.snapshots.Load(); got != want {
						t.Errorf("%d snapshots after check %d, want %d", got, i, want)
					}
				}
			})
		})
	}
}

func TestOldSnapshotIsRenewedOnlyWithJobsAndRoom(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.cfg.MayBeCopied = true
		must(t, f.files.TakeSnapshot())
		must(t, f.files.Grow(1_000_000))
		time.Sleep(snapshotAge)
		for _, c := range []struct {
			name  string
			event func()
			want  bool
		}{
			{"without jobs", func() {}, false},
			{"with jobs", func() { f.putJobs(t) }, true},
			{"on a tight disk", func() { f.last.Store(&Reading{IsTight: true}) }, false},
			{"enough space", func() { f.last.Store(&Reading{}) }, true},
			{"without room for two copies", func() { f.files.Leave(1_500_000) }, false},
		} {
			if c.event(); f.hasOldSnapshot() != c.want {
				t.Errorf("%s: want %t", c.name, c.want)
			}
		}
	})
}

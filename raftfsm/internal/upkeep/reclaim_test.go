package upkeep

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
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
		broken := errors.New("broken")
		f.snapshotErr.Store(&broken)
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

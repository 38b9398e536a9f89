package upkeep

import (
	"context"
	"crypto/rand"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/store"
)

func TestStartFlushesALongReplay(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.start(t)
		for _, wantFlushed := range []bool{false, true} {
			payload := make([]byte, replayBytesMax*2/3)
			_, _ = rand.Read(payload)
			f.commit(t, func(tx *store.Tx) error { return tx.PutPayload("job", rand.Text(), payload) })
			f.RunStartupDuties(t.Context(), t.Context())
			time.Sleep(200 * time.Millisecond)
			if pending := f.dir.State.PendingBytes(); (pending == 0) != wantFlushed {
				t.Errorf("%d bytes are pending", pending)
			}
		}
	})
}

func TestStartsShrinkBloatedFiles(t *testing.T) {
	for name, c := range map[string]struct {
		mayBeCopied bool
		starts      int
	}{"a member": {false, 1}, "a single node": {true, 2}} {
		t.Run(name, func(t *testing.T) {
			withKeeper(t, func(t *testing.T, f *fixture) {
				f.cfg.MayBeCopied = c.mayBeCopied
				for !f.dir.Measure().IsBloated() {
					must(t, f.files.Commit(make([]byte, 4<<20), nil))
				}
				f.start(t)
				for start := 1; start <= c.starts; start++ {
					f.commit(t, nil)
					f.RunStartupDuties(t.Context(), t.Context())
					time.Sleep(200 * time.Millisecond)
					if files := f.dir.Measure(); files.IsBloated() != (start < c.starts) {
						t.Errorf("after start %d: %+v", start, files)
					}
				}
			})
		})
	}
}

// runDuties runs the duties of a start alone, without the goroutines that would do the same work later.
func (f *fixture) runDuties(t *testing.T) {
	close(f.purgeChecked)
	<-f.RunStartupDuties(t.Context(), t.Context())
}

func TestStartShedsHistoryAboveTheLimit(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		count := f.putHistory(t)
		f.clusterRoom.Store(7 * mib)
		f.runDuties(t)
		if left := count(); left < 75 || left > 81 {
			t.Errorf("%d records are left", left)
		}
	})
}

func TestWhichSnapshotsAStartTakes(t *testing.T) {
	oldSnapshot := func(t *testing.T, f *fixture) {
		f.cfg.MayBeCopied = true
		f.putJobs(t)
		must(t, f.files.TakeSnapshot())
		f.commit(t, nil)
		time.Sleep(snapshotAge)
	}
	for name, c := range map[string]struct {
		prepare         func(*testing.T, *fixture)
		taken, askedFor int64 // by the Keeper, and of its node
	}{
		"nothing is due":  {func(*testing.T, *fixture) {}, 0, 1},
		"a tight disk":    {func(t *testing.T, f *fixture) { f.fillWithLog(t) }, 1, 1},
		"an old snapshot": {oldSnapshot, 1, 1},
		"a full disk":     {func(t *testing.T, f *fixture) { f.setDiskFull(t, true) }, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withKeeper(t, func(t *testing.T, f *fixture) {
				var askedFor int64
				f.node.SnapshotIfDue = func() error {
					askedFor++
					return nil
				}
				f.node.Now = func() time.Time {
					t.Error("it takes a survey far from the limit")
					return time.Now()
				}
				c.prepare(t, f)
				f.runDuties(t)
				if taken := f.snapshots.Load(); taken != c.taken || askedFor != c.askedFor {
					t.Errorf("%d were taken, and %d asked for", taken, askedFor)
				}
			})
		})
	}
}

func TestSingleNodeWaitsForDutiesThatThreeProcessesHaveNotCompleted(t *testing.T) {
	const dutiesTake = time.Second
	for name, c := range map[string]struct {
		inCluster bool
		// isUnverified says that the size of the state is unknown, and that the duties were completed recently.
		isUnverified bool
		processes    string // each one is killed, or completes the duties
		want         string // whether each start blocks
	}{
		"single node":          {false, false, "kkkc", "---b"},
		"a success in between": {false, false, "kkckkkc", "------b"},
		"only a verification":  {false, true, "kkkk", "----"},
		"member":               {true, false, "kkkc", "----"},
	} {
		t.Run(name, func(t *testing.T) {
			withKeeper(t, func(t *testing.T, f *fixture) {
				f.cfg.InCluster = c.inCluster
				if c.isUnverified {
					f.Notes().Done(duties.Files)
					f.forgetSize(t)
				}
				got := ""
				for _, fate := range c.processes {
					k := New(f.dir, f.rewriter, f.node, f.cfg)
					time.AfterFunc(dutiesTake, func() { close(k.purgeChecked) })
					ctx, kill := context.WithCancel(t.Context())
					began := time.Now()
					done := k.RunStartupDuties(ctx, t.Context())
					got += map[bool]string{false: "-", true: "b"}[time.Since(began) >= dutiesTake]
					if fate == 'c' {
						<-done
					}
					kill()
					k.Wait()
				}
				if got != c.want {
					t.Errorf("got %s, want %s", got, c.want)
				}
			})
		})
	}
}

// forgetSize makes the size of the state unknown, by closing the state. A start verifies only a very large one later.
func (f *fixture) forgetSize(t *testing.T) {
	t.Helper()
	must(t, f.dir.State.Close())
}

func TestWaitForTheVerificationEndsWithTheContextOrTheNode(t *testing.T) {
	withKeeper(t, func(t *testing.T, f *fixture) {
		f.forgetSize(t)
		for nodeErr, want := range map[error]time.Duration{nil: time.Second, errBroken: 0} {
			f.node.Err = func() error { return nodeErr }
			ctx, stop := context.WithTimeout(t.Context(), time.Second)
			began := time.Now()
			if f.awaitVerified(ctx) || time.Since(began) != want {
				t.Errorf("with %v, it has waited for %v", nodeErr, time.Since(began))
			}
			stop()
		}
	})
}

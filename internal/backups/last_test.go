package backups

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/store"
)

// moveTo gives the state a change, at a position in the log.
func (s *site) moveTo(term, index uint64) {
	s.change()
	s.commit(func(tx *store.Tx) error {
		tx.Applied().Term, tx.Applied().Index = term, index
		return nil
	})
}

// wantPositions compares the log entries up to which the backups go, in the order in which a restore tries them.
func (s *site) wantPositions(want ...uint64) {
	s.t.Helper()
	files, err := List(s.t.Context(), s)
	var got []uint64
	for _, f := range files {
		got = append(got, f.index)
	}
	if err != nil || !slices.Equal(got, want) {
		s.t.Errorf("the store has the entries %v, want %v; %v", got, want, err)
	}
}

// A leader that was cut off has the longer log, and the others have the newer one.
func TestLastBackupsOfOneClaimAreOrderedByTerm(t *testing.T) {
	atSite(t, func(s *site) {
		s.work(1)
		s.Stop()
		s.Keep = 5
		last := func(term, index uint64, want ...uint64) {
			t.Helper()
			s.moveTo(term, index)
			s.WriteLast(s.t.Context(), false)
			s.wantPositions(want...)
			if !s.HasAll() {
				t.Errorf("the store lacks entry %d", index)
			}
		}
		last(1, 90, 90, 2)
		last(2, 50, 50, 90, 2)
		last(1, 95, 50, 90, 2)
		last(2, 50, 50, 90, 2)
		last(2, 51, 51, 50, 90, 2)
		s.wantLogged("writing no last one", 2)
		if s.change(); s.HasAll() {
			t.Error("the store has a change from after the last backup")
		}

		s.set(circumstances{openErr: errBoom})
		if files, err := List(s.t.Context(), s); err == nil {
			t.Errorf("the order is guessed: %v", files)
		}
	})
}

func TestLastBackupIgnoresADamagedFileOfItsRank(t *testing.T) {
	atSite(t, func(s *site) {
		s.work(1)
		s.Stop()
		s.Keep = 5
		s.moveTo(3, 90)
		s.WriteLast(s.t.Context(), false)
		s.locked(func() { s.files[s.Status().Newest.Name] = bytes.Repeat([]byte("?"), 99) })
		s.moveTo(1, 50)
		s.WriteLast(s.t.Context(), false)
		s.wantPositions(90, 50, 2) // a restore reports the first, and takes the second
	})
}

func TestLastBackupWithoutAClaim(t *testing.T) {
	atSite(t, func(s *site) {
		s.Stop()
		s.set(circumstances{claimErr: errBoom})
		s.change()
		s.WriteLast(s.t.Context(), true)
		s.want("a node that is alone needs no other to claim", "")
		s.WriteLast(s.t.Context(), false)
		s.want("in a cluster", "0*")
		if f := s.stored()[0]; !f.unclaimed {
			t.Errorf("an older release would take %s for the backup of another scheduler", f.Name)
		}

		s.set(circumstances{})
		s.start()
		s.want("the first claim does not wait", "0 1*")
		s.wantErr("after an unclaimed backup", nil)

		s.otherWrites(time.Now())
		s.Stop()
		s.set(circumstances{claimErr: errBoom})
		s.change()
		s.WriteLast(s.t.Context(), false)
		s.want("after a claim that this node has not seen", "0 1* 2")
		s.wantLogged("may be newer", 1)
	})
}

func TestWaitForAClaimLeavesTimeForTheLastBackup(t *testing.T) {
	atSite(t, func(s *site) {
		s.Stop()
		s.change()
		s.Claim = func(ctx context.Context, _, _ uint64) error {
			<-ctx.Done()
			return ctx.Err()
		}
		ctx, cancel := context.WithTimeout(s.t.Context(), 600*time.Millisecond)
		defer cancel()
		if err := s.WriteLast(ctx, false); err != nil || ctx.Err() != nil {
			t.Errorf("WriteLast: %v; its time: %v", err, ctx.Err())
		}
	})
}

// The log of a restored cluster is shorter than that of its backup.
func TestLastBackupAfterARestore(t *testing.T) {
	atSite(t, func(s *site) {
		s.moveTo(9, 90)
		s.wait(1)
		s.Stop()
		s.restore()
		s.moveTo(1, 5)
		s.set(circumstances{claimErr: errBoom})
		s.WriteLast(s.t.Context(), false)
		s.wantPositions(5, 91)

		s.otherWrites(time.Now())
		s.moveTo(1, 6)
		s.WriteLast(s.t.Context(), false)
		s.wantLogged("may be newer than the state of this node", 1)

		s.otherWrites(time.Now().Add(-time.Hour))
		for _, alone := range []bool{false, true} {
			s.WriteLast(s.t.Context(), alone)
			s.wantLogged("has gone on without this node", 1)
		}
	})
}

// A node that has stopped with the others finds a backup whose claim it has not received.
func TestLastBackupBehindANewerOne(t *testing.T) {
	for name, c := range map[string]struct {
		then    func(s *site)
		wantErr bool
	}{
		"it has all that this node has applied": {then: func(*site) {}},
		"this node has applied more":            {then: func(s *site) { s.moveTo(1, 11) }, wantErr: true},
		"it is of another cluster":              {then: func(s *site) { _ = s.state.SetLogID("other") }, wantErr: true},
		"this node knows that it is displaced":  {then: func(s *site) { s.restart() }, wantErr: true},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				s.work(1)
				s.Stop()
				s.change()
				s.moveTo(1, 10)
				content, f := s.state.Snapshot(), s.otherWrites(time.Now().Add(-time.Hour))
				var file bytes.Buffer
				err := content.WriteBackup(&file, &store.Backup{LogId: s.state.LogID()})
				if content.Release(); err != nil {
					t.Fatal(err)
				}
				s.locked(func() { s.files[f.Name] = file.Bytes() })
				c.then(s)
				s.Stop()
				if err := s.WriteLast(s.t.Context(), false); (err != nil) != c.wantErr {
					t.Errorf("WriteLast: %v", err)
				}
				if !c.wantErr && SaveOrphan(s.t.Context(), s.Config) == nil {
					s.wantLogged("without the newest writes", 0)
				}
			})
		})
	}
}

// The claim of the newest backup reaches a follower only when it catches up.
func TestKeeperCatchesUpBeforeItCountsAsDisplaced(t *testing.T) {
	atSite(t, func(s *site) {
		s.work(1)
		s.Stop()
		f := s.otherWrites(time.Now().Add(-time.Hour))
		cfg := s.Config
		cfg.Leads = func() bool { return false }
		cfg.CatchUp = func(ctx context.Context) error { return cfg.Claim(ctx, f.number, f.ticket) }
		s.Keeper = Start(cfg)
		s.wait(0)
		if st := s.Status(); st.Displaced || st.Err != nil || st.Newest.Name != f.Name {
			t.Errorf("%+v", st)
		}
	})
}

// An orphan gives up its directory only if the store has its state, or that of a successor.
func TestSaveOrphan(t *testing.T) {
	atSite(t, func(s *site) {
		s.work(1)
		s.Stop()
		s.change()
		s.set(circumstances{putErr: errBoom})
		if err := SaveOrphan(s.t.Context(), s.Config); !errors.Is(err, errBoom) {
			t.Errorf("while the store fails: %v", err)
		}
		s.otherWrites(time.Now().Add(-time.Hour))
		if err := SaveOrphan(s.t.Context(), s.Config); err != nil {
			t.Errorf("after a backup of a successor: %v", err)
		}
		s.wantLogged("without the newest writes", 1)
	})
}

func TestWaitForUpload(t *testing.T) {
	seconds := func(n int) time.Duration { return time.Duration(n) * time.Second }
	for name, c := range map[string]struct {
		elapsed, usual, left, want int // seconds
		hasAll                     bool
	}{
		"a new one is complete in time":        {elapsed: 7, usual: 11, left: 12, want: 0},
		"a new one is not":                     {elapsed: 7, usual: 12, left: 12, want: 12},
		"it has all, and is not overdue":       {elapsed: 1, usual: 5, left: 12, want: 12, hasAll: true},
		"it has all, and would be overdue":     {elapsed: 1, usual: 2, left: 12, want: 8, hasAll: true},
		"it is slow, and a slow new one fits":  {elapsed: 5, usual: 1, left: 12, want: 0},
		"it is slow, and only a fast one fits": {elapsed: 7, usual: 1, left: 12, want: 9},
		"it is the first, and has all":         {elapsed: 1, left: 12, want: 12, hasAll: true},
		"it is slow, and no new one fits":      {elapsed: 40, usual: 13, left: 12, want: 12},
	} {
		if got := waitForUpload(seconds(c.elapsed), seconds(c.usual), seconds(c.left), c.hasAll); got != seconds(c.want) {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestBackupMarksAreOrdered(t *testing.T) {
	marks := []backupMark{{}, {2, 7}, {2, 8}, {3, 1}}
	for i, a := range marks {
		for j, b := range marks {
			if a.isAfter(b) != (i > j) {
				t.Errorf("%v after %v: %t", a, b, a.isAfter(b))
			}
		}
	}
}

// The state has grown since the last upload. This one takes much longer, but the store reads it all the time.
func TestStopWaitsForAnUploadThatMoves(t *testing.T) {
	atSite(t, func(s *site) {
		s.work(1)
		s.Stop()
		cfg := s.Config
		cfg.Write = func(ctx context.Context, content *store.Snapshot, head *store.Backup, w io.Writer) error {
			for range 18 {
				if _, err := w.Write(nil); err != nil || sleep.For(ctx, time.Second) != nil {
					return errBoom
				}
			}
			return content.WriteBackup(w, head)
		}
		s.change()
		s.Keeper = Start(cfg)
		s.uploadTook.Store(int64(time.Second))
		s.Hurry()
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
		defer cancel()
		if s.StopForLast(ctx); s.WriteLast(ctx, true) != nil {
			t.Errorf("the upload was given up: %s", &s.log)
		}
	})
}

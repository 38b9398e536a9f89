package backups

import (
	"bytes"
	"slices"
	"testing"
	"time"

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

func TestLastBackupIgnoresADamagedRival(t *testing.T) {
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

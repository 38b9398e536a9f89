package store

import (
	"crypto/rand"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/disk"
)

// A neighbor takes each free byte before each start and each stop.
func TestLargeStateOpensOnTheReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reserve = 3 << 19
		dir := t.TempDir()
		reserved := func() int64 { return disk.Usage(filepath.Join(dir, disk.ReserveName)) }
		var room atomic.Int64 // for the reserve
		room.Store(1 << 30)
		start := func() *Store {
			g, err := NewGuard(dir, GuardOptions{Reserve: reserve, Free: func(string) (uint64, uint64, error) {
				return uint64(max(room.Load()-reserved(), 0)), 2 << 30, nil
			}})
			if err != nil {
				t.Fatal(err)
			}
			defer g.RetakeReserve()
			return open(t, Options{Dir: dir, Guard: g})
		}
		s := start()
		for i := range 4 {
			tx := s.Begin()
			for j := range 2000 {
				payload := make([]byte, 200)
				_, _ = rand.Read(payload)
				if err := tx.PutPayload("job", fmt.Sprint(i, "-", j), payload); err != nil {
					t.Fatal(err)
				}
			}
			commitSoon(t, tx)
		}
		for range 5 {
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			room.Store(reserved())
			s = start()
			time.Sleep(2 * time.Second)
			room.Store(reserved())
		}
		if left := reserved(); left < reserve {
			t.Errorf("%d bytes of the reserve are left", left)
		}
		room.Store(1 << 30)
		time.Sleep(5 * time.Second)
		if levels := s.live().db.Levels(); hasCompactions(levels) != Narrow { // on 32 bits, Badger must never compact
			t.Errorf("a compaction is due: %t, want %t: %+v", !Narrow, Narrow, levels)
		}
	})
}

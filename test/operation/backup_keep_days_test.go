package operation

import (
	"errors"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// A mistake is noticed when far more than Keep backups have followed it.
func TestBackupsOutlastTheNewest(t *testing.T) {
	for name, keepDays := range map[string]int{"default": 0, "none": -1} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				options := func(o *chronos.Options) { o.Backups.Keep, o.Backups.KeepDays = 2, keepDays }
				live := s.start(options)
				s.backedUp(live)
				time.Sleep(time.Hour)
				mistake := time.Now()
				for range 4 {
					s.backedUp(live)
				}
				s.must(live.Close())
				back := s.try(options, func(o *chronos.Options) { o.Backups.RestoreBefore = mistake })
				if keepDays == 0 {
					s.must(back.err)
					s.wantBooked(back, 1)
				} else if !errors.Is(back.err, chronos.ErrNotFound) {
					t.Errorf("an old backup is left: %v", back.err)
				}
			})
		})
	}
}

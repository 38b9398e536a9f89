package operation

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// No start is as long as the silence that shows a crash. With the longer limit, the first ends during its restore.
func TestSecondShortStartAfterACrashSucceeds(t *testing.T) {
	for _, limit := range []time.Duration{20 * time.Second, 30 * time.Second} {
		t.Run(limit.String(), func(t *testing.T) {
			atSite(t, func(s *site) {
				live := s.start()
				s.book(live)
				s.must(live.Close())
				s.start().crash()
				s.shelf.fail(shelfFaults{download: 8 * time.Second})
				start := func() (*chronos.Scheduler, error) {
					ctx, cancel := context.WithTimeout(s.t.Context(), limit)
					defer cancel()
					return chronos.NewContext(ctx, chronos.Options{InMemory: true, Logger: rig.Quiet, Backups: &chronos.Backups{Store: s.shelf, Restore: &carryOn}})
				}
				_, err := start()
				rig.WantError(s.t, err, context.DeadlineExceeded)
				next, err := start()
				s.must(err)
				defer next.Close()
				wantJobs(s.t, next, "job1")
			})
		})
	}
}

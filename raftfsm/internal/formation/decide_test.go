package formation

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestPatienceCountsForEachAddress: also for one that Discover names late, but only once for one that
// comes and goes.
func TestPatienceCountsForEachAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := willing(t, "")
		f.cfg.Patience = 30 * time.Second
		waitsFor := func(addr string) bool {
			f.cfg.Discover = func(context.Context) ([]string, error) { return []string{addr}, nil }
			clear(f.places)
			f.discover(t.Context())
			return strings.Contains(f.obstacleLocked(), addr)
		}
		for _, addr := range []string{"first:1", "late:1"} {
			for _, want := range []bool{true, true, false} {
				if waitsFor(addr) != want {
					t.Errorf("%s: the obstacle is %q", addr, f.obstacleLocked())
				}
				time.Sleep(20 * time.Second)
			}
		}
		waitsFor("new:1")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := f.AwaitGrowth(ctx, time.Minute); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "new:1") {
			t.Errorf("AwaitGrowth: %v", err)
		}
	})
}

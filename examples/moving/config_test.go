package moving

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

// A backup at 03:00 takes ten minutes. Its program is killed, and starts again.
func TestConfig(t *testing.T) {
	t.Setenv("TZ", "UTC")
	for name, c := range map[string]struct {
		killed, down time.Duration
		atRestart    int64
	}{
		"half an hour late": {2 * time.Hour, 90 * time.Minute, 1},
		"missed":            {2 * time.Hour, 9 * time.Hour, 0},
		"interrupted":       {3*time.Hour + time.Minute, 9 * time.Hour, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var starts atomic.Int64
				k := chronostest.New(t, chronostest.Options{OnDisk: true, Declare: func(s *chronos.Scheduler) error {
					if err := s.Handle("backup", slowBackup(&starts)); err != nil {
						return err
					}
					return configAfter(t.Context(), s, map[string]string{"Zoë's photos": "0 3 * * *", "typo": "61 3 * * *"})
				}})
				expect := func(when string, within time.Duration, want int64) {
					k.Advance(within)
					if got := starts.Swap(0); got != want {
						t.Errorf("%d backups %s, want %d", got, when, want)
					}
				}
				k.Advance(c.killed)
				k.Kill("node-1")
				k.Advance(c.down)
				starts.Store(0)
				k.Restart("node-1")
				expect("at the restart", time.Hour, c.atRestart)
				expect("in the next night", 24*time.Hour, 1)
				if err := configAfter(t.Context(), k.Scheduler(), nil); err != nil {
					t.Fatal(err)
				}
				expect("with an empty file", 24*time.Hour, 0)
			})
		})
	}
}

func slowBackup(starts *atomic.Int64) chronos.Handler {
	return func(ctx context.Context, _ chronos.Execution) error {
		starts.Add(1)
		select {
		case <-ctx.Done():
		case <-time.After(10 * time.Minute):
		}
		return ctx.Err()
	}
}

package clock

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// The leader's machine lacks a time zone, which one follower has loaded before the file went.
func TestLeaderWithoutTheZoneYields(t *testing.T) {
	moveZone(t, time.Hour)
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) { o.Dir, o.InMemory = "", true }
		f.Open("a", "b", "c")
		f.Names = []string{"a", "b", "c"}
		follower := f.Follower()
		job := chronos.Job{ID: "job", Handler: "h", Schedule: chronos.Cron("CRON_TZ=Test/Moving */5 * * * * *")}
		if _, err := f.Nodes[follower].Put(t.Context(), job); err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(filepath.Join(os.Getenv("ZONEINFO"), "Test", "Moving")); err != nil {
			t.Fatal(err)
		}
		f.Run(follower, "h")
		time.Sleep(21 * time.Second)
		if n := len(f.Starts()); n < 4 || f.Leader() != follower {
			t.Errorf("%d starts, %s leads, and %s has the zone", n, f.Leader(), follower)
		}
	})
}

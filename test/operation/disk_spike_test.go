package operation

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// spikePages take more than a third of spikeRoom. Their log still fits beside them on Windows, which allocates 8 MiB for it.
const spikePages, spikeRoom = 96, 16 << 20

func roomBesideANeighbor(t *testing.T) *atomic.Int64 {
	room := new(atomic.Int64)
	room.Store(1 << 29)
	sharedDisks(t, func(string) int64 { return room.Load() })
	return room
}

func wantSpikeSatOut(t *testing.T, s *chronos.Scheduler, first chronos.Execution) {
	t.Helper()
	_, err := s.Trigger(t.Context(), "job", chronos.TriggerRequest{})
	if !errors.Is(err, chronos.ErrDiskFull) || !strings.Contains(err.Error(), "has had more room") {
		t.Errorf("Trigger: %v", err)
	}
	if x, err := s.Execution(t.Context(), first.ID); len(x.Output) != pageBytes {
		t.Errorf("the first output has %d bytes; %v", len(x.Output), err)
	}
}

func TestHistoryGivesWayOnlyToAShortageThatLasts(t *testing.T) {
	for name, during := range map[string]func(*rig.Node){
		"running":                   func(*rig.Node) {},
		"a start after a long stop": func(r *rig.Node) { r.StopFor(48 * time.Hour) },
		"a start after an upgrade": func(r *rig.Node) {
			r.Stop()
			r.Must(os.Remove(filepath.Join(r.Opts.Dir, disk.NotesName)))
			r.Open()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			room := roomBesideANeighbor(t)
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(fetchPage)
				r.MustPut(chronos.Job{Parallel: 4})
				items, err := r.TriggerAll(r.Ctx, "job", make([]chronos.TriggerRequest, spikePages))
				r.Must(err)
				r.Start()
				time.Sleep(10 * time.Second)
				room.Store(spikeRoom)
				during(r)
				time.Sleep(70 * time.Second)
				wantSpikeSatOut(r.T, r.Scheduler, items[0])
				for range 5 {
					r.StopFor(11 * time.Minute)
				}
				wantSpikeSatOut(r.T, r.Scheduler, items[0])
				r.StopFor(5 * time.Minute)
				r.MustTrigger("job", chronos.TriggerRequest{})
				if !r.MustExecution(items[0].ID).OutputTruncated {
					r.T.Error("nothing is shed after an hour")
				}
			})
		})
	}
}

func TestClusterSitsOutASpike(t *testing.T) {
	t.Parallel()
	rig.PassesMinutes(t)
	room := roomBesideANeighbor(t)
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		c.MustPut(chronos.Job{ID: "job", Handler: "page", Parallel: 4})
		items, err := c.Nodes["a"].TriggerAll(t.Context(), "job", make([]chronos.TriggerRequest, spikePages))
		if err := errors.Join(err, c.Nodes["a"].Handle("page", fetchPage)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Second)
		room.Store(spikeRoom)
		time.Sleep(70 * time.Second)
		for _, s := range c.Nodes {
			wantSpikeSatOut(t, s, items[0])
		}
		room.Store(1 << 29)
		time.Sleep(5 * time.Second)
		if _, err := c.Nodes["b"].Trigger(t.Context(), "job", chronos.TriggerRequest{}); err != nil {
			t.Error(err)
		}
	})
}

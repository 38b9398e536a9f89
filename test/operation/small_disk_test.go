package operation

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	smallRoom = 12 << 20
	itemBytes = 100_000
)

// dataBytes returns what the files of a directory take, without those of a fixed size, which a small room lacks: the
// logs of memtables, and Badger's empty value log, of which Windows allocates 4 MiB.
func dataBytes(dir string) int64 {
	bytes := disk.Usage(dir)
	ofState, _ := filepath.Glob(filepath.Join(dir, "state", "*", "*"))
	ofRestore, _ := filepath.Glob(filepath.Join(dir, disk.ScratchDir, "state", "*", "*"))
	for _, path := range append(ofState, ofRestore...) {
		if ext := filepath.Ext(path); ext == ".mem" || ext == ".vlog" {
			bytes -= disk.Usage(path)
		}
	}
	return bytes
}

// smallDisks gives each node a simulated volume of its own, with so much room above the floor.
func smallDisks(t *testing.T, room func(node string) int64) { simulateDisks(t, 0, room) }

// sharedDisks is smallDisks on large volumes that other programs have filled.
func sharedDisks(t *testing.T, room func(node string) int64) { simulateDisks(t, 1<<30, room) }

func simulateDisks(t *testing.T, ofOthers int64, room func(node string) int64) {
	const floor = 64 << 20
	rig.AdjustRaft(t, func(c *raftfsm.Config) {
		node := c.ID
		c.Guard = store.GuardOptions{Reserve: -1, Floor: floor, Free: func(dir string) (free, total uint64, err error) {
			size := floor + room(node)
			return uint64(size - dataBytes(dir)), uint64(size + ofOthers), nil
		}}
	})
}

func largeItem() chronos.TriggerRequest {
	payload := make([]byte, itemBytes)
	_, _ = rand.Read(payload)
	return chronos.TriggerRequest{Payload: payload}
}

// fillWithItems triggers "job" until that is refused for the size of the state, and returns the accepted bytes.
func fillWithItems(ctx context.Context, t *testing.T, s *chronos.Scheduler) (bytes int) {
	t.Helper()
	for ; bytes < smallRoom; bytes += itemBytes {
		req := largeItem()
		req.Key = rand.Text()
		if _, err := s.Trigger(ctx, "job", req); err != nil {
			if !errors.Is(err, chronos.ErrDiskFull) || errors.Is(err, chronos.ErrUncertain) || !strings.Contains(err.Error(), "new work") {
				t.Errorf("after %d bytes: %v", bytes, err)
			}
			return bytes
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Error("nothing is refused")
	return bytes
}

func errorOf[T any](_ T, err error) error { return err }

// onSmallDisk runs a test with the paused job "job" in a small room.
func onSmallDisk(t *testing.T, test func(r *rig.Node, room *atomic.Int64)) {
	t.Parallel()
	room := new(atomic.Int64)
	room.Store(smallRoom)
	smallDisks(t, func(string) int64 { return room.Load() })
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Parallel: 4})
		r.Must(r.Pause(r.Ctx, "job", ""))
		test(r, room)
	})
}

func TestBacklogLeavesRoomForAllButNewWork(t *testing.T) {
	onSmallDisk(t, func(r *rig.Node, _ *atomic.Int64) {
		r.MustPut(chronos.Job{ID: "alarm", RunOnFullDisk: true})
		r.MustTrigger("job", chronos.TriggerRequest{Key: "first", Group: "ada"})
		if bytes := fillWithItems(r.Ctx, r.T, r.Scheduler); bytes < smallRoom/5 || bytes > smallRoom*3/10 {
			r.T.Fatalf("%d bytes were accepted", bytes)
		}
		r.StopFor(time.Second)
		rig.WantError(r.T, errorOf(r.Trigger(r.Ctx, "job", largeItem())), chronos.ErrDiskFull)
		rig.WantError(r.T, errorOf(r.Put(r.Ctx, chronos.Job{ID: "new", Handler: "h"})), chronos.ErrDiskFull)
		if s := r.Status(); !s.DiskFull || !s.Ready || len(s.Warnings) != 1 || s.Warnings[0].Kind != chronos.WarningNoRoom {
			r.T.Errorf("full: %v, ready: %v, %v", s.DiskFull, s.Ready, s.Warnings)
		}
		var ticks atomic.Int64
		r.Func("new-in-the-code", chronos.Every(time.Second), func(context.Context) error { ticks.Add(1); return nil })
		r.MustHandle(rig.Succeed)
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{Key: "first", Group: "ada"})
		r.MustTrigger("alarm", chronos.TriggerRequest{})
		r.MustPut(chronos.Job{Parallel: 8})
		r.Must(r.Backup(r.Ctx, io.Discard))
		r.Must(errorOf(r.Erase(r.Ctx, "ada")))
		r.Must(errorOf(r.CancelAll(r.Ctx, chronos.Query{Job: "job"})))
		r.Must(r.Delete(r.Ctx, "alarm"))
		time.Sleep(3 * time.Second)
		if ticks.Load() == 0 {
			r.T.Error("a schedule does not run")
		}
		r.Must(r.Resume(r.Ctx, "job"))
		r.Must(errorOf(r.RedriveAll(r.Ctx, chronos.Query{Job: "job", Status: []chronos.Status{chronos.StatusCanceled}})))
		time.Sleep(3 * time.Second)
		if s := r.Status(); s.DiskFull || len(s.Warnings) > 0 {
			r.T.Errorf("after the backlog: %v", s.Warnings)
		}
		r.Must(r.Pause(r.Ctx, "job", ""))
		if bytes := fillWithItems(r.Ctx, r.T, r.Scheduler); bytes < smallRoom/5 {
			r.T.Errorf("%d bytes were accepted the second time", bytes)
		}
	})
}

func TestOneCallCannotPassTheRoom(t *testing.T) {
	onSmallDisk(t, func(r *rig.Node, _ *atomic.Int64) {
		var items []chronos.TriggerRequest
		for range smallRoom / 2 / itemBytes {
			items = append(items, largeItem())
		}
		stored, err := r.TriggerAll(r.Ctx, "job", items)
		if !errors.Is(err, chronos.ErrDiskFull) || len(stored)*itemBytes > smallRoom/3 {
			r.T.Errorf("%d items are stored; %v", len(stored), err)
		}
	})
}

// An item's handler may go on where callers are refused, but not until nothing else works. A schedule brings new work.
func TestHandlersAddWorkOnASmallDisk(t *testing.T) {
	onSmallDisk(t, func(r *rig.Node, _ *atomic.Int64) {
		added := make(chan int, 1)
		r.MustHandleAs("fan-out", func(ctx context.Context, _ chronos.Execution) error {
			added <- fillWithItems(ctx, r.T, r.Scheduler)
			return chronos.Checkpoint(ctx, []byte("done"))
		})
		r.MustPut(chronos.Job{ID: "fan-out", Handler: "fan-out", Schedule: chronos.At(time.Now().Add(5 * time.Second))})
		item := r.MustTrigger("fan-out", chronos.TriggerRequest{At: time.Now().Add(7 * time.Second)})
		fillWithItems(r.Ctx, r.T, r.Scheduler)
		r.Start()
		if bySchedule, byItem := <-added, <-added; bySchedule != 0 || byItem == 0 {
			r.T.Errorf("the schedule has added %d bytes, and the item %d", bySchedule, byItem)
		}
		if x, err := r.Wait(r.Ctx, item.ID); err != nil || x.Status != chronos.StatusSucceeded {
			r.T.Errorf("%s: %s; %v", x.Status, x.Error, err)
		}
	})
}

func TestStateBeyondItsRoomCanOnlyShrink(t *testing.T) {
	onSmallDisk(t, func(r *rig.Node, room *atomic.Int64) {
		var mended atomic.Bool
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			if !mended.Load() {
				return errors.New(strings.Repeat("€", 1000))
			}
			chronos.SetOutput(ctx, make([]byte, 1000))
			return nil
		})
		r.MustPut(chronos.Job{ID: "ticks", Schedule: chronos.Every(time.Second)})
		r.MustPut(chronos.Job{Parallel: 40, Retry: chronos.Retry{MaxAttempts: 4, Initial: time.Millisecond}})
		first := r.MustTrigger("job", largeItem())
		bytes := int64(fillWithItems(r.Ctx, r.T, r.Scheduler))
		for tenths := int64(25); tenths >= 13; tenths-- { // slowly, so that the log and the snapshots can make way
			room.Store(bytes * tenths / 10)
			time.Sleep(10 * time.Second)
		}
		r.Start()
		r.Must(r.Resume(r.Ctx, "job"))
		time.Sleep(3 * time.Second)
		if x := r.MustExecution(first.ID); x.Error != strings.Repeat("€", 13)+" [cut: disk full]" || r.CountRecords("ticks") > 0 {
			r.T.Errorf("%d records of the schedule; error: %.80s", r.CountRecords("ticks"), x.Error)
		}
		if x := r.MustExecution(first.ID); len(x.Attempts) != 2 || x.Elided != 2 {
			r.T.Errorf("%d attempts are kept, and %d left out", len(x.Attempts), x.Elided)
		}
		mended.Store(true)
		r.Must(errorOf(r.RedriveAll(r.Ctx, chronos.Query{Job: "job"})))
		time.Sleep(15 * time.Second)
		if s := r.Status(); s.DiskFull || r.CountRecords("ticks") == 0 {
			r.T.Errorf("%d records of the schedule; %v", r.CountRecords("ticks"), s.Warnings)
		}
	})
}

// growBeyondLimits brings the state to a share of the room, with items of "job" that no limit refuses.
func growBeyondLimits(r *rig.Node, percent int) {
	r.MustPut(chronos.Job{Parallel: 4, RunOnFullDisk: true})
	for i := range smallRoom * percent / 100 / itemBytes {
		snapshotMayFillDisk := i*itemBytes > smallRoom*2/5 // for a moment, until the node drops it
		_, err := r.Trigger(r.Ctx, "job", largeItem())
		if snapshotMayFillDisk && errors.Is(err, chronos.ErrDiskFull) {
			time.Sleep(2 * time.Second)
			_, err = r.Trigger(r.Ctx, "job", largeItem())
		}
		r.Must(err)
		time.Sleep(100 * time.Millisecond)
	}
	time.Sleep(2 * time.Second)
}

func TestFailureOfASmallItemWaitsAtTheLastLimit(t *testing.T) {
	for name, release := range map[string]func(*rig.Node){
		"for a deletion":    func(r *rig.Node) { r.Must(r.Delete(r.Ctx, "job")) },
		"for other results": func(r *rig.Node) { r.Must(r.Resume(r.Ctx, "job")) },
		"for the stop":      func(r *rig.Node) { r.StopFor(time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			onSmallDisk(t, func(r *rig.Node, _ *atomic.Int64) {
				r.MustHandle(rig.Succeed)
				r.MustHandleAs("fail", rig.Fail)
				r.MustPut(chronos.Job{ID: "small", Handler: "fail"})
				item := r.MustTrigger("small", chronos.TriggerRequest{})
				growBeyondLimits(r, 77)
				r.Start()
				time.Sleep(3 * time.Second)
				before := r.MustExecution(item.ID).Status
				release(r)
				time.Sleep(5 * time.Second)
				if after := r.MustExecution(item.ID).Status; before != chronos.StatusRunning || after != chronos.StatusFailed {
					r.T.Errorf("the item was %s, and is %s", before, after)
				}
			})
		})
	}
}

func TestOutputsWithoutRoomStopOnlyTheirJob(t *testing.T) {
	onSmallDisk(t, func(r *rig.Node, room *atomic.Int64) {
		var outputs, others atomic.Int64
		r.MustHandle(func(context.Context, chronos.Execution) error { others.Add(1); return nil })
		r.MustHandleAs("output", func(ctx context.Context, _ chronos.Execution) error {
			outputs.Add(1)
			chronos.SetOutput(ctx, make([]byte, 60_000))
			return nil
		})
		r.MustPut(chronos.Job{ID: "outputs", Handler: "output", Parallel: 100})
		r.Must(errorOf(r.TriggerAll(r.Ctx, "outputs", make([]chronos.TriggerRequest, 80))))
		last := r.MustTrigger("outputs", chronos.TriggerRequest{At: time.Now().Add(time.Minute)})
		growBeyondLimits(r, 43)
		r.Start()
		time.Sleep(time.Minute)
		before := outputs.Load()
		r.Must(r.Resume(r.Ctx, "job"))
		time.Sleep(100 * time.Millisecond)
		if before > 80 || others.Load() == 0 {
			r.T.Errorf("%d attempts with outputs have run, and %d others", before, others.Load())
		}
		room.Store(1 << 40)
		time.Sleep(10 * time.Second)
		if x := r.MustExecution(last.ID); x.Status != chronos.StatusSucceeded || outputs.Load() != 81 {
			r.T.Errorf("the last item is %s after %d attempts of its job", x.Status, outputs.Load())
		}
	})
}

func TestRepairFreesTheSlotOfAnOutputWithoutRoom(t *testing.T) {
	for name, repair := range map[string]func(*rig.Node) error{
		"Delete":    func(r *rig.Node) error { return r.Delete(r.Ctx, "outputs") },
		"CancelAll": func(r *rig.Node) error { return errorOf(r.CancelAll(r.Ctx, chronos.Query{Job: "outputs"})) },
	} {
		t.Run(name, func(t *testing.T) {
			onSmallDisk(t, func(r *rig.Node, _ *atomic.Int64) {
				r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
					chronos.SetOutput(ctx, make([]byte, 60_000))
					return nil
				})
				key := chronos.Concurrency{Key: "k"}
				r.MustPut(chronos.Job{ID: "outputs", Concurrency: key})
				r.MustPut(chronos.Job{ID: "other", Concurrency: key})
				r.MustTrigger("outputs", chronos.TriggerRequest{})
				other := r.MustTrigger("other", largeItem())
				growBeyondLimits(r, 43)
				r.Start()
				time.Sleep(3 * time.Second)
				before := r.MustExecution(other.ID).Status
				r.Must(repair(r))
				time.Sleep(3 * time.Second)
				if after := r.MustExecution(other.ID).Status; before != chronos.StatusPending || after != chronos.StatusSucceeded {
					r.T.Errorf("the other item was %s, and is %s", before, after)
				}
			})
		})
	}
}

func TestCancelEndsAnItemBehindOutputsWithoutRoom(t *testing.T) {
	onSmallDisk(t, func(r *rig.Node, _ *atomic.Int64) {
		r.MustHandle(func(ctx context.Context, _ chronos.Execution) error {
			chronos.SetOutput(ctx, make([]byte, 60_000))
			return nil
		})
		r.MustPut(chronos.Job{ID: "outputs", Parallel: 100})
		r.Must(errorOf(r.TriggerAll(r.Ctx, "outputs", make([]chronos.TriggerRequest, 80))))
		last := r.MustTrigger("outputs", chronos.TriggerRequest{At: time.Now().Add(time.Minute)})
		growBeyondLimits(r, 43)
		r.Start()
		time.Sleep(time.Minute + 3*time.Second)
		r.Must(r.Cancel(r.Ctx, last.ID))
		time.Sleep(3 * time.Second)
		if x := r.MustExecution(last.ID); x.Status != chronos.StatusCanceled {
			r.T.Errorf("the item is %s", x.Status)
		}
	})
}

func TestRestoreThatDoesNotFitLeavesNothing(t *testing.T) {
	t.Parallel()
	var backup bytes.Buffer
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		growBeyondLimits(r, 60)
		r.Must(r.Backup(r.Ctx, &backup))
	})
	smallDisks(t, func(string) int64 { return smallRoom })
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		rig.WantError(r.T, r.Restore(r.Ctx, &backup), chronos.ErrDiskFull)
		r.MustPut(chronos.Job{})
	})
}

func TestSmallestVolumeLimitsTheCluster(t *testing.T) {
	t.Parallel()
	var small atomic.Value
	smallDisks(t, func(node string) int64 {
		if small.Load() == node {
			return smallRoom
		}
		return 1 << 40
	})
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		follower := c.Follower()
		c.Close(follower)
		small.Store(follower)
		c.Open(follower)
		c.MustPut(chronos.Job{ID: "job", Handler: "absent", Parallel: 4})
		time.Sleep(2 * time.Second)
		fillWithItems(t.Context(), t, c.LeaderNode())
		time.Sleep(2 * time.Second)
		for name, s := range c.Nodes {
			if _, err := s.Trigger(t.Context(), "job", largeItem()); !strings.Contains(fmt.Sprint(err), "node "+follower) {
				t.Errorf("on %s: %v", name, err)
			}
		}
		if err := c.Nodes[follower].Delete(t.Context(), "job"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		c.MustPut(chronos.Job{ID: "new", Handler: "absent"})
	})
}

func TestFilesShrinkWithTheState(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "stays"})
		r.MustPut(chronos.Job{Parallel: 4})
		empty := dataBytes(r.Opts.Dir)
		for range 350 {
			r.MustTrigger("job", largeItem())
		}
		r.Must(r.Delete(r.Ctx, "job"))
		time.Sleep(3 * time.Minute)
		if left := dataBytes(r.Opts.Dir) - empty; left > 4<<20 {
			r.T.Errorf("%d MiB are left", left>>20)
		}
		crashed := r.Crash()
		crashed.MustGet("stays")
		crashed.Stop()
	})
}

func TestAttemptThatIsGivenBackRunsOnAFullDisk(t *testing.T) {
	onSmallDisk(t, func(r *rig.Node, _ *atomic.Int64) {
		var runs atomic.Int64
		r.MustHandleAs("count", func(context.Context, chronos.Execution) error { runs.Add(1); return nil })
		at := time.Now().Add(time.Minute)
		job := chronos.Job{ID: "edited", Handler: "count", Schedule: chronos.At(at), RunOnFullDisk: true}
		r.MustPut(job)
		growBeyondLimits(r, 43)
		r.Start()
		time.Sleep(time.Until(at) - 100*time.Millisecond)
		job.Retention.Count = 5
		r.MustPut(job) // recalls the attempt
		time.Sleep(3 * time.Second)
		if runs.Load() != 1 {
			r.T.Errorf("the job has run %d times", runs.Load())
		}
	})
}

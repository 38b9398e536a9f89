package stored

import (
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/raftfsm"
)

const logReserve = 4 << 20

// An upgrade must not keep an operator from starting a node whose disk is full, although old data needs one more entry in
// the log. The work goes on when there is room.
func TestOldDirectoryOnFullDisk(t *testing.T) {
	forEachFormat(t, 1, openOnFullDisk)
	t.Run("closed", func(t *testing.T) { openOnFullDisk(t, unpack(t, "closed-8")) })
}

func openOnFullDisk(t *testing.T, a *archive) {
	const volume = 1 << 40
	var free atomic.Uint64
	rig.AdjustRaft(t, func(c *raftfsm.Config) {
		c.Guard.Reserve = logReserve
		c.Guard.Free = func(string) (uint64, uint64, error) { return free.Load(), volume, nil }
	})
	synctest.Test(t, func(t *testing.T) { // without a reserve, there is no room for a start
		_, err := a.tryToOpen(t)
		rig.WantError(t, err, chronos.ErrDiskFull)
	})
	reserveSpace(t, a.path("node", "raft.db"))
	free.Store(3 << 20) // stands for the file "reserve", whose deletion frees nothing on a simulated disk
	a.open(t, "node", func(r *rig.Node) {
		wantCurrentFormat(r.T, r.Scheduler)
		a.wantWhole(r.T, r.Scheduler)
		_, err := r.Trigger(r.Ctx, "ends", chronos.TriggerRequest{})
		rig.WantError(r.T, err, chronos.ErrDiskFull)
		r.StopFor(0)
		a.wantWhole(r.T, r.Scheduler)
		free.Store(volume)
		time.Sleep(time.Minute)
		a.carryOn(r)
	})
}

// reserveSpace gives a log the blocks beyond its end that it had before it was archived.
func reserveSpace(t *testing.T, path string) {
	log, err := os.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	defer log.Close()
	info, err := log.Stat()
	must(t, err)
	must(t, unix.Fallocate(int(log.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, info.Size()+logReserve))
}

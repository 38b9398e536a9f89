package raftfsm

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/internal/lasting"
	"github.com/chronos-go/chronos/raftfsm/internal/space"
	"github.com/chronos-go/chronos/store"
)

// One goroutine measures the disk and publishes a spaceReading. Calls decide by that (disk_admission.go), and so
// do lease renewals, which must not wait for a disk. Another goroutine frees space (disk_reclaim.go). The rules
// are in internal/space.

const (
	// The disk is measured when the log has grown by measureAfterBytes, and at one of the intervals.
	measureAfterBytes   = 128 << 10
	measureEvery        = time.Minute
	measureTightEvery   = time.Second
	measureWaitingEvery = 20 * time.Millisecond
	// roomShrinksAfter is how long the room must be smaller before that counts. A removed file that is still open
	// looks like a file of another program.
	roomShrinksAfter = 5 * time.Second
)

// spaceReading is one measurement of the disk. The zero value restricts nothing.
type spaceReading struct {
	state    space.State
	pressure space.Pressure
	delayed  int64  // executions that wait for a time, which state.Unfinished leaves out
	room     int64  // the smallest that the state must fit into; 0: no limit is known
	roomNode string // whose room that is
	capacity int64  // of this node's volume
	isTight  bool   // this node frees space as soon as that is worth a copy
	mustWait bool   // large writes and results wait while this node frees space
	counting bool   // new work waits until the size of the state is known
}

// diskSpace is what a node knows about the room on its disk.
type diskSpace struct {
	reading    atomic.Pointer[spaceReading]
	measuredAt atomic.Int64 // the log's growth at the last measurement
	admitted   atomic.Int64 // bytes of new work on its way into the state
	stuck      atomic.Bool  // the last attempt to free space has failed, so waiting does not help

	measure  chan struct{} // wakes watchSpace
	reclaim  chan struct{} // wakes reclaimSpace
	copying  chan struct{} // has an element while a goroutine copies the state or the log
	warnedAt time.Time     // see warnOfOnlyCopy

	mu       sync.Mutex // for one measurement at a time
	room     int64
	roomFell time.Time // since when it has been smaller; zero if it is not
	refusing lasting.Condition
}

func newDiskSpace() *diskSpace {
	d := &diskSpace{measure: make(chan struct{}, 1), reclaim: make(chan struct{}, 1), copying: make(chan struct{}, 1)}
	d.reading.Store(&spaceReading{})
	return d
}

// noteGrowth wakes watchSpace if the log has grown enough.
func (d *diskSpace) noteGrowth(bytes int64) {
	if bytes >= d.measuredAt.Load()+measureAfterBytes {
		d.measuredAt.Store(bytes)
		signal(d.measure)
	}
}

// steadyRoom returns the room without its short dips. The caller holds mu.
func (d *diskSpace) steadyRoom(measured int64) int64 {
	switch {
	case measured >= d.room-d.room/64:
		d.room = max(d.room, measured)
		d.roomFell = time.Time{}
	case d.roomFell.IsZero():
		d.roomFell = time.Now()
	case time.Since(d.roomFell) >= roomShrinksAfter:
		d.room = measured
		d.roomFell = time.Time{}
	}
	return d.room
}

// keepSpace starts the goroutines that look after the files, until the node closes.
func (n *Node) keepSpace() {
	if !n.cfg.InMemory {
		n.tasks.Go(n.watchSpace)
		n.goUntilClose(n.reclaimSpace)
	}
}

// goUntilClose runs a task with a context that ends when the node closes.
func (n *Node) goUntilClose(task func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	n.tasks.Go(func() {
		<-n.closing
		cancel()
	})
	n.tasks.Go(func() { task(ctx) })
}

func (n *Node) watchSpace() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-n.space.measure:
		case <-n.fsm.stopCh:
			return
		case <-n.closing:
			return
		}
		timer.Reset(n.measureSpace())
	}
}

// measureNow publishes a new reading, and wakes watchSpace, because the reading may call for a shorter interval.
func (n *Node) measureNow() {
	n.measureSpace()
	signal(n.space.measure)
}

// measureSpace publishes a new reading, and returns when the next is due.
func (n *Node) measureSpace() time.Duration {
	d := n.space
	d.mu.Lock()
	defer d.mu.Unlock()
	live, known := n.st.LiveBytes()
	r := &spaceReading{state: space.State{Bytes: live}, room: n.guard.Spare(), roomNode: n.id, capacity: n.guard.Capacity()}
	if !space.IsAmple(r.room, live) {
		files := n.dir.Measure()
		r.isTight = files.IsTight() && files.Room() > 0
		r.state.Bytes = files.Live
		r.room = max(d.steadyRoom(files.Room()), 0) // without any room, the guard refuses
		r.mustWait = files.MustWait() && !d.stuck.Load()
		if known && files.Next() != space.Rest {
			signal(d.reclaim)
		}
	}
	last := d.reading.Load()
	n.addPressure(r, last.pressure)
	if !known && r.pressure > space.None { // the files, which have stood in for the records, may be mostly garbage
		r.pressure = space.None
		r.counting = true
	}
	d.reading.Store(r)
	if w := r.warning(); w != nil {
		d.refusing.Error(n.log, "chronos: disk full; refusing new work until the state shrinks", "path", n.cfg.Dir, "reason", w.Problem, "advice", w.Advice)
	} else {
		d.refusing.End(n.log, "chronos: the disk has room again; accepting new work", "path", n.cfg.Dir)
	}
	nearsLimit := r.room > 0 && r.state.Bytes > r.state.Limit(r.room)/2
	switch {
	case r.mustWait, r.counting:
		return measureWaitingEvery
	case r.pressure > space.None, !d.roomFell.IsZero(), (r.isTight || nearsLimit) && r.state != last.state:
		return measureTightEvery
	}
	return measureEvery
}

// addPressure completes a reading that has this node's room. A smaller room of another member limits new work, but
// does not stop the work that is there.
func (n *Node) addPressure(r *spaceReading, before space.Pressure) {
	own := r.room
	if room, node := n.roomOfOthers(); room > 0 && (room < own || own == 0) {
		r.room = room
		r.roomNode = node
	}
	if r.room == 0 || space.IsAmple(r.room, r.state.Bytes) {
		return
	}
	r.state.LongHistories = n.Level() < Level7
	r.state.Unfinished, r.delayed = n.countUnfinished()
	r.pressure = min(r.state.Pressure(r.room, before), space.ShortFailures)
	if own > 0 {
		r.pressure = max(r.pressure, r.state.Pressure(own, before))
	}
}

// countUnfinished returns how many unfinished executions are due, and how many wait for their start time or sleep.
// They are counted from feature level 6 on.
func (n *Node) countUnfinished() (due, delayed int64) {
	_ = n.st.View(func(r *store.Reader) error { // the state machine reports a state that cannot be read
		kinds, err := r.Kinds()
		for _, kind := range kinds.GetList() {
			c, err := r.KindCounts(kind.Number)
			if err != nil {
				return err
			}
			due += int64(c.Backlog() + c[store.TallyRunning] + c[store.TallyRetrying])
			delayed += int64(c[store.TallyBooked] + c[store.TallySleeping] + c[store.TallyJitter])
		}
		return err
	})
	return due, delayed
}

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
// do lease renewals, which must not wait for a disk. Others free space (disk_reclaim.go, disk_history.go). The
// rules are in internal/space.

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
	survey   *lastSurvey // nil unless the state nears its limit
	delayed  int64       // executions that wait for a time, which state.Unfinished leaves out
	room     int64       // that the state must fit into; 0: no limit is known
	roomNode string      // whose room that is

	node              string // this one
	ownRoom, capacity int64  // of its volume, with and without the files of other programs
	free, total       uint64

	isTight   bool // this node frees space as soon as that is worth a copy
	mustWait  bool // large writes and results wait while this node frees space
	undecided bool // new work waits until the state is measured, or its history is shed
	refuses   bool // new work
	isFull    bool // nothing may grow, so schedules and some results wait
}

// diskSpace is what a node knows about the room on its disk.
type diskSpace struct {
	reading    atomic.Pointer[spaceReading]
	survey     atomic.Pointer[lastSurvey]
	measuredAt atomic.Int64 // the log's growth at the last measurement
	admitted   atomic.Int64 // bytes of new work on its way into the state
	stuck      atomic.Bool  // the last attempt to free space has failed, so waiting does not help
	// needsReserves says that a job may have RunOnFullDisk. It holds until the node closes.
	needsReserves atomic.Bool

	measure      chan struct{} // wakes watchSpace
	reclaim      chan struct{} // wakes reclaimSpace
	surveyDue    chan struct{} // wakes shedHistory
	copying      chan struct{} // has an element while a goroutine copies the state or the log
	warnedAt     time.Time     // see warnOfOnlyCopy
	shedLoggedAt time.Time

	mu       sync.Mutex // for one measurement at a time
	fittedAt uint64     // the state's index at the last fitReserves
	room     int64
	roomFell time.Time // since when it has been smaller; zero if it is not
	refusing lasting.Condition
}

func newDiskSpace() *diskSpace {
	d := &diskSpace{measure: make(chan struct{}, 1), reclaim: make(chan struct{}, 1), copying: make(chan struct{}, 1)}
	d.surveyDue = make(chan struct{}, 1)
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
	n.fitReserves()
	live, known := n.st.LiveBytes()
	r := &spaceReading{state: space.State{Bytes: live}, node: n.id, ownRoom: n.guard.Spare(), capacity: min(n.guard.Capacity(), space.RoomMax)}
	r.free, r.total = n.guard.Space()
	if !space.IsAmple(r.ownRoom, live) {
		files := n.dir.Measure()
		r.isTight = files.IsTight() && files.Room() > 0
		r.state.Bytes = files.Live
		r.ownRoom = max(d.steadyRoom(files.Room()), 0) // without any room, the guard refuses
		r.isFull = known && r.ownRoom > 0 && r.state.Fills(r.ownRoom, files.State)
		r.mustWait = files.MustWait() && !d.stuck.Load()
		if known && files.Next() != space.Rest {
			signal(d.reclaim)
		}
	}
	last := d.reading.Load()
	n.decideOnNewWork(r, known, last.refuses)
	d.reading.Store(r)
	if w := r.warning(); w != nil {
		d.refusing.Error(n.log, "chronos: disk full; refusing new work until the state shrinks", "path", n.cfg.Dir, "reason", w.Problem, "advice", w.Advice)
	} else {
		d.refusing.End(n.log, "chronos: the disk has room again; accepting new work", "path", n.cfg.Dir)
	}
	nearsLimit := r.room > 0 && r.state.Bytes > r.state.Limit(r.room)/2
	switch {
	case r.mustWait, r.undecided:
		return measureWaitingEvery
	case r.refuses, r.isFull, r.state.Excess(r.room) > 0, !d.roomFell.IsZero(), (r.isTight || nearsLimit) && r.state != last.state:
		return measureTightEvery
	case n.cfg.Cluster != nil && n.DiskFull(): // the others learn of free space from this reading
		return measureTightEvery
	}
	return measureEvery
}

// decideOnNewWork completes a reading of this node's volume with what holds for the whole cluster.
func (n *Node) decideOnNewWork(r *spaceReading, sizeIsKnown, didRefuse bool) {
	r.room, r.roomNode = n.roomOfCluster(r)
	if r.room == 0 || space.IsAmple(r.room, r.state.Bytes) {
		return
	}
	r.state.Unfinished, r.delayed = n.countUnfinished()
	isCertain := sizeIsKnown && (n.applySurvey(r) || didRefuse)
	isTooLarge := r.state.Refuses(r.room, didRefuse)
	r.refuses = isTooLarge && isCertain
	canShed := !n.DiskFull()
	r.undecided = !r.refuses && (isTooLarge || (canShed && r.state.Overflows(r.room)))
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

package upkeep

import (
	"time"

	"github.com/chronos-go/chronos/internal/disk/duties"
)

// Refused work can be sent again, but history that is shed is gone. So new work goes by the room of the moment, and
// history by the lasting room, which falls only when other programs have held the space for shortageLasts. That time
// begins when a process sees the shortage, and goes on across restarts.
const (
	shortageLasts = time.Hour
	// unseenMax is how much of a time without a measurement counts. The disk may have had room between two processes.
	unseenMax = 15 * time.Minute
)

// lastingRoom notes the room of this node's volume in a reading, and returns its lasting room. The caller holds mu.
func (k *Keeper) lastingRoom(r *Reading) (room int64) {
	if r.OwnRoom == 0 { // nothing can be shed, and the first bytes that a clean-up frees say nothing about the room
		return 0
	}
	k.notes.Edit(func(n *duties.Notes) {
		if !k.hasLastingRoom {
			n.Room.Bytes = roomBeforeStart(n.Room.Bytes, r)
		}
		n.Room = followRoom(n.Room, r.OwnRoom, time.Now())
		room = n.Room.Bytes
	})
	k.hasLastingRoom = true
	return max(room, r.OwnRoom)
}

// roomBeforeStart returns the lasting room with which a process begins. If none is noted, or that of a larger volume,
// it is only known that the state has fitted.
func roomBeforeStart(noted int64, first *Reading) int64 {
	switch fitted := first.state.FitsInto(); {
	case noted == 0:
		return min(fitted, first.Capacity)
	case noted > int64(first.Total):
		return min(fitted, noted)
	}
	return noted
}

// followRoom returns the lasting room after a measurement. It ignores small changes, each of which would cost a write.
func followRoom(r duties.Room, measured int64, now time.Time) duties.Room {
	exceeds := func(a, b int64) bool { return a > b+b/64 }
	if unseen := now.Sub(r.SeenAt); !r.SeenAt.IsZero() && unseen.Abs() >= time.Minute {
		r.Lasted += min(max(unseen, 0), unseenMax)
		r.SeenAt = now
	}
	if r.Lasted >= shortageLasts {
		r = duties.Room{Bytes: r.Largest}
	}
	switch {
	case exceeds(measured, r.Bytes):
		return duties.Room{Bytes: measured}
	case !exceeds(r.Bytes, measured):
		return duties.Room{Bytes: r.Bytes}
	case r.SeenAt.IsZero():
		r.SeenAt = now
	}
	if exceeds(measured, r.Largest) {
		r.Largest = measured
	}
	return r
}

package upkeep

import (
	"time"

	"github.com/chronos-go/chronos/internal/disk/duties"
)

// Refused work can be sent again, but history that is shed is gone. So new work goes by the room of the moment, and
// history by the lasting room, which falls only when other programs have held the space for shortageWindow. That time
// begins when a process sees the shortage, and goes on across restarts.
const (
	shortageWindow = time.Hour
	// gapMax is how much of a time without a measurement counts. The disk may have had room between two processes.
	gapMax = 15 * time.Minute
)

// lastingRoom notes the room of this node's volume in a reading, and returns its lasting room. The caller holds mu.
func (k *Keeper) lastingRoom(r *Reading) (room int64) {
	if r.OwnRoom == 0 { // nothing can be shed, and the first bytes that a clean-up frees say nothing about the room
		return 0
	}
	k.notes.Edit(func(n *duties.Notes) {
		if !k.hasLastingRoom {
			n.Room.Bytes = initialLastingRoom(n.Room.Bytes, r)
		}
		n.Room = nextLastingRoom(n.Room, r.OwnRoom, time.Now())
		room = n.Room.Bytes
	})
	k.hasLastingRoom = true
	return max(room, r.OwnRoom)
}

// initialLastingRoom returns the lasting room with which a process begins. If none is noted, or that of a larger volume,
// it is only known that the state has fitted.
func initialLastingRoom(noted int64, first *Reading) int64 {
	switch needed := first.state.FitsInto(); {
	case noted == 0:
		return min(needed, first.Capacity)
	case noted > int64(first.Total):
		return min(needed, noted)
	}
	return noted
}

// nextLastingRoom returns the lasting room after a measurement. It ignores small changes, each of which would cost a write.
func nextLastingRoom(r duties.Room, measured int64, now time.Time) duties.Room {
	exceeds := func(a, b int64) bool { return a > b+b/64 }
	if gap := now.Sub(r.SeenAt); !r.SeenAt.IsZero() && gap.Abs() >= time.Minute {
		r.Lasted += min(max(gap, 0), gapMax)
		r.SeenAt = now
	}
	if r.Lasted >= shortageWindow {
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

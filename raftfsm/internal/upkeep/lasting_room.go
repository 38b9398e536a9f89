package upkeep

import (
	"time"

	"github.com/chronos-go/chronos/internal/disk/duties"
)

// Other programs on the volume may take space for a short time, which shrinks the room. That is a shortage. Refused work
// can be sent again, but shed history is lost. So admission uses the current room, and shedding uses the lasting room: a
// high-water mark of the room. The mark rises at once. When a shortage has lasted for shortageWindow, the mark falls to
// the largest room that was measured during the shortage. The notes store the mark and the shortage across restarts.
const (
	// shortageWindow counts from the first measurement that finds the shortage.
	shortageWindow = time.Hour
	// gapMax is the most that a gap between two measurements adds to a shortage's duration, because the disk may have
	// had room while no process ran.
	gapMax = 15 * time.Minute
)

// lastingRoom updates the stored lasting room of this node's volume with a reading, and returns it. The caller holds mu.
func (k *Keeper) lastingRoom(r *Reading) (room int64) {
	if r.OwnRoom == 0 { // a full disk cannot shed, and the first bytes that are freed must not become the high-water mark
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

// initialLastingRoom returns the lasting room at the first reading of a process. That is the stored value, unless it is
// missing or exceeds the volume. Then it is a room that is just large enough for the state, because the state did fit.
func initialLastingRoom(noted int64, first *Reading) int64 {
	switch needed := first.state.FitsInto(); {
	case noted == 0:
		return min(needed, first.Capacity)
	case noted > int64(first.Total):
		return min(needed, noted)
	}
	return noted
}

// nextLastingRoom returns the lasting room after a measurement. It ignores changes of up to a 64th, and counts time
// in steps of at least a minute, because each change costs a write of the notes.
func nextLastingRoom(r duties.Room, measured int64, now time.Time) duties.Room {
	exceeds := func(a, b int64) bool { return a > b+b/64 }
	if gap := now.Sub(r.SeenAt); !r.SeenAt.IsZero() && gap.Abs() >= time.Minute {
		r.Lasted += min(max(gap, 0), gapMax)
		r.SeenAt = now
	}
	if r.Lasted >= shortageWindow { // lower the mark
		r = duties.Room{Bytes: r.Largest}
	}
	switch {
	case exceeds(measured, r.Bytes): // raise the mark
		return duties.Room{Bytes: measured}
	case !exceeds(r.Bytes, measured): // no shortage
		return duties.Room{Bytes: r.Bytes}
	case r.SeenAt.IsZero(): // a shortage begins
		r.SeenAt = now
	}
	if exceeds(measured, r.Largest) {
		r.Largest = measured
	}
	return r
}

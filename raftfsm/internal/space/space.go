// Package space decides what a node accepts, and which of its files it writes anew, so that its own data never
// fills its disk. Its functions are pure.
//
// The room is what the files of the data may take: the volume without the guard's floor (the space that it keeps free),
// the reserves and the files of other programs. While a snapshot is written, the room holds the state three times: in
// its files, in the last snapshot and in the next. So the limit of the state is a quarter of the room, which leaves a
// quarter for the log and for garbage.
//
// The least valuable thing goes first. At the limit, history is shed. If the rest alone passes the limit, new work is
// refused. Then the results of the backlog are kept small. Schedules go on until the disk is full.
package space

import "math/bits"

// State is the size of the live records, which is the same on all members.
type State struct {
	Bytes   int64
	History int64 // the part of Bytes that can be shed
	// Unfinished counts the executions that are due and have not ended. Each failed attempt makes one grow.
	Unfinished int64
}

const (
	// shortHistory is about what two attempts with short errors add to an execution.
	shortHistory = 512
	// negligible is a size that is no reason to refuse work or to write files anew.
	negligible = 1 << 20
)

// Kept returns the size without the history.
func (s State) Kept() int64 { return s.Bytes - s.History }

// Limit returns the size from which history is shed, and then new work is refused.
func (s State) Limit(room int64) int64 { return max(min(room/4, ceiling(room)-s.growth()), negligible) }

// FitsInto returns a room in which the state is a little below its limit.
func (s State) FitsInto() int64 { return 5 * s.Bytes }

// ceiling returns the size of the largest state beside which a copy fits.
func ceiling(room int64) int64 { return room / 20 * 9 }

// growth returns what the state gains if all unfinished executions fail with short errors.
func (s State) growth() int64 { return s.Unfinished * shortHistory }

// WarnsFrom returns the size without history from which a person should look.
func (s State) WarnsFrom(room int64) int64 { return s.Limit(room) / 10 * 7 }

// Excess returns how much history to shed. That is an eighth more than the limit demands, so that rounds are rare. The
// newest history stays in any case, because so little is not what fills the disk.
func (s State) Excess(room int64) int64 {
	limit := s.Limit(room)
	newest := room / 128
	if s.Bytes <= limit || s.History <= 2*newest {
		return 0
	}
	return min(s.Bytes-limit/8*7, s.History-newest)
}

// Overflows reports whether history comes faster than it is shed, so that new work has to wait.
func (s State) Overflows(room int64) bool { return s.Bytes > room/3 && s.Excess(room) > 0 }

// Refuses reports whether new work is refused. did is the previous result, for hysteresis: new work is accepted again
// only a little below the limit, so that the result does not flip with each item.
func (s State) Refuses(room int64, did bool) bool {
	limit := s.Limit(room)
	if did {
		limit -= limit / 32
	}
	return s.Kept() > limit
}

// CutsFailures reports whether failures must lose their details, so that the rest of the backlog can fail, too.
func (s State) CutsFailures(room int64) bool {
	return s.Refuses(room, false) && s.Kept()+s.growth() > room/5*2
}

// HoldsOutputs reports whether the large outputs of items wait, because a backlog of them would soon fill the disk.
func (s State) HoldsOutputs(room int64) bool { return s.Bytes > max(room/5*2, negligible) }

// Fills reports whether nothing may grow any more. files is what the state's files take, with their garbage. The last
// quarter of the room stays free, so that a state that has shrunk to its limit can be written anew.
func (s State) Fills(room, files int64) bool {
	files = max(files, s.Bytes)
	return s.Bytes > max(room/4, negligible) && files > room/4*3
}

// Takes reports whether so many more bytes of new work fit at once. They may pass the limit a little, or the state
// would never reach it.
func (s State) Takes(bytes, room int64) bool {
	return s.Kept()+bytes <= s.Limit(room)+max(room/64, negligible)
}

// TakesFromHandler is Takes for the items and jobs that a handler adds to finish accepted work.
func (s State) TakesFromHandler(bytes, room int64) bool { return s.Kept()+bytes <= s.Limit(room)/3*4 }

// RoomMax is the largest room. The tables and the log are mapped into memory, so on a 32-bit system it is 1 GiB.
const RoomMax int64 = 1 << (bits.UintSize - 2)

// IsAmple reports whether a disk has so many spare bytes that nothing is restricted, whatever the files take.
func IsAmple(spare, live int64) bool { return min(spare, RoomMax) > max(32*live, 2<<30) }

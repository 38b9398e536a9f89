// Package space decides what a node accepts, and which of its files it writes anew, so that its own data never
// fills its disk. Its functions are pure.
//
// The room is what the files of the data may take: the volume without the guard's floor, the reserves and the
// files of other programs. While a snapshot is written, the room holds the state three times: in its files, in
// the last snapshot and in the next. So new work may bring the state to a quarter of the room, which leaves a
// quarter for the log and for garbage. Accepted work may bring it to two fifths, where two copies still fit.
package space

// State is the size of the live records, which is the same on all members.
type State struct {
	Bytes int64
	// Unfinished counts the executions that are due and have not ended. Each failed attempt makes one grow.
	Unfinished int64
	// LongHistories is set below feature level 7, where an execution keeps ten attempts even on a full disk.
	LongHistories bool
}

// Pressure says how full the state has made the room. Each value includes the restrictions of those before it.
type Pressure uint8

const (
	// None restricts nothing.
	None Pressure = iota
	// NoNewWork refuses new items, backfills and jobs from callers.
	NoNewWork
	// ShortFailures records only two attempts and the beginning of their errors, so that the rest of the backlog can fail, too.
	ShortFailures
	// NoGrowth stops schedules, and refuses edits, checkpoints and large outputs.
	NoGrowth
	// NoFailures lets the failures of small items wait, because with them no copy of the state would fit any more.
	NoFailures
)

const (
	// shortHistory and longHistory are about what two and ten attempts with short errors add to an execution.
	shortHistory = 512
	longHistory  = 2048
	// details is the room that an execution has beyond that when it is accepted.
	details = 512
	// negligible is a size that is no reason to refuse work or to write files anew.
	negligible = 1 << 20
)

// Limit returns the size of the state from which new work is refused.
func (s State) Limit(room int64) int64 {
	return max(min(room/4, ceiling(room)-s.growth()-s.Unfinished*details), negligible)
}

func ceiling(room int64) int64     { return room / 5 * 2 }
func lastCeiling(room int64) int64 { return room / 20 * 9 }

// growth returns what the state gains under ShortFailures if all unfinished executions fail.
func (s State) growth() int64 {
	if s.LongHistories {
		return s.Unfinished * longHistory
	}
	return s.Unfinished * shortHistory
}

// Pressure returns the pressure of a state in a room. before is the last result: new work comes back only a little
// below the limit, so that it does not come and go with each item.
func (s State) Pressure(room int64, before Pressure) Pressure {
	limit := s.Limit(room)
	if before > None {
		limit -= limit / 32
	}
	switch {
	case s.Bytes <= limit:
		return None
	case s.Bytes > lastCeiling(room):
		return NoFailures
	case s.Bytes > ceiling(room):
		return NoGrowth
	case s.Bytes+s.growth() > ceiling(room):
		return ShortFailures
	}
	return NoNewWork
}

// Takes reports whether a state without pressure can take so many more bytes at once. They may pass the limit a
// little, or the state would never reach it.
func (s State) Takes(bytes, room int64) bool {
	limit := s.Limit(room)
	return s.Bytes <= limit && s.Bytes+bytes <= limit+max(room/64, negligible)
}

// TakesFromHandler is Takes for the items and jobs that a handler adds. They stop well before NoGrowth, at which
// they could not run.
func (s State) TakesFromHandler(bytes, room int64) bool {
	return s.Bytes+bytes <= min(room/3, lastCeiling(room)-s.growth())
}

// IsAmple reports whether a disk has so many spare bytes that nothing is restricted, whatever the files take.
func IsAmple(spare, live int64) bool { return spare > max(32*live, 2<<30) }

package space

// Files says what a node's files take of its volume, in bytes.
type Files struct {
	Spare int64 // free, beyond the guard's floor and reserve; may be negative
	Loan  int64 // the part of the guard's floor that a copy may use if nothing else helps

	Live    int64 // the records: the size of the next snapshot, or of a new copy of the state
	State   int64 // the files with these records, and with their garbage
	Buffers int64 // other files of the state, commits that are about to be written, and a backup that is being restored
	Log     int64
	Newest  int64 // snapshot
	Older   int64 // snapshots, and damaged states that have been rebuilt
	Copies  int64 // snapshots, states and logs that are being written or removed

	Memtable int64 // what is written of the one memtable log for which the room leaves space
	LogAhead int64 // on Windows, the next growth of the log; Log and Spare count it as taken, but it is still free

	Unmerged bool // the state has many tables, and only RewriteState merges them
	Emptied  bool // EmptyNewest or DropLog has left no usable snapshot
}

// A Step frees space.
type Step uint8

const (
	// Rest means that no step is needed, or none helps.
	Rest Step = iota
	// DropOlder removes all snapshots but the newest. If that or the state is damaged, the other can replace it.
	DropOlder
	// ShortenLog takes a snapshot in place of all others, and moves the end of the log to a new file.
	ShortenLog
	// RewriteState moves the live records to new files.
	RewriteState
	// EmptyNewest gives up the last snapshot to make room for the next. Until then the state is the only copy.
	EmptyNewest
	// DropLog is ShortenLog with an empty snapshot, so it needs no room. The state is the only copy until one fits again.
	DropLog
)

// Room returns what the files may take together.
func (f Files) Room() int64 { return f.Spare + f.kept() + f.Buffers + f.Copies }

// Within returns f without the spare bytes beyond a room.
func (f Files) Within(room int64) Files {
	if f.Room() > room {
		f.Spare -= f.Room() - room
	}
	return f
}

func (f Files) kept() int64 { return f.State + f.Log + f.Newest + f.Older }

// headroom returns by how much the files can grow before the next copy of the state no longer fits.
func (f Files) headroom() int64 { return f.Spare + f.Copies + min(f.Older-f.Live, 0) }

// IsTight reports whether it is time to free space.
func (f Files) IsTight() bool { return f.headroom() < f.Room()/8 }

// MustWait reports whether large writes must wait for the steps that free space, or they would take the space
// that these need.
func (f Files) MustWait() bool { return f.headroom() < f.Room()/16 && f.Next() != Rest }

// copySize includes what is written elsewhere during the copy.
func (f Files) copySize() int64 { return f.Live + min(f.Room()/32, f.Live) }

// CopyDisplacesNewest reports whether a copy of the state fits in place of the newest snapshot, but not beside it.
func (f Files) CopyDisplacesNewest() bool {
	beside := f.Spare + f.Copies + f.Older
	return !f.Emptied && beside < f.copySize() && beside+f.Newest+f.Loan >= f.copySize()
}

// hasLongLog reports whether ShortenLog is worth a copy of the state. It does not subtract what the snapshot grows by,
// because the old snapshot can be emptied to make room for the next.
func (f Files) hasLongLog() bool {
	return f.Log+max(f.Newest-f.Live, 0) > max(f.Room()/16, negligible)
}

// LogFillsDisk reports whether it is time for DropLog, unless another step helps.
func (f Files) LogFillsDisk() bool {
	return f.hasLongLog() && f.Spare < f.Room()/16 && f.Spare+f.Loan+f.LogAhead > 0
}

// hasGarbage reports whether RewriteState is worth a copy of the state.
func (f Files) hasGarbage() bool {
	return f.State-f.Live > max(f.Live/6, f.Room()/24, negligible)
}

// Next returns the next step that frees space on a tight disk.
func (f Files) Next() Step {
	available := f.Spare + f.Copies + f.Loan
	fits := available >= f.copySize()
	// A new state also takes a memtable. The copy leaves the Loan for that, if it can get the space from the newest
	// snapshot instead.
	stateFits := available-min(f.Loan, f.Newest) >= f.copySize()
	withoutNewest := available + f.Newest - f.copySize() // what a copy would leave then
	// The last snapshot stays until the disk is nearly full, or until a copy would soon not fit even without it.
	isUrgent := min(f.Spare, withoutNewest-f.Loan) < f.Room()/8
	switch {
	case f.Unmerged && stateFits:
		return RewriteState
	case !f.IsTight() && !f.Emptied, f.Room()+f.Loan <= 0: // in the second case, other programs have filled the disk
		return Rest
	case f.Older > negligible:
		return DropOlder
	case fits && f.hasLongLog() && !f.Emptied:
		return ShortenLog
	case stateFits && f.hasGarbage():
		return RewriteState
	case fits && f.Emptied:
		return ShortenLog
	case !f.Emptied && withoutNewest >= 0 && isUrgent && (f.hasLongLog() || f.hasGarbage()):
		return EmptyNewest
	case !f.Emptied && available < f.Room()/64 && available+f.Newest > max(f.Room()/16, negligible): // or all writes would stop
		return EmptyNewest
	case available+f.LogAhead >= f.copySize() && f.hasLongLog(): // this comes late, because the log may grow during the copy
		return ShortenLog
	case f.LogFillsDisk():
		return DropLog
	}
	return Rest
}

// IsMostlyGarbage reports whether RewriteState would halve the files of the state.
func (f Files) IsMostlyGarbage() bool { return f.State > 2*f.Live+negligible }

// littleWaste is what the state's files and the log may each waste, even for the smallest state.
const littleWaste = 256 << 10

// HasOutgrownState is IsMostlyGarbage for a small state, which takes months to fill a memtable.
func (f Files) HasOutgrownState() bool { return f.State+f.Memtable > 2*f.Live+littleWaste }

// HasOutgrownLog reports whether the file of the log is far larger than its entries need, which have so many bytes.
// Bolt fills half of each page, and the log doubles before the next snapshot shortens it.
func (f Files) HasOutgrownLog(entries int64) bool { return f.Log > 6*entries+littleWaste }

const bloatMin = 32 << 20

// IsBloated reports whether the files are so much larger than the state that it is cheap to write them anew,
// and to send a snapshot to a follower that then misses a part of the log.
func (f Files) IsBloated() bool { return f.kept() > 8*f.Live+bloatMin }

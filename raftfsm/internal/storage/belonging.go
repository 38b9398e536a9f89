package storage

import (
	"fmt"
	"time"

	"github.com/chronos-go/chronos/store"
)

// People unpack a backup over the old directory, and copy into the same target night after night. That replaces the
// files whose names never change: raft.db, raft.last, and the state's CURRENT and APPLIED. Snapshots and Badger's files
// get ever new names, so those of another time stay. Index and term do not identify them, because a node that was
// restored from an older copy uses the same numbers again.
//
// A single node starts from its log, and from the files that belong to that log. The others are strays. This file
// decides which is which, and reads and changes nothing.

// logEnd is what the files with fixed names say of the end of the log.
type logEnd struct {
	last      uint64 // the highest entry in raft.db; 0 if it has none
	hasTree   bool   // all pages below the newest valid meta page are sound
	hasMetas  bool   // both meta pages are valid, so Bolt has not gone back to the older one
	watermark uint64 // the entry in raft.last; 0 if that is missing, damaged, or of another log
	mustReach uint64 // a copy whose log ends earlier may lack what was acknowledged before the copy began
	state     store.Survey
	isCopy    bool // of a running directory; see liveCopy
}

// A fileEnd is the log entry at which a snapshot or a state ends, according to that file itself.
type fileEnd struct {
	Position
	stamp   entryStamp // zero if unknown
	takenAt time.Time  // to the millisecond; zero if unknown

	// The nearest intact entries of the log, or zero.
	atOrBefore, after stampedEntry
}

type stampedEntry struct {
	Position
	stamp entryStamp
}

// note keeps an intact entry of the log if it is one of the two nearest. Entries may come in any order.
func (c *fileEnd) note(e stampedEntry) {
	switch {
	case e.Index <= c.Index && e.Index > c.atOrBefore.Index:
		c.atOrBefore = e
	case e.Index > c.Index && (c.after.Index == 0 || e.Index < c.after.Index):
		c.after = e
	}
}

// isRefuted reports whether the entries of the log cannot have led to the file, unless a clock was set back.
func (c *fileEnd) isRefuted() bool {
	isOlderThanEntry := !c.takenAt.IsZero() && c.takenAt.UnixMilli() < time.Unix(0, c.atOrBefore.stamp.appendedAt).UnixMilli()
	return c.contradictsLog() || (isOlderThanEntry && !c.hasComparableStamp())
}

// contradictsLog is isRefuted without trust in any clock.
func (c *fileEnd) contradictsLog() bool {
	before := c.atOrBefore
	hasOtherTerm := c.Term < before.Term || (before.Index == c.Index && c.Term != before.Term) || (c.after.Index != 0 && c.Term > c.after.Term)
	return hasOtherTerm || (c.hasComparableStamp() && c.stamp != before.stamp)
}

func (c *fileEnd) hasComparableStamp() bool {
	return c.atOrBefore.Index == c.Index && c.stamp != entryStamp{}
}

// verdict says whether a file belongs to the log.
type verdict int

const (
	belongs verdict = iota
	stray
	cannotTell
)

// judgeSnapshot decides about a snapshot that has the ID of the log.
func (e *logEnd) judgeSnapshot(c *fileEnd) verdict {
	reached := max(e.last, e.watermark, e.state.Flushed)
	switch {
	case c.isRefuted():
		return stray
	case c.Index <= e.last, e.last == 0: // only a repair empties the log, and leaves it a snapshot to begin at
		return belongs
	case e.isCopy && e.hasTree && e.last >= e.mustReach, e.isComplete():
		return stray
	case c.Index <= reached: // the log has lost its end, by damage or in a torn copy
		return belongs
	case e.isCopy:
		return stray
	}
	return cannotTell
}

// judgeState decides about a sound state. Badger replays each of its logs that it finds, so a stray one can
// take a state beyond the entry that was copied. With only one of them, the state has what raft.db lacks.
func (e *logEnd) judgeState(c *fileEnd) verdict {
	isBeyond := e.last > 0 && c.Index > max(e.last, e.state.Flushed)
	mayHaveStrayLog := e.state.Logs > 1 && (e.isCopy || (e.hasMetas && c.Index > e.watermark))
	if c.isRefuted() || (isBeyond && mayHaveStrayLog) {
		return stray
	}
	return belongs
}

// isComplete reports whether the other files with fixed names confirm that the log has lost nothing.
func (e *logEnd) isComplete() bool {
	// The state of a clean stop knows the end, even if a copy of the directory lacks raft.last, as those of format 1 do.
	isPutBack := len(e.state.Strays)+len(e.state.Generations) > 0
	return e.hasTree && e.hasMetas && e.state.Flushed <= e.last && (e.watermark == e.last || isPutBack)
}

// hasStrayWatermark reports whether raft.last is left from a later time.
func (e *logEnd) hasStrayWatermark() bool { return !e.isCopy && e.isComplete() && e.watermark > e.last }

const remedyTwoTimes = "If a backup was put over other files, put it into an empty directory instead. " +
	"Otherwise open once with TrustView, to go on from the newest files"

// errCannotTell refuses a directory in which only a snapshot that may be a stray has the newest writes, or any at all.
func (e *logEnd) errCannotTell(dir, snapshot string) error {
	return &DamageError{Path: dir, Remedy: remedyTwoTimes, Reason: fmt.Sprintf(
		"the files are of two times: raft.db ends at entry %d, and nothing shows that the snapshot %s belongs to it", e.last, snapshot)}
}

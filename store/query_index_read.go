package store

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// A Position is the place of an execution among those of all jobs. Positions sort by due time, and then as
// execution IDs do.
type Position string

// wholeKey marks the key of an execution that does not begin with its due time. Of others, a Position leaves out
// that beginning.
const wholeKey = '='

// appendPosition appends {due}{job}:{exec without its due time}.
func appendPosition(b []byte, due int64, job, exec []byte) []byte {
	var text [13]byte
	b = binary.BigEndian.AppendUint64(b, orderedTime(due))
	timeText.Encode(text[:], b[len(b)-8:])
	b = append(append(b, job...), ':')
	if rest, ok := bytes.CutPrefix(exec, text[:]); ok && len(rest) > 0 && rest[0] == '-' {
		return append(b, rest...)
	}
	return append(append(b, wholeKey), exec...)
}

// PositionOf returns the position of an execution.
func PositionOf(due int64, job, exec string) Position {
	return Position(appendPosition(nil, due, []byte(job), []byte(exec)))
}

// PositionAfter returns a position above those of all executions that are due up to a time, and below the others.
func PositionAfter(due int64) Position {
	return Position(append(binary.BigEndian.AppendUint64(nil, orderedTime(due)), 0xff))
}

// Next returns a position above p, and below all higher ones that an execution can have.
func (p Position) Next() Position { return p + "\x01" }

// Due returns the due time of a position.
func (p Position) Due() int64 { return timeOfKey(binary.BigEndian.Uint64([]byte(p[:8]))) }

// Job returns the job of an execution's position.
func (p Position) Job() string {
	job, _, _ := strings.Cut(string(p[8:]), ":")
	return job
}

// Exec returns the key that the execution at a position has within its job.
func (p Position) Exec() string {
	_, rest, _ := strings.Cut(string(p[8:]), ":")
	if whole, ok := strings.CutPrefix(rest, string(wholeKey)); ok {
		return whole
	}
	return KeyFloor(p.Due()) + rest
}

// MayHaveOrigin reports whether the execution at a position may have an origin, as far as its key shows.
func (p Position) MayHaveOrigin(o Origin) bool {
	_, rest, _ := strings.Cut(string(p[8:]), ":")
	letter, hasLetter := strings.CutPrefix(rest, "-")
	return !hasLetter || strings.HasPrefix(letter, originLetter(o))
}

// IndexEntry is an execution in the query index.
type IndexEntry struct {
	Position Position
	EndedAt  int64 // only from EndedCursors
	Assigned bool  // it comes from AssignedCursor
}

// A Cursor reads one part of the query index from the highest position down. It is valid as long as its Reader.
type Cursor struct {
	// each calls fn with the entries below a position, in descending order, until it returns false.
	each     func(below []byte, fn func(entry []byte) bool) error
	from, to int64 // due times, both inclusive
	assigned bool

	ahead     []IndexEntry // what was read and not passed yet
	readAhead int
	exhausted bool // nothing follows ahead
}

// A cursor reads more entries at a time the further it goes.
const minReadAhead, maxReadAhead = 8, 1024

// Below returns the highest entry below a position, false if there is none. The position must not be higher than
// in the call before.
func (c *Cursor) Below(p Position) (IndexEntry, bool, error) {
	for len(c.ahead) > 0 && c.ahead[0].Position >= p {
		c.ahead = c.ahead[1:]
	}
	if len(c.ahead) == 0 && !c.exhausted {
		if err := c.read(min(p, PositionAfter(c.to))); err != nil {
			return IndexEntry{}, false, err
		}
	}
	if len(c.ahead) == 0 {
		return IndexEntry{}, false, nil
	}
	return c.ahead[0], true, nil
}

// read reads the next entries below a position.
func (c *Cursor) read(below Position) error {
	c.readAhead = min(max(2*c.readAhead, minReadAhead), maxReadAhead)
	var malformed error
	err := c.each([]byte(below), func(entry []byte) bool {
		if len(entry) < 8 {
			malformed = damage.Errorf("the query index has the entry %q", entry)
			return false
		}
		id, rest, _ := bytes.Cut(entry[8:], []byte{0})
		delay, _ := binary.Varint(rest)
		p := Position(entry[:8+len(id)])
		if p.Due() < c.from {
			return false
		}
		c.ahead = append(c.ahead, IndexEntry{p, p.Due() + delay, c.assigned})
		return len(c.ahead) < c.readAhead
	})
	c.exhausted = len(c.ahead) < c.readAhead
	if err != nil {
		return err
	}
	return malformed
}

// Period is a range of times. Both ends are inclusive.
type Period struct{ From, To int64 }

// Always is the period of all times.
var Always = Period{math.MinInt64, math.MaxInt64}

// Has reports whether a time is in the period.
func (p Period) Has(at int64) bool { return p.From <= at && at <= p.To }

func (r *Reader) setCursor(set setID, due Period) *Cursor {
	each := func(below []byte, fn func([]byte) bool) error { return r.eachInSetBelow(set, below, fn) }
	return &Cursor{each: each, from: due.From, to: due.To}
}

// WaitingCursor returns a cursor over the unfinished executions that no node has, except those of RetryingCursor.
func (r *Reader) WaitingCursor(due Period) *Cursor { return r.setCursor(setWaiting, due) }

// RetryingCursor returns a cursor over the executions that no node has, and that wait after a failed or lost attempt.
func (r *Reader) RetryingCursor(due Period) *Cursor { return r.setCursor(setRetrying, due) }

// AssignedCursor returns a cursor over the unfinished executions that a node has.
// The capacity of the nodes bounds their number, so it reads all at once.
func (r *Reader) AssignedCursor(due Period) *Cursor {
	readAll := sync.OnceValues(r.assignedEntries)
	each := func(below []byte, fn func([]byte) bool) error {
		list, err := readAll()
		for _, entry := range slices.Backward(list.entries[:list.countBelow(below)]) {
			if !fn(entry) {
				break
			}
		}
		return err
	}
	return &Cursor{each: each, from: due.From, to: due.To, assigned: true}
}

// assignedEntries returns the entries of setAssigned, and the positions of the attempts in locks/, sorted.
func (r *Reader) assignedEntries() (list entryList, err error) {
	locks, err := r.allLocks()
	if err != nil {
		return list, err
	}
	for _, l := range locks {
		list.entries = append(list.entries, appendPosition(nil, l.due, []byte(l.job), []byte(l.exec)))
	}
	err = r.eachInSet(setAssigned, nil, func(entry []byte) (bool, error) {
		list.entries = append(list.entries, bytes.Clone(entry))
		return true, nil
	})
	slices.SortFunc(list.entries, bytes.Compare)
	return list, err
}

// EndedCursors returns cursors that together have the executions that ended with a status within a period. They
// also have some that ended outside of it, as IndexEntry.EndedAt shows.
func (r *Reader) EndedCursors(s Status, due, ended Period) (out []*Cursor, err error) {
	return r.cursorsOfClasses(s, 0, len(delayClasses), due, ended)
}

// EndedCursorsByDismissal is like EndedCursors, but its cursors have either the dismissed executions or the others.
func (r *Reader) EndedCursorsByDismissal(s Status, dismissed bool, due, ended Period) ([]*Cursor, error) {
	if dismissed {
		return r.cursorsOfClasses(s, firstDismissedClass, len(delayClasses), due, ended)
	}
	return r.cursorsOfClasses(s, 0, firstDismissedClass, due, ended)
}

// cursorsOfClasses returns the cursors of a status for delayClasses[first:end].
func (r *Reader) cursorsOfClasses(s Status, first, end int, due, ended Period) (out []*Cursor, err error) {
	for class := first; class < end; class++ {
		possible := possibleDue(class, due, ended)
		// Most sets never had an entry, and a lookup is cheaper than a scan.
		set := endedSet(s, class)
		last, err := r.value(set.lastPageKey())
		if err != nil {
			return nil, err
		}
		if last != nil && possible.From <= possible.To {
			out = append(out, r.setCursor(set, possible))
		}
	}
	return out, nil
}

// possibleDue narrows due to the due times that an execution can have if its delay is in a class, and its end
// is in the period ended.
func possibleDue(class int, due, ended Period) Period {
	delays := delayClasses[class]
	if ended.From != Always.From && delays.below != math.MaxInt64 {
		due.From = max(due.From, minus(ended.From, delays.below))
	}
	if ended.To != Always.To && delays.from != math.MinInt64 {
		due.To = min(due.To, minus(ended.To, delays.from))
	}
	return due
}

// minus returns a-b, or the nearest number that exists.
func minus(a, b int64) int64 {
	switch d := a - b; {
	case b > 0 && d > a:
		return math.MinInt64
	case b < 0 && d < a:
		return math.MaxInt64
	default:
		return d
	}
}

// NamedCursor returns a cursor over the triggers that have a group or an idempotency key.
func (r *Reader) NamedCursor(kind NameKind, name string, due Period) *Cursor {
	prefix := appendNamePrefix(nil, kind, []byte(name))
	each := func(below []byte, fn func([]byte) bool) error {
		return r.ScanReverse(prefix, append(bytes.Clone(prefix), below...), func(key []byte, _ func(Message) error) (bool, error) {
			entry := key[len(prefix):]
			return bytes.Equal(entry, below) || fn(entry), nil // the scan includes its start
		})
	}
	return &Cursor{each: each, from: due.From, to: due.To}
}

// GroupNames calls fn with the group names that are length bytes long, in ascending order, starting at from. It
// repeats a name for each trigger of the group. A name is valid only within fn.
func (r *Reader) GroupNames(length int, from string, fn func(name []byte) bool) error {
	prefix := appendNamePrefix(nil, ByGroup, make([]byte, length))
	prefix = prefix[: len(prefix)-length : len(prefix)-length]
	return r.Scan(prefix, append(prefix, from...), func(key []byte, _ func(Message) error) (bool, error) {
		return fn(key[len(prefix):][:length]), nil
	})
}

// JobsWith calls fn with the IDs of the jobs that have a condition, in ascending order, starting at from. The
// query index must be complete.
func (r *Reader) JobsWith(c JobCondition, from string, fn func(id string) (bool, error)) error {
	return r.eachInSet(c.set(), []byte(from), func(id []byte) (bool, error) { return fn(string(id)) })
}

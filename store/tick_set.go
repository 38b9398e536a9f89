package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/memory"
)

// The due index has a record in due/ for each entry, except for the next due time of a schedule with
// NextDueIsPacked. The store derives that entry from the schedule, and keeps it in the packed set below ticks/.
// If many jobs are due together, a share of a page is cheaper than a record and its tombstone. For a job that
// is due alone, it costs more. So the writer of the schedule chooses.

// packedTickOf returns the next due time in a record of schedule/ or groupschedules/. It returns 0 if value is nil, or
// if NextDueIsPacked is not set.
func packedTickOf(key, value []byte) int64 {
	if value == nil {
		return 0
	}
	state := value[codec.EnvelopeSize:]
	if string(segmentOf(key)) == prefixGroupSchedules {
		_ = eachField(state, func(num protowire.Number, _ uint64, data []byte) bool {
			state = data
			return num != groupScheduleState
		})
	}
	return indexedScheduleIn(state).packedTick
}

// appendTickEntry appends {due time}{SeriesID}, an entry of setTicks.
func appendTickEntry(b []byte, at int64, series []byte) []byte {
	return append(binary.BigEndian.AppendUint64(b, orderedTime(at)), series...)
}

// boundWithoutGroup returns a bound that is not below an entry of a set, and lacks the name of a group. hadGroup is
// false if that is the entry itself. Such a name must leave the pages with its entry, or it would outlast an erasure.
func boundWithoutGroup(set setID, entry []byte) (bound []byte, hadGroup bool) {
	if set != setTicks {
		return entry, false
	}
	job, _, hadGroup := bytes.Cut(entry[8:], []byte{0})
	if !hadGroup {
		return entry, false
	}
	return slices.Concat(entry[:8], job, []byte{1}), true
}

// changeTick updates setTicks for a change of a schedule's next due time.
func (p *indexPass) changeTick(schedule *cachedRecord, was, is int64) {
	change := func(at int64, add bool) {
		if at != 0 {
			start := len(p.text)
			p.text = appendTickEntry(p.text, at, schedule.key()[len(schedule.segment.name):])
			p.changes[setTicks] = append(p.changes[setTicks], setChange{p.text[start:], add})
		}
	}
	if was != is {
		change(was, false)
		change(is, true)
	}
}

// Due calls fn with the entries of the due index, which says when the planner has to act, from a time
// on. Entries of one time come in the order of their DueKind.
func (r records) Due(from int64, fn func(DueEntry) (bool, error)) error {
	return r.DueFrom(DueEntry{At: from}, fn)
}

// HasDue reports whether the due index has an entry.
func (r records) HasDue(e DueEntry) (bool, error) {
	if e.Kind == DueTick {
		key := scheduleKey(e.Job)
		if e.Exec != "" {
			key = r.tempKey(prefixGroupSchedules, e.Job, e.Exec)
		}
		schedule, err := r.src.value(key)
		if at := packedTickOf(key, schedule); err != nil || at != 0 {
			return at == e.At, err
		}
	}
	value, err := r.src.value(appendDueKey(r.keyBuffer, e))
	return value != nil, err
}

// DueFrom calls fn with the entries of the due index, earliest first. It starts at from, or at the next entry
// if from does not exist. In a transaction, call UpdateQueryIndex first.
func (r records) DueFrom(from DueEntry, fn func(DueEntry) (bool, error)) error {
	// Merge the entries of ticks/ into the scan of due/.
	ticks := newTickReader(r, from)
	more := true
	passTicksWhile := func(next func(tick DueEntry) bool) error {
		for more {
			tick, ok, err := ticks.peek()
			if err != nil || !ok || !next(tick) {
				return err
			}
			ticks.ahead = ticks.ahead[1:]
			if more, err = fn(tick); err != nil {
				return err
			}
		}
		return nil
	}
	err := r.src.Scan([]byte(prefixDue), dueKey(from.At, from.Kind, from.Job, from.Exec), func(key []byte, _ func(Message) error) (bool, error) {
		e, err := parseDueKey(key)
		if err == nil {
			err = passTicksWhile(func(tick DueEntry) bool { return tickIsBefore(tick, e) })
		}
		if more && err == nil {
			more, err = fn(e)
		}
		return more, err
	})
	if err != nil {
		return err
	}
	return passTicksWhile(func(DueEntry) bool { return true })
}

// tickIsBefore reports whether the next due time of a job comes before another entry of the due index.
func tickIsBefore(tick, e DueEntry) bool {
	switch {
	case tick.At != e.At:
		return tick.At < e.At
	case e.Kind != DueTick:
		return DueTick < e.Kind
	}
	return cmp.Or(cmp.Compare(tick.Job, e.Job), cmp.Compare(tick.Exec, e.Exec)) < 0
}

// tickReader reads setTicks in ascending order, in batches that double in size up to maxReadAhead.
type tickReader struct {
	r         records
	from      []byte // where the next read begins; nil at the end of the set
	ahead     []DueEntry
	readAhead int
}

// newTickReader returns a reader of the ticks that are not before an entry of the due index.
func newTickReader(r records, from DueEntry) *tickReader {
	first := appendTickEntry(nil, from.At, nil)
	switch {
	case from.Kind > DueTick:
		first = memory.PrefixEnd(first)
	case from.Kind == DueTick:
		first = append(first, SeriesID(from.Job, from.Exec)...)
	}
	return &tickReader{r: r, from: first}
}

// peek returns the next tick, false if there is none.
func (t *tickReader) peek() (tick DueEntry, ok bool, err error) {
	if len(t.ahead) == 0 && t.from != nil {
		err = t.read()
	}
	if len(t.ahead) == 0 {
		return tick, false, err
	}
	return t.ahead[0], true, err
}

func (t *tickReader) read() error {
	from := t.from
	t.from = nil
	t.readAhead = min(max(2*t.readAhead, minReadAhead), maxReadAhead)
	t.ahead = make([]DueEntry, 0, t.readAhead)
	return t.r.eachInSet(setTicks, from, func(entry []byte) (bool, error) {
		switch {
		case len(entry) <= 8:
			return false, damage.Errorf("ticks/ has the entry %q", entry)
		case len(t.ahead) == t.readAhead:
			t.from = append(t.from, entry...)
			return false, nil
		}
		job, group := SplitSeriesID(string(entry[8:]))
		t.ahead = append(t.ahead, DueEntry{At: timeOfKey(binary.BigEndian.Uint64(entry)), Kind: DueTick, Job: job, Exec: group})
		return true, nil
	})
}

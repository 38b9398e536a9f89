package store

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/chronos-go/chronos/store/internal/damage"
)

var keyRemovedEvents = []byte(prefixIndexes + "events")

// Event says what happened to a job or an execution. The ledger has the execution itself.
type Event struct {
	Kind      uint8 // at most 15
	At        int64
	Job, Exec string // Exec is empty for a change of a job
	Version   uint64 // of the job, if Exec is empty
	Status    Status // of the execution, then
	Attempts  int32  // and how many it had
	Instants  uint64 // due times that an end accounts for; 0 is one
}

// An event is a byte with its kind and these flags, and then its fields. IDs leave out what they have in
// common with those of the event before: executions of one entry often have the same job or due time.
const (
	eventKind     = 0x0f
	eventInstants = 0x10
	eventOfJob    = 0x20
	eventOfItem   = 0x40 // its key is written as an itemKey. From feature level 10 on
)

// EventWriter encodes the List of an Events record.
type EventWriter struct {
	List []byte
	// PacksItems writes the key of an item in a quarter of its length. It needs feature level 10.
	PacksItems bool

	last     Event
	lastItem itemKey
}

// Add appends an event. Its time and IDs are stored as differences from those of the event before.
func (w *EventWriter) Add(ev *Event) {
	flags := ev.Kind
	if ev.Instants > 1 { // it stands for several due times
		flags |= eventInstants
	}
	item, isItem := parseItemKey(ev.Exec)
	switch {
	case ev.Exec == "":
		flags |= eventOfJob
	case isItem && w.PacksItems:
		flags |= eventOfItem
	}
	b := binary.AppendVarint(append(w.List, flags), ev.At-w.last.At)
	b = appendText(b, w.last.Job, ev.Job)
	switch {
	case flags&eventOfJob != 0:
		b = binary.AppendUvarint(b, ev.Version)
	case flags&eventOfItem != 0:
		b = binary.AppendVarint(b, int64(item.due-w.lastItem.due))
		b = binary.AppendVarint(b, int64(item.head-w.lastItem.head))
		b = binary.BigEndian.AppendUint64(b, item.tail)
		b = appendEventState(b, ev)
		w.lastItem = item
	default:
		b = appendEventState(appendText(b, w.last.Exec, ev.Exec), ev)
	}
	w.List = b
	w.last = *ev
}

// appendEventState appends what an event says about its execution.
func appendEventState(b []byte, ev *Event) []byte {
	b = append(b, byte(ev.Status))
	b = binary.AppendUvarint(b, uint64(ev.Attempts))
	if ev.Instants > 1 {
		b = binary.AppendUvarint(b, ev.Instants)
	}
	return b
}

// appendText appends text without the prefix that it shares with last. It writes the length of that
// prefix, the length of the rest, and the rest.
func appendText(b []byte, last, text string) []byte {
	n := sharedLength([]byte(last), []byte(text))
	b = binary.AppendUvarint(b, uint64(n))
	b = binary.AppendUvarint(b, uint64(len(text)-n))
	return append(b, text[n:]...)
}

var errEvents = errors.New("malformed list of events")

// EventList decodes the events of a record, which an EventWriter has encoded. It returns an error if the
// list is malformed, or does not have e.Count events.
func EventList(e *Events) ([]Event, error) {
	r := eventReader{rest: e.List}
	out := make([]Event, 0, min(int(e.Count), len(e.List)))
	var last Event
	for len(r.rest) > 0 && r.err == nil {
		last = r.event(&last)
		out = append(out, last)
	}
	if r.err == nil && len(out) != int(e.Count) {
		r.err = errEvents
	}
	return out, r.err
}

type eventReader struct {
	rest     []byte
	err      error
	lastItem itemKey
}

// event decodes the next event, as EventWriter.Add wrote it. Time and IDs are differences from last, the
// previous event. Malformed input sets r.err.
func (r *eventReader) event(last *Event) (ev Event) {
	flags := r.uint8()
	ev.Kind = flags & eventKind
	ev.At = last.At + r.varint()
	ev.Job = r.text(last.Job)
	if flags&eventOfJob != 0 { // about a job, not an execution
		ev.Version = r.uvarint()
		return ev
	}
	if flags&eventOfItem != 0 {
		r.lastItem.due += uint64(r.varint())
		r.lastItem.head += uint64(r.varint())
		r.lastItem.tail = r.uint64()
		ev.Exec = r.lastItem.String()
	} else {
		ev.Exec = r.text(last.Exec)
	}
	ev.Status = Status(r.uint8())
	ev.Attempts = int32(r.uvarint())
	if flags&eventInstants != 0 { // it stands for several due times; a count of 1 is never written
		ev.Instants = r.uvarint()
		if ev.Instants < 2 {
			r.fail()
		}
	}
	if ev.Exec == "" {
		r.fail()
	}
	return ev
}

// fail marks the list as malformed, and drops the rest so that reading ends.
func (r *eventReader) fail() {
	r.rest = nil
	r.err = errEvents
}

// uint8 returns the next byte. If there is none, it sets r.err and returns 0.
func (r *eventReader) uint8() uint8 {
	if len(r.rest) == 0 {
		r.fail()
		return 0
	}
	b := r.rest[0]
	r.rest = r.rest[1:]
	return b
}

// uint64 returns the next eight bytes. If there are fewer, it sets r.err and returns 0.
func (r *eventReader) uint64() uint64 {
	if len(r.rest) < 8 {
		r.fail()
		return 0
	}
	v := binary.BigEndian.Uint64(r.rest)
	r.rest = r.rest[8:]
	return v
}

// varint returns the next signed number. On malformed input it sets r.err and returns 0.
func (r *eventReader) varint() int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// uvarint returns the next number. On malformed input it sets r.err and returns 0.
func (r *eventReader) uvarint() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// eventTextMax is more than the length of any ID. So a damaged list cannot grow in memory, where each ID
// has a copy of its own.
const eventTextMax = 4 << 10

// text decodes what appendText wrote: how many bytes the text shares with the start of last, how many
// of its own follow, and these. Malformed input sets r.err.
func (r *eventReader) text(last string) string {
	common := r.uvarint()
	own := r.uvarint()
	if common > uint64(len(last)) || own > uint64(len(r.rest)) || common+own > eventTextMax {
		r.fail()
		return ""
	}
	if own == 0 && common == uint64(len(last)) {
		return last
	}
	text := last[:common] + string(r.rest[:own])
	r.rest = r.rest[own:]
	return text
}

// eventsKey returns the key of the record whose first event has this number.
func eventsKey(first uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(prefixEvents), first)
}

// PutEvents writes events/{number of the first}, which does not exist yet.
func (t *Tx) PutEvents(first uint64, e *Events) error {
	key := eventsKey(first)
	if err := t.assumeAbsent(key); err != nil { // saves a lookup in Badger
		return err
	}
	return t.putUncached(key, e)
}

// DeleteEvents removes events/{number of the first}.
func (t *Tx) DeleteEvents(first uint64) error { return t.Delete(eventsKey(first)) }

// Events calls fn with the records of events, oldest first, starting with the event number from.
func (r records) Events(from uint64, fn func(first uint64, e *Events) (bool, error)) error {
	return r.src.Scan([]byte(prefixEvents), eventsKey(from), func(key []byte, decode func(Message) error) (bool, error) {
		first, e, err := decodeEvents(key, decode)
		if err != nil {
			return false, err
		}
		return fn(first, e)
	})
}

// decodeEvents decodes a record of events/ during a scan. first is the number of its first event,
// from the key. A record without events is damaged.
func decodeEvents(key []byte, decode func(Message) error) (first uint64, e *Events, err error) {
	if first, err = numberAtEnd(key); err != nil {
		return 0, nil, fmt.Errorf("record %q: %w", key, err)
	}
	e = &Events{}
	if err = decode(e); err == nil && e.Count == 0 {
		err = damage.Errorf("record %q: it has no events", key)
	}
	return first, e, err
}

// EventsWith returns the record that contains the event with this number, or else the last record
// before it. first is the number of the record's first event. e is nil if there is no such record.
func (r *Reader) EventsWith(number uint64) (first uint64, e *Events, err error) {
	err = r.ScanReverse([]byte(prefixEvents), eventsKey(number), func(key []byte, decode func(Message) error) (bool, error) {
		first, e, err = decodeEvents(key, decode)
		return false, err
	})
	return first, e, err
}

// RemovedEvents reads indexes/events, which names the newest event that retention has removed.
func (r records) RemovedEvents() (*RemovedEvents, error) {
	return read[RemovedEvents](r.src, keyRemovedEvents)
}

// PutRemovedEvents writes indexes/events.
func (t *Tx) PutRemovedEvents(e *RemovedEvents) error { return t.Put(keyRemovedEvents, e) }

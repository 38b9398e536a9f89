// Package replay reads the events that the state keeps, for readers that were away.
package replay

import (
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Position identifies an event in the log of a cluster. It is the same on all nodes.
type Position struct {
	Number uint64
	Check  uint32 // of the log entry: events of other logs have the same numbers
}

// String returns the position as text, for Parse.
func (p Position) String() string {
	return strconv.FormatUint(p.Number, 36) + "-" + strconv.FormatUint(uint64(p.Check), 36)
}

// Parse reads what String has written. Any other text is the position of no event.
func Parse(text string) Position {
	number, check, _ := strings.Cut(text, "-")
	n, err := strconv.ParseUint(number, 36, 64)
	c, err2 := strconv.ParseUint(check, 36, 32)
	if err != nil || err2 != nil {
		return Position{}
	}
	return Position{n, uint32(c)}
}

// Newest returns the position of the newest event of a state, and a zero one below feature level 4.
func Newest(a *store.Applied) Position { return Position{a.GetEvents(), a.GetEventsCheck()} }

// PositionOf returns the position of a change. It is zero below feature level 4.
func PositionOf(c raftfsm.Change) Position { return Position{c.Number, c.Check} }

// Event is a change that a reader has not seen. If Gap is set, it is not a change: some that came
// before are not known any more.
type Event struct {
	raftfsm.Change
	Gap bool
}

// Reader reads the events after a position.
type Reader struct {
	At        Position // of the last event that was read
	fromStart bool     // it begins with the oldest event that is kept
	located   bool     // At is a position in this log
	inGap     bool     // the last thing that was read is a gap
}

// FromStart returns a reader of all events that are kept.
func FromStart() *Reader { return &Reader{fromStart: true} }

// After returns a reader of the events after a position.
func After(p Position) *Reader { return &Reader{At: p} }

// Pass notes that the caller has seen the next event elsewhere.
func (f *Reader) Pass(p Position) { f.At, f.located, f.inGap = p, true, false }

// pageEvents and pageBytes limit what one page reads, because a view holds up Close.
const (
	pageEvents = 500
	pageBytes  = 1 << 20
)

// Page reads the next events. more is false once the reader is as far as the state.
func (f *Reader) Page(r *store.Reader) (out []Event, more bool, err error) {
	if err := f.locate(r, &out); err != nil {
		return nil, false, err
	}
	from := f.At.Number + 1
	if first, rec, err := r.EventsWith(from); err != nil {
		return nil, false, err
	} else if rec != nil && first+uint64(rec.Count) > from { // the next event is within this record
		from = first
	}
	read, size := 0, 0
	err = r.Events(from, func(first uint64, rec *store.Events) (bool, error) {
		events, err := store.EventList(rec)
		if err != nil {
			return false, fmt.Errorf("events from %d on: %w", first, err)
		}
		if first > f.At.Number+1 { // retention was faster than the reader
			f.addGap(&out)
		}
		for i := range events {
			number := first + uint64(i)
			if number <= f.At.Number {
				continue
			}
			if more = read >= pageEvents || size >= pageBytes; more {
				return false, nil
			}
			n, err := f.add(r, &out, Position{number, rec.Check}, &events[i])
			if err != nil {
				return false, err
			}
			read++
			size += n
		}
		return true, nil
	})
	return out, more, err
}

// locate decides, once, where the reader begins: after its position if it can resume there, else at
// the oldest stored event. A reader that wanted to resume and cannot gets a gap first.
func (f *Reader) locate(r *store.Reader, out *[]Event) error {
	if f.located {
		return nil
	}
	if !f.fromStart {
		ok, err := f.canResume(r)
		if err != nil {
			return err
		}
		if ok {
			f.located = true
			return nil
		}
	}
	lastRemoved, err := r.RemovedEvents()
	if err != nil {
		return err
	}
	f.At = Position{lastRemoved.GetNumber(), lastRemoved.GetCheck()}
	if !f.fromStart {
		f.addGap(out)
	}
	f.located = true
	return nil
}

// canResume reports whether no event after the reader's position is lost: the event at that
// position is still stored, or is the newest one that retention has removed. Check tells it from an
// event of another log with the same number.
func (f *Reader) canResume(r *store.Reader) (bool, error) {
	if f.At.Number == 0 {
		return false, nil
	}
	first, rec, err := r.EventsWith(f.At.Number)
	if err != nil {
		return false, err
	}
	if rec != nil && f.At.Number < first+uint64(rec.Count) {
		return rec.Check == f.At.Check, nil
	}
	removed, err := r.RemovedEvents()
	return removed != nil && removed.Number == f.At.Number && removed.Check == f.At.Check, err
}

// addGap adds a marker to the page that events up to the reader's position are missing. Consecutive
// gaps share one marker.
func (f *Reader) addGap(out *[]Event) {
	gap := Event{Gap: true, Change: raftfsm.Change{Number: f.At.Number, Check: f.At.Check}}
	switch last := len(*out) - 1; {
	case !f.inGap:
		*out = append(*out, gap)
	case last >= 0: // move the marker forward, unless an earlier page has delivered it
		(*out)[last] = gap
	}
	f.inGap = true
}

// add appends an event to the page, with its execution as it was then, and returns the size of the
// execution in bytes. It appends a gap instead if the state was replaced, or if retention has
// removed the execution.
func (f *Reader) add(r *store.Reader, out *[]Event, at Position, ev *store.Event) (size int, err error) {
	f.At = at
	c := raftfsm.Change{
		Kind: raftfsm.ChangeKind(ev.Kind), At: ev.At, Job: ev.Job, Exec: ev.Exec, Version: ev.Version, Instants: ev.Instants,
		Number: at.Number, Check: at.Check,
	}
	if c.Kind == raftfsm.StateLoaded {
		f.addGap(out)
		return 0, nil
	}
	if ev.Exec != "" {
		x, err := r.Execution(ev.Job, ev.Exec)
		if err != nil {
			return 0, err
		}
		// A missing execution counts as removed if it had ended or follows a gap, else as withdrawn.
		if x == nil && (f.inGap || c.Kind == raftfsm.ExecutionEnded) {
			f.addGap(out)
			return 0, nil
		}
		size = proto.Size(x)
		c.Execution = asOf(x, ev)
	}
	f.inGap = false
	*out = append(*out, Event{Change: c})
	return size, nil
}

// asOf returns an execution as it was at an event. The ledger may have a later state, or nothing, if the
// execution was withdrawn.
func asOf(x *store.Execution, ev *store.Event) *store.Execution {
	if x == nil {
		due, _ := store.KeyDue(ev.Exec)
		return &store.Execution{Due: due, Status: ev.Status, Attempts: ev.Attempts}
	}
	awaitedRetry := ev.Kind == uint8(raftfsm.ExecutionRetrying) && ev.Status == store.Status_STATUS_PENDING
	assignedSince := awaitedRetry && x.Wait == store.Wait_WAIT_ASSIGNED
	if x.Status != ev.Status || x.Attempts != ev.Attempts || assignedSince {
		return rewind(x, ev)
	}
	return x
}

// rewind returns a copy of an execution as it was at an earlier event: with the status of then, only
// the attempts that had ended by then, and no output or progress.
func rewind(x *store.Execution, ev *store.Event) *store.Execution {
	was := proto.CloneOf(x)
	was.Status, was.Attempts, was.Wait = ev.Status, ev.Attempts, store.Wait_WAIT_NONE
	was.History, was.Output, was.Truncated, was.Error, was.Progress = nil, nil, false, "", nil
	ended := ev.Attempts
	if ev.Kind == uint8(raftfsm.ExecutionAssigned) {
		ended-- // the assigned attempt was still to run
	}
	for _, a := range x.History {
		if a.Number <= ended {
			was.History = append(was.History, a)
			was.Error = a.Error
		}
		if a.Number == ev.Attempts {
			was.Node, was.Token = a.Node, a.Token
		}
	}
	if ev.Status == store.Status_STATUS_PENDING {
		was.EndedAt, was.Reason = 0, store.Reason_REASON_NONE
	} else {
		was.EndedAt = ev.At
	}
	return was
}

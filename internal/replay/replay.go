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
	At      Position // of the last event that was read
	oldest  bool     // it begins with the oldest event that is kept
	located bool     // At is a position in this log
	gap     bool     // the last thing that was read is a gap
}

// FromStart returns a reader of all events that are kept.
func FromStart() *Reader { return &Reader{oldest: true} }

// After returns a reader of the events after a position.
func After(p Position) *Reader { return &Reader{At: p} }

// Pass notes that the caller has seen the next event elsewhere.
func (f *Reader) Pass(p Position) { f.At, f.located, f.gap = p, true, false }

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
			f.lose(&out)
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

// locate finds where the reader begins. If its position is not known any more, events are missing, and it
// begins with the oldest one.
func (f *Reader) locate(r *store.Reader, out *[]Event) error {
	if f.located {
		return nil
	}
	known := false
	if !f.oldest {
		var err error
		if known, err = f.known(r); err != nil {
			return err
		}
	}
	if !known {
		removed, err := r.RemovedEvents()
		if err != nil {
			return err
		}
		f.At = Position{removed.GetNumber(), removed.GetCheck()}
		if !f.oldest {
			f.lose(out)
		}
	}
	f.located = true
	return nil
}

// known reports whether the state has the event of the reader's position, or had it last of those that
// were removed.
func (f *Reader) known(r *store.Reader) (bool, error) {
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

// lose reports a gap, once for all events that are missing in a row. Its position is that of the last one.
func (f *Reader) lose(out *[]Event) {
	gap := Event{Gap: true, Change: raftfsm.Change{Number: f.At.Number, Check: f.At.Check}}
	switch last := len(*out) - 1; {
	case !f.gap:
		*out = append(*out, gap)
	case last >= 0:
		(*out)[last] = gap
	}
	f.gap = true
}

// add adds an event to a page, with its execution from the ledger. It returns the size of that.
func (f *Reader) add(r *store.Reader, out *[]Event, at Position, ev *store.Event) (size int, err error) {
	f.At = at
	c := raftfsm.Change{
		Kind: raftfsm.ChangeKind(ev.Kind), At: ev.At, Job: ev.Job, Exec: ev.Exec, Version: ev.Version, Instants: ev.Instants,
		Number: at.Number, Check: at.Check,
	}
	if c.Kind == raftfsm.StateLoaded {
		f.lose(out)
		return 0, nil
	}
	if ev.Exec != "" {
		x, err := r.Execution(ev.Job, ev.Exec)
		if err != nil {
			return 0, err
		}
		if x == nil && (f.gap || c.Kind == raftfsm.ExecutionEnded) { // retention has removed it
			f.lose(out)
			return 0, nil
		}
		size = proto.Size(x)
		c.Execution = asOf(x, ev)
	}
	f.gap = false
	*out = append(*out, Event{Change: c})
	return size, nil
}

// asOf returns an execution as it was at an event. The ledger may have a later state, or nothing, if the
// execution was withdrawn.
func asOf(x *store.Execution, ev *store.Event) *store.Execution {
	switch {
	case x == nil:
		due, _ := store.KeyDue(ev.Exec)
		return &store.Execution{Due: due, Status: ev.Status, Attempts: ev.Attempts}
	case x.Status == ev.Status && x.Attempts == ev.Attempts && (ev.Status != store.Status_STATUS_PENDING || x.Wait != store.Wait_WAIT_ASSIGNED || ev.Kind != uint8(raftfsm.ExecutionRetrying)):
		return x
	}
	was := proto.CloneOf(x)
	was.Status, was.Attempts, was.Wait = ev.Status, ev.Attempts, store.Wait_WAIT_NONE
	was.History, was.Output, was.Truncated, was.Error, was.Progress = nil, nil, false, "", nil
	ended := ev.Attempts
	if ev.Kind == uint8(raftfsm.ExecutionAssigned) {
		ended--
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

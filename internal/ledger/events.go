package ledger

import (
	"fmt"
	"slices"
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

// String returns the position as text, for ParsePosition.
func (p Position) String() string {
	return strconv.FormatUint(p.Number, 36) + "-" + strconv.FormatUint(uint64(p.Check), 36)
}

// ParsePosition reads a position as Position.String writes it: the event number and a checksum, both in base 36,
// such as "2s-1x9k". For any other text it returns the zero Position, which matches no event.
func ParsePosition(text string) Position {
	number, check, _ := strings.Cut(text, "-")
	n, err := strconv.ParseUint(number, 36, 64)
	c, err2 := strconv.ParseUint(check, 36, 32)
	if err != nil || err2 != nil {
		return Position{}
	}
	return Position{n, uint32(c)}
}

// NewestPosition returns the position of the newest event of a state, and a zero one if it has none.
func NewestPosition(a *store.Applied) Position { return Position{a.GetEvents(), a.GetEventsCheck()} }

// PositionOf returns the position of a change.
func PositionOf(c raftfsm.Change) Position { return Position{c.Number, c.Check} }

// Event is a change that a reader has not seen. If Gap is set, it is not a change: some that came
// before are not known any more.
type Event struct {
	raftfsm.Change
	Gap bool
}

// EventReader reads the events that the state keeps after a position, for subscribers that were away.
type EventReader struct {
	At         Position // of the last event that was read
	fromStart  bool     // it begins with the oldest event that is kept
	startFound bool     // At is a position in this log
	inGap      bool     // the last thing that was read is a gap
}

// EventsFromStart returns a reader of all events that are kept.
func EventsFromStart() *EventReader { return &EventReader{fromStart: true} }

// EventsAfter returns a reader of the events after a position.
func EventsAfter(p Position) *EventReader { return &EventReader{At: p} }

// Pass notes that the caller has seen the next event elsewhere.
func (f *EventReader) Pass(p Position) {
	f.At = p
	f.startFound = true
	f.inGap = false
}

// pageEvents is the most events that one page reads. Like PageBytes, it keeps views of the store short, because
// Close waits for them.
const pageEvents = 500

// Page returns the next stored events after the position f.At, up to pageEvents or about PageBytes, and
// advances f.At. more reports whether events remain. Events are numbered consecutively and stored in
// batches; where some were deleted unread, the page has a gap marker.
func (f *EventReader) Page(r *store.Reader) (page []Event, more bool, err error) {
	if err := f.seekStart(r, &page); err != nil {
		return nil, false, err
	}
	// A batch is stored under the number of its first event, so the scan must begin at that number.
	from := f.At.Number + 1
	if batchStart, batch, err := r.EventsWith(from); err != nil {
		return nil, false, err
	} else if batch != nil && batchStart+uint64(batch.Count) > from { // the next event is within this batch
		from = batchStart
	}
	eventsRead := 0
	bytesRead := 0
	err = r.Events(from, func(batchStart uint64, batch *store.Events) (bool, error) {
		events, err := store.EventList(batch)
		if err != nil {
			return false, fmt.Errorf("events from %d on: %w", batchStart, err)
		}
		if batchStart > f.At.Number+1 { // the events before this batch were deleted unread
			f.addGap(&page)
		}
		for i := range events {
			number := batchStart + uint64(i)
			if number <= f.At.Number { // the reader has had it
				continue
			}
			more = eventsRead >= pageEvents || bytesRead >= PageBytes
			if more {
				return false, nil // the page is full: stop the scan
			}
			size, err := f.addEvent(r, &page, Position{Number: number, Check: batch.Check}, &events[i])
			if err != nil {
				return false, err
			}
			eventsRead++
			bytesRead += size
		}
		return true, nil
	})
	return page, more, err
}

// seekStart sets the reader's position before its first page. The reader stays at the requested position if
// all later events are still stored, and otherwise moves to just before the oldest stored event. Unless it
// asked to start there, the page gets a marker that events are missing.
func (f *EventReader) seekStart(r *store.Reader, page *[]Event) error {
	if f.startFound {
		return nil
	}
	if !f.fromStart {
		ok, err := f.canResume(r)
		if err != nil {
			return err
		}
		if ok {
			f.startFound = true
			return nil
		}
	}
	lastRemoved, err := r.RemovedEvents()
	if err != nil {
		return err
	}
	f.At = Position{lastRemoved.GetNumber(), lastRemoved.GetCheck()}
	if !f.fromStart {
		f.addGap(page)
	}
	f.startFound = true
	return nil
}

// canResume reports whether all events after the reader's position are still stored. That is so if the
// event at the position is stored itself, or is the newest one that was deleted. Its checksum (Check) must
// match too, because another cluster uses the same event numbers.
func (f *EventReader) canResume(r *store.Reader) (bool, error) {
	if f.At.Number == 0 { // not a valid position
		return false, nil
	}
	batchStart, batch, err := r.EventsWith(f.At.Number)
	if err != nil {
		return false, err
	}
	if batch != nil && f.At.Number < batchStart+uint64(batch.Count) {
		return batch.Check == f.At.Check, nil
	}
	removed, err := r.RemovedEvents()
	return removed != nil && removed.Number == f.At.Number && removed.Check == f.At.Check, err
}

// addGap adds a marker to the page that events up to the reader's position are missing. Consecutive
// gaps share one marker.
func (f *EventReader) addGap(out *[]Event) {
	gap := Event{Gap: true, Change: raftfsm.Change{Number: f.At.Number, Check: f.At.Check}}
	switch last := len(*out) - 1; {
	case !f.inGap:
		*out = append(*out, gap)
	case last >= 0: // move the marker forward, unless an earlier page has delivered it
		(*out)[last] = gap
	}
	f.inGap = true
}

// addEvent appends a stored event to the page, with its execution as it was then, and returns the size of the
// execution in bytes. If a backup was loaded, or the execution was deleted as old history, it appends a
// gap instead: a marker that events are missing.
func (f *EventReader) addEvent(r *store.Reader, page *[]Event, at Position, ev *store.Event) (size int, err error) {
	f.At = at
	change := raftfsm.Change{
		Kind: raftfsm.ChangeKind(ev.Kind), At: ev.At, Job: ev.Job, Exec: ev.Exec, Version: ev.Version, Instants: ev.Instants,
		Number: at.Number, Check: at.Check,
	}
	job, err := r.Job(change.Job)
	if err != nil {
		return 0, err
	}
	if job == nil { // an erasure or retention has removed the job, or the event is the load of a backup
		f.addGap(page)
		return 0, nil
	}
	if ev.Exec != "" {
		x, err := r.Execution(ev.Job, ev.Exec)
		if err != nil {
			return 0, err
		}
		// An execution also has no record if it was withdrawn before it started. That is not a gap.
		deletedAsOld := x == nil && (f.inGap || change.Kind == raftfsm.ExecutionEnded)
		if deletedAsOld {
			f.addGap(page)
			return 0, nil
		}
		size = proto.Size(x)
		change.Execution = executionAtEvent(x, ev)
	}
	f.inGap = false
	*page = append(*page, Event{Change: change})
	return size, nil
}

// executionAtEvent returns an execution as it was when a past event happened. The store keeps only its current record,
// which may say "succeeded" although the event says "retrying". current is nil if the execution was
// withdrawn before it started; the result then has only what the event itself tells.
func executionAtEvent(current *store.Execution, event *store.Event) *store.Execution {
	if current == nil {
		due, _ := store.KeyDue(event.Exec) // the key of an execution contains its due time
		return &store.Execution{Due: due, Status: event.Status, Attempts: event.Attempts}
	}
	hasMovedOn := current.Status != event.Status || current.Attempts != event.Attempts
	// Status and attempts may be the same although a node has received the retry since.
	awaitedRetry := event.Kind == uint8(raftfsm.ExecutionRetrying) && event.Status == store.Status_STATUS_PENDING
	assignedSince := awaitedRetry && current.Wait == store.Wait_WAIT_ASSIGNED
	if hasMovedOn || assignedSince {
		return rewind(current, event)
	}
	return current
}

// rewind returns a copy of an execution as it was at an earlier event: with the status of then, only
// the attempts that had ended by then, and no output or progress.
func rewind(x *store.Execution, ev *store.Event) *store.Execution {
	was := proto.CloneOf(x)
	was.Status = ev.Status
	was.Attempts = ev.Attempts
	was.Wait = store.Wait_WAIT_NONE
	was.History = nil
	was.Output = nil
	was.Truncated = false
	was.Error = ""
	was.Progress = nil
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
			was.Node = a.Node
			was.Token = a.Token
		}
	}
	was.Sleeping = ev.Kind == uint8(raftfsm.ExecutionRetrying) &&
		slices.ContainsFunc(was.History, func(a *store.Attempt) bool { return a.Number == ev.Attempts && a.SleepUntil != 0 })
	if !was.Sleeping || ev.Attempts != x.Attempts {
		was.Awaited = store.Awaited_AWAITED_NONE
	}
	if ev.Status == store.Status_STATUS_PENDING {
		was.EndedAt = 0
		was.Reason = store.Reason_REASON_NONE
	} else {
		was.EndedAt = ev.At
	}
	return was
}

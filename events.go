package chronos

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/findings/overdue"
	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// EventKind says what an Event reports.
type EventKind string

// The kinds of events.
const (
	EventJobPut             EventKind = "job.put"
	EventJobDeleted         EventKind = "job.deleted"
	EventJobPaused          EventKind = "job.paused"
	EventJobResumed         EventKind = "job.resumed"
	EventExecutionCreated   EventKind = "execution.created"
	EventExecutionAssigned  EventKind = "execution.assigned"
	EventExecutionRetrying  EventKind = "execution.retrying" // also after RetryAfter(d, nil) and Sleep; Execution.Error is empty then
	EventExecutionEnded     EventKind = "execution.ended"
	EventExecutionWithdrawn EventKind = "execution.withdrawn" // the job was edited before it started
	// EventJobOverdue reports that the job has not succeeded within Job.SucceedWithin, as far as this node knows. It is
	// not a committed change: each node of a cluster detects it by itself, even without a leader. At, the time at which
	// the job became overdue, is the same on all nodes. A disconnected node first waits for one lease, and after the
	// clock was set forward, every node waits a minute.
	//
	// A node reports it once to each listener, also to one that starts while the job is overdue. After a clean stop, it
	// does not repeat its reports, for up to 10,000 jobs. After a crash it may, with the same At.
	EventJobOverdue EventKind = "job.overdue"
	// EventGap reports that events are missing, so reload whatever you derive from events. The events may have expired,
	// the cursor may be from another scheduler, or Restore may have replaced the state. Only EventsAfter sends it.
	EventGap EventKind = "gap"
	// EventRestored is the kind of the JobChange that stands for the restore of a backup. It concerns all jobs,
	// and names none. Only Changes lists it.
	EventRestored EventKind = "restored"
	// EventErased is the kind of the JobChange that stands for a call of Erase, or of DeleteWith with Erase. It names
	// neither the group nor the job. Only Changes lists it.
	EventErased EventKind = "erased"
)

var eventNames = map[raftfsm.ChangeKind]EventKind{
	raftfsm.JobPut: EventJobPut, raftfsm.JobDeleted: EventJobDeleted,
	raftfsm.JobPaused: EventJobPaused, raftfsm.JobResumed: EventJobResumed,
	raftfsm.ExecutionCreated: EventExecutionCreated, raftfsm.ExecutionAssigned: EventExecutionAssigned,
	raftfsm.ExecutionRetrying: EventExecutionRetrying, raftfsm.ExecutionEnded: EventExecutionEnded,
	raftfsm.ExecutionWithdrawn: EventExecutionWithdrawn,
}

// Event is one change. Events come in the order in which the changes were committed, except
// EventJobOverdue, which is not a committed change.
type Event struct {
	Kind      EventKind
	At        time.Time
	Job       string
	Version   uint64     // of the job, for job events
	Execution *Execution // for execution events; without Output
	// Instants is how many due times an EventExecutionEnded accounts for, usually 1. A record
	// for a range of due times may grow; then it is reported again.
	Instants int
	// Cursor is where EventsAfter continues after this event, on any node of the cluster. Events
	// leaves it empty for EventJobOverdue.
	Cursor string
	// Dropped is how many events before this one were lost because this reader was too slow.
	Dropped int
}

// eventBuffer is how many events wait for a slow reader before further ones are dropped.
const eventBuffer = 1_024

// hub passes committed changes to listeners and to calls of Wait. It never blocks on a slow
// one.
type hub struct {
	mu      sync.Mutex
	closed  bool
	subs    map[*subscriber]bool
	waiting waiters // calls of Wait, by execution ID
}

type subscriber struct {
	ch           chan Event
	dropped      int
	knowsOverdue bool // was sent the jobs that were overdue when it began to listen

	// Of a listener that can read again what it has missed:
	missed chan struct{} // signals that there is something
	ended  chan struct{} // is closed with ch
}

func newHub() *hub {
	return &hub{subs: map[*subscriber]bool{}}
}

// Events reports committed changes from now on. It closes the channel when ctx ends or the
// scheduler is closed. Each call creates a separate listener, which first receives the jobs
// that are already overdue (EventJobOverdue).
//
// A slow reader delays nothing. When 1,024 events are waiting, further ones are dropped and
// counted in Event.Dropped.
func (s *Scheduler) Events(ctx context.Context) <-chan Event {
	sub := &subscriber{ch: make(chan Event, eventBuffer)}
	if !s.hub.add(sub) || ctx.Err() != nil {
		s.hub.remove(sub)
		return sub.ch
	}
	context.AfterFunc(ctx, func() { s.hub.remove(sub) })
	s.overdueJobs.Wake() // to send the new listener the jobs that are overdue already
	return sub.ch
}

// EventsAfter reports the changes after the one with this cursor (Event.Cursor), and then continues like Events. The
// cursor may come from another node, or from before a restart. An empty cursor stands for the oldest event that is
// kept. EventGap says where events are missing.
//
// Events are kept for Options.Retention.Age, but at most 100,000, or three for each record in the state
// if that is more. With the default [Retention], the oldest go earlier when the disk needs their room. Once retention has
// removed an execution, EventGap stands for its end, and may stand for its earlier events.
//
// Event.Execution of an earlier change is derived from the history, so fields that have changed since then have their
// current values, or are empty.
//
// A slow reader delays nothing and loses no committed change. The channel is closed when ctx ends, when
// the scheduler is closed, and when the events cannot be read.
func (s *Scheduler) EventsAfter(ctx context.Context, cursor string) <-chan Event {
	sub := &subscriber{ch: make(chan Event, eventBuffer), missed: make(chan struct{}, 1), ended: make(chan struct{})}
	out := make(chan Event)
	if !s.hub.add(sub) { // the scheduler is closed; remove closes the listener's channels
		s.hub.remove(sub)
	}
	stop := context.AfterFunc(ctx, func() { s.hub.remove(sub) })
	s.overdueJobs.Wake() // to send the new listener the jobs that are overdue already
	es := &eventStream{store: s.node.Store(), sync: s.Sync, now: s.now, sub: sub, out: out, position: ledger.EventsFromStart()}
	if cursor != "" {
		es.position = ledger.EventsAfter(ledger.ParsePosition(cursor))
	}
	go func() {
		defer close(out)
		defer s.hub.remove(sub)
		defer stop()
		es.run(ctx)
	}()
	return out
}

// eventStream sends events to a reader: those that the state has, and then those that happen.
type eventStream struct {
	store    *store.Store
	sync     func(context.Context) error // waits until this node has applied all that is committed
	now      func() time.Time
	sub      *subscriber
	out      chan<- Event
	position *ledger.EventReader // after the last event that was sent
}

// run sends the stored events after the cursor, and then new ones, until nobody reads any more.
// Whenever the reader falls behind the new ones, it goes back to the stored ones.
func (es *eventStream) run(ctx context.Context) {
	for es.cursorIsAheadOfNode() {
		if err := es.sync(ctx); err == nil {
			break
		}
		select {
		case <-time.After(time.Second):
		case <-es.sub.ended:
			return
		}
	}
	for es.sendStored() {
		if es.sendLive() == readerGone {
			return
		}
	}
}

// cursorIsAheadOfNode reports whether the reader has seen, on another node, events that this node has
// not applied yet.
func (es *eventStream) cursorIsAheadOfNode() bool {
	return es.cursor().Number > ledger.NewestPosition(es.store.Applied()).Number
}

// cursor returns the position of the last stored event that the reader has seen.
func (es *eventStream) cursor() ledger.Position { return es.position.At }

// readerState says how an eventStream continues.
type readerState uint8

const (
	readerUpToDate readerState = iota
	readerBehind               // it has missed events, which have to be read from the state
	readerGone                 // nobody reads any more
)

// sendLive sends events as they happen, until the reader has missed some or is gone.
func (es *eventStream) sendLive() readerState {
	for {
		select {
		case ev, open := <-es.sub.ch:
			if !open {
				return readerGone
			}
			if state := es.sendIfNext(ev); state != readerUpToDate {
				return state
			}
		case <-es.sub.missed:
			return readerBehind
		}
	}
}

// sendStored sends the events that the state has and the reader has not. It returns false if nobody reads
// any more, or if they cannot be read.
func (es *eventStream) sendStored() bool {
	for more := true; more; {
		var page []ledger.Event
		err := es.store.View(func(r *store.Reader) (err error) {
			page, more, err = es.position.Page(r)
			return err
		})
		if err != nil {
			return false
		}
		for _, c := range page {
			ev := eventFrom(c.Change)
			if c.Gap {
				ev = Event{Kind: EventGap, At: es.now(), Cursor: ev.Cursor}
			}
			if es.send(ev) == readerGone {
				return false
			}
		}
	}
	return true
}

// sendIfNext sends an event that has just happened, unless the reader has seen it or lacks earlier
// ones. Stored events have consecutive numbers from 1 on.
func (es *eventStream) sendIfNext(ev Event) readerState {
	pos := ledger.ParsePosition(ev.Cursor)
	lastSent := es.cursor().Number
	switch {
	case pos.Number == 0:
		return es.sendUnstored(ev)
	case pos.Number <= lastSent:
		return readerUpToDate
	case pos.Number > lastSent+1:
		return readerBehind
	}
	es.position.Pass(pos) // advances the cursor
	ev.Dropped = 0        // no stored event is missing
	return es.send(ev)
}

// sendUnstored sends an event that the state does not keep, such as that of an overdue job. Such events
// cannot be read again, so an EventGap comes first if some were dropped.
func (es *eventStream) sendUnstored(ev Event) readerState {
	ev.Cursor = es.cursor().String() // a reader continues after the last stored one
	if ev.Dropped > 0 && es.send(Event{Kind: EventGap, At: ev.At, Cursor: ev.Cursor}) == readerGone {
		return readerGone
	}
	ev.Dropped = 0 // the gap has reported them
	return es.send(ev)
}

// send waits until the reader takes an event, or is gone.
func (es *eventStream) send(ev Event) readerState {
	select {
	case es.out <- ev:
		return readerUpToDate
	case <-es.sub.ended:
		return readerGone
	}
}

// add registers a listener. It returns false if the scheduler is closed; the caller then removes
// the listener, which closes its channel.
func (h *hub) add(sub *subscriber) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.subs[sub] = true
	return !h.closed
}

func (h *hub) remove(sub *subscriber) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.subs[sub] {
		h.removeLocked(sub)
	}
}

// removeLocked removes a listener and closes its channels. The caller holds mu.
func (h *hub) removeLocked(sub *subscriber) {
	delete(h.subs, sub)
	close(sub.ch)
	if sub.ended != nil {
		close(sub.ended)
	}
}

// close closes the channels of all listeners and wakes all calls of Wait.
func (h *hub) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	for sub := range h.subs {
		h.removeLocked(sub)
	}
	h.waiting.close()
}

// publish sends a committed batch to the listeners, and wakes calls of Wait whose execution may
// have ended.
func (h *hub) publish(eff *raftfsm.Effects) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if eff.Restored { // a snapshot has replaced the state, so any execution may have ended
		h.waiting.wakeAll()
	}
	if eff.Restored || eff.Loaded { // a snapshot or backup brings changes without events
		h.signalPossibleGap()
	}
	waiting := h.waiting.any()
	if len(h.subs) == 0 && !waiting {
		return
	}
	for _, c := range eff.Changes {
		if waiting && (c.Kind == raftfsm.ExecutionEnded || c.Kind == raftfsm.ExecutionWithdrawn) {
			h.waiting.wake(store.JoinID(c.Job, c.Exec))
		}
		if len(h.subs) > 0 && eventNames[c.Kind] != "" { // some kinds of change are internal
			h.send(eventFrom(c))
		}
	}
}

// signalPossibleGap tells the listeners of EventsAfter that they may have missed events, so that they
// read them from the state or report a gap. The caller holds mu.
func (h *hub) signalPossibleGap() {
	for sub := range h.subs {
		if sub.canReplay() {
			sub.dropped++ // the number is unknown; any count above 0 means a gap
			sub.signalMissed()
		}
	}
}

// eventFrom converts a committed change to an Event.
func eventFrom(c raftfsm.Change) Event {
	ev := Event{Kind: eventNames[c.Kind], At: timeFrom(c.At), Job: c.Job, Version: c.Version, Cursor: ledger.PositionOf(c).String()}
	if c.Execution != nil {
		x := executionFrom(c.Job, c.Exec, c.Execution, timeFrom(c.At))
		x.Output = nil // it can be large, and many events may wait for a slow reader
		if c.Kind == raftfsm.ExecutionAssigned {
			x.Attempt = int(c.Execution.Attempts) // even if that is on standby
		}
		ev.Execution = &x
	}
	if c.Kind == raftfsm.ExecutionEnded {
		ev.Instants = int(max(c.Instants, 1)) // how many due times the record stands for
	}
	return ev
}

// overdueListeners connects the listeners with the monitor that detects overdue jobs. A listener is new
// until ReportToNew has sent it the jobs that are already overdue. Only then does it count for Any.
func (h *hub) overdueListeners() overdue.Listeners {
	return overdue.Listeners{
		Any:         func() bool { return h.hasListener(func(sub *subscriber) bool { return sub.knowsOverdue }) },
		AnyNew:      func() bool { return h.hasListener(func(sub *subscriber) bool { return !sub.knowsOverdue }) },
		ReportToNew: h.sendOverdueToNew, Report: h.reportOverdue,
	}
}

// hasListener reports whether any listener matches.
func (h *hub) hasListener(matches func(*subscriber) bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for sub := range h.subs {
		if matches(sub) {
			return true
		}
	}
	return false
}

// sendOverdueToNew sends the jobs that are already overdue to new listeners.
func (h *hub) sendOverdueToNew(jobs []overdue.Job) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for sub := range h.subs {
		if sub.knowsOverdue {
			continue
		}
		sub.knowsOverdue = true
		for _, job := range jobs {
			sub.send(overdueEvent(job))
		}
	}
}

// reportOverdue tells the listeners that a job has become overdue. It skips a listener that has just
// subscribed: sendOverdueToNew sends that one all overdue jobs, including this job.
func (h *hub) reportOverdue(job overdue.Job) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for sub := range h.subs {
		if sub.knowsOverdue {
			sub.send(overdueEvent(job))
		}
	}
}

func overdueEvent(job overdue.Job) Event {
	return Event{Kind: EventJobOverdue, At: job.Since, Job: job.ID, Version: job.Version}
}

func (h *hub) send(ev Event) {
	for sub := range h.subs {
		sub.send(ev)
	}
}

// send queues an event. If the reader is too slow, it counts the event as dropped, unless the listener
// can read it from the state later.
func (sub *subscriber) send(ev Event) {
	ev.Dropped = sub.dropped
	select {
	case sub.ch <- ev:
		sub.dropped = 0
	default:
		if !sub.canReplay() || ledger.ParsePosition(ev.Cursor).Number == 0 { // events without a number are not stored
			sub.dropped++
		}
		sub.signalMissed()
	}
}

// canReplay reports whether the listener reads missed events from the state, as EventsAfter does.
func (sub *subscriber) canReplay() bool { return sub.missed != nil }

// signalMissed wakes a listener that can read again what it has missed.
func (sub *subscriber) signalMissed() {
	select {
	case sub.missed <- struct{}{}:
	default:
	}
}

// waiters has the channels of calls that wait for something with an ID. The zero value is ready to use.
type waiters struct {
	mu     sync.Mutex
	closed bool
	byID   map[string][]chan struct{}
}

// any reports whether a call waits.
func (l *waiters) any() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.byID) > 0
}

// add returns a channel that wake closes. It is closed already if the list is.
func (l *waiters) add(id string) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	ch := make(chan struct{})
	if l.closed {
		close(ch)
		return ch
	}
	if l.byID == nil {
		l.byID = map[string][]chan struct{}{}
	}
	l.byID[id] = append(l.byID[id], ch)
	return ch
}

// remove removes a channel that add returned.
func (l *waiters) remove(id string, ch <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	rest := slices.DeleteFunc(l.byID[id], func(c chan struct{}) bool { return c == ch })
	if len(rest) == 0 {
		delete(l.byID, id)
		return
	}
	l.byID[id] = rest
}

// wake closes the channels of an ID.
func (l *waiters) wake(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wakeLocked(id)
}

// wakeAll closes all channels.
func (l *waiters) wakeAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range l.byID {
		l.wakeLocked(id)
	}
}

// close closes all channels, and those that add returns from now on.
func (l *waiters) close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.wakeAll()
}

func (l *waiters) wakeLocked(id string) {
	for _, ch := range l.byID[id] {
		close(ch)
	}
	delete(l.byID, id)
}

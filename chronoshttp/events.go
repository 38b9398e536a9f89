package chronoshttp

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/ledger"
)

const (
	statusEvery   = time.Second      // how often a stream looks at the status
	writeTimeout  = 30 * time.Second // who reads nothing for so long is gone
	reconnectText = "retry: 2000\n\n"
)

// stream is one connection that events are written to.
type stream struct {
	*call
	control     *http.ResponseController
	resumeAfter string // the ID of the last event that the caller has seen, as it says
	id          string // of the newest event, empty if there was none yet
	onlyJob     string // events of this job, if it is set
}

// streamEvents sends the scheduler's events to the caller as they happen (server-sent events).
func streamEvents(c *call) error {
	if w := blocksFlush(c.w); w != nil {
		return c.h.cannotStream(w)
	}
	select {
	case c.h.streams <- struct{}{}:
		defer func() { <-c.h.streams }()
	default:
		return problem{Status: http.StatusServiceUnavailable, Code: codeBusy,
			Detail: fmt.Sprintf("%d streams are open (Config.MaxStreams)", cap(c.h.streams))}
	}
	if c.r.Method == http.MethodHead {
		return c.done()
	}
	s := &stream{
		call: c, control: http.NewResponseController(c.w), onlyJob: c.param("job"), resumeAfter: cmp.Or(c.r.Header.Get("Last-Event-ID"), c.param("after")),
	}
	feed := s.open() // subscribe first, so that a caller that has the headers misses no event
	header := c.w.Header()
	header.Set("Content-Type", "text/event-stream")
	header.Set("Cache-Control", "no-store, no-transform")
	header.Set("X-Accel-Buffering", "no") // nginx
	c.w.WriteHeader(http.StatusOK)
	if err := s.begin(); err != nil {
		if errors.Is(err, http.ErrNotSupported) { // a writer has passed the flush on to one that cannot
			_ = c.h.cannotStream(c.w) // for the log: the status is sent
		}
		return nil // otherwise nobody listens any more
	}
	s.copyEvents(feed)
	return nil
}

// open begins to read events, after the last one that the caller has seen.
func (s *stream) open() <-chan chronos.Event {
	if s.resumeAfter != "" {
		return s.sched().EventsAfter(s.r.Context(), s.resumeAfter)
	}
	s.id = s.sched().Status().Cursor // first: the caller may leave before it has seen what is in the feed
	return s.sched().Events(s.r.Context())
}

// begin tells the caller how soon to reconnect. Unless the stream resumes an earlier one, it also
// sends the node's status.
func (s *stream) begin() error {
	if err := s.write(reconnectText); err != nil {
		return err
	}
	if s.resumeAfter != "" {
		return nil // copyEvents sends the status soon
	}
	return s.sendStatus()
}

// sendStatus sends the status of the cluster as an event. A caller who may not read the status gets a beat instead, so
// that it still learns the ID from which it can resume the stream.
func (s *stream) sendStatus() error {
	if !s.canRead("") {
		return s.event(s.id, "beat", apijson.Beat{Now: time.Now().UTC()})
	}
	return s.event(s.id, "status", s.readableStatus())
}

// copyEvents sends events until the caller hangs up or is not allowed to read any more, or until
// the scheduler or the handler is closed.
func (s *stream) copyEvents(feed <-chan chronos.Event) {
	beat := time.NewTicker(s.h.config.Heartbeat)
	defer beat.Stop()
	look := time.NewTicker(statusEvery)
	defer look.Stop()
	var mark statusMark // of the last status sent; zero after a reconnect, so that the next tick sends one
	if s.resumeAfter == "" {
		mark = s.statusSummary()
	}
	for {
		var err error
		select {
		case ev, ok := <-feed:
			if !ok {
				return
			}
			err = s.sendEvent(ev)
		case <-look.C:
			if now := s.statusSummary(); now != mark {
				mark = now
				err = s.sendStatus()
			}
		case <-beat.C:
			if s.require(Access{Action: ActionRead, Job: s.onlyJob}) != nil {
				return
			}
			s.readable = ledger.Memo{}
			err = s.event("", "beat", apijson.Beat{Now: time.Now().UTC()})
		case <-s.h.closed.Done():
			return
		case <-s.r.Context().Done():
			return
		}
		if err != nil {
			return
		}
	}
}

// sendEvent sends one event of the scheduler. If events were lost before it, because the caller was
// slow, it says so first.
func (s *stream) sendEvent(ev chronos.Event) error {
	if ev.Cursor != "" {
		s.id = ev.Cursor
	}
	if ev.Kind == chronos.EventGap {
		return s.event(s.id, "reset", apijson.Reset{Reason: "reconnected"})
	}
	if ev.Dropped > 0 {
		reset := apijson.Reset{Reason: "dropped"}
		if s.canRead(AllJobs) {
			reset.Dropped = ev.Dropped
		}
		if err := s.event(s.id, "reset", reset); err != nil {
			return err
		}
	}
	if (s.onlyJob != "" && s.onlyJob != ev.Job) || !s.canRead(ev.Job) {
		return nil
	}
	out := apijson.Event{Kind: ev.Kind, At: ev.At, Job: ev.Job, Version: ev.Version}
	if ev.Execution != nil {
		x := s.showWithSignal(*ev.Execution)
		out.Execution = &x
	}
	return s.event(s.id, string(ev.Kind), out)
}

// event sends one server-sent event, with data as JSON.
func (s *stream) event(id, name string, data any) error {
	b, err := json.Marshal(data)
	if err := cmp.Or(s.failure, err); err != nil {
		return err
	}
	text := fmt.Sprintf("event: %s\ndata: %s\n\n", name, b)
	if id != "" { // without one, the caller keeps the ID that it has
		text = "id: " + id + "\n" + text
	}
	return s.write(text)
}

// write sends text now. It moves the deadline of the connection, which the host's
// http.Server may have set for answers that end.
func (s *stream) write(text string) error {
	_ = s.control.SetWriteDeadline(time.Now().Add(writeTimeout)) // not every writer can
	if _, err := s.w.Write([]byte(text)); err != nil {
		return err
	}
	return flush(s.control)
}

package outbox

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/bridge/relays"
	"github.com/chronos-go/chronos/internal/tracing"
)

// The versions of rows. A relay leaves a row with a higher version than it knows, and the later rows of its line.
const (
	itemVersion   = 1
	cancelVersion = 2
	signalVersion = 3
	newestVersion = signalVersion
)

// keyPrefix and a row's token are the key of an item that has none of its own. By its key, the scheduler knows a row
// that it gets again, from another relay or after a crash.
const keyPrefix = "outbox:"

// A row is one row of the table. A relay reads its body only if it is going to store it.
type row struct {
	id         int64
	token      string
	version    int
	job, group string
	size       int
	isHeld     bool
	lastError  string

	// isInLine says that the row keeps its order. Without a group, it does so if its item ends the earlier ones.
	isInLine bool
	body     *body
	// The outcome of a pass. A row has none if it is gone from the table, or may be void.
	isPassed bool
	item     chronos.Status // of the item that the scheduler has for it
	isNew    bool           // that item did not exist before
	err      error          // why it is not passed
	// isRefused says that a signal has failed for good.
	isRefused bool
}

// A line is the rows of one group of one job, which keep their order.
type line = relays.Line

func (r *row) line() line { return line{Job: r.job, Group: r.group} }

type body struct {
	request   string
	payload   []byte
	writtenAt int64
}

// voidWith returns the line with which a row becomes void. A cancel or a signal does so only in an erasure.
func (r *row) voidWith() line {
	switch r.version {
	case cancelVersion:
		return line{Group: r.group}
	case signalVersion:
		return relays.Signals
	}
	return r.line()
}

// storedRequest is the column request. A cancel has only Actor, and a signal also Key and Name.
type storedRequest struct {
	At          time.Time       `json:"at,omitzero"`
	Key         string          `json:"key,omitempty"`
	Name        string          `json:"name,omitempty"`
	Replace     bool            `json:"replace,omitempty"`
	MaxDelay    time.Duration   `json:"max_delay,omitempty"`
	Unique      bool            `json:"unique,omitempty"`
	NoPayload   bool            `json:"no_payload,omitempty"` // some drivers read an empty value as NULL
	Overlap     chronos.Overlap `json:"overlap,omitempty"`
	MaxAttempts int             `json:"max_attempts,omitempty"`
	Timeout     time.Duration   `json:"timeout,omitempty"`
	Note        string          `json:"note,omitempty"`
	Actor       string          `json:"actor,omitempty"`
	TraceParent string          `json:"trace_parent,omitempty"`
	TraceState  string          `json:"trace_state,omitempty"`
}

func storedRequestOf(req chronos.TriggerRequest, trace tracing.Context) storedRequest {
	return storedRequest{
		At: req.At.UTC(), Key: req.Key, Replace: req.Replace, MaxDelay: req.MaxDelay, Unique: req.Unique, NoPayload: req.Payload == nil,
		Overlap: req.Overlap, MaxAttempts: req.MaxAttempts, Timeout: req.Timeout, Note: req.Note, TraceParent: trace.Parent, TraceState: trace.State,
	}
}

func (r *row) storedRequest() (s storedRequest, _ error) {
	if err := json.Unmarshal([]byte(r.body.request), &s); err != nil {
		return s, invalid("row", "its column request is damaged: %v", err)
	}
	return s, nil
}

// key returns the key by which the scheduler knows a row.
func (r *row) key(s storedRequest) string { return cmp.Or(s.Key, keyPrefix+r.token) }

// calledAt returns when a row was written. If the writer's clock is ahead, an item would wait for that time, and later ones
// could overtake it.
func (r *row) calledAt(now time.Time) time.Time {
	return time.Unix(0, min(r.body.writtenAt, now.UnixNano()))
}

// request returns the request that makes a row an item of its job.
func (r *row) request(job *chronos.Job, now time.Time) (chronos.TriggerRequest, bridge.Caller, error) {
	s, err := r.storedRequest()
	if err != nil {
		return chronos.TriggerRequest{}, bridge.Caller{}, err
	}
	calledAt := r.calledAt(now)
	req := chronos.TriggerRequest{
		At: s.At, Key: r.key(s), Group: r.group, Replace: s.Replace, MaxDelay: s.MaxDelay, Unique: s.Unique,
		Overlap: s.Overlap, MaxAttempts: s.MaxAttempts, Timeout: s.Timeout, Note: s.Note,
	}
	if !s.NoPayload {
		req.Payload = r.body.payload
		if req.Payload == nil {
			req.Payload = []byte{}
		}
	}
	if req.At.IsZero() {
		req.At = calledAt
		req.Overlap = cmp.Or(req.Overlap, preemptionOf(job, r.group))
	}
	return req, bridge.Caller{At: calledAt, Actor: s.Actor, Trace: tracing.Context{Parent: s.TraceParent, State: s.TraceState}}, nil
}

// preemptionOf returns the job's policy if that lets a new item end the earlier ones, and otherwise "". With At and
// without this policy of its own, the item would wait for them instead.
func preemptionOf(job *chronos.Job, group string) chronos.Overlap {
	policy := cmp.Or(job.TriggerOverlap, job.Overlap)
	preempts := policy == chronos.OverlapCancelOther || policy == chronos.OverlapTerminateOther
	if !preempts || (group == "" && job.Parallel > 0) {
		return ""
	}
	return policy
}

// storedError returns the column last_error for an error, "" for nil. It is ASCII, which every character set can store.
func storedError(err error) string {
	if err == nil {
		return ""
	}
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, fmt.Sprintf("%.1000s", err))
}

package dispatch

import (
	"container/list"
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Handler is the code of a job. Its context ends at the attempt's timeout, when the attempt is
// canceled or revoked, and when the node stops. context.Cause returns the reason. The
// dispatcher also uses the attempt, so a handler may only read it, and call SetOutput.
type Handler func(ctx context.Context, a *Attempt) error

// Attempt is one call of a handler or a webhook that was assigned to this node. It belongs to
// the dispatcher from Assign on.
type Attempt struct {
	ID         string            // of the execution, the same in all of its attempts
	Job        string            // ID of the job
	Labels     map[string]string // of the job
	Generation uint64            // of the job; grows when the job is deleted and put again
	Version    uint64            // of the job's definition
	Number     int               // 1 for the first attempt
	Token      uint64            // fencing token: grows with every attempt of the job
	Session    uint64            // incarnation of the node that it was assigned to
	Due        time.Time         // when the job was due
	StartAt    time.Time         // when to start; if that has passed, at once
	Priority   int               // higher ones start first if the processors are busy
	Origin     string            // "schedule", "trigger", "backfill" or "follow"
	At         time.Time         // time that a trigger named; zero if it did not
	Key        string            // idempotency key of a trigger
	Actor      string            // who asked for a trigger or backfill
	Group      string            // what a trigger is about
	Note       string            // the note of a trigger or backfill
	Parents    int               // how many executions it follows
	Payload    []byte
	// LoadPayload, if not nil, returns the payload of a webhook when it is sent.
	LoadPayload func(context.Context) ([]byte, error)
	Handler     string        // name of the handler; empty when Webhook is set
	Webhook     *Webhook      // what to call instead of a handler
	AtMostOnce  bool          // a webhook's request must not reach the receiver twice
	Timeout     time.Duration // 0: none for handlers, 5 minutes for webhooks
	// HasCheckpoint reports whether an earlier attempt has saved how far it had come.
	HasCheckpoint bool
	// Slots, if not 0, keeps the attempt on standby until fewer than so many attempts of its job are under way.
	// Attempts on standby start in the order of their assignment.
	Slots int
	// Previous is where to look for the previous success of the job.
	Previous string
	Tag      any // any value of the caller; it is returned in the Result

	claimSlot // a claim makes the attempt wait for memory, and then loads its Payload

	output output
	header http.Header // what Config.Around adds to a webhook's request

	// Set by Assign and by the timer, before the attempt's goroutine exists.
	monotonicStart time.Time // StartAt on the monotonic clock
	cancel         context.CancelCauseFunc
	handlerFunc    Handler // nil: no handler of that name when the attempt came due

	group        *startGroup   // the group of attempts that it waits in; guarded by Dispatcher.mu
	indexInGroup int           // its position in that group
	queue        *handlerQueue // set when its start time has come
	isDue        bool          // it is in that queue; guarded by Dispatcher.mu
	isOnStandby  bool          // it is in the standbyLine of its job; likewise
	hasSlot      atomic.Bool   // that line counts it

	queueEntry *list.Element // in the queue of queuedFor, nil once it has left; guarded by workers.mu

	// mu guards the following fields until the state is ending or stuck; after that they do not
	// change. Only the attempt's own goroutine may read ctx without it. Take it after
	// Dispatcher.mu if you need both. Each attempt has its own lock, so that 10,000 attempts
	// can start at the same time without waiting for a common one.
	mu           sync.Mutex
	ctx          context.Context // what the handler gets
	started      time.Time
	state        state
	stopReason   stopReason
	afterFuncs   []func(Result) // from Config.Around; to be called once
	revoked      bool           // the result is not to be reported
	abandonTimer *time.Timer    // abandons the running attempt when it fires
	abandonAt    time.Time
	webhookTimer *time.Timer // see startWebhookTimer; set before a worker gets the attempt
	// queuedFor is the receiver for whose workers a webhook had to wait. It is set with workers.mu held as
	// well, so either lock suffices to read it.
	queuedFor *receiver
}

// state is the phase that an attempt is in.
type state uint8

const (
	waiting  state = iota // for a slot, for its start time, or then for the pacer or for memory
	starting              // its start time has come, but its handler has not been called yet
	running               // the handler is called
	ending                // its result is known and is being reported
	stuck                 // reported, but the handler has not returned
)

// stopReason says who asked a running attempt to end. The timeout is not listed here, because the
// context shows it.
type stopReason uint8

const (
	stopNone   stopReason = iota
	stopDrain             // the node stops
	stopCancel            // the execution was canceled; takes precedence over stopDrain
)

// key identifies an attempt.
type key struct {
	id    string
	token uint64
}

// prepare makes an attempt ready to wait. It converts StartAt to the monotonic clock, so that
// setting the wall clock back does not delay the attempt.
func (a *Attempt) prepare(now time.Time, maxOutput int) {
	a.setState(waiting)
	a.StartAt = a.StartAt.Round(0) // the wall clock's reading only
	a.monotonicStart = now.Add(a.StartAt.Sub(now))
	a.output.max = maxOutput
	a.ctx, a.cancel = context.WithCancelCause(context.Background())
}

func (a *Attempt) setState(s state) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.state = s
}

func (a *Attempt) key() key { return key{a.ID, a.Token} }

// target names the handler or webhook of the attempt, for logs and errors.
func (a *Attempt) target() string {
	if a.Webhook != nil {
		return "webhook " + a.Webhook.shown(a.Webhook.URL)
	}
	return "handler " + a.Handler
}

// maxTimeout is 146 years, so that adding to a timeout does not overflow.
const maxTimeout time.Duration = 1 << 62

// timeout returns how long the attempt may take; 0 means no limit.
func (a *Attempt) timeout() time.Duration {
	if a.Timeout <= 0 && a.Webhook != nil {
		return webhookTimeout
	}
	return min(max(a.Timeout, 0), maxTimeout)
}

// deadline returns when the timeout of a running attempt ends.
func (a *Attempt) deadline() time.Time { return a.started.Add(a.timeout()) }

// SetOutput stores a copy of b as the attempt's output and replaces an earlier one. It cuts off
// what exceeds Config.MaxOutput, and marks the output as truncated. It is safe for concurrent
// use. After the attempt has ended, it does nothing.
func (a *Attempt) SetOutput(b []byte) { a.output.set(b, false) }

// output is the output of an attempt. The zero value keeps up to defaultMaxOutput bytes.
type output struct {
	mu        sync.Mutex
	max       int
	data      []byte
	truncated bool
	sealed    bool
}

// set keeps a copy of b as the attempt's output. It truncates b if that exceeds the limit. cut says
// that the caller has already done so. After the attempt has ended (sealed), set does nothing.
func (o *output) set(b []byte, cut bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.sealed {
		return
	}
	limit := o.max
	if limit <= 0 {
		limit = defaultMaxOutput
	}
	o.truncated = cut || len(b) > limit
	o.data = slices.Clone(b[:min(len(b), limit)])
}

// seal returns the output and ignores later changes.
func (o *output) seal() (data []byte, truncated bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sealed = true
	return o.data, o.truncated
}

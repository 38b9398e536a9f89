package dispatch

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/internal/base/logonce"
)

const (
	defaultGrace     = 30 * time.Second
	defaultMaxOutput = 64 << 10

	// clockCheck is how often the wall clock is checked while attempts wait.
	clockCheck = time.Second

	// waitCheck is how often Config.Wait is called while attempts are due.
	waitCheck = 10 * time.Millisecond
)

// Config configures a Dispatcher. The zero value works, but results are discarded.
type Config struct {
	// Grace is how long a handler may ignore its ended context. Then it is reported as stuck
	// and loses its slot. Default 30 s.
	Grace time.Duration

	// MaxOutput is how many bytes of an attempt's output are kept. Default 64 KiB.
	MaxOutput int

	// Client sends webhooks in place of this package's own client. Its transport, cookie jar
	// and timeout are used, so it must check addresses itself. Redirects follow the webhook's
	// settings in both cases.
	Client *http.Client

	// BlockPrivate makes the own client refuse loopback, private and all other special-purpose
	// addresses. It always refuses link-local addresses and cloud metadata services.
	BlockPrivate bool

	// Logger receives problems that no Result can report. Default: none.
	Logger *slog.Logger

	// MayStart is called right before a handler; nil allows every attempt. If it returns false,
	// the attempt is dropped without a report, as if it had been revoked.
	MayStart func(*Attempt) bool

	// Wait is called repeatedly while attempts are due. While it returns true, they do not
	// start and can still be recalled. If it is nil, they start at once.
	Wait func() bool

	// Around lists functions that are called in order before each handler or webhook, in the
	// attempt's goroutine. If the attempt is canceled or times out meanwhile, its handler is
	// not called.
	//
	// Each function may return a context that replaces the attempt's, and must derive it from
	// the one it receives. It may also return a function that is called once with the result,
	// before Report. Report waits for it, but at most for Grace. Panics are logged and do not
	// affect the attempt.
	//
	// The header is nil for a handler. Its valid entries are added to a webhook's request.
	Around []func(context.Context, *Attempt, http.Header) (context.Context, func(Result))

	// Report receives the result of every attempt, once, with one exception. A handler can be
	// stuck when the node stops (HandedBack and Stuck). If it returns later, it is reported
	// again, as HandedBack.
	//
	// Report may be called concurrently. Until it returns, the attempt counts as live, and
	// Drain waits for it. When many attempts end at the same time, their results may wait for
	// each other.
	Report func(Result)
}

// Dispatcher runs the attempts of one node. Its methods are safe for concurrent use.
type Dispatcher struct {
	cfg              Config
	log              *slog.Logger
	client           *http.Client
	atMostOnceClient func() *http.Client // for attempts with AtMostOnce
	resendClient     func() *http.Client // for the second request of an attempt
	ownTransport     *http.Transport     // of this package's own client; nil if Config.Client is set

	wake         chan struct{} // signals that new attempts wait
	quit         chan struct{} // closed by Close
	done         chan struct{} // closed when the timer goroutine has ended
	closeOnce    sync.Once
	running      atomic.Int64
	pendingCalls atomic.Int64 // attempts that are due, but whose handlers have not been called yet
	delayed      atomic.Bool  // attempts are due, and the pacer lets none start
	postponed    postponedResults
	workers      workers
	period       atomic.Pointer[activePeriod]

	mu           sync.Mutex
	handlers     map[string]Handler
	live         map[key]*Attempt // assigned and not yet reported
	waiting      waitlist
	standby      map[string]*standbyLine // by job
	stuck        map[*Attempt]struct{}
	ended        endedAttempts
	refusal      error           // if not nil, why no attempt is started
	drainWaiters []chan struct{} // closed when live becomes empty
	copies       []*http.Client  // of client, made by copyOnDemand; Close closes their connections

	due           dueQueue
	awaitMemory   map[*Attempt]bool // due attempts whose claims wait
	pacer         pacer
	starters      int    // goroutines that take attempts from due
	starts        uint64 // attempts that they have taken
	polling       bool   // startWhenDue looks at due again after paceCheck
	expectedCalls int    // attempts in due that pendingCalls counts

	processorsBusy logonce.Condition
}

// New returns a Dispatcher that starts assigned attempts when they are due. Call Close to end
// its goroutine.
func New(cfg Config) *Dispatcher {
	if cfg.Grace <= 0 {
		cfg.Grace = defaultGrace
	}
	if cfg.MaxOutput <= 0 {
		cfg.MaxOutput = defaultMaxOutput
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Report == nil {
		cfg.Report = func(Result) {}
	}
	d := &Dispatcher{
		cfg:      cfg,
		log:      cfg.Logger,
		client:   cfg.Client,
		wake:     make(chan struct{}, 1),
		quit:     make(chan struct{}),
		done:     make(chan struct{}),
		handlers: make(map[string]Handler),
		live:     make(map[key]*Attempt),
		waiting:  newWaitlist(),
		standby:  make(map[string]*standbyLine),
		due:      dueQueue{queues: make(map[queueKey]*handlerQueue)},
		stuck:    make(map[*Attempt]struct{}),
	}
	d.awaitMemory = make(map[*Attempt]bool)
	d.pacer = newPacer()
	d.workers = workers{d: d, receivers: make(map[receiverKey]*receiver)}
	d.period.Store(&activePeriod{nodeCtx: context.Background(), drainBegun: make(chan struct{})})
	if d.client == nil {
		d.ownTransport = newTransport(cfg.BlockPrivate)
		d.client = &http.Client{Transport: d.ownTransport}
	}
	d.atMostOnceClient = d.copyOnDemand(onceClient)
	d.resendClient = d.copyOnDemand(unpooledClient)
	go d.startWhenDue()
	return d
}

// Handle registers a handler. You may call it while attempts run. An attempt whose handler is
// missing when it comes due is requeued: its result is HandedBack.
func (d *Dispatcher) Handle(name string, h Handler) error {
	if name == "" {
		return errors.New("dispatch: a handler needs a name")
	}
	if h == nil {
		return fmt.Errorf("dispatch: handler %q is nil", name)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.handlers[name]; ok {
		return fmt.Errorf("dispatch: handler %q is already registered", name)
	}
	d.handlers[name] = h
	return nil
}

// Handlers returns the names of the registered handlers, sorted.
func (d *Dispatcher) Handlers() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.handlers))
}

// Running returns how many attempts are running, without stuck ones.
func (d *Dispatcher) Running() int {
	return int(d.running.Load())
}

// Beginning returns how many attempts are due whose handlers are about to be called.
func (d *Dispatcher) Beginning() int {
	return int(d.pendingCalls.Load())
}

// rushMin is how many attempts at the same time count as a rush.
const rushMin = 200

// Rush reports whether many attempts (at least 200) are about to be started now, or are due within
// the given time. The caller can then postpone other work, so that they start on time.
func (d *Dispatcher) Rush(within time.Duration) bool {
	if d.Beginning() >= rushMin {
		return true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.waiting.hasAtLeast(time.Now().Add(within), rushMin)
}

// Pending returns how many attempts wait for their start time, a slot, a free processor or memory.
func (d *Dispatcher) Pending() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.waiting.size + d.due.size + len(d.awaitMemory)
	for _, line := range d.standby {
		n += len(line.attempts)
	}
	return n
}

// Stuck returns how many abandoned handlers have not returned yet.
func (d *Dispatcher) Stuck() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.stuck)
}

// Assign accepts attempts and starts each at its StartAt. It ignores an attempt whose ID and
// Token it already knows. While the dispatcher drains, and after Close, attempts are requeued:
// their result is HandedBack.
func (d *Dispatcher) Assign(attempts []*Attempt) {
	var refused []*Attempt
	now := time.Now()
	d.mu.Lock()
	reason := d.refusal // not nil while draining or closed
	for _, a := range attempts {
		if a == nil || d.live[a.key()] != nil || d.ended.has(a.key()) {
			continue
		}
		if reason != nil {
			a.setState(ending)
			refused = append(refused, a)
		} else {
			a.prepare(now, d.cfg.MaxOutput)
			d.placeLocked(a)
		}
		d.live[a.key()] = a
	}
	for _, line := range d.standby {
		d.fillSlotsLocked(line)
	}
	d.mu.Unlock()
	d.handBack(refused, reason)
	d.wakeTimer()
}

// wakeTimer has startWhenDue set its timer again.
func (d *Dispatcher) wakeTimer() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

// Started reports whether an attempt is starting or running here, so that its result is still
// to come.
func (d *Dispatcher) Started(id string, token uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	a := d.live[key{id, token}]
	if a == nil {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.state == starting || a.state == running
}

// Recall withdraws an attempt that has not started. It returns true if the attempt was
// withdrawn; nothing is then reported. It returns false if the attempt is running, has ended or
// is unknown.
func (d *Dispatcher) Recall(id string, token uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	a := d.live[key{id, token}]
	if a == nil {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.state != waiting {
		return false
	}
	a.state = ending
	d.withdrawLocked(a)
	d.dropLocked(a)
	return true
}

// RequeueDue requeues the attempts of these jobs that are due, and wait for a slot, a processor or memory: their result
// is HandedBack. Call it when the jobs have changed.
func (d *Dispatcher) RequeueDue(jobs []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.due.size+len(d.awaitMemory)+len(d.standby) == 0 {
		return
	}
	changed := make(map[string]bool, len(jobs))
	for _, job := range jobs {
		changed[job] = true
	}
	batch := d.takeDueIfLocked(func(a *Attempt) bool { return changed[a.Job] })
	for _, a := range batch {
		a.setState(ending)
	}
	d.handBack(batch, errJobChanged)
}

// errJobChanged is the reason for which RequeueDue requeues attempts.
var errJobChanged = errors.New("the job has changed before the attempt started")

// withdrawLocked takes a waiting attempt out of the list that it is in.
func (d *Dispatcher) withdrawLocked(a *Attempt) {
	switch {
	case a.isOnStandby:
		d.takeStandbyIfLocked(d.standby[a.Job], func(other *Attempt) bool { return other == a })
	case a.isDue:
		d.due.remove(a)
	case d.awaitMemory[a]:
		delete(d.awaitMemory, a)
	default:
		d.waiting.remove(a)
	}
}

// Cancel ends an attempt. One that has not started is reported as Canceled, and its handler is
// not called. For a running one, the context ends with the cause. Cancel returns false if there
// is no such attempt or it has ended.
func (d *Dispatcher) Cancel(id string, token uint64, cause error) bool {
	if cause == nil {
		cause = context.Canceled
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	a := d.live[key{id, token}]
	if a == nil {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch a.state {
	case waiting:
		d.withdrawLocked(a)
		a.state = ending
		go d.reportUnstarted(a, Canceled, cause)
	case starting, running:
		a.stopReason = stopCancel
		d.stopLocked(a, cause)
	default:
		return false
	}
	return true
}

// Revoke ends an attempt that this node has lost: its context ends with the cause, and its
// result is not reported.
func (d *Dispatcher) Revoke(id string, token uint64, cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	a := d.live[key{id, token}]
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch a.state {
	case waiting:
		a.state = ending
		d.withdrawLocked(a)
		d.dropLocked(a)
		d.ended.add(a.key())
	case starting, running:
		a.revoked = true
		d.stopLocked(a, cause)
	}
}

// RevokeAll revokes every attempt.
func (d *Dispatcher) RevokeAll(cause error) {
	d.mu.Lock()
	keys := slices.Collect(maps.Keys(d.live))
	d.mu.Unlock()
	for _, k := range keys {
		d.Revoke(k.id, k.token, cause)
	}
}

// Live returns the attempts that were assigned and have not been reported. It maps execution
// IDs to tokens.
func (d *Dispatcher) Live() map[string]uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := make(map[string]uint64, len(d.live))
	for k := range d.live {
		out[k.id] = max(out[k.id], k.token)
	}
	return out
}

// dropLocked removes an attempt, frees its memory and its slot, and wakes Drain if it was the last one.
func (d *Dispatcher) dropLocked(a *Attempt) {
	delete(d.live, a.key())
	a.claim().Release()
	d.freeSlotLocked(a)
	if len(d.live) > 0 {
		return
	}
	for _, c := range d.drainWaiters {
		close(c)
	}
	d.drainWaiters = nil
}

// startWhenDue waits until attempts are due, and has them started. It looks again whenever new attempts
// were assigned, while the pacer delays some, and every clockCheck, because the wall clock may have
// been set.
func (d *Dispatcher) startWhenDue() {
	defer close(d.done)
	timer := time.NewTimer(clockCheck)
	defer timer.Stop()
	precise := newPreciseTimer() // covers the last millisecond, where Go's timers may be late
	defer precise.close()
	collector := newEarlyCollector()
	defer collector.running.Wait()
	var dueSince time.Time
	for {
		nextDue, dueThen, leftOver := d.startDue()
		if !leftOver {
			dueSince = time.Time{}
		} else if dueSince.IsZero() {
			dueSince = time.Now()
		}
		d.logDelayed(dueSince)
		sleep := clockCheck
		if leftOver {
			sleep = paceCheck
		}
		if !nextDue.IsZero() {
			sleep = min(precise.untilNextStep(nextDue), collector.prepare(dueThen, nextDue, time.Now()), sleep)
		}
		var fired <-chan time.Time
		if leftOver || !nextDue.IsZero() {
			timer.Reset(sleep)
			fired = timer.C
		}
		select {
		case <-fired:
		case ok := <-precise.woke:
			precise.waitEnded(ok)
		case <-d.wake:
		case <-d.quit:
			return
		}
	}
}

// startDue has the attempts started whose time has come. next is when to call it again, zero if no attempt
// waits for its time, and dueThen how many start then. leftOver reports whether attempts from an earlier call have yet to start.
//
// While the node is stopping, or Config.Wait asks for it, due attempts stay where they are.
func (d *Dispatcher) startDue() (next time.Time, dueThen int, leftOver bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	first := d.waiting.first()
	if anyDue := d.due.size > 0 || (first != nil && first.due(now)); anyDue && d.mustWait() {
		return now.Add(waitCheck), 0, false
	}
	leftOver = d.due.size > 0 && d.pacer.readLoad != nil
	d.queueDueLocked(now)
	d.polling = leftOver
	d.addStartersLocked(1)
	if first = d.waiting.first(); first != nil {
		return first.monotonicStart, first.remaining, leftOver
	}
	return time.Time{}, 0, leftOver
}

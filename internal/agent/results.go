package agent

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/base/fakeclock"
	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// results commits what the dispatcher reports, in batches. It retries until the log accepts or
// refuses a result. A result that cannot be committed yet stays queued. If the process ends before
// it is committed, the next start finds the attempt unfinished.
type results struct {
	a             *Agent
	wake          chan struct{}
	clockAdvances bool         // false under testing/synctest
	bytes         atomic.Int64 // of the handlers' data in queue and passing; see dataBytes

	mu           sync.Mutex
	queue        []*raftfsm.Command
	passing      []*raftfsm.Command // go before the queue; see addResult
	crowd        majority           // of the lanes of the results in the queue
	largeJobs    map[string]int     // see noteJob
	pending      int                // taken from the queue, not committed yet
	deferred     []deferredResult   // oldest first
	withoutRoom  withoutRoom
	flushWaiters []chan struct{} // closed when all is committed

	commitTakes    time.Duration     // on average; only commitQueued uses it
	commitFailures logonce.Condition // results cannot be committed
}

// attemptState is what the agent knows of an attempt that the dispatcher runs.
type attemptState struct {
	failures    int // since the last redrive
	retry       *store.Retry
	delay       time.Duration // after a failure; drawn in advance, so that IsLast knows it
	firstStart  int64         // of the attempts since the last redrive; 0 if this is the first
	interrupted int           // how many attempts in a row a stop or a crash has ended before this attempt
	startBy     int64         // see deadlineOf
	expiry      int64         // see store.ExpiryOf
	lane        uint32        // in which it has waited for a node
	jobBytes    int           // of the job's payload
	trace       *store.Trace
	progress    progress
	log         attemptLog
	undecodable atomic.Bool                // see NoteUndecodable
	sleep       atomic.Pointer[store.Step] // see SleepUntil
	standbyEnd  time.Time
	wokenFrom   int64 // see WokenFrom

	redrive   store.LastRedrive
	mayRenew  bool                   // see store.MayRenewPayload
	keptSteps atomic.Pointer[string] // see NoteKeptSteps

	continuedFrom atomic.Pointer[string] // see NotePreviousSuccess

	ownTimeout    time.Duration // see Facts
	ownAttempts   int32
	hasPayload    bool       // of its own
	isBeyondEnd   bool       // see noteEnd
	endedBy       contextEnd // see NoteSuccess; only the result of a success reads it
	redrivenUnder uint64

	createdAt int64
	earlier   *Earlier // nil if earlier attempts have left nothing

	call    *Call   // for which the dispatcher runs the attempt, if any
	callEnd callEnd // of an item of a call

	judged  sync.Once
	verdict Verdict
}

const (
	// yieldMax limits how often results let due handlers start first.
	yieldMax = 1_000
	// batchMax limits how many results are proposed in one call.
	batchMax = 4_000
	// batchBytesMax limits the handlers' data in them, with the payloads of their jobs.
	batchBytesMax = 2 << 20
	// resultBytesMax is how much of that data may be queued before due attempts wait.
	resultBytesMax = 4 << 20
	// stalledAfter is how long results may wait to be committed before the log says so. An
	// election takes less.
	stalledAfter = 5 * time.Second
)

func newResults(a *Agent) *results {
	return &results{a: a, wake: make(chan struct{}, 1), clockAdvances: !fakeclock.InUse(), commitFailures: logonce.Condition{Patience: stalledAfter}}
}

// report receives the result of an attempt from the dispatcher, and queues the commands that commit it.
func (r *results) report(res dispatch.Result) {
	if c := callOf(res.Tag); c != nil {
		r.reportCall(c, res)
		return
	}
	r.logIfStuck(res)
	r.warnIfLateSuccess(res)
	var lane uint32
	if state, ok := res.Tag.(*attemptState); ok {
		lane = state.lane
	}
	if cmd := r.commandFor(res); cmd.GetFinish() != nil {
		r.addResult(cmd, lane)
	} else if cmd != nil {
		r.add(cmd)
	}
}

func (r *results) logIfStuck(res dispatch.Result) {
	switch {
	case !res.Stuck:
	case res.Outcome == dispatch.HandedBack:
		r.a.log.Error("chronos: handler did not return while the node stopped; the next start recovers its attempt", r.attemptAttrs(res)...)
	default:
		r.a.log.Error("chronos: handler did not return after its context ended; attempt abandoned",
			append(r.attemptAttrs(res), "advice", "pass the handler's context to everything that the handler calls")...)
	}
}

// commandFor returns the command that commits the result of one execution's attempt, nil if there is nothing to commit.
func (r *results) commandFor(res dispatch.Result) *raftfsm.Command {
	job, exec, _ := store.SplitID(res.ID)
	r.noteJob(job, res.Tag)
	verdict := r.a.Judge(res)
	res.Started = r.wallTime(res.Started)
	res.Ended = r.wallTime(res.Ended)
	if res.Outcome == dispatch.HandedBack {
		return r.handBack(job, exec, res)
	}
	finish := verdict.finish
	if finish == nil {
		finish = finishCommand(job, exec, res, r.a.cfg.Now())
	}
	r.a.addProgressAndLog(finish, res)
	return &raftfsm.Command{Body: &raftfsm.Command_Finish{Finish: finish}}
}

// handBack returns the command that requeues an attempt which this node could not finish before it stopped. If the handler
// still runs (Stuck), no other node may have the attempt yet, so it returns nil.
func (r *results) handBack(job, exec string, res dispatch.Result) *raftfsm.Command {
	if res.Stuck {
		return nil
	}
	back := &raftfsm.HandBack{
		Job: job, Execution: exec, Token: res.Token, Started: !res.NotStarted, Reason: res.Error, StartedAt: nanos(res.Started),
	}
	if back.Started {
		back.Output = res.Output
		back.Truncated = res.Truncated
		back.Log = takeLog(res)
		r.warnIfInterruptedOften(job, exec, res)
	}
	return &raftfsm.Command{Body: &raftfsm.Command_HandBack{HandBack: back}}
}

// wallTime converts a time from time.Now to the scheduler's wall clock. They differ only in tests
// that shift the clock.
func (r *results) wallTime(t time.Time) time.Time {
	if t.IsZero() {
		return t
	}
	return t.Add(r.a.cfg.ClockAhead())
}

// attemptAttrs returns the log fields of an attempt. It reads the attempt's number from the execution's
// record, and leaves it out if the record has another fencing token by now.
func (r *results) attemptAttrs(res dispatch.Result) []any {
	attrs := []any{"job", res.Job, "execution", res.ID, "token", res.Token}
	job, exec, _ := store.SplitID(res.ID)
	err := r.a.node.Store().View(func(r *store.Reader) error {
		x, err := r.Execution(job, exec)
		if x.GetToken() == res.Token {
			attrs = append(attrs, "attempt", int(x.Attempts))
		}
		return err
	})
	if err != nil {
		return append(attrs, "error", err)
	}
	return attrs
}

// finishCommand returns the command that commits the result of an attempt. It always sets RetryAt: the
// state machine decides whether a retry follows, but cannot draw the random delay itself.
func finishCommand(job, exec string, res dispatch.Result, now time.Time) *raftfsm.Finish {
	state, _ := res.Tag.(*attemptState)
	if state == nil {
		state = &attemptState{}
	}
	ended := res.Ended
	if ended.IsZero() {
		ended = now
	}
	out := &raftfsm.Finish{
		Job: job, Execution: exec, Token: res.Token, Status: StatusOf(res.Outcome),
		Permanent: res.Permanent, Snooze: res.Snooze, PauseJob: res.PauseJob,
		Error: ErrorText(res), Stack: res.Stack, HttpStatus: int32(res.HTTPStatus),
		Output: res.Output, Truncated: res.Truncated, Stuck: res.Stuck,
		Started: nanos(res.Started), Ended: nanos(ended),
		CallSize: uint32(state.callEnd.size), Spared: state.callEnd.spared, CallFailure: state.callEnd.failure,
	}
	if key := state.continuedFrom.Load(); key != nil {
		out.ContinuedFrom = *key
	}
	delay := state.delay
	if res.HasRetryAfter {
		delay = min(res.RetryAfter, retryAfterMax)
	}
	out.RetryAt = nanos(ended.Add(delay))
	if sleep := state.sleep.Load(); sleep != nil && res.Snooze {
		out.Sleep = true
		out.RetryAt = sleep.Until
		if sleep.Awaited != store.Awaited_AWAITED_NONE {
			out.Awaited = sleep.Awaited
			out.AwaitedName = sleep.Name
		}
	}
	return out
}

// StatusOf returns the status of an execution whose last attempt had this outcome.
func StatusOf(o dispatch.Outcome) store.Status {
	switch o {
	case dispatch.Succeeded:
		return store.Status_STATUS_SUCCEEDED
	case dispatch.Failed:
		return store.Status_STATUS_FAILED
	case dispatch.TimedOut:
		return store.Status_STATUS_TIMED_OUT
	case dispatch.Canceled:
		return store.Status_STATUS_CANCELED
	}
	return 0
}

func nanos(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

// Commit commits a command in the background. It retries until the command is accepted or refused.
func (a *Agent) Commit(c *raftfsm.Command) { a.results.add(c) }

// add queues commands, and wakes the goroutine that commits them.
func (r *results) add(cmds ...*raftfsm.Command) {
	r.bytes.Add(dataBytes(cmds...))
	r.mu.Lock()
	r.queue = append(r.queue, cmds...)
	r.mu.Unlock()
	signal(r.wake)
}

// commitQueued commits the queued results in batches, until the scheduler closes.
func (r *results) commitQueued() {
	for {
		select {
		case <-r.a.ctx.Done():
			return
		case <-r.wake:
		case <-r.nextConfirmation():
		case <-r.a.standbys.nextOverdue():
		}
		for {
			again := r.takeUnconfirmed()
			if len(again) > 0 && !r.commit(again) {
				return
			}
			r.letHandlersStart() // due handlers get the processor first
			hasReturned := r.a.returnOverdueStandbys()
			batch := r.nextBatch()
			if len(batch) == 0 {
				break
			}
			batch = r.setAside(batch)
			r.stamp(batch)
			if len(batch) == 0 || r.tryDefer(batch) {
				continue
			}
			if !hasReturned {
				r.askForStandbys(batch)
			}
			began := time.Now()
			if !r.commitInParts(batch) {
				return
			}
			r.noteCommit(time.Since(began))
			r.a.pauseWhileStopUnannounced()
			r.waitForLargerBatch()
		}
	}
}

// letHandlersStart yields the processor while due handlers have not been called yet, so that
// committing results does not delay their start.
func (r *results) letHandlersStart() {
	for n := 0; n < yieldMax && r.a.dispatcher.Beginning() > 0; n++ {
		runtime.Gosched()
	}
}

// nextBatch takes up to batchMax results from the queue. If no result is queued or deferred, it wakes the
// callers of flush.
func (r *results) nextBatch() []*raftfsm.Command {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.batchLength()
	batch := slices.Concat(r.passing, r.queue[:n])
	r.bytes.Add(-dataBytes(batch...))
	r.passing = nil
	clear(r.queue[:n]) // or the queue would keep them in memory
	r.queue = r.queue[n:]
	r.pending = len(batch) // taken, but not committed yet: flush waits for them, too
	if n == 0 {
		r.queue = nil
		r.crowd = majority{}
		r.largeJobs = nil
	}
	if n == 0 && len(r.deferred) == 0 {
		for _, ch := range r.flushWaiters {
			close(ch)
		}
		r.flushWaiters = nil
	}
	return batch
}

// commit proposes a batch of results until it is committed. It waits longer after each failure, up
// to a second. It returns false when the scheduler closes.
func (r *results) commit(batch []*raftfsm.Command) bool {
	backoff := sleep.Backoff{First: 10 * time.Millisecond, Max: time.Second}
	for {
		results, err := r.a.node.Propose(r.a.ctx, batch)
		if err == nil {
			r.commitFailures.End(r.a.log, "chronos: results are committed again")
			r.logRefused(batch, results)
			return true
		}
		if errors.Is(err, raftfsm.ErrNotApplied) { // committed, but this node stops before it applies the batch
			return true
		}
		if r.a.ctx.Err() != nil {
			return false
		}
		r.commitFailures.Warn(r.a.log, "chronos: cannot commit results; retrying", "results", len(batch), "error", err)
		if sleep.For(r.a.ctx, backoff.Next()) != nil {
			return false
		}
		r.stamp(batch)
	}
}

// stamp gives commands the time of the wall clock.
func (r *results) stamp(batch []*raftfsm.Command) {
	now := r.a.cfg.Now().UnixNano()
	for _, c := range batch {
		c.Now = now
	}
}

// logRefused logs results that were refused because their attempt was abandoned.
func (r *results) logRefused(batch []*raftfsm.Command, results []*raftfsm.Result) {
	for i, res := range results {
		if res.Code != raftfsm.Code_CODE_FENCED {
			continue
		}
		if f := batch[i].GetFinish(); f != nil {
			r.a.log.Warn("chronos: refused the result of an attempt that was abandoned",
				"job", f.Job, "execution", store.JoinID(f.Job, f.Execution), "token", f.Token,
				"advice", "pass the handler's context to everything that the handler calls")
		}
	}
}

// flush waits until all results are committed for which the disk has room. It returns an error if ctx or the node
// ends before.
func (r *results) flush(ctx context.Context) error {
	r.mu.Lock()
	if len(r.queue) == 0 && r.pending == 0 && len(r.deferred) == 0 {
		r.mu.Unlock()
		return nil
	}
	done := make(chan struct{})
	r.flushWaiters = append(r.flushWaiters, done)
	r.mu.Unlock()
	signal(r.wake) // so that commitQueued checks the deferred results at once
	select {
	case <-done:
		return nil
	case <-r.a.node.Stopped():
		return r.a.node.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}

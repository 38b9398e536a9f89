package raftfsm

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// proposer commits all commands. It packs those that wait into one log entry, so that consensus and
// fsync cost time per entry, not per command. Several workers take turns, so that Raft syncs the next
// entries while the state machine applies one. Each caller gets the results of its own commands.
//
// If Raft answers "leadership lost", or not at all, the entry may be applied or not. Then the
// proposer proposes the same commands again. Those with an ID get their first answer, and those
// without are idempotent.
//
// The commands of a call that has ended never follow those of a later call in the log: see
// proposer_handover.go, and rpc_permit.go for those that another node commits.
type proposer struct {
	apply          func(data []byte, timeout time.Duration) raft.ApplyFuture
	onRaftAnswer   func(error)  // called with Raft's answer to each entry; may be nil
	checkFreeSpace func() error // returns an error while the disk is full; may be nil
	// mayUseReserve reports whether commands may be committed on a full disk. If it is nil, none may.
	mayUseReserve func(body []byte) bool
	// awaitSpace returns when the commands of one entry may be proposed. It may be nil.
	awaitSpace    func(context.Context, []*Command) error
	fsm           stopper
	timeout       func() time.Duration // per attempt
	leaderTimeout time.Duration        // without a leader
	// forward lets the leader commit commands, if that is another node, and waits until they are
	// applied here. It is nil if there are no other nodes.
	forward func(ctx context.Context, a *attempt, body []byte) (results []*Result, index uint64, err error)

	queue        chan *request
	largeQueued  chan struct{} // one element for each large request in the queue
	deferred     deferredRequests
	packing      chan struct{}         // held by the worker that packs
	usingReserve chan struct{}         // one element for each worker that proposes on a full disk
	leftOver     *request              // did not fit into the last entry; guarded by packing
	diskFullErr  atomic.Pointer[error] // from the newest check; nil if there was free space

	handovers handovers
	outage    sharedOutage

	closing       chan struct{} // no new requests
	abort         chan struct{} // no more waiting
	ended         chan struct{} // the workers have ended
	once          sync.Once
	abortOnce     sync.Once
	tasks         sync.WaitGroup // the workers, and the goroutines that they start
	raftCalls     sync.WaitGroup // futures that Raft still owes an answer
	pendingInRaft atomic.Int64
}

// stopper is the state machine as the proposer sees it.
type stopper interface {
	stopped() error
	stop(error)
}

const (
	workers    = 4
	queueDepth = 1024
	// The queue has at most largeQueueDepth requests of more than largeRequest bytes. It keeps a request even if
	// its caller has given up, as all do while there is no leader.
	largeQueueDepth = 32
	largeRequest    = 8 << 10
	// workersOnFullDisk is how many entries may be under way on a full disk. reserveEntry has space for them.
	workersOnFullDisk = 2
	// pendingInRaftMax is how many entries Raft may owe an answer before a worker waits for its own, instead
	// of proposing it again. Each retry adds to the log.
	pendingInRaftMax = 4 * workers
	retryMin         = 5 * time.Millisecond
	retryMax         = 250 * time.Millisecond
	// leaderlessClose is how long a proposer that closes waits for a leader. The other voters may have closed, too.
	leaderlessClose = 750 * time.Millisecond
	// diskPollInterval is how often the disk is checked while an entry waits. If it is full, the
	// callers get an error.
	diskPollInterval = 100 * time.Millisecond
)

var errNoAnswer = errors.New("no answer from Raft in time")

// newProposer starts a proposer, whose functions and limits the caller has set. Several goroutines
// (workers) commit batches in turns.
func newProposer(p *proposer) *proposer {
	p.queue = make(chan *request, queueDepth)
	p.largeQueued = make(chan struct{}, largeQueueDepth)
	p.deferred.due = make(chan struct{}, 1)
	p.packing = make(chan struct{}, 1)
	p.usingReserve = make(chan struct{}, workersOnFullDisk)
	p.closing = make(chan struct{})
	p.abort = make(chan struct{})
	p.ended = make(chan struct{})
	for range workers {
		p.tasks.Go(p.commitBatches)
	}
	go func() {
		p.tasks.Wait()
		close(p.ended)
	}()
	return p
}

// propose commits commands and returns their results, in order. The commands of one call stay in
// order, and share an entry if they fit. If only some are committed, their results come with the
// error.
func (p *proposer) propose(ctx context.Context, cmds []*Command) ([]*Result, error) {
	chunks, err := splitIntoRequests(cmds)
	if err != nil {
		return nil, err
	}
	out := make([]*Result, 0, len(cmds))
	for i, r := range chunks {
		if p.awaitSpace != nil {
			if err := p.awaitSpace(ctx, cmds[len(out):][:r.commandCount]); err != nil {
				return out, err
			}
		}
		r.ctx = ctx
		res, err := p.submit(r)
		if errors.Is(err, ErrNotApplied) && i < len(chunks)-1 { // the rest is not committed
			err = uncertain(ErrNoLeader)
		}
		if err != nil {
			return out, err
		}
		out = append(out, res...)
	}
	return out, nil
}

// submit queues one request, and waits until its commands are committed and applied. If the caller
// stops waiting, the request may be committed nevertheless (ErrUncertain).
func (p *proposer) submit(r *request) ([]*Result, error) {
	if err := p.whyRefused(r); err != nil {
		return nil, err
	}
	if err := r.ctx.Err(); err != nil {
		return nil, context.Cause(r.ctx)
	}
	r.began = time.Now()
	if err := p.enqueue(r); err != nil {
		return nil, err
	}
	results, err := p.await(r)
	if err != nil {
		return nil, r.attempt.Load().failAfterPermits(r.ctx, err)
	}
	return results, nil // the attempt that has succeeded has ended the permits of the earlier ones
}

// await waits for the answer to a queued request.
func (p *proposer) await(r *request) ([]*Result, error) {
	select {
	case a := <-r.done:
		return a.results, a.err
	case <-r.ctx.Done():
		return r.giveUp(context.Cause(r.ctx))
	case <-p.ended:
		select {
		case a := <-r.done:
			return a.results, a.err
		default:
			return nil, ErrClosed
		}
	}
}

// enqueue waits until the queue has room for a request, and adds it.
func (p *proposer) enqueue(r *request) error {
	if len(r.body) > largeRequest {
		select {
		case p.largeQueued <- struct{}{}:
		case <-r.ctx.Done():
			return context.Cause(r.ctx)
		case <-p.ended:
			return ErrClosed
		}
	}
	select {
	case p.queue <- r: // usually there is room, and one channel costs less than three
		return nil
	default:
	}
	select {
	case p.queue <- r:
		return nil
	case <-r.ctx.Done():
		p.freeRoomOf(r)
		return context.Cause(r.ctx)
	case <-p.ended:
		return ErrClosed
	}
}

// freeRoomOf notes that a request is not in the queue any more.
func (p *proposer) freeRoomOf(r *request) {
	if len(r.body) > largeRequest {
		<-p.largeQueued
	}
}

// whyRefused returns why a request is not accepted now, nil if it is: the node closes, the state
// machine has stopped, or the disk is full. While the disk is full, each request checks again
// whether there is free space.
func (p *proposer) whyRefused(r *request) error {
	if p.isClosing() {
		return ErrClosed
	}
	if err := p.fsm.stopped(); err != nil {
		return stoppedBy(err)
	}
	if p.diskFullErr.Load() == nil {
		return nil
	}
	if err := p.checkSpace(); err != nil && !p.usesReserve(r) {
		return err
	}
	return nil
}

func (p *proposer) isClosing() bool {
	select {
	case <-p.closing:
		return true
	default:
		return false
	}
}

// usesReserve reports whether a request is carried out although the disk is full. The reserve is made for entries
// of the usual size.
func (p *proposer) usesReserve(r *request) bool {
	return p.mayUseReserve != nil && len(r.body) <= command.MaxBytes && p.mayUseReserve(r.body)
}

// refuseForFullDisk refuses the requests of a batch that must wait because the disk is full, and
// returns the rest, which may use the space that was set aside for the log.
func (p *proposer) refuseForFullDisk(batch []*request, full error) (rest []*request) {
	for _, r := range batch {
		if p.usesReserve(r) {
			rest = append(rest, r)
		} else {
			refuse([]*request{r}, full)
		}
	}
	return rest
}

// checkSpace asks the disk guard for free space, and remembers the answer for whyRefused.
func (p *proposer) checkSpace() error {
	if p.checkFreeSpace == nil {
		return nil
	}
	if err := p.checkFreeSpace(); err != nil {
		p.diskFullErr.Store(&err)
		return err
	}
	p.diskFullErr.Store(nil)
	return nil
}

// commitBatches packs a batch, commits it, and packs the next.
func (p *proposer) commitBatches() {
	for {
		batch, ok := p.pack()
		if !ok {
			return
		}
		// A select picks any case that is ready, so pack may return a batch although the proposer
		// closes. If it were proposed, its callers could get ErrUncertain instead of a plain ErrClosed.
		if p.isClosing() {
			refuse(batch, ErrClosed)
			return
		}
		p.commit(batch)
	}
}

// commit proposes a batch, and passes the results to its callers. While there is no leader, or the
// outcome is not known, it tries again. It ends when no caller waits any more.
func (p *proposer) commit(batch []*request) {
	leaderless := p.outage.current()
	batch = leaderless.refuseOverdue(batch, p.leaderTimeout)
	backoff := sleep.Backoff{First: retryMin, Max: retryMax}
	for {
		delay := backoff.Next() // it also grows with the tries that follow at once
		batch = stillWanted(batch)
		if len(batch) == 0 {
			return
		}
		var results []*Result
		var err error
		batch, results, err = p.proposeWhatFits(batch, leaderless)
		if len(batch) == 0 {
			return
		}
		switch {
		case err == nil:
			p.outage.report(outage{})
			deliver(batch, results)
			return
		case errors.Is(err, errWithdrawn), errors.Is(err, raft.ErrEnqueueTimeout):
			continue // the entry is not in the log, and that says nothing about the leader
		case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, errLate):
			// The entry is certainly not in the log.
		case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrAbortedByRestore), errors.Is(err, errNoAnswer):
			markUncertain(batch) // a retry is safe: a repeated command has no second effect
		default:
			refuse(batch, err)
			return
		}
		leaderless = leaderless.continuedBy(err)
		if errors.Is(err, errNoAnswer) || errors.Is(err, errLate) {
			leaderless = outage{} // there is a leader, only a slow one
		}
		p.outage.report(leaderless)
		batch = leaderless.refuseOverdue(batch, p.leaderTimeout)
		if len(batch) == 0 {
			return
		}
		if p.isClosing() && !leaderless.since.IsZero() && time.Since(leaderless.since) >= leaderlessClose {
			refuse(batch, ErrClosed)
			return
		}
		select {
		case <-time.After(delay):
		case <-p.abort:
			refuse(batch, ErrClosed)
			return
		}
	}
}

// proposeWhatFits proposes a batch once. On a full disk, it refuses the requests that must wait, and
// proposes only the rest.
func (p *proposer) proposeWhatFits(batch []*request, leaderless outage) (proposed []*request, results []*Result, err error) {
	full := p.checkSpace()
	if full != nil {
		p.usingReserve <- struct{}{}
		defer func() { <-p.usingReserve }()
		batch = p.refuseForFullDisk(batch, full)
		if len(batch) == 0 {
			return nil, nil, nil
		}
	}
	results, err = p.proposeOnce(batch, leaderless, full != nil)
	return batch, results, err
}

// proposeOnce proposes a batch as one log entry, and returns its results. If this node does not lead, it
// forwards the batch to the leader. The caller decides by the error whether to try again.
func (p *proposer) proposeOnce(batch []*request, leaderless outage, mayUseDiskReserve bool) ([]*Result, error) {
	if err := p.fsm.stopped(); err != nil {
		return nil, stoppedBy(err)
	}
	bodies := make([][]byte, len(batch))
	commandCount := 0
	for i, r := range batch {
		bodies[i] = r.body
		commandCount += r.commandCount
	}
	entry := command.Seal(bodies...) // joins them, with a version and a checksum
	f, err := p.applyAndWait(newHandover(batch), entry, mayUseDiskReserve)
	if errors.Is(err, raft.ErrNotLeader) && p.forward != nil {
		return p.commitAtLeader(nextAttempt(batch, leaderless), batch, bodies, commandCount, mayUseDiskReserve)
	}
	if err != nil {
		return nil, p.unconfirmedBatchError(batch, err)
	}
	return p.resultsOf(f, batch, commandCount)
}

// resultsOf returns the results of a committed entry. Anything but one result for each command means
// that the state machine has failed or closed. Then the node stops, and the callers get
// ErrUncertain, because the entry is in the log.
func (p *proposer) resultsOf(f raft.ApplyFuture, batch []*request, commandCount int) ([]*Result, error) {
	res, _ := f.Response().(*entryResult)
	var applyErr error
	switch {
	case res == nil:
		p.fsm.stop(fmt.Errorf("entry %d was answered with %T", f.Index(), f.Response()))
	case res.err != nil:
		applyErr = res.err
	case len(res.results) != commandCount:
		p.fsm.stop(fmt.Errorf("entry %d: %d results for %d commands", f.Index(), len(res.results), commandCount))
	default:
		return res.results, nil
	}
	markUncertain(batch)
	return nil, stoppedBy(cmp.Or(p.fsm.stopped(), applyErr))
}

// nextAttempt begins an attempt to forward a batch. A batch only shrinks, so its requests share all earlier attempts.
func nextAttempt(batch []*request, leaderless outage) *attempt {
	callers := slices.Clone(batch) // commit reuses batch
	a := batch[0].attempt.Load().next(func() bool { return allWanted(callers) })
	a.leaderlessSince = leaderless.sinceFor(batch[0])
	for _, r := range batch {
		r.attempt.Store(a)
	}
	return a
}

// commitAtLeader lets the leader, which is another node, commit a batch. It waits until the batch is
// applied here, too. A full disk on this node ends the wait, unless the batch may use reserved space.
func (p *proposer) commitAtLeader(a *attempt, batch []*request, bodies [][]byte, commandCount int, mayUseDiskReserve bool) ([]*Result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), p.timeout())
	defer cancel()
	diskFull := make(chan error, 1)
	callers := slices.Clone(batch) // commit reuses batch
	p.tasks.Go(func() { p.cancelIfFutile(ctx, cancel, callers, mayUseDiskReserve, diskFull) })
	results, index, err := p.forward(ctx, a, bytes.Join(bodies, nil))
	if err != nil {
		select {
		case err := <-diskFull: // that is why forward was canceled
			return nil, p.unconfirmedBatchError(batch, err)
		default:
		}
	}
	switch {
	case errors.Is(err, store.ErrDiskFull):
		return nil, err // the leader refused them
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return nil, errNoAnswer // forward stopped waiting for this node to apply the batch; the caller may retry
	case err != nil:
		return nil, p.unconfirmedBatchError(batch, err)
	case len(results) != commandCount:
		markUncertain(batch)
		return nil, fmt.Errorf("the leader answered %d commands with %d results, at entry %d", commandCount, len(results), index)
	}
	return results, nil
}

// cancelIfFutile ends a follower's wait for a batch that it has sent to the leader, if the proposer aborts, if it
// closes and no caller waits any more, or if a full disk keeps this node from applying the batch. The disk's error
// goes to diskFull. A batch that may use reserved space ignores a full disk.
func (p *proposer) cancelIfFutile(ctx context.Context, cancel context.CancelFunc, batch []*request, mayUseDiskReserve bool, diskFull chan<- error) {
	defer cancel()
	ticker := time.NewTicker(diskPollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			if batch = stillWanted(batch); len(batch) == 0 && p.isClosing() {
				return
			}
			if err := p.checkSpace(); err != nil && !mayUseDiskReserve {
				diskFull <- err
				return
			}
		case <-p.abort:
			return
		case <-ctx.Done():
			return
		}
	}
}

// unconfirmedBatchError returns the error for a batch that Raft has not confirmed. If the node has stopped
// or closed, that replaces err. Then, and on a full disk, the entry may be in the log nevertheless,
// so the callers also get ErrUncertain.
func (p *proposer) unconfirmedBatchError(batch []*request, err error) error {
	if stop := p.fsm.stopped(); stop != nil {
		markUncertain(batch)
		return stoppedBy(stop)
	}
	switch {
	case errors.Is(err, raft.ErrRaftShutdown), errors.Is(err, ErrClosed):
		markUncertain(batch)
		return ErrClosed
	case errors.Is(err, store.ErrDiskFull), errors.Is(err, ErrNotApplied):
		markUncertain(batch) // the log may have it nevertheless
	}
	return err
}

// applyAndWait passes an entry to Raft and waits for its answer. The wait has a limit, because Raft
// forgets some entries (raft #498). On a full disk it ends early, unless the entry may use the space
// that was set aside for the log.
func (p *proposer) applyAndWait(h *handover, entry []byte, mayUseDiskReserve bool) (raft.ApplyFuture, error) {
	defer h.isDropped.Store(true)
	done := make(chan raft.ApplyFuture, 1)
	p.pendingInRaft.Add(1)
	p.raftCalls.Go(func() {
		var f raft.ApplyFuture
		if p.handovers.inOrder(h, func() { f = p.apply(entry, handoverMax) }) {
			_ = f.Error() // blocks until Raft answers
		}
		p.handovers.end(h)
		p.pendingInRaft.Add(-1)
		done <- f
	})
	// After a timeout the caller proposes the entry again. If Raft owes many answers already, more copies
	// would only fill the log, so this call waits without a limit.
	begun := time.Now()
	mayTimeOut := p.pendingInRaft.Load() <= pendingInRaftMax
	poll := time.NewTimer(min(diskPollInterval, p.timeout()))
	defer poll.Stop()
	for {
		select {
		case f := <-done:
			if f == nil {
				return nil, errWithdrawn
			}
			err := f.Error()
			if p.onRaftAnswer != nil {
				p.onRaftAnswer(err)
			}
			return f, err
		case <-poll.C: // checks the disk, then the time limit
			if err := p.checkSpace(); err != nil && !mayUseDiskReserve {
				return nil, err
			}
			nextPoll := diskPollInterval
			if mayTimeOut {
				left := p.timeout() - time.Since(begun)
				if left <= 0 {
					return nil, errNoAnswer
				}
				nextPoll = min(nextPoll, left)
			}
			poll.Reset(nextPoll)
		case <-p.abort:
			return nil, ErrClosed
		}
	}
}

// close accepts no more requests, and waits for those under way for at most the given time. Then it
// aborts them, and waits until the goroutines that commit have ended.
func (p *proposer) close(wait time.Duration) {
	p.once.Do(func() { close(p.closing) })
	t := time.NewTimer(wait)
	defer t.Stop()
	select {
	case <-p.ended:
	case <-t.C:
	}
	p.abortOnce.Do(func() { close(p.abort) })
	<-p.ended
}

// depth returns how many requests wait to be packed.
func (p *proposer) depth() int { return len(p.queue) }

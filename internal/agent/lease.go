package agent

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/agent/leader"
	"github.com/chronos-go/chronos/internal/base/aligned"
	"github.com/chronos-go/chronos/internal/base/cpulag"
	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// lease is a node's right to run what was assigned to it. The node renews it. If no leader has
// answered for too long, it cancels its attempts before another node can receive them.
//
// A frozen process cannot do that. When it thaws, others may have its attempts, or may have been frozen, too, or may
// not exist. So it gets a reprieve: it starts nothing, and asks the log whether its session has ended. A process that
// begins to starve gets one, too, until the log has a longer lease for it (lease_length.go).
type lease struct {
	a *Agent

	lastRenewal       atomic.Pointer[time.Time] // when the newest renewal was sent that counts
	lastAnswered      atomic.Pointer[time.Time] // the same, with those that do not count during a reprieve
	lengthened        atomic.Int64              // the lease in this node's session, 0 if it is the usual one
	lengthInDoubt     atomic.Bool               // the session may have a longer lease than that
	fenced            atomic.Bool               // the lease is lost, and the node has not joined again
	cancelingAttempts atomic.Bool               // fence is at work, so attempts may still run
	mustFence         atomic.Bool               // the node has to be fenced
	pulse             cpulag.Pulse
	thawed            atomic.Pointer[time.Time] // see firstThaw
	committing        atomic.Bool               // see commitIf
	wake              chan struct{}
	opened            chan struct{}             // a node has opened a session
	fencedAt          atomic.Pointer[time.Time] // when it was fenced
	rejoinFailures    logonce.Condition         // it cannot join again
}

const (
	// holderTenths is the part of the lease, in tenths, after which a node cancels its attempts.
	// The leader counts from a later time, and assigns them to others only when the whole lease has
	// ended.
	holderTenths = 7
	// reprieveTenths is how long a node that was frozen may try to prove that it still has its lease. That is
	// enough for an election.
	reprieveTenths = 3
	// answersPerCommit is how many answers a commit needs: it is forwarded, replicated and announced.
	answersPerCommit = 3
)

func newLease(a *Agent) *lease {
	l := &lease{a: a, wake: make(chan struct{}, 1), opened: make(chan struct{}, 1)}
	l.pulse.Gap = l.length() / 2
	l.countFrom(time.Now())
	return l
}

// start begins to renew the lease and to watch for its expiry. Call it when the node has joined: a
// leader has just answered then, so the lease counts from now.
func (l *lease) start() {
	l.countFrom(time.Now())
	l.a.done.Go(l.watchExpiry)
	l.a.done.Go(l.renew)
}

// countFrom lets the lease count from a time: when the newest answered renewal was sent.
func (l *lease) countFrom(at time.Time) {
	advance(&l.lastAnswered, at)
	advance(&l.lastRenewal, at)
}

// advance sets a time, unless it is later already. Answers come in any order.
func advance(t *atomic.Pointer[time.Time], to time.Time) {
	for {
		last := t.Load()
		if (last != nil && last.After(to)) || t.CompareAndSwap(last, &to) {
			return
		}
	}
}

func (l *lease) length() time.Duration { return l.a.cfg.Cluster.Lease }

// renewalInterval returns the time between two renewals: 0.5 s with a lease of 5 s.
func (l *lease) renewalInterval() time.Duration { return l.length() / leader.RenewalsPerLease }

// holderLimit returns how long after an answered renewal the node may run its attempts. That is less
// than the lease, so that it cancels them before the leader gives them to others.
func (l *lease) holderLimit() time.Duration { return l.presentLength() * holderTenths / 10 }

// LastContact returns when this node made the newest lease renewal that a leader has
// answered.
func (a *Agent) LastContact() time.Time { return *a.lease.lastRenewal.Load() }

// Alive reports whether this node's lease is valid, so that it may run what was assigned to it.
func (a *Agent) Alive() bool {
	l := a.lease
	last := a.LastContact()
	isRenewed := time.Since(last) < l.holderLimit() && !cpulag.SleptSince(last)
	return !l.fenced.Load() && (isRenewed || a.node.LeadsAlone())
}

// isReprieved reports whether the lease has run out during a freeze that has just ended, or because this node starves.
func (l *lease) isReprieved() bool {
	return !l.fenced.Load() && !l.a.Alive() && time.Now().Before(l.reprieveEnd())
}

// firstThaw returns when the first freeze since the last renewal has ended, or else the last one before it. Further
// freezes do not count, or a node that is cut off and runs only for moments would keep its attempts for good.
func (l *lease) firstThaw() time.Time {
	if first := l.thawed.Load(); first != nil && first.After(l.a.LastContact()) {
		return *first
	}
	last := l.pulse.Thawed()
	l.thawed.Store(&last)
	return last
}

// reprieveEnd returns until when a node whose lease has run out keeps its attempts.
func (l *lease) reprieveEnd() time.Time { return latest(l.thawedReprieveEnd(), l.starvedReprieveEnd()) }

// thawedReprieveEnd returns when the reprieve after a freeze ends. A node that has thawed in time still cancels its
// attempts before others can receive them.
func (l *lease) thawedReprieveEnd() time.Time {
	thawed := l.firstThaw()
	end := thawed.Add(l.length() * reprieveTenths / 10)
	margin := l.renewalInterval() / 2
	lastMoment := l.a.LastContact().Add(l.presentLength() - margin)
	if inTime := lastMoment.Sub(thawed) > margin; inTime && lastMoment.Before(end) {
		return lastMoment
	}
	return end
}

// confirmSession commits this node's session, with the lease that it needs now. If the log accepts that, the
// renewals of a reprieve count. Their answers do not prove that the session lasts, because the leader may be ending it
// at that moment.
func (l *lease) confirmSession() {
	ctx, cancel := context.WithTimeout(l.a.ctx, l.length()*reprieveTenths/10+answersPerCommit*l.a.node.Stretch(0))
	defer cancel()
	err := l.a.withSessionLock(ctx, func() error { return l.a.announce(ctx) })
	if err == nil && !l.mustFence.Load() {
		l.countFrom(*l.lastAnswered.Load())
	}
}

// mustWait reports whether due attempts have to wait, because this node may not know what has become of them.
func (l *lease) mustWait() bool { return l.a.Behind() || l.isReprieved() }

// Behind reports whether this node's state lags the leader's by more than the time between two lease
// renewals. With a full or slow disk it may not know that a job was edited or an attempt withdrawn,
// so its due attempts wait.
func (a *Agent) Behind() bool {
	return a.node.Behind(a.lease.renewalInterval())
}

// Removed reports whether this node knows that it is not a member of its cluster any more.
func (a *Agent) Removed() bool {
	members := a.node.HasVoteByMember() // and those without a vote
	_, member := members[a.cfg.Name]
	return len(members) > 0 && !member
}

// mayStart reports whether an attempt may start. The dispatcher asks before each one, because the
// process may have stood still since the attempt was assigned.
func (l *lease) mayStart(at *dispatch.Attempt) bool {
	if at.Session != l.a.Incarnation() {
		return false // assigned under a lease that was lost, so the cluster recovers it
	}
	if l.isReprieved() { // the freeze came after the dispatcher had asked mustWait
		l.a.requeue(at)
		return false
	}
	if !l.a.Alive() {
		l.requestFence() // the lease has run out: cancel all that this node runs
		return false
	}
	if l.isOutdated(at) { // its job was edited
		l.a.requeue(at)
		return false
	}
	return true
}

// isOutdated reports whether an attempt is late, and its job was edited since it was assigned. An edit
// normally withdraws such an attempt, but a node that stood still may have missed that.
func (l *lease) isOutdated(at *dispatch.Attempt) bool {
	if time.Since(at.StartAt) < l.renewalInterval() || at.Slots > 0 { // tryStart refuses a late attempt on standby
		return false
	}
	outdated := false
	err := l.a.node.Store().View(func(r *store.Reader) error {
		job, err := r.Job(at.Job)
		sameJob := job != nil && !job.Deleted && job.Generation == at.Generation // not a new one with its name
		outdated = sameJob && job.Version != at.Version
		return err
	})
	return err == nil && outdated
}

// requestFence makes watchExpiry cancel all that this node runs. That is needed if the node may
// have missed a part of its work, or if the log says that its session has ended.
func (l *lease) requestFence() {
	l.mustFence.Store(true)
	signal(l.wake)
}

// watchExpiry cancels all that this node runs (fence) when no leader has answered a renewal for too
// long. It has a goroutine of its own, because renew may hang in the network.
func (l *lease) watchExpiry() {
	for {
		requested := l.mustFence.Swap(false)
		if requested || l.expiredUnnoticed() {
			l.fence()
		} else if l.isReprieved() { // only attempts get a reprieve
			l.a.cfg.Cluster.Lapsed()
		}
		select {
		case <-time.After(l.untilNextCheck()):
		case <-l.wake:
		case <-l.a.ctx.Done():
			return
		}
	}
}

// untilNextCheck returns when watchExpiry looks again.
func (l *lease) untilNextCheck() time.Duration {
	if time.Since(l.a.LastContact()) < l.length()/2 {
		return aligned.Until(l.length() / 5) // ends before holderLimit
	}
	return l.renewalInterval() / 4
}

// expiredUnnoticed reports whether the lease has run out, but is not marked as lost (fenced) yet.
func (l *lease) expiredUnnoticed() bool {
	return !l.fenced.Load() && !l.a.Alive() && !time.Now().Before(l.reprieveEnd())
}

// renew sends a lease renewal (Beat) to the leader at regular intervals, until the agent stops. It does not wait for
// the answers, so that slow ones count, and yet delay no other.
func (l *lease) renew() {
	for {
		l.pulse.Thawed() // shows that the process runs
		l.a.done.Go(l.renewOnce)
		var sooner <-chan time.Time
		if l.isReprieved() && l.wantedLength() == 0 { // between starved nodes, more renewals would only queue up
			sooner = time.After(l.renewalInterval() / 10)
		}
		select {
		case <-aligned.Next(l.renewalInterval()):
		case <-sooner:
		case <-l.a.ctx.Done():
			return
		}
	}
}

// renewOnce sends one renewal. If a leader accepts it, a valid lease counts from when it was sent. So does the next
// lease of a node that has lost its lease.
func (l *lease) renewOnce() {
	ctx, cancel := context.WithTimeout(l.a.ctx, l.a.node.Stretch(l.length()))
	defer cancel()
	sentAt := time.Now()
	incarnation := l.a.Incarnation()
	beat := l.a.node.Beat
	if l.starvesUnannounced() {
		beat = l.a.node.BeatAtAll
	}
	if beat(ctx, incarnation) != nil || incarnation != l.a.Incarnation() {
		return
	}
	switch {
	case l.fenced.Load():
		l.countFrom(sentAt)
		// Other nodes receive the attempts of a node that rejoins, so it must have canceled them.
		l.commitIf(func() bool { return l.fenced.Load() && !l.cancelingAttempts.Load() }, l.rejoin)
	case l.a.Alive():
		l.countFrom(sentAt)
		l.commitIf(l.needsOtherLength, l.confirmSession)
	case l.isReprieved(): // without a reprieve, watchExpiry is about to mark the lease as lost
		advance(&l.lastAnswered, sentAt)
		l.commitIf(l.isReprieved, l.confirmSession)
	}
}

// commitIf calls commit if isDue, unless another renewal is still committing something.
func (l *lease) commitIf(isDue func() bool, commit func()) {
	if l.committing.Swap(true) {
		return
	}
	defer l.committing.Store(false)
	if isDue() {
		commit()
	}
}

// fence marks this node's lease as lost and cancels all its attempts, because other nodes may receive
// them soon. The node takes a new incarnation (session ID), so that nothing starts that is assigned to the
// old one.
func (l *lease) fence() {
	l.cancelingAttempts.Store(true) // keeps the node from rejoining meanwhile
	defer l.cancelingAttempts.Store(false)
	alreadyFenced := l.fenced.Swap(true)
	l.a.incarnation.Store(newIncarnation()) // even if already fenced: a failed rejoin may have opened a session
	if alreadyFenced {
		return // the earlier call has canceled the attempts
	}
	now := time.Now()
	l.fencedAt.Store(&now)
	l.a.cfg.Cluster.Lapsed()
	l.a.dispatcher.RevokeAll(ErrRevoked)
	l.a.calls.forgetAll()
	// This comes last, because the log of the program may be slow.
	l.a.log.Warn("chronos: lost contact with leader; canceling local attempts", "lease", l.presentLength(),
		"advice", "check the network, the other nodes, and whether this process was suspended or is swapping")
}

// rejoin tries once to let a node take part again after it lost its lease. It recovers the node's old
// attempts, and then accepts new ones.
func (l *lease) rejoin() {
	l.awaitResults()
	const answersToRejoin = 3 * answersPerCommit
	ctx, cancel := context.WithTimeout(l.a.ctx, l.holderLimit()+answersToRejoin*l.a.node.Stretch(0))
	defer cancel()
	if err := l.a.recoverAttempts(ctx); err != nil {
		l.rejoinFailures.Warn(l.a.log, "chronos: cannot rejoin the cluster; retrying", "error", err)
		return
	}
	err := l.a.withSessionLock(ctx, func() error {
		l.fenced.Store(false) // what is assigned from now on may start
		return l.a.announce(ctx)
	})
	if err != nil {
		l.rejoinFailures.Warn(l.a.log, "chronos: cannot rejoin the cluster; retrying", "error", err)
		// The announcement may be committed despite the error. Give the session up again, so that
		// nothing starts that is assigned to it.
		l.requestFence()
		return
	}
	l.rejoinFailures.Forget()
	l.a.log.Info("chronos: node takes part again", "duration", time.Since(*l.fencedAt.Load()).Round(time.Millisecond))
}

// awaitResults lets the results from before the loss of the lease into the log, which refuses them once their attempts
// are recovered. If that takes too long, the attempts are repeated.
func (l *lease) awaitResults() {
	ctx, cancel := context.WithTimeout(l.a.ctx, l.holderLimit())
	defer cancel()
	_ = l.a.results.flush(ctx)
}

// watchLog wakes the goroutines that have to react to a committed batch.
func (l *lease) watchLog(eff *raftfsm.Effects) {
	if len(eff.Opened) > 0 { // the leader checks at once whether a node can run jobs now
		signal(l.opened)
	}
	for _, o := range eff.Expired {
		if o.Node == l.a.cfg.Name && o.Incarnation == l.a.Incarnation() {
			l.requestFence() // the leader has ended this node's lease: cancel all that it runs
		}
	}
}

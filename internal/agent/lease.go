package agent

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/lasting"
	"github.com/chronos-go/chronos/internal/leader"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// lease is a node's right to run what was assigned to it. The node renews it. If no leader has
// answered for too long, it cancels its attempts before another node can receive them.
type lease struct {
	a *Agent

	lastRenewal       atomic.Pointer[time.Time] // when the newest answered renewal was made
	fenced            atomic.Bool               // the lease is lost, and the node has not joined again
	cancelingAttempts atomic.Bool               // fence is at work, so attempts may still run
	mustFence         atomic.Bool               // the node has to be fenced
	wake              chan struct{}
	opened            chan struct{}             // a node has opened a session
	labelsDue         chan struct{}             // this node's labels must be announced
	fencedAt          atomic.Pointer[time.Time] // when it was fenced
	rejoinFailures    lasting.Condition         // it cannot join again
}

const (
	// holderTenths is the part of the lease, in tenths, after which a node cancels its attempts.
	// The leader counts from a later time, and assigns them to others only when the whole lease has
	// ended.
	holderTenths = 7
	// sleptMin is the difference between wall clock and elapsed time which shows that the machine
	// has slept.
	sleptMin = time.Second
)

func newLease(a *Agent) *lease {
	l := &lease{a: a, wake: make(chan struct{}, 1), opened: make(chan struct{}, 1), labelsDue: make(chan struct{}, 1)}
	l.noteContact(time.Now())
	return l
}

// start begins to renew the lease and to watch for its expiry. Call it when the node has joined: a
// leader has just answered then, so the lease counts from now.
func (l *lease) start() {
	l.noteContact(time.Now())
	l.a.done.Go(l.watchExpiry)
	l.a.done.Go(l.renew)
	if len(l.a.cfg.Labels) > 0 {
		l.a.done.Go(l.announceLabels)
	}
}

// noteContact notes when the newest answered renewal was made. From then on, the lease counts.
func (l *lease) noteContact(at time.Time) { l.lastRenewal.Store(&at) }

func (l *lease) length() time.Duration { return l.a.cfg.Cluster.Lease }

// holderLimit returns how long after an answered renewal the node may run its attempts. That is less
// than the lease, so that it cancels them before the leader gives them to others.
func (l *lease) holderLimit() time.Duration { return l.length() * holderTenths / 10 }

// LastContact returns when this node made the newest lease renewal that a leader has
// answered.
func (a *Agent) LastContact() time.Time { return *a.lease.lastRenewal.Load() }

// Alive reports whether this node's lease is valid, so that it may run what was assigned to it.
//
// The lease also counts as lost if the machine has slept since the last renewal. The monotonic clock
// may stand still during a sleep, so Alive takes a gap between it and the wall clock for one.
func (a *Agent) Alive() bool {
	l := a.lease
	last := *l.lastRenewal.Load()
	elapsed := time.Since(last)
	slept := time.Now().Round(0).Sub(last.Round(0)) - elapsed // Round(0) makes Sub use the wall clock
	return !l.fenced.Load() && elapsed < l.holderLimit() && slept < sleptMin && slept > -sleptMin
}

// Behind reports whether this node's state lags the leader's by more than the time between two lease
// renewals. With a full or slow disk it may not know that a job was edited or an attempt withdrawn,
// so its due attempts wait.
func (a *Agent) Behind() bool {
	return a.node.Behind(a.lease.length() / leader.RenewalsPerLease)
}

// Removed reports whether this node knows that it is not a member of its cluster any more.
func (a *Agent) Removed() bool {
	members := a.node.HasVoteByMember() // and those without a vote
	_, member := members[a.cfg.Name]
	return len(members) > 0 && !member
}

// mayStart reports whether an attempt may start. The dispatcher asks before each one, because the
// process may have stood still since the attempt was assigned. There are three reasons against it:
//
//   - The node has lost its lease since. The attempt is recovered by others.
//   - The lease is lost, which nobody has noticed yet. The node then cancels all that it runs.
//   - The job was edited. The attempt is requeued.
func (l *lease) mayStart(at *dispatch.Attempt) bool {
	if at.Session != l.a.Incarnation() {
		return false // assigned under a lease that was lost
	}
	if !l.a.Alive() {
		l.requestFence()
		return false
	}
	if l.isOutdated(at) {
		l.a.requeue(at)
		return false
	}
	return true
}

// isOutdated reports whether an attempt is about to start late, with a definition that an edit has replaced.
// Nodes receive attempts ahead of time, and an edit normally asks them to give these back. A node that stood
// still may have missed that request. So the job's version is checked if the attempt is late by at least the
// time between two lease renewals.
func (l *lease) isOutdated(at *dispatch.Attempt) bool {
	if onTime := time.Since(at.StartAt) < l.length()/leader.RenewalsPerLease; onTime {
		return false
	}
	outdated := false
	err := l.a.node.Store().View(func(r *store.Reader) error {
		job, err := r.Job(at.Job)
		outdated = job != nil && !job.Deleted && job.Generation == at.Generation && job.Version != at.Version
		return err
	})
	return err == nil && outdated
}

// requestFence makes watchExpiry cancel all that this node runs. That is needed if the node may
// have missed a part of its work, or if the log says that its session has ended.
func (l *lease) requestFence() {
	l.mustFence.Store(true)
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// watchExpiry cancels all that this node runs (fence) when no leader has answered a renewal for too
// long. It has a goroutine of its own, because renew may hang in the network.
func (l *lease) watchExpiry() {
	tick := time.NewTicker(l.length() / leader.RenewalsPerLease / 4)
	defer tick.Stop()
	for {
		requested := l.mustFence.Swap(false)
		if requested || l.expiredUnnoticed() {
			l.fence()
		}
		select {
		case <-tick.C:
		case <-l.wake:
		case <-l.a.ctx.Done():
			return
		}
	}
}

// expiredUnnoticed reports whether the lease has run out, but is not marked as lost (fenced) yet.
func (l *lease) expiredUnnoticed() bool { return !l.fenced.Load() && !l.a.Alive() }

// renew sends a lease renewal (Beat) to the leader at regular intervals, until the agent stops.
func (l *lease) renew() {
	every := l.length() / leader.RenewalsPerLease
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		began := time.Now()
		ctx, cancel := context.WithTimeout(l.a.ctx, every)
		err := l.a.node.Beat(ctx, l.a.Incarnation())
		cancel()
		if err == nil {
			l.extendOrRejoin(began)
		}
		select {
		case <-tick.C:
		case <-l.a.ctx.Done():
			return
		}
	}
}

// extendOrRejoin is called when a leader has accepted a renewal that was sent at sentAt. A valid lease
// counts from then. A node that has lost its lease rejoins the cluster, but only after it has canceled
// its attempts, because other nodes then receive them.
func (l *lease) extendOrRejoin(sentAt time.Time) {
	switch leaseLost := l.fenced.Load(); {
	case leaseLost:
		l.noteContact(sentAt)
		if !l.cancelingAttempts.Load() {
			l.rejoin(sentAt)
		}
	case l.a.Alive():
		l.noteContact(sentAt)
	default:
		// Too late: the lease has just run out, and watchExpiry is about to mark it as lost.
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
	notifyLeaseLost := l.a.cfg.Cluster.Fenced
	notifyLeaseLost()
	l.a.dispatcher.RevokeAll(ErrRevoked)
	// This comes last, because the log of the program may be slow.
	l.a.log.Warn("chronos: lost contact with leader; canceling local attempts", "lease", l.length())
}

// rejoin lets a node take part again after it lost its lease (was fenced). It opens a new session,
// recovers the attempts of earlier ones, and announces how many attempts it takes. began is when it
// sent the renewal that a leader has just answered. The new lease counts from then, and limits the time
// for all steps.
func (l *lease) rejoin(began time.Time) {
	ctx, cancel := context.WithDeadline(l.a.ctx, began.Add(l.holderLimit()))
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

// watchLog wakes the goroutines that have to react to a committed batch:
//   - The feature level was raised, or the state was restored: this node tries to announce its labels.
//   - A node has registered to run jobs (opened a session): the leader checks the sessions at once.
//   - This node's session has expired: the node cancels all that it runs (fence).
func (l *lease) watchLog(eff *raftfsm.Effects) {
	if eff.Raised || eff.Restored { // all members may understand labels now
		select {
		case l.labelsDue <- struct{}{}:
		default:
		}
	}
	if len(eff.Opened) > 0 {
		select {
		case l.opened <- struct{}{}:
		default:
		}
	}
	for _, o := range eff.Expired {
		if o.Node == l.a.cfg.Name && o.Incarnation == l.a.Incarnation() {
			l.requestFence()
		}
	}
}

// announceLabels commits the labels of this node, which decide what jobs it receives. Older releases do not
// understand labels, so the cluster may not have allowed them when this node started. labelsDue signals
// that this may have changed, such as after an upgrade. A commit that fails is retried.
func (l *lease) announceLabels() {
	for {
		select {
		case <-l.labelsDue:
		case <-l.a.ctx.Done():
			return
		}
		for l.announceOnce() != nil {
			select {
			case <-time.After(l.length() / leader.RenewalsPerLease):
			case <-l.a.ctx.Done():
				return
			}
		}
	}
}

// announceOnce tries once to commit this node's session, with its labels.
func (l *lease) announceOnce() error {
	ctx, cancel := context.WithTimeout(l.a.ctx, l.length())
	defer cancel()
	return l.a.withSessionLock(ctx, func() error { return l.a.announce(ctx) })
}

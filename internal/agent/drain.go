package agent

import (
	"context"
	"sync"
	"time"
)

const (
	// DefaultDrainTimeout leaves three of the ten seconds that docker stop gives a process:
	// to commit results, and to close the files.
	DefaultDrainTimeout = 7 * time.Second
	// commitTimeout is how long a stop waits for the log after the last handler has returned.
	commitTimeout = time.Second
	// longCommitTimeout replaces commitTimeout if DrainTimeout is above the default: a program that
	// lets jobs finish does not want them to run again.
	longCommitTimeout = 30 * time.Second
	// announceWaitMax limits how long a stop waits for the log to accept that this node takes no new
	// attempts. Then the stop requeues those that have not started. Without the wait, this node
	// could get them again.
	announceWaitMax = 500 * time.Millisecond
	// unannouncedPause is the time between two commits of results while the announcement of a stop is late.
	unannouncedPause = 50 * time.Millisecond
	// stopOutlastsDrain is how long a node still counts as stopping after its drain. Kubernetes and ECS kill a
	// process within that time. A process that lives longer goes on serving, and may get a vote again.
	stopOutlastsDrain = 30 * time.Second
)

// Drain stops this node's work gracefully. It starts nothing new, lets running attempts finish, and
// commits their results. The attempts have until DrainTimeout after begun, or until abort ends. In a
// cluster, the node hands over its leadership and its vote meanwhile. If nobody can take the vote, Drain waits
// while other nodes need it to commit their results.
func (a *Agent) Drain(abort context.Context, begun time.Time) error {
	a.node.BeginStop(0)
	defer a.node.BeginStop(stopOutlastsDrain)
	stopAnnounced := a.announceStop()
	a.awaitAnnouncement(stopAnnounced) // until then, requeued attempts could be assigned here again
	// A node that has lost its lease skips the announcement, so there stopAnnounced does not prove that it has a leader.
	beganFenced := a.inCluster() && a.lease.fenced.Load()
	drainErr := a.letFinish(abort, begun)

	untilDeadline, cancel := context.WithDeadline(context.Background(), a.resultsDeadline(begun))
	defer cancel()
	if a.inCluster() {
		// Without a leader, try only briefly. An election or a slow write may still end within that time.
		giveUp := time.AfterFunc(commitTimeout, func() {
			if !isClosed(stopAnnounced) || (beganFenced && a.lease.fenced.Load()) {
				cancel()
			}
		})
		defer giveUp.Stop()
	}
	if err := a.results.flushAll(untilDeadline); err != nil {
		a.log.Warn("chronos: cannot commit results while stopping; the next start recovers their attempts", "error", err)
	}
	if !a.inCluster() {
		return drainErr
	}
	if a.drainsWithoutLimit() {
		select { // until this node's stop is in the state, those of its peers may be missing, too
		case <-stopAnnounced:
		case <-untilDeadline.Done():
		case <-abort.Done():
		}
		// This wait has no deadline, so it ignores peers that keep running: they may never be idle.
		a.waitWhileVoteNeeded(abort, isStopping)
	} else {
		a.waitWhileVoteNeeded(untilDeadline, anyPeer)
	}
	if !isClosed(stopAnnounced) {
		a.log.Info("chronos: cannot announce that this node stops; it may be assigned attempts until its lease expires")
	}
	return drainErr
}

// awaitAnnouncement waits briefly until this node's stop is committed, unless nobody is there to commit it.
func (a *Agent) awaitAnnouncement(announced <-chan struct{}) {
	connected, cancel := a.node.UntilCutOff(context.Background())
	defer cancel()
	select {
	case <-announced:
	case <-connected.Done():
	case <-time.After(announceWaitMax):
	}
}

// drainsWithoutLimit reports whether a stop waits for running attempts however long they take.
func (a *Agent) drainsWithoutLimit() bool { return a.cfg.DrainTimeout < 0 }

// resultsDeadline returns until when a stop that began at begun waits for its results to be committed.
// If the attempts have finished early, the results also get the rest of DrainTimeout.
func (a *Agent) resultsDeadline(begun time.Time) time.Time {
	if a.drainsWithoutLimit() {
		return time.Now().Add(longCommitTimeout)
	}
	drainEnd := latest(time.Now(), begun.Add(a.cfg.DrainTimeout))
	if a.cfg.DrainTimeout > DefaultDrainTimeout {
		return drainEnd.Add(longCommitTimeout) // a program that waits long for its jobs does not want them repeated
	}
	return drainEnd.Add(commitTimeout)
}

// isClosed reports whether a channel is closed now.
func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// letFinish waits for the running handlers, until DrainTimeout after begun or until abort ends.
func (a *Agent) letFinish(abort context.Context, begun time.Time) error {
	if a.drainsWithoutLimit() {
		return a.dispatcher.Drain(abort)
	}
	ctx, cancel := context.WithDeadline(abort, begun.Add(a.cfg.DrainTimeout))
	defer cancel()
	return a.dispatcher.Drain(ctx)
}

// announceStop commits in the background that this node takes no more attempts, and then closes the
// channel. It retries until that succeeds, the node stops, or EndAnnouncement is called. So the retries
// can outlast Drain, for example while a disk is full.
func (a *Agent) announceStop() (announced <-chan struct{}) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	var trying sync.WaitGroup
	trying.Go(func() {
		for a.setCapacity(ctx, 0) != nil {
			select {
			case <-time.After(100 * time.Millisecond):
			case <-a.node.Stopped():
				return
			case <-ctx.Done():
				return
			}
		}
		close(done)
	})
	a.mu.Lock()
	defer a.mu.Unlock()
	a.stopAnnounced = done
	a.cancelAnnounceStop = func() {
		cancel()
		trying.Wait()
	}
	return done
}

// pauseWhileStopUnannounced waits a moment if this node stops and has not committed that yet. Until then, an attempt
// that it requeues may be assigned to it again at once, and without a pause that would be a busy loop.
func (a *Agent) pauseWhileStopUnannounced() {
	a.mu.Lock()
	announced := a.stopAnnounced
	a.mu.Unlock()
	if announced != nil {
		waitAtMost(unannouncedPause, announced)
	}
}

// EndAnnouncement stops retrying the command "this node takes no more attempts". Drain retries it in the
// background until it is committed, even after Drain has returned. Call EndAnnouncement before the node
// takes attempts again, and before it is closed.
func (a *Agent) EndAnnouncement() {
	a.mu.Lock()
	cancel := a.cancelAnnounceStop
	a.cancelAnnounceStop = nil
	a.mu.Unlock()
	if cancel != nil {
		cancel()
	}
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// waitAtMost waits until done is closed, or limit has passed.
func waitAtMost(limit time.Duration, done <-chan struct{}) {
	t := time.NewTimer(limit)
	defer t.Stop()
	select {
	case <-done:
	case <-t.C:
	}
}

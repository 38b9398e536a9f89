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
)

// Drain starts nothing new and lets running attempts finish, for DrainTimeout after begun
// (negative: without a limit) or until forced ends. Then it commits the remaining results; time
// that the attempts did not need is added to the time for that. In a cluster it then stays while
// others need its vote.
func (a *Agent) Drain(forced context.Context, begun time.Time) error {
	announced := a.announceStop()            // closed once the log says that this node takes no more attempts
	closedWithin(announced, announceWaitMax) // wait briefly, or requeued attempts could come back here
	drainErr := a.letFinish(forced, begun)

	deadline := a.resultsDeadline(begun)
	inCluster := a.lease != nil
	if inCluster && !isClosed(announced) {
		deadline = time.Now().Add(commitTimeout) // no leader answers, so results wait in vain, too
	}
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	if err := a.results.flush(ctx); err != nil {
		a.log.Warn("chronos: cannot commit results while stopping; the next start recovers their attempts", "error", err)
	}
	if !inCluster {
		return drainErr
	}
	onlyStopping := false
	if a.cfg.DrainTimeout < 0 { // without a deadline, a wait for nodes that keep running might never end
		ctx, onlyStopping = forced, true
	}
	a.awaitPeers(ctx, onlyStopping)
	if !isClosed(announced) {
		a.log.Info("chronos: cannot announce that this node stops; it may be assigned attempts until its lease expires")
	}
	return drainErr
}

// resultsDeadline returns until when a stop that began at begun waits for its results to be committed.
// If the attempts have finished early, the results also get the rest of DrainTimeout.
func (a *Agent) resultsDeadline(begun time.Time) time.Time {
	commitTime := commitTimeout
	if limit := a.cfg.DrainTimeout; limit < 0 || limit > DefaultDrainTimeout {
		commitTime = longCommitTimeout // a program that waits long for its jobs does not want them repeated
	}
	return latest(time.Now(), begun.Add(a.cfg.DrainTimeout)).Add(commitTime)
}

// isClosed reports whether a channel is closed now.
func isClosed(done <-chan struct{}) bool { return closedWithin(done, 0) }

// letFinish waits for the running handlers, for at most DrainTimeout after begun.
func (a *Agent) letFinish(forced context.Context, begun time.Time) error {
	if limit := a.cfg.DrainTimeout; limit >= 0 {
		ctx, cancel := context.WithDeadline(forced, begun.Add(limit))
		defer cancel()
		return a.dispatcher.Drain(ctx)
	}
	return a.dispatcher.Drain(forced)
}

// announceStop commits that this node takes no more attempts, and retries until that succeeds. Then
// it closes the channel. While a disk is full, it continues after Run has returned.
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
	a.endAnnouncement = func() {
		cancel()
		trying.Wait()
	}
	return done
}

// EndAnnouncement stops Drain's tries to commit that this node takes no more attempts. They can
// continue after Run has returned. Call it before the next Run announces its capacity, and before the
// node is closed.
func (a *Agent) EndAnnouncement() {
	a.mu.Lock()
	end := a.endAnnouncement
	a.endAnnouncement = nil
	a.mu.Unlock()
	if end != nil {
		end()
	}
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// closedWithin reports whether a channel is closed before a time has passed.
func closedWithin(done <-chan struct{}, limit time.Duration) bool {
	select {
	case <-done:
		return true
	default:
	}
	t := time.NewTimer(limit)
	defer t.Stop()
	select {
	case <-done:
		return true
	case <-t.C:
		return false
	}
}

package raftfsm

import (
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/store"
)

// Close ends the node. It accepts no more commands, gives those under way a bounded time, and
// closes Raft, log and state, then unlocks the directory. It leaves no goroutine behind.
//
// If the disk does not answer in time, Close returns ErrNotClosed and continues in the
// background. The files stay locked meanwhile. If the process ends first, nothing is lost, but
// the next start takes longer. If the disk is full, Close returns store.ErrDiskFull. In both
// cases it can be called again.
func (n *Node) Close() error { return n.CloseWithin(n.cfg.CloseTimeout) }

// CloseWithin is like Close, with a limit of its own instead of Config.CloseTimeout.
func (n *Node) CloseWithin(limit time.Duration) error {
	done := make(chan error, 1)
	go func() { done <- n.closeAll(limit) }()
	t := time.NewTimer(limit)
	defer t.Stop()
	select {
	case err := <-done:
		return err
	case <-t.C:
		return fmt.Errorf("%w: %q: the disk did not take the last writes within %v; the files stay locked until it has, or until the process ends", ErrNotClosed, n.cfg.Dir, limit)
	}
}

// closeAll closes Raft, and then the state. If the disk is full, the state stays open, and a later
// call tries again.
func (n *Node) closeAll(limit time.Duration) error {
	n.closeMu.Lock()
	defer n.closeMu.Unlock()
	if !n.raftClosed {
		n.raftClosed = true
		n.closeRaft(limit)
		n.abandonIfUnused()
	}
	if n.stateClosed {
		return n.closeErr
	}
	err := n.st.Close()
	if errors.Is(err, store.ErrDiskFull) {
		return err
	}
	n.stateClosed = true
	n.closeErr = err
	if err == nil {
		n.startSucceeded() // after a clean close, this start does not count as crashed
		n.dir.MarkStopped()
	}
	n.dir.Unlock()
	return err
}

// startSucceeded resets the directory's count of starts that crashed, which makes a later start
// verify the state. It does nothing if the state is marked for a rebuild, because the same file has
// that mark.
func (n *Node) startSucceeded() {
	if !n.cfg.InMemory && !n.rebuildMarked.Load() && n.ownsDirectory() {
		storage.StartSucceeded(n.cfg.Dir)
	}
}

// closeRaft closes everything but the state: proposer, state machine, Raft and the log file. It
// waits up to wait for the outcome of proposed commands.
func (n *Node) closeRaft(wait time.Duration) {
	n.isOpen.Store(false)
	close(n.closing)
	n.endLifetime(ErrClosed)
	if n.proposer != nil {
		forProposals := wait / 2            // the other half is for Raft's last answers, below
		if n.left.Load() || n.wasCutOff() { // it gets no more entries, so it would wait in vain
			forProposals = 0
		}
		n.proposer.close(forProposals)
	}
	if n.fsm != nil {
		if err := n.fsm.stopped(); errors.Is(err, store.ErrCorrupt) {
			n.markStateForRebuild(err)
		}
		n.fsm.close()
	}
	n.stopRaft()
	if n.proposer != nil && !endsWithin(wait/2, n.proposer.raftCalls.Wait) {
		n.log.Warn("chronos: Raft did not answer all proposals before the node closed", "path", n.cfg.Dir)
	}
	if err := n.logs.Close(); err != nil {
		n.log.Warn("chronos: cannot close the log file", "path", n.cfg.Dir, "error", err,
			"advice", "check whether the disk is full or failing")
	}
}

// stopRaft ends Raft, the connections to other nodes, and the goroutines that use them.
func (n *Node) stopRaft() {
	if n.raft == nil {
		n.closeConnections()
		return
	}
	n.leadership.close()
	// A node that was just elected may still wait for its first entry, the barrier. Without a majority,
	// Raft answers only when the node stops leading. So wait briefly now, and again after the shutdown.
	endsWithin(barrierWait, n.leadership.wait)
	n.logs.StopWaiting() // for free disk space
	down := n.raft.Shutdown()
	n.closeConnections() // before the wait, because Raft waits for peers that do not answer
	_ = down.Error()
	n.tasks.Wait()
	n.upkeep.Wait()
	if !endsWithin(barrierWait, n.leadership.wait) {
		n.log.Warn("chronos: Raft did not answer a barrier before the node closed", "path", n.cfg.Dir)
	}
}

// barrierWait is how long Close waits for the barrier of a new leader. Without a majority, Raft
// does not answer that before the node stops leading, which can take longer than Close may.
const barrierWait = time.Second

// endsWithin runs fn and reports whether it ended in time.
func endsWithin(limit time.Duration, fn func()) bool {
	done := make(chan struct{})
	go func() {
		fn()
		close(done)
	}()
	t := time.NewTimer(limit)
	defer t.Stop()
	select {
	case <-done:
		return true
	case <-t.C:
		return false
	}
}

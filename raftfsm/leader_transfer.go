package raftfsm

import (
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/link"
)

// A leadership transfer can leave a leader that rejects every command (raft#696, up to v1.8.0). Raft
// marks the transfer as in progress and asks the follower's replication goroutine to catch up. If
// that goroutine is stalled, a second transfer waits for it indefinitely, even after the leader has
// stepped down. The mark stays, and counts again when the node is elected again. Only a restart of
// Raft removes it.
//
// So a second transfer waits until the first one has certainly ended. A leader that rejects
// commands for too long leaves the network until another node leads.

// transferPause is how long a leader waits after a transfer, in the same term, before it asks for
// another. By then, an append to a stalled follower has failed.
const transferPause = link.RaftTimeout + 5*time.Second

// transfers remembers the newest transfer that this node asked for.
type transfers struct {
	mu   sync.Mutex
	term uint64
	at   time.Time

	retryTerm uint64 // the term that has begun because a transfer failed
}

// noteFailure notes that a failed transfer ends a term. The next term may try again at once. After a second failure,
// the pause applies to it, because each try costs an election.
func (t *transfers) noteFailure(term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.retryTerm == term {
		t.term = term + 1
	}
	t.retryTerm = term + 1
}

// begin records that a leadership transfer begins. It refuses a second one in the same term within
// transferPause. Raft may still be busy with the first, and would then reject all commands.
func (t *transfers) begin(term uint64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if left := transferPause - time.Since(t.at); t.term == term && left > 0 {
		return fmt.Errorf("the last leadership transfer failed; the next one can begin in %v", left.Round(time.Second))
	}
	t.term = term
	t.at = time.Now()
	return nil
}

// stuckTransfer measures for how long Raft has rejected every command because of a transfer.
type stuckTransfer struct {
	mu                            sync.Mutex
	firstRejection, lastRejection time.Time
}

// noteRaftAnswer notes Raft's answer to a command. It measures for how long Raft has rejected every
// command because of a leadership transfer. Any other answer ends that.
func (s *stuckTransfer) noteRaftAnswer(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		s.firstRejection = time.Time{}
		return
	}
	s.lastRejection = time.Now()
	if s.firstRejection.IsZero() {
		s.firstRejection = s.lastRejection
	}
}

// lasted returns for how long Raft has rejected every command because of a leadership transfer, up to
// its newest answer. It returns 0 if that answer was not such a rejection.
func (s *stuckTransfer) lasted() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.firstRejection.IsZero() {
		return 0
	}
	return s.lastRejection.Sub(s.firstRejection)
}

// reset restarts the measurement of how long Raft has rejected every command.
func (s *stuckTransfer) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.firstRejection = time.Time{}
}

// checkForStuckTransfer reports whether this node must stay off the network for now. After a failed
// leadership transfer, Raft can keep leading and yet reject every command. The node then pauses, so
// that the others elect a leader. Only one goroutine calls it, at intervals.
func (n *Node) checkForStuckTransfer() (paused bool) {
	timeout := n.diskTimeout() // it stalls the cluster as a hanging disk does
	switch {
	case n.stuckTransfer.lasted() > timeout:
		n.stuckTransfer.reset()
		n.stuckTransferPauseEnd = time.Now().Add(timeout)
		n.log.Warn("chronos: Raft rejects every command after a leadership transfer; leaving the cluster until another node leads",
			"duration", timeout)
	case n.stuckTransferPauseEnd.IsZero(): // no pause has begun
		return false
	}
	if time.Now().Before(n.stuckTransferPauseEnd) {
		return true
	}
	n.stuckTransferPauseEnd = time.Time{}
	n.log.Info("chronos: rejoined the cluster")
	return false
}

// transferMax bounds a transfer, because a disk that hangs would hold it up indefinitely.
const transferMax = 2 * time.Second

// TransferLeadership transfers leadership to another voter, if this node leads. It prefers a voter that is not
// stopping.
func (n *Node) TransferLeadership() error {
	if n.cfg.Cluster == nil || !n.IsLeader() {
		return nil
	}
	err := n.changeSeats(func() error {
		if n.raft.State() != raft.Leader { // another transfer has held the lock
			return nil
		}
		if successor := n.successorAmong(n.memberStates()); successor != "" {
			return n.transferTo(successor)
		}
		return n.transferLeadership()
	})
	if err != nil {
		return errors.Join(ErrNoLeader, err)
	}
	return nil
}

// transferLeadership asks Raft to let another node lead, and waits for the answer, up to
// transferMax.
func (n *Node) transferLeadership() error { return n.transferBy(n.raft.LeadershipTransfer) }

// transferBy is transferLeadership with another request to Raft, which may name the successor.
func (n *Node) transferBy(request func() raft.Future) error {
	term := n.raft.CurrentTerm()
	if err := n.transfers.begin(term); err != nil {
		return err
	}
	outcome := make(chan error, 1)
	n.tasks.Go(func() { outcome <- n.awaitTransfer(term, n.askRaft(request)) })
	t := time.NewTimer(transferMax)
	defer t.Stop()
	select {
	case err := <-outcome:
		return err
	case <-t.C:
		return fmt.Errorf("the leadership transfer took longer than %v", transferMax)
	}
}

// awaitTransfer returns Raft's answer to a transfer. Raft rejects commands meanwhile, and gives up only after its long
// timeout, or with the term. So if the successor does not take over, this node has itself elected again.
func (n *Node) awaitTransfer(term uint64, answer <-chan error) error {
	limit := 2 * n.electionTimeout(0)
	select {
	case err := <-answer:
		return err
	case <-n.closing:
		return ErrClosed
	case <-time.After(limit):
	}
	err := n.peers.ForgetLeader(term)
	if err == nil && n.raft.CurrentTerm() == term {
		n.log.Warn("chronos: raft: no successor has taken over; starting an election",
			"advice", "if no new leader follows, check the other voters and the network")
		n.transfers.noteFailure(term)
		err = n.peers.StartElection()
	}
	return errors.Join(fmt.Errorf("no successor has taken over within %v", limit), err)
}

// askRaft makes a call to Raft in the background, so that the caller can stop waiting. The result comes
// on the channel. Raft may never answer once it shuts down, so the wait also ends when the node closes.
func (n *Node) askRaft(ask func() raft.Future) <-chan error {
	out := make(chan error, 1)
	n.tasks.Go(func() {
		f := ask()
		// If this future cannot be interrupted, wait outside n.tasks, so that Close does not hang on it.
		if !setShutdownChannel(f, n.closing) {
			go func() { out <- f.Error() }()
			return
		}
		out <- f.Error()
	})
	return out
}

// setShutdownChannel makes f.Error return when end is closed, and reports whether that worked. It sets a
// field that Raft (v1.7.3 to v1.8.0) leaves empty for LeadershipTransfer, whose futures therefore
// hang after a shutdown. Only the goroutine that calls f.Error reads the field.
func setShutdownChannel(f raft.Future, end chan struct{}) bool {
	v := reflect.Indirect(reflect.ValueOf(f))
	if v.Kind() != reflect.Struct {
		return false
	}
	field := v.FieldByName("ShutdownCh")
	if !field.IsValid() || !field.CanSet() || field.Type() != reflect.TypeOf(end) {
		return false
	}
	field.Set(reflect.ValueOf(end))
	return true
}

const (
	// catchUpMin is the least time that a new leader has to bring its state up to date. If it has
	// not by then, and at least behindMin entries are missing, it transfers leadership.
	catchUpMin = time.Second
	behindMin  = 64
)

// transferIfBehind transfers leadership if this node was elected while its state is far behind its
// log, for example because it is being rebuilt. Raft elects by the log only, and until the state
// has caught up, no job could start.
func (n *Node) transferIfBehind() {
	behind := int64(n.raft.CommitIndex()) - int64(n.st.Index())
	if behind < behindMin {
		return
	}
	n.log.Info("chronos: elected while the state is behind; transferring leadership", "count", behind)
	if err := n.transferLeadership(); err != nil {
		n.log.Debug("chronos: cannot transfer leadership", "error", err)
	}
}

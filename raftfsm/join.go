package raftfsm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/mesh"
	"github.com/chronos-go/chronos/store"
)

// How a node becomes a member: the first nodes begin together, each with the same configuration. A
// later one begins with an empty log and is added without a vote. When it has caught up, it gets
// one, unless it is a worker. A node that has lost its disk no longer has the entries that it
// acknowledged. So it is removed first, and joins like a new one.

// awaitFormation decides at the first start of a node whether it joins an existing cluster (join is
// true) or forms a new one with its peers. It forms one only when all peers have answered that they
// are new, too: one that does not answer may be part of a cluster. waited is the part of StartTimeout
// that has passed already.
func (n *Node) awaitFormation(waited time.Duration) (join bool, err error) {
	if !n.cfg.Cluster.Worker { // a worker never votes, so it can only join
		n.server.setStage(stageNew) // what this node answers to the same question
	}
	begun := time.Now().Add(-waited)
	defer func() { n.waitedAtStart = time.Since(begun) }()
	warnOnce := sync.OnceFunc(func() {
		n.log.Warn("chronos: the directory of a known member is empty; removing the member so that it can join again", "node", n.cfg.ID)
	})
	for {
		answers := map[stage]int{}
		for _, reply := range n.askPeers(askStage, nil) {
			answers[reply.stage()]++
		}
		others := len(n.cfg.Cluster.Peers) - 1
		switch {
		case answers[stageMember] > 0: // the cluster knows this node, so it has lost its disk
			warnOnce()
			if err = n.removeSelf(); err == nil {
				return true, nil
			}
		case answers[stageNotMember] > 0: // there is a cluster, which does not know this node
			return true, nil
		case answers[stageNew] == others && !n.cfg.Cluster.Worker:
			return false, nil
		}
		if time.Since(begun) > n.cfg.StartTimeout {
			return false, errors.Join(err, fmt.Errorf("%w after %v: waited for all peers, with which a new cluster begins, or for the cluster to take this node in; %s",
				ErrNoLeader, n.cfg.StartTimeout, n.Reach()))
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-n.closing:
			return false, ErrClosed
		}
	}
}

// removeSelf is for a node that has lost its disk. It asks the cluster to remove the member that it
// was, so that it can join again with an empty one. The cluster refuses while another process has
// the same node name.
func (n *Node) removeSelf() error {
	var refused error
	for _, reply := range n.askPeers(askLeave, []byte(n.cfg.ID)) {
		switch reply.code {
		case replyDone:
			return nil
		case replyRefused:
			refused = fmt.Errorf("%w: %s", ErrForgotten, reply.body)
		}
	}
	if refused == nil {
		refused = fmt.Errorf("%w: no leader could take it out", ErrForgotten)
	}
	return refused
}

// askPeers asks all other nodes the same question at once. The answer of a node that does not
// answer within a second is an empty frame.
func (n *Node) askPeers(question byte, body []byte) (answers []frame) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	others := n.otherNodes()
	got := make(chan frame, len(others))
	for _, node := range others {
		n.tasks.Go(func() {
			f, _, err := n.controlClient.ask(ctx, node, question, body)
			if err != nil {
				f = frame{}
			}
			got <- f
		})
	}
	for range others {
		answers = append(answers, <-got)
	}
	return answers
}

// Reach describes, for an error text, which other nodes this one can reach now, and why it cannot
// reach the rest.
func (n *Node) Reach() string {
	if n.cfg.Cluster == nil {
		return "this node has no others"
	}
	ctx, cancel := context.WithTimeout(context.Background(), n.cfg.Cluster.heartbeat())
	defer cancel()
	others := n.otherNodes()
	failed := make([]error, len(others))
	var calls sync.WaitGroup
	for i, node := range others {
		calls.Go(func() {
			// ErrEpoch is a refusal by the other node, so that was reached.
			if err := n.tryConnect(ctx, node); !errors.Is(err, mesh.ErrEpoch) {
				failed[i] = err
			}
		})
	}
	calls.Wait()
	var reached, unreached []string
	for i, node := range others {
		if failed[i] == nil {
			reached = append(reached, strconv.Quote(node))
		} else {
			unreached = append(unreached, fmt.Sprintf("%q at %s (%v)", node, cmp.Or(n.Addr(node), "an unknown address"), failed[i]))
		}
	}
	return "reached " + cmp.Or(strings.Join(reached, ", "), "no other node") + "; could not reach " + cmp.Or(strings.Join(unreached, ", "), "none")
}

// wasRemoved asks the other nodes whether the cluster has removed this one. Only nodes that reach
// a leader can answer.
func (n *Node) wasRemoved() bool {
	if n.joining { // it began with an empty log, and may not have been added yet
		return false
	}
	for _, reply := range n.askPeers(askStage, nil) {
		if reply.stage() == stageNotMember {
			return true
		}
	}
	return false
}

// nextJoinStep takes the next step to become a member: to be added without a vote, to catch up, and
// to get a vote. It returns nil when the node is a member and its state is up to date, and
// errJoining if a step has succeeded and the caller must call again.
func (n *Node) nextJoinStep(ctx context.Context) error {
	suffrage, member := n.membership(n.id)
	if !member && !n.joining {
		return ErrRemoved
	}
	if !member {
		return cmp.Or(n.askToJoin(joinWithoutVote), errJoining)
	}
	if err := n.catchUp(ctx); err != nil {
		return err
	}
	if suffrage != raft.Voter && !n.cfg.Cluster.Worker {
		return cmp.Or(n.askToJoin(joinWithVote), errJoining)
	}
	return nil
}

// catchUp waits until this node has applied all that is committed by now. It commits a barrier, an empty
// command: when that is applied here, so are all earlier entries.
func (n *Node) catchUp(ctx context.Context) error {
	_, err := n.Propose(ctx, []*Command{{Body: &Command_Barrier{Barrier: &Barrier{}}}})
	return err
}

var errJoining = errors.New("on its way into the cluster")

// watchRemoval stops the node if it was removed while it could not reach the others. It asks them
// when there has been no leader for a while.
func (n *Node) watchRemoval() {
	ticker := time.NewTicker(n.cfg.Cluster.lease())
	defer ticker.Stop()
	for leaderlessTicks := 0; ; {
		select {
		case <-ticker.C:
		case <-n.closing:
			return
		}
		if _, leader := n.raft.LeaderWithID(); leader != "" || n.fsm.stopped() != nil {
			leaderlessTicks = 0
			continue
		}
		leaderlessTicks++
		if leaderlessTicks > 1 && n.wasRemoved() { // a single tick may fall into an ordinary election
			n.fsm.stop(n.removedError())
			return
		}
	}
}

// removedError is the error of a removed node.
func (n *Node) removedError() error {
	return fmt.Errorf("%w: start node %q with an empty directory to join again", ErrRemoved, n.id)
}

// The body of the question askJoin.
const (
	joinWithoutVote byte = 0
	joinWithVote    byte = 1
)

// askToJoin asks the cluster to add this node (joinWithoutVote), or to give it a vote (joinWithVote).
// It asks all peers, because it may not know which one leads.
func (n *Node) askToJoin(role byte) error {
	for _, reply := range n.askPeers(askJoin, []byte{role}) {
		if reply.code == replyDone {
			return nil
		}
	}
	return fmt.Errorf("%w: no leader took it in", ErrNoLeader)
}

// membership returns whether a node votes, and whether it is a member of the cluster at all.
func (n *Node) membership(node string) (raft.ServerSuffrage, bool) {
	f := n.raft.GetConfiguration()
	if f.Error() != nil {
		return 0, false
	}
	for _, s := range f.Configuration().Servers {
		if string(s.ID) == node {
			return s.Suffrage, true
		}
	}
	return 0, false
}

// isMember reports whether a node is in Raft's newest list of members, with or without a vote.
func (n *Node) isMember(node string) bool {
	_, member := n.membership(node)
	return member
}

// Voters is another name for HasVoteByMember.
func (n *Node) Voters() map[string]bool { return n.HasVoteByMember() }

// HasVoteByMember returns for each member in Raft's configuration whether it votes.
func (n *Node) HasVoteByMember() map[string]bool {
	out := map[string]bool{}
	f := n.raft.GetConfiguration()
	if f.Error() != nil {
		return out
	}
	for _, s := range f.Configuration().Servers {
		out[string(s.ID)] = s.Suffrage == raft.Voter
	}
	return out
}

// addMember adds a node to the cluster without a vote, so that commits do not wait while it catches up.
func (n *Node) addMember(node string) error {
	if n.isMember(node) {
		return nil
	}
	return n.raft.AddNonvoter(raft.ServerID(node), n.raftAddress(node), 0, n.cfg.EntryTimeout).Error()
}

// giveVote makes a member a voter. The member asks for that when it has caught up with the log.
func (n *Node) giveVote(node string) error {
	if !n.isMember(node) {
		return fmt.Errorf("%q is not a member", node)
	}
	return n.raft.AddVoter(raft.ServerID(node), n.raftAddress(node), 0, n.cfg.EntryTimeout).Error()
}

// raftAddress returns what Raft stores as a member's address: its name, and the cluster's newest recovery
// from a lost majority (epoch). The mesh knows the network address.
func (n *Node) raftAddress(node string) raft.ServerAddress {
	epoch, _ := n.epoch.current()
	return storage.Address(node, epoch)
}

// Remove removes a member from the cluster permanently. Its attempts are recovered when its lease
// expires, or at once if the member is down already. While there is no leader, Remove tries again
// until ctx ends or the node closes.
func (n *Node) Remove(ctx context.Context, node string) error {
	for wait := retryMin; ; wait = min(2*wait, retryMax) {
		err := n.removeOnce(ctx, node)
		if !errors.Is(err, ErrNoLeader) {
			return err
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		case <-n.closing:
			return ErrClosed
		}
	}
}

// removeOnce removes a member if this node leads, and asks the leader otherwise. A leader cannot
// remove itself: it transfers leadership and returns ErrNoLeader, so that the caller tries again.
func (n *Node) removeOnce(ctx context.Context, node string) error {
	if n.IsLeader() {
		if node == n.id {
			return errors.Join(ErrNoLeader, n.TransferLeadership())
		}
		n.removing.Lock()
		defer n.removing.Unlock()
		return n.removeLocked(node)
	}
	_, leader := n.raft.LeaderWithID()
	if leader == "" || n.commandClient == nil {
		return ErrNoLeader
	}
	f, _, err := n.commandClient.ask(ctx, string(leader), askRemove, []byte(node))
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrNoLeader, err)
	case f.code == replyDone:
		return nil
	case f.code == replyRefused:
		return errors.New(string(f.body))
	case len(f.body) > 0: // the leader has tried, and says why it failed
		return fmt.Errorf("%w: node %q answered: %s", ErrNoLeader, leader, f.body)
	}
	return ErrNoLeader
}

// learnAddresses reads from the state the addresses of nodes that are not configured as peers.
func (n *Node) learnAddresses() {
	err := n.st.View(func(r *store.Reader) error {
		return r.Sessions(func(node string, sess *store.Session) (bool, error) {
			if n.mesh.Addr(node) == "" {
				n.mesh.Learn(node, sess.Addr)
			}
			return true, nil
		})
	})
	if err != nil {
		n.log.Warn("chronos: cannot read the addresses of members", "error", err)
	}
}

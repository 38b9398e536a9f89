package raftfsm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/raftfsm/internal/formation"
	"github.com/chronos-go/chronos/raftfsm/internal/link"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/store"
)

// How a node becomes a member: the first nodes begin together, each with the same configuration. A
// later one begins with an empty log and is added without a vote. When it has caught up, it asks for
// one, unless it is a worker or leaves that to the leader (keepSeats). A node that has lost its disk no
// longer has the entries that it acknowledged. So it is removed first, and joins like a new one.

// awaitFormation decides at the first start of a node whether it joins an existing cluster (founders is
// nil) or forms a new one. With a list of peers, it forms one only when all have answered that they are
// new, too: one that does not answer may be part of a cluster. waited is the part of StartTimeout that has
// passed already.
func (n *Node) awaitFormation(waited time.Duration) (founders *raft.Configuration, err error) {
	c := n.cfg.Cluster
	begun := time.Now().Add(-waited)
	defer func() { n.waitedAtStart = time.Since(begun) }()
	mayForm := !c.discovers() && !c.Worker // a worker never votes, so it can only join
	if mayForm {
		n.server.setStage(stageNew) // what this node answers to the same question
	}
	n.finder.SetStage(formation.Empty)
	var slow slowStart
	clusterExists := c.discovers()
	clusterKnown := false // the finder also forms a cluster
	for {
		if clusterExists && !clusterKnown { // this node learns its identity before it asks for a change
			founders, err = n.findCluster(begun)
			if founders != nil || err != nil {
				return founders, err
			}
			clusterKnown = true
		}
		answers := map[stage]int{}
		for _, reply := range n.askPeers(askStage, nil) {
			answers[stageIn(reply)]++
		}
		clusterExists = answers[stageMember]+answers[stageNotMember] > 0
		switch {
		case clusterExists && !clusterKnown:
			continue
		case answers[stageMember] > 0: // the cluster knows this node, so it has lost its disk
			err = n.removeSelf()
			if err == nil {
				n.log.Warn("chronos: the directory of a known member is empty; removing the member so that it can join again", "node", n.cfg.ID)
				return nil, nil
			}
		case answers[stageNotMember] > 0: // there is a cluster, which does not know this node
			return nil, nil
		case mayForm && answers[stageNew] == len(c.Peers)-1:
			conf := c.configuration()
			return &conf, nil
		}
		if time.Since(begun) > n.cfg.StartTimeout {
			return nil, n.formationTimeoutError(err)
		}
		slow.check(n, time.Since(begun))
		if err := sleep.For(n.starting, 50*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

// formationTimeoutError returns the error for a node without state that could neither join nor form a cluster. removal
// is the last error of removeSelf, or nil.
func (n *Node) formationTimeoutError(removal error) error {
	s := n.askForSituation()
	if s.nameIsInUse() {
		return nameInUseError(s.advice())
	}
	return errors.Join(removal, fmt.Errorf("%w after %v: waited for a cluster to take this node in, or for all peers to begin one; %s",
		ErrNoLeader, n.cfg.StartTimeout, n.explain(s)))
}

// nameInUseError means that another process has the name of a node without state. It matches ErrForgotten, and
// ErrNoLeader like every start that has timed out.
type nameInUseError string

func (e nameInUseError) Error() string { return string(e) }

func (nameInUseError) Unwrap() []error { return []error{ErrForgotten, ErrNoLeader} }

// removeSelf is for a node that has lost its disk. It asks the cluster to remove the member that it
// was, so that it can join again with an empty one. The cluster refuses while another process has
// the same node name.
func (n *Node) removeSelf() error {
	var refused error
	for _, reply := range n.askPeers(askLeave, []byte(n.cfg.ID)) {
		switch reply.Code {
		case replyDone:
			return nil
		case replyRefused:
			refused = fmt.Errorf("%w: %s", ErrForgotten, reply.Body)
		}
	}
	if refused == nil {
		refused = fmt.Errorf("%w: no leader could take it out", ErrForgotten)
	}
	return refused
}

// askPeers asks all other nodes the same question at once. The answer of a node that does not
// answer in time is an empty frame.
func (n *Node) askPeers(question byte, body []byte) (answers []link.Frame) {
	ctx, cancel := context.WithTimeout(context.Background(), n.askTimeout())
	defer cancel()
	others := n.otherNodes()
	got := make(chan link.Frame, len(others))
	for _, node := range others {
		n.tasks.Go(func() {
			f, _, err := n.controlClient.Ask(ctx, node, question, body)
			if err != nil {
				f = link.Frame{}
			}
			got <- f
		})
	}
	for range others {
		answers = append(answers, <-got)
	}
	return answers
}

// nextJoinStep takes the next step to become a member: to be added without a vote, to catch up, and
// to get a vote. It returns nil when the node is a member and its state is up to date, and
// errJoining if a step has succeeded and the caller must call again.
func (n *Node) nextJoinStep(ctx context.Context) error {
	c := n.cfg.Cluster
	suffrage, member := n.membership(n.id)
	switch {
	case n.mesh.Addr(n.id) == "":
		return errNoOwnAddress
	case member && n.joining && !n.hasLeader():
		// The leader that added this node may have died before the state had the node's address. The question
		// tells the next one, and adds the node again if it was removed for its silence.
		return cmp.Or(n.askToJoin(joinWithoutVote), errJoining)
	case member:
	case n.joining || n.mayRejoin():
		return cmp.Or(n.askToJoin(joinWithoutVote), errJoining)
	case n.anyAnswers(stageMember): // its log ends before the entry that has added it
		return errJoining
	default:
		return ErrRemoved
	}
	if n.hasOldData() {
		return cmp.Or(n.raiseOldData(n.starting), errJoining)
	}
	if err := n.catchUp(ctx); err != nil {
		return err
	}
	if suffrage != raft.Voter && !c.Worker && !c.traits().Has(storage.Managed) {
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

var (
	errJoining      = errors.New("on its way into the cluster")
	errNoOwnAddress = errors.New("no discovered address is that of this node")
)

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

// learnAddresses reads from the state the addresses of nodes that are not configured as peers.
func (n *Node) learnAddresses() {
	err := n.st.View(func(r *store.Reader) error {
		return r.Sessions(func(node string, sess *store.Session) (bool, error) {
			if n.mesh.LastAddr(node) == "" {
				n.mesh.Learn(node, sess.Addr)
			}
			return true, nil
		})
	})
	if err != nil {
		n.log.Warn("chronos: cannot read the addresses of members", "error", err,
			"advice", "fix the cause of the error, often the disk, then restart this node")
	}
}

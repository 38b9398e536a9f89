package raftfsm

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/base/aligned"
	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/internal/votes"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// errLogChanged means that the old cluster has gone on after a pledge.
var errLogChanged = refusef("a leader has reached this node meanwhile, so the cluster needs no recovery")

// enterEpoch replaces the members of this running node, and its Raft. If the files cannot be changed, the node goes on
// as it was. If they are changed only in part, it stops. The caller holds the lock of the recovery.
func (n *Node) enterEpoch(pledge *storage.Pledge) error {
	if err := n.checkSpace(); err != nil { // the state machine may be waiting for space, and Raft for it
		return err
	}
	n.raftStreams.Pause()
	defer n.raftStreams.Resume()
	defer n.dropConnections() // they were made in the old epoch
	return n.raft.replace(n.dropConnections, func() (*raft.Raft, error) {
		resume := n.logs.RaftPauses()
		defer resume()
		last, err := n.dir.LastEntry()
		if err == nil && last != pledge.Last {
			err = errLogChanged
		}
		if err == nil {
			err = n.dir.ReplaceMembers(n.storageConfig(), pledge.Members)
		}
		if errors.Is(err, storage.ErrHalfReplaced) {
			n.fsm.stop(err)
			return nil, n.Err()
		}
		r, startErr := n.restartRaft()
		if startErr != nil {
			n.fsm.stop(startErr)
			return nil, n.Err()
		}
		return r, err
	})
}

// restartRaft starts another Raft on the node's files.
func (n *Node) restartRaft() (*raft.Raft, error) {
	snapshots, err := n.snaps.List()
	if err != nil {
		return nil, err
	}
	stateIsBehind := len(snapshots) > 0 && snapshots[0].Index > n.st.Index()
	return n.newRaft(&restorer{fsm: n.fsm}, stateIsBehind)
}

// dropConnections closes all connections with other nodes, which then connect again.
func (n *Node) dropConnections() {
	wasSuspended := n.mesh.Suspend(true)
	n.mesh.Suspend(wasSuspended)
	n.peers.CloseStreams()
	n.peers.ResumeReplication()
}

// belongsToRecovery reports whether this node and a node of another epoch take part in the same recovery, and one of
// them has yet to enter the new epoch. If this node is behind, it wakes followRecoveries to enter the epoch.
func (n *Node) belongsToRecovery(node string, ours, theirs mesh.Epoch) bool {
	pledge := n.recovery.pledge.Load()
	switch {
	case pledge == nil:
		return false
	case theirs == pledge.Epoch() && ours.Compare(theirs) == mesh.Newer:
		signal(n.recovery.begun)
		return true
	}
	isSurvivor := slices.ContainsFunc(pledge.Members.Servers, func(s raft.Server) bool { return string(s.ID) == node })
	return ours == pledge.Epoch() && ours.Compare(theirs) == mesh.Older && isSurvivor
}

// followRecoveries does this node's part in recoveries of running survivors, until the node closes. It enters the
// new epoch, and then asks for the vote that the options call for. It stops the node if a recovery has given it up.
func (n *Node) followRecoveries() {
	const ticksPerLease = 5
	var failing logonce.Condition
	leaderless := 0 // ticks
	for {
		select {
		case <-n.recovery.begun:
			if err := n.keepPledge(); err != nil && n.Err() == nil {
				failing.Error(n.log, "chronos: cannot join the recovered cluster; retrying", "error", err,
					"advice", "check whether this node's disk is full or failing")
				_ = n.sleep(context.Background(), n.cfg.Cluster.lease()) // each try may copy a snapshot
			}
			continue
		case <-aligned.Next(n.cfg.Cluster.lease() / ticksPerLease):
		case <-n.closing:
			return
		}
		leaderless++
		if n.hasLeader() {
			leaderless = 0
			n.adjustOwnVote()
		}
		// A node with a leader goes on: only a person can say which of two working clusters is the right one.
		if leaderless > ticksPerLease && n.isOpen.Load() {
			if err := n.givenUpError(); err != nil {
				n.fsm.stop(err)
			}
		}
	}
}

// keepPledge enters the epoch to which this node has agreed. If its log has changed since, the pledge is void.
func (n *Node) keepPledge() error {
	n.recovery.lock <- struct{}{}
	defer func() { <-n.recovery.lock }()
	pledge := n.recovery.pledge.Load()
	if ours, _ := n.epoch.current(); ours.Compare(pledge.Epoch()) != mesh.Newer || n.Err() != nil {
		return nil
	}
	err := n.enterEpoch(pledge)
	if errors.Is(err, errLogChanged) {
		n.recovery.pledge.CompareAndSwap(pledge, nil)
		return nil
	}
	if err == nil {
		n.log.Info("chronos: joined the recovered cluster", "epoch", pledge.Epoch())
	}
	return err
}

// adjustOwnVote takes one step toward the vote that this node's options call for after a recovery, unless the leader
// manages its vote. A recovery gives the only vote to the node with the most complete log, even if that node is a
// worker.
func (n *Node) adjustOwnVote() {
	c := n.cfg.Cluster
	suffrage, member := n.membership(n.id)
	epoch, _ := n.epoch.current()
	tookPart := member && n.recovery.pledge.Load().Epoch() == epoch
	isRunning := n.isOpen.Load() && !n.leaving.Load()
	if !tookPart || !isRunning || c.traits().Has(storage.Managed) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.askTimeout())
	defer cancel()
	var err error
	isVoter := suffrage == raft.Voter
	switch {
	case !isVoter && !c.Worker:
		err = n.catchUp(ctx)
		if err == nil {
			err = n.askToJoin(joinWithVote)
		}
	case isVoter && c.Worker && n.IsLeader():
		err = n.takeVoteOfWorker(n.id)
	case isVoter && c.Worker:
		_, leader := n.raft.LeaderWithID()
		_, _, err = n.controlClient.Ask(ctx, string(leader), askTakeVote, nil)
	}
	if err != nil {
		n.log.Debug("chronos: cannot change the members; retrying", "error", err)
	}
}

// takeVoteOfWorker takes the vote of a worker, on the leader, if the other voters can do without it. Otherwise it gives
// a vote to a member that can have one.
func (n *Node) takeVoteOfWorker(node string) error {
	return n.changeSeats(func() error {
		members := n.memberStates()
		demotion := votes.Change{Action: votes.Demote, Node: node}
		if votes.KeepsMajority(members, demotion) {
			return n.changeSeat(demotion)
		}
		for _, m := range members {
			promotion := votes.Change{Action: votes.Promote, Node: m.Node}
			if m.IsSpare() && votes.KeepsMajority(members, promotion) {
				return n.changeSeat(promotion)
			}
		}
		return nil
	})
}

// answerTakeVote takes the vote of the worker that asks, if this node leads.
func (srv *rpcServer) answerTakeVote(from string) (code byte, answer []byte) {
	if !srv.leads() {
		return replyTryAgain, nil
	}
	if err := srv.node.takeVoteOfWorker(from); err != nil {
		return replyTryAgain, nil
	}
	return replyDone, nil
}

package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Only the state machine knows the feature levels below Level9. So a node that finds such data raises the level before
// it commits anything else. The entries before that command keep their old meaning. A new directory takes the same
// way, because every log begins at the first level.

// ErrOldMember means that a running member could not go on at Level9.
var ErrOldMember = errors.New("a member runs a Chronos that is too old for a rolling upgrade")

// errTooFewAnswers means that the silent members could be a majority of an old release.
var errTooFewAnswers = errors.New("no majority of the voters has said which feature level it knows")

// lowestLevel returns the feature level below which data is old.
func (n *Node) lowestLevel() uint32 { return min(Level9, n.Knows()) }

// hasOldData reports whether the state, as far as this node has applied the log, awaits its raise.
func (n *Node) hasOldData() bool { return n.Level() < n.lowestLevel() }

// raiseOldData brings the state to Level9, and waits until this node has applied that. In a cluster each node does so;
// a repeat changes nothing.
func (n *Node) raiseOldData(ctx context.Context) error {
	if !n.hasOldData() {
		return nil
	}
	if err := n.checkRunningMembers(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, n.entryTimeout())
	defer cancel()
	return n.RaiseTo(ctx, max(n.foundedAtLevel, n.lowestLevel()), "this release runs at no lower one")
}

// checkRunningMembers returns nil if a majority of the voters knows Level9, and no member answers that it does not. It asks
// the members, because the state has the levels from before their restarts. A silent one is refused if it returns with
// its old release.
func (n *Node) checkRunningMembers() error {
	if n.cfg.Cluster == nil {
		return nil
	}
	check := func(ctx context.Context, node string) error {
		if node == n.id {
			return nil
		}
		switch level, answers := n.finder.LevelOf(ctx, node, n.mesh.DialAddr(node)); {
		case !answers:
			return errTooFewAnswers
		case level < n.lowestLevel():
			return fmt.Errorf("%w: node %q does not know feature level %d; stop all nodes, and start them with this release", ErrOldMember, node, Level9)
		}
		return nil
	}
	hasVote := n.HasVoteByMember()
	lead := 0 // of the voters that answer, over the silent ones
	for node, err := range n.askEach(slices.Collect(maps.Keys(hasVote)), n.askTimeout(), check) {
		switch {
		case !n.hasOldData(): // a node that joins has applied an earlier raise meanwhile
			return nil
		case errors.Is(err, ErrOldMember):
			return err
		case hasVote[node] && err == nil:
			lead++
		case hasVote[node]:
			lead--
		}
	}
	if lead <= 0 {
		return errTooFewAnswers
	}
	return nil
}

// raiseOldDataAsElected is raiseOldData for a node that has been elected, and does not lead yet. Beside an old member it
// cannot lead, so it lets another node do so.
func (n *Node) raiseOldDataAsElected() error {
	err := n.raiseOldData(n.lifetime)
	if errors.Is(err, ErrOldMember) && n.transferLeadership() != nil {
		_ = n.sleep(n.lifetime, n.cfg.Cluster.heartbeat()) // each try adds a barrier to the log
	}
	return err
}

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

// checkRunningMembers returns ErrOldMember if the raise would stop a member. It asks the members, because the state has
// the levels from before their restarts. One that is down is refused if it returns with its old release.
func (n *Node) checkRunningMembers() error {
	if n.cfg.Cluster == nil {
		return nil
	}
	members := n.HasVoteByMember()
	delete(members, n.id)
	check := func(ctx context.Context, node string) error {
		if level, answers := n.finder.LevelOf(ctx, node, n.mesh.DialAddr(node)); answers && level < n.lowestLevel() {
			return fmt.Errorf("%w: node %q does not know feature level %d; stop all nodes, and start them with this release", ErrOldMember, node, Level9)
		}
		return nil
	}
	for _, err := range n.askEach(slices.Collect(maps.Keys(members)), n.askTimeout(), check) {
		if !n.hasOldData() { // a node that joins has applied an earlier raise meanwhile
			break
		}
		if err != nil {
			return err
		}
	}
	return nil
}

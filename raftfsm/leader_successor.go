package raftfsm

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/internal/votes"
)

// TransferLeadershipTo makes another voter the leader. It fails if that voter has begun to stop, or its disk is full.
func (n *Node) TransferLeadershipTo(node string) error {
	if seat, _ := n.seatOf(node); seat.Traits.Has(storage.Stopping) {
		return fmt.Errorf("%q is stopping", node)
	}
	if n.diskOf(node).GetFull() {
		return fmt.Errorf("the disk of %q is full", node)
	}
	return n.transferTo(node)
}

// transferTo makes another voter the leader.
func (n *Node) transferTo(node string) error {
	seat, member := n.seatOf(node)
	if !member {
		return fmt.Errorf("%q is not a member", node)
	}
	return n.transferBy(func() raft.Future { return n.raft.LeadershipTransferToServer(raft.ServerID(node), seat.Address()) })
}

// successorAmong returns the voter that should lead after this node, "" if none is known to be alive and to stay. It
// prefers a voter whose disk is not full, and then one that is up to date. Then it takes the newest member,
// because a rollout stops it last.
func (n *Node) successorAmong(members []votes.Member) string {
	candidates := slices.DeleteFunc(slices.Clone(members), func(m votes.Member) bool { return m.Self || !m.Stays() || !m.Confirmed })
	if len(candidates) == 0 {
		return ""
	}
	slices.Reverse(candidates)
	return slices.MinFunc(candidates, func(a, b votes.Member) int {
		byDisk := falseFirst(n.diskOf(a.Node).GetFull(), n.diskOf(b.Node).GetFull())
		return cmp.Or(byDisk, falseFirst(!a.Fit, !b.Fit))
	}).Node
}

// jobSeparator separates the IDs in the question askCanPlan. Job IDs hold no control characters.
const jobSeparator = "\n"

// VoterThatCanPlan returns a voter that can read the schedules of more of these jobs than this node, "" if
// there is none. Of several, it returns the one that reads most. A machine may lack time-zone data.
func (n *Node) VoterThatCanPlan(ctx context.Context, jobs []string) (best string) {
	question := []byte(strings.Join(jobs, jobSeparator))
	most := n.countPlannable(question)
	hasVote := n.HasVoteByMember()
	for _, node := range slices.Sorted(maps.Keys(hasVote)) {
		if int(most) == len(jobs) {
			break
		}
		seat, _ := n.seatOf(node)
		if node == n.id || !hasVote[node] || seat.Traits.Has(storage.Stopping) {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, n.cfg.Cluster.absentAfter())
		reply, _, err := n.controlClient.Ask(asking, node, askCanPlan, question)
		cancel()
		if err == nil && reply.Code == replyDone && len(reply.Body) == 1 && reply.Body[0] > most {
			best = node
			most = reply.Body[0]
		}
	}
	return best
}

// CanPlanMax is how many jobs VoterThatCanPlan takes.
const CanPlanMax = 100

// countPlannable answers the question askCanPlan: how many of the jobs have a schedule that this node can read?
func (n *Node) countPlannable(question []byte) (count byte) {
	if n.cfg.CanPlan == nil || !n.isOpen.Load() {
		return 0
	}
	for _, job := range strings.SplitN(string(question), jobSeparator, CanPlanMax) {
		if n.cfg.CanPlan(n.st, job) {
			count++
		}
	}
	return count
}

package raftfsm

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// TransferLeadershipTo makes another voter the leader.
func (n *Node) TransferLeadershipTo(node string) error {
	seat, member := n.seatOf(node)
	if !member {
		return fmt.Errorf("%q is not a member", node)
	}
	return n.transferBy(func() raft.Future { return n.raft.LeadershipTransferToServer(raft.ServerID(node), seat.Address()) })
}

// jobSeparator separates the IDs in the question askCanPlan. Job IDs hold no control characters.
const jobSeparator = "\n"

// VoterThatCanPlan returns a voter that can read the schedules of more of these jobs than this node, "" if
// there is none. Of several, it returns the one that reads most. A machine may lack time-zone data.
func (n *Node) VoterThatCanPlan(ctx context.Context, jobs []string) (best string) {
	question := []byte(strings.Join(jobs, jobSeparator))
	most, hasVote := n.countPlannable(question), n.HasVoteByMember()
	for _, node := range slices.Sorted(maps.Keys(hasVote)) {
		if node == n.id || !hasVote[node] || int(most) == len(jobs) {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, n.cfg.Cluster.absentAfter())
		reply, _, err := n.controlClient.ask(asking, node, askCanPlan, question)
		cancel()
		if err == nil && reply.code == replyDone && len(reply.body) == 1 && reply.body[0] > most {
			best, most = node, reply.body[0]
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

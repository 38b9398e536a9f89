package raftfsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// RecoveryPlan says how a cluster that has lost its majority goes on.
type RecoveryPlan struct {
	// Epoch is the epoch that the recovery begins. Pass it to Recover to confirm the plan. It depends on the
	// cluster, on the nodes of the plan and on the end of Leader's log.
	Epoch     string   `json:"epoch"`
	Leader    string   `json:"leader"` // the survivor with the most complete log
	Survivors []string `json:"survivors"`
	// Lost has the nodes that are given up, each with the reason.
	Lost map[string]string `json:"lost"`
	// NewestWrite is the time of the newest command that Leader has applied.
	NewestWrite time.Time `json:"newest_write"`
}

// PlanOfPeersFile returns the epoch and the survivors of a recovery that this start has made from a peers file.
func (n *Node) PlanOfPeersFile() (plan RecoveryPlan, found bool) {
	return RecoveryPlan{Epoch: string(n.dir.Epoch), Survivors: n.dir.Survivors}, len(n.dir.Survivors) > 0
}

// lostBecause has the reason for which a node in each condition is given up.
var lostBecause = map[condition]string{
	isSilent:     "it does not answer",
	isEmpty:      "its directory is empty; it joins anew",
	isLeftBehind: "an earlier recovery has given it up",
	isSound:      "it was removed from the cluster",
}

// mostComplete returns the survivor that leads a recovery. All nodes choose the same.
func mostComplete(nodes []survivor) survivor {
	return slices.MinFunc(nodes, func(a, b survivor) int {
		return cmp.Or(
			falseFirst(a.Condition != isSound, b.Condition != isSound), // sound nodes first
			b.Last.Compare(a.Last), // then the most complete log
			falseFirst(a.Worker, b.Worker),
			cmp.Compare(a.Node, b.Node),
		)
	})
}

// planRecovery decides which nodes survive, and returns the plan with the members of the new epoch. members is the
// list in the log of leader, and nodes has an answer for each member.
func planRecovery(members raft.Configuration, leader string, nodes []survivor) (RecoveryPlan, raft.Configuration, error) {
	hasVote := map[string]bool{}
	answering := map[string]bool{}
	for _, s := range members.Servers {
		hasVote[string(s.ID)] = s.Suffrage == raft.Voter
	}
	for _, s := range nodes {
		answering[s.Node] = s.canVote()
	}
	if hasMajority(hasVote, answering, "") {
		return RecoveryPlan{}, members, refusef("a majority of the voters answers, so the cluster needs no recovery; " +
			"to give up a node, run \"chronos members remove\". If no leader is elected, see the logs of the voters")
	}
	plan := RecoveryPlan{Leader: leader, Lost: map[string]string{}}
	for _, s := range slices.SortedFunc(slices.Values(nodes), func(a, b survivor) int { return cmp.Compare(a.Node, b.Node) }) {
		if err := s.obstacle(); err != nil {
			return RecoveryPlan{}, members, err
		}
		_, isMember := hasVote[s.Node]
		mayRejoin := s.MayRejoin && !storage.BarredOf(members).Has(s.Node)
		switch {
		case s.Condition == isSound && (isMember || mayRejoin || s.Node == leader):
			plan.Survivors = append(plan.Survivors, s.Node)
		case s.Condition == isSound || isMember:
			plan.Lost[s.Node] = lostBecause[s.Condition]
		}
	}
	last := nodes[slices.IndexFunc(nodes, func(s survivor) bool { return s.Node == leader })].Last
	next := storage.RecoveredMembers(members, leader, last, plan.Survivors, slices.Sorted(maps.Keys(plan.Lost)))
	plan.Epoch = string(storage.EpochOf(next))
	return plan, next, nil
}

// obstacle returns why the condition of a node prevents a recovery, nil if it does not.
func (s survivor) obstacle() error {
	switch {
	case s.Leader != "":
		return refusef("node %q has a leader, %q, so the cluster needs no recovery; if other nodes cannot reach that one, repair the network",
			s.Node, s.Leader)
	case s.Condition == isAhead:
		return fmt.Errorf("%w; send requests to node %q", errRecoveredAlready, s.Node)
	case lostBecause[s.Condition] == "":
		return refusef("node %q is starting, and may have state; try again in a moment, or stop it", s.Node)
	}
	return nil
}

// errRecoveredAlready means that another node is in a later epoch. The requested recovery itself may have begun that
// epoch.
var errRecoveredAlready = refusef("the cluster was recovered already")

// hasMajority reports whether more than half of the voters answer. It leaves out the member without, which may be
// "".
func hasMajority(hasVote, answering map[string]bool, without string) bool {
	surplus := 0
	for node, voter := range hasVote {
		switch {
		case !voter || node == without:
		case answering[node]:
			surplus++
		default:
			surplus--
		}
	}
	return surplus > 0
}

// silentVoters lists the voters that do not answer, by name.
func silentVoters(hasVote, answering map[string]bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(hasVote)), func(node string) bool { return !hasVote[node] || answering[node] })
}

// quoted lists names for a message.
func quoted(names []string) string {
	var out []string
	for _, name := range names {
		out = append(out, strconv.Quote(name))
	}
	return strings.Join(out, ", ")
}

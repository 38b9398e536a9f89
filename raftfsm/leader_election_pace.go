package raftfsm

import (
	"time"

	"github.com/chronos-go/chronos/internal/lasting"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// A vote takes three writes to the disk of the voter, each with two syncs. If they take longer than the election
// timeout, each candidate gives up before its votes arrive, and no leader is ever elected. So the timeout is
// never less than the disk needs, and doubles while elections fail, whatever the cause.
const (
	writesPerElection = 6 // those of the candidate and of a voter
	electionsForFree  = 3 // votes split now and then
	electionMax       = 10 * time.Second
)

// electionTimeout returns how long a candidate waits for votes. failed counts the elections since there was a
// leader, and write is how long the disk takes for one.
func electionTimeout(heartbeat, write time.Duration, failed uint64) time.Duration {
	const doublingsMax = 7
	doublings := min(max(failed, electionsForFree)-electionsForFree, doublingsMax)
	needed := (writesPerElection * write).Truncate(heartbeat) // in steps, so that it seldom changes
	return max(heartbeat, min(max(heartbeat<<doublings, needed), electionMax))
}

// paceElections adjusts Raft's election timeout until the node closes, and logs why elections fail.
func (n *Node) paceElections() {
	heartbeat := n.cfg.Cluster.heartbeat()
	tick := time.NewTicker(2 * heartbeat)
	defer tick.Stop()
	var failing lasting.Condition
	for ledInTerm := n.raft.CurrentTerm(); ; {
		select {
		case <-tick.C:
		case <-n.closing:
			return
		}
		term := n.raft.CurrentTerm()
		hasLeader := n.hasLeader()
		bystander := !n.HasVoteByMember()[n.id] // such as a joining node, which leaps to the term of its cluster
		if hasLeader || bystander || !storage.SameEpoch(term, ledInTerm) {
			ledInTerm = term
		}
		failed := term - ledInTerm
		write := n.logs.SettingWriteTime()
		config := n.raft.ReloadableConfig()
		if timeout := electionTimeout(heartbeat, write, failed); timeout != config.ElectionTimeout {
			config.ElectionTimeout = timeout
			_ = n.raft.ReloadConfig(config) // fails only if the timeout is below the heartbeat
		}
		switch {
		case hasLeader || bystander:
			failing.Forget()
		case failed > 0 && writesPerElection*write > 2*heartbeat:
			failing.Warn(n.log, "chronos: the disk is too slow for an election; waiting longer for votes", "path", n.cfg.Dir, "duration", write)
		case failed > 2*electionsForFree:
			failing.Warn(n.log, "chronos: elections fail, because the network or the disk of another voter is slow; waiting longer for votes", "count", failed)
		}
	}
}

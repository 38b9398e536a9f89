package raftfsm

import (
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// A vote takes three writes to the disk of the voter, each with two syncs. If they take longer than the election
// timeout, each candidate gives up before its votes arrive, and no leader is ever elected. So the timeout is
// never less than the disk needs, and doubles while elections fail, whatever the cause.
const (
	writesPerElection      = 6 // those of the candidate and of a voter
	electionsBeforeBackoff = 3 // a few split votes are normal
	electionMax            = 10 * time.Second
)

// electionTimeout returns how long a candidate waits for votes. failed counts the elections since there was a
// leader, and write is how long the disk takes for one write.
func electionTimeout(heartbeat, write time.Duration, failed uint64) time.Duration {
	const doublingsMax = 7
	doublings := min(max(failed, electionsBeforeBackoff)-electionsBeforeBackoff, doublingsMax)
	needed := (writesPerElection * write).Truncate(heartbeat) // in steps, so that it seldom changes
	return max(heartbeat, min(max(heartbeat<<doublings, needed), electionMax))
}

// electionTimeout returns how long this node waits for votes now.
func (n *Node) electionTimeout(failed uint64) time.Duration {
	return n.lag.Stretch(electionTimeout(n.cfg.Cluster.heartbeat(), n.logs.SettingWriteTime(), failed))
}

// electionActivity changes when a node becomes a candidate, or votes for another.
type electionActivity struct {
	term    uint64
	contact time.Time
}

func (n *Node) electionActivity() electionActivity {
	return electionActivity{n.raft.CurrentTerm(), n.raft.LastContact()}
}

// failedElections returns about how many elections there were since the last leader. A second try takes two terms.
func (w *leaderWatch) failedElections() uint64 {
	term := w.node.raft.CurrentTerm()
	if !storage.SameEpoch(term, w.termWithLeader) {
		w.termWithLeader = term
	}
	return (term - w.termWithLeader + 1) / 2
}

// postponeCampaign resets the election timer, so that the present election can finish.
func (w *leaderWatch) postponeCampaign() {
	timeout := w.node.electionTimeout(w.failedElections())
	w.lastActivity = w.node.electionActivity()
	w.campaignAt = time.Now().Add(timeout + rand.N(timeout))
}

// seekLeader starts an election if that is due, and returns the time until the next check.
func (w *leaderWatch) seekLeader() time.Duration {
	n := w.node
	switch {
	case !n.HasVoteByMember()[n.id]: // such as a joining node, which jumps to the term of its cluster
		w.termWithLeader = n.raft.CurrentTerm()
		w.postponeCampaign()
	case w.lastActivity != n.electionActivity():
		w.postponeCampaign()
	case !time.Now().Before(w.campaignAt):
		w.postponeCampaign()
		if err := w.campaign(); err != nil {
			n.log.Debug("chronos: cannot start an election; retrying", "error", err)
		}
		return 0
	}
	w.logFailures()
	return min(time.Until(w.campaignAt), n.cfg.Cluster.heartbeat())
}

// logFailures logs why elections fail.
func (w *leaderWatch) logFailures() {
	n := w.node
	switch failed, write := w.failedElections(), n.logs.SettingWriteTime(); {
	case failed > 0 && writesPerElection*write > 2*n.cfg.Cluster.heartbeat():
		w.failing.Warn(n.log, "chronos: the disk is too slow for an election; waiting longer for votes", "path", n.cfg.Dir, "duration", write,
			"advice", "use faster disks, or raise Cluster.Heartbeat")
	case failed > 2*electionsBeforeBackoff:
		w.failing.Warn(n.log, "chronos: elections fail, because the network or the disk of another voter is slow; waiting longer for votes", "count", failed,
			"advice", "use faster disks, or raise Cluster.Heartbeat")
	}
}

// campaign starts an election if a majority would vote for this node. An election that cannot be won would only
// depose a leader that the others still hear.
func (w *leaderWatch) campaign() error {
	n := w.node
	term := w.lastActivity.term
	wouldWin, err := n.preVote(term, w.campaignAt)
	if err != nil || !wouldWin || w.lastActivity != n.electionActivity() || n.hasLeader() {
		return err
	}
	defer w.postponeCampaign()
	if err := n.peers.ForgetLeader(term); err != nil { // returns after any vote that Raft is casting
		return err
	}
	if n.raft.CurrentTerm() == term && n.raft.State() == raft.Candidate {
		term++
		if err := n.peers.ForgetLeader(term); err != nil {
			return err
		}
	}
	if n.raft.CurrentTerm() != term || n.hasLeader() {
		return nil
	}
	n.log.Info("chronos: raft: no leader answers; starting an election")
	return n.peers.StartElection()
}

// preVote runs Raft's pre-vote. It reports whether a majority answers, before the deadline until, that it would vote
// for this node in the term after term.
func (n *Node) preVote(term uint64, until time.Time) (wouldWin bool, err error) {
	last, err := n.dir.LastEntry()
	if err != nil {
		return false, err
	}
	req := &raft.RequestPreVoteRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.id), Addr: []byte(n.id)},
		Term:      term + 1, LastLogIndex: last.Index, LastLogTerm: last.Term,
	}
	others, needed := n.otherVoters()
	answers := make(chan raft.RequestPreVoteResponse, len(others))
	for _, id := range others {
		n.tasks.Go(func() { n.askForPreVote(id, req, answers) })
	}
	timeUp := time.After(time.Until(until))
	for needed > 0 && !n.hasLeader() {
		select {
		case answer := <-answers:
			if answer.Term > req.Term {
				return false, n.peers.ForgetLeader(answer.Term)
			}
			if answer.Granted {
				needed--
			}
		case <-n.roleChanged:
		case <-timeUp:
			return false, nil
		case <-n.closing:
			return false, ErrClosed
		}
	}
	return needed == 0, nil
}

// askForPreVote sends a voter's reply to answers, if there is one. One slow reply may only mean that the voter was down, so
// it asks again. A second slow reply means that the voter is short of CPU, and that delay lengthens the election timeout.
func (n *Node) askForPreVote(id raft.ServerID, req *raft.RequestPreVoteRequest, answers chan<- raft.RequestPreVoteResponse) {
	var answer raft.RequestPreVoteResponse
	ask := func() (took time.Duration, err error) {
		began := time.Now()
		err = n.peers.RequestPreVote(id, raft.ServerAddress(id), req, &answer)
		return time.Since(began), err
	}
	took, err := ask()
	if err != nil {
		return
	}
	answers <- answer
	if took < n.cfg.Cluster.heartbeat() {
		return
	}
	if took, err = ask(); err == nil && took >= n.cfg.Cluster.heartbeat() {
		n.lag.Note(took / 2)
	}
}

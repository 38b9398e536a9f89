package raftfsm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// A situation has the outlooks of a node and its peers. It shows why the node has no leader, or cannot reach it.
type situation struct {
	self, addr string
	hasLog     bool // it has read its files
	own        outlook
	peers      []peerOutlook
}

// askForSituation asks all other nodes for their outlooks. It asks them to call back only if this node has read its
// files, because it does not tell them its address before.
func (n *Node) askForSituation() situation {
	s := n.ownSituation()
	s.peers = n.askOutlooks(n.otherNodes(), s.hasLog && s.addr != "")
	return s
}

// ownSituation returns the situation without any peers.
func (n *Node) ownSituation() situation {
	return situation{self: n.cfg.ID, addr: n.Addr(n.cfg.ID), hasLog: n.server.isOpen(), own: n.ownOutlook()}
}

// Reach describes, for an error text, which other nodes this one can reach now, why it cannot reach the rest,
// and what to do.
func (n *Node) Reach() string {
	if n.cfg.Cluster == nil {
		return "this node has no others"
	}
	return n.explain(n.askForSituation())
}

// explain describes a situation for an error text: which nodes were reached, what discovery has found, and what to
// do.
func (n *Node) explain(s situation) string {
	parts := s.describe()
	if n.cfg.Cluster.discovers() {
		parts = append(parts, n.finder.Describe())
	}
	if advice := s.advice(); advice != "" {
		parts = append(parts, advice)
	}
	return strings.Join(parts, "; ")
}

// slowStart logs once why a start takes long, because its error comes only after StartTimeout.
type slowStart struct{ logged bool }

// check logs if a node has waited for longer than a restart or an election explains.
func (s *slowStart) check(n *Node, waited time.Duration) {
	if !s.logged && waited > n.cfg.Cluster.deadAfter() {
		s.logged = true
		n.log.Warn("chronos: this node cannot take part in the cluster yet; waiting", "reason", n.Reach(),
			"advice", "if this lasts, check that the other nodes run and can reach each other's cluster ports")
	}
}

// describe says which peers were reached, and which were not.
func (s situation) describe() []string {
	var reached, unreached []string
	for _, p := range s.peers {
		if p.err == nil {
			reached = append(reached, p.node)
		} else {
			unreached = append(unreached, fmt.Sprintf("%q at %s (%v)", p.node, p.addr, p.err))
		}
	}
	parts := []string{"reached " + cmp.Or(quoted(reached), "no other node")}
	if len(unreached) > 0 {
		parts = append(parts, "could not reach "+strings.Join(unreached, ", "))
	}
	return parts
}

// advice names the cause that the outlooks show, and what to do about it. It is "" if they show none.
func (s situation) advice() string {
	if s.nameIsInUse() {
		return fmt.Sprintf("the node name %q is in use by a live member; give this process its own Options.Node, "+
			"or stop the other first if this one replaces it", s.self)
	}
	if w := s.blockedPort(); w != nil {
		return w.Problem + ": " + w.Advice
	}
	var misdirected []string
	for _, p := range s.peers {
		if errors.As(p.err, new(*mesh.SecretError)) { // that node is alive, so a recovery would do harm
			return fmt.Sprintf("the node at %s has other secrets: %s", p.addr, mesh.SecretAdvice)
		}
		if errors.Is(p.err, mesh.ErrCluster) || errors.Is(p.err, mesh.ErrIdentity) || errors.Is(p.err, mesh.ErrNode) {
			misdirected = append(misdirected, p.node)
		}
	}
	if misdirected != nil { // the options are wrong, or another node has got the address of a lost node
		return fmt.Sprintf("other nodes answer in place of %s: correct Cluster.ID or the addresses; if those are right, %s", quoted(misdirected), s.adviceForMissing())
	}
	return s.adviceForMissing()
}

// adviceForMissing says what to do about peers that do not answer, "" if all do.
func (s situation) adviceForMissing() string {
	if missing := s.lostVoters(); missing != nil {
		text := fmt.Sprintf("the cluster has no majority without %s: start them with their directories, and check that their ports are open; if they are gone for good, ", quoted(missing))
		if i := slices.IndexFunc(s.peers, func(p peerOutlook) bool { return p.Running }); i >= 0 {
			return text + fmt.Sprintf(`keep node %q running, and run "chronos recover" against its API`, s.peers[i].node)
		}
		return text + "recover it with peers.json (https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#if-no-survivor-is-running)"
	}
	switch {
	case slices.ContainsFunc(s.peers, func(p peerOutlook) bool { return p.err != nil }):
		return "start the nodes that were not reached, and check that their ports are open"
	case slices.ContainsFunc(s.peers, func(p peerOutlook) bool { return !p.answered }):
		return `run "chronos status" against a member; if it has no leader, see https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#recover-from-a-lost-quorum`
	}
	return ""
}

// leader returns the leader that this node or a peer knows, "" if none does.
func (s situation) leader() string {
	leader := s.own.Leader
	for _, p := range s.peers {
		leader = cmp.Or(leader, p.Leader)
	}
	return leader
}

// nameIsInUse reports whether this node has no log, and another process is a member under its name.
func (s situation) nameIsInUse() bool {
	return !s.hasLog && slices.ContainsFunc(s.peers, func(p peerOutlook) bool { return p.Leader == s.self || p.HasLease })
}

// peer returns the answer of a node, and whether the node was reached.
func (s situation) peer(node string) (p peerOutlook, reached bool) {
	i := slices.IndexFunc(s.peers, func(p peerOutlook) bool { return p.node == node })
	if i < 0 {
		return peerOutlook{addr: "an unknown address"}, false
	}
	return s.peers[i], s.peers[i].err == nil
}

// cannotCallBack lists the peers that this node reaches, and that do not reach it.
func (s situation) cannotCallBack() (nodes []string) {
	for _, p := range s.peers {
		if p.CallBackErr != "" {
			nodes = append(nodes, p.node)
		}
	}
	return nodes
}

// blockedPort returns a warning if this node or the leader is alive but accepts no connections, and nil otherwise.
func (s situation) blockedPort() *Warning {
	if callers := s.cannotCallBack(); callers != nil {
		first, _ := s.peer(callers[0])
		return &Warning{
			Kind: Unreachable, Nodes: []string{s.self},
			Problem: fmt.Sprintf("node %q reaches %s, but they cannot connect to it at %s (%s)", s.self, quoted(callers), s.addr, first.CallBackErr),
			Advice:  fmt.Sprintf("open the cluster port of node %q to the other nodes; if that is not its address, set Cluster.Advertise", s.self),
		}
	}
	leader := s.leader()
	if p, reached := s.peer(leader); leader != "" && leader != s.self && !reached {
		return &Warning{
			Kind: Unreachable, Nodes: []string{leader},
			Problem: fmt.Sprintf("the leader %q is alive, but node %q cannot connect to it at %s", leader, s.self, p.addr),
			Advice:  fmt.Sprintf("open the cluster port of node %q to the other nodes", leader),
		}
	}
	return nil
}

// lostVoters lists the voters that are missing, if nobody leads and the rest are no majority. A process with the
// name of a voter and an empty directory does not replace it.
func (s situation) lostVoters() (missing []string) {
	voters := s.own.Voters
	for _, p := range s.peers {
		if len(voters) == 0 {
			voters = p.Voters
		}
	}
	for _, voter := range voters {
		p, present := s.peer(voter)
		if voter == s.self {
			present = len(s.own.Voters) > 0
		}
		hasEmptyDirectory := p.answered && len(p.Voters) == 0
		if !present || hasEmptyDirectory {
			missing = append(missing, voter)
		}
	}
	if s.leader() != "" || len(voters)-len(missing) > len(voters)/2 {
		return nil
	}
	return missing
}

package raftfsm

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/link"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// One node alone cannot tell a lost majority from a blocked port, its own or the leader's. So it asks the others for
// their outlook: the leader and the voters that they know, and whether they can connect to it. It asks on a new
// connection, because a firewall often lets old ones pass.

// outlookQuestion asks a node for its outlook.
type outlookQuestion struct {
	CallBack   bool             `json:"call_back"`  // try to connect to the node that asks
	Foreigners []mesh.Foreigner `json:"foreigners"` // nodes of other clusters that the asking node has seen
}

// outlook is what a node sees of its cluster.
type outlook struct {
	Running      bool             `json:"running"` // its start has ended, so its program can serve the API
	Leader       string           `json:"leader"`
	Voters       []string         `json:"voters"` // none if it has no state
	VotersWanted int              `json:"voters_meant"`
	Foreigners   []mesh.Foreigner `json:"foreigners"`    // nodes of other clusters, which it has seen or others have reported
	HasLease     bool             `json:"has_lease"`     // a process with the name of the node that asks renews a lease at this leader
	CallBackErr  string           `json:"call_back_err"` // why it could not connect to the node that asks
}

// peerOutlook is the outlook of another node, or the reason why there is none.
type peerOutlook struct {
	node, addr string
	err        error // why it was not reached
	answered   bool
	outlook
}

// ownOutlook returns the outlook of this node, which may still be opening.
func (n *Node) ownOutlook() outlook {
	o := outlook{Running: n.isOpen.Load()}
	if !n.server.isOpen() {
		return o
	}
	_, leader := n.raft.LeaderWithID()
	o.Leader = string(leader)
	o.VotersWanted = n.votersWanted()
	o.Foreigners = n.members.warnings.foreignNodes(n.mesh.Foreigners())
	hasVote := n.HasVoteByMember()
	o.Voters = slices.DeleteFunc(slices.Sorted(maps.Keys(hasVote)), func(node string) bool { return !hasVote[node] })
	return o
}

// serveOutlook answers the one question on a connection.
func (n *Node) serveOutlook(from string, conn net.Conn) {
	defer conn.Close()
	limit := n.cfg.Cluster.askTimeout()
	_ = conn.SetDeadline(time.Now().Add(2 * limit))
	var q outlookQuestion
	if readJSON(conn, &q) != nil {
		return
	}
	o := n.ownOutlook()
	if n.server.leads() && n.isMember(from) {
		n.members.warnings.noteReport(from, q.Foreigners)
		o.HasLease = n.leaseLasts(from, n.renewals.lastRenewalOfNode(from))
	}
	if q.CallBack {
		ctx, cancel := context.WithTimeout(context.Background(), limit*2/3) // the answer must arrive within limit
		defer cancel()
		if err := n.tryConnect(ctx, from); err != nil {
			o.CallBackErr = err.Error()
		}
	}
	_ = json.NewEncoder(conn).Encode(o) // the other node asks again
}

func readJSON[T outlookQuestion | outlook](r io.Reader, into *T) error {
	return json.NewDecoder(io.LimitReader(r, link.FrameMax)).Decode(into)
}

// askOutlooks asks nodes for their outlooks, all at the same time. With callBack, each tries to connect to this
// node.
func (n *Node) askOutlooks(nodes []string, callBack bool) []peerOutlook {
	ctx, cancel := context.WithTimeout(context.Background(), n.cfg.Cluster.askTimeout())
	defer cancel()
	go func() { // so that Close does not wait for the connections
		select {
		case <-n.closing:
			cancel()
		case <-ctx.Done():
		}
	}()
	q := outlookQuestion{CallBack: callBack, Foreigners: n.mesh.Foreigners()}
	peers := make([]peerOutlook, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		asking.Go(func() { peers[i] = n.askOutlook(ctx, node, q) })
	}
	asking.Wait()
	return peers
}

func (n *Node) askOutlook(ctx context.Context, node string, q outlookQuestion) peerOutlook {
	p := peerOutlook{node: node, addr: cmp.Or(n.Addr(node), "an unknown address")}
	conn, err := n.mesh.Dial(ctx, mesh.Outlook, node)
	if err != nil {
		if !errors.Is(err, mesh.ErrEpoch) { // a node that refuses was reached
			p.err = err
		}
		return p
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	if err := json.NewEncoder(conn).Encode(q); err != nil {
		return p
	}
	var o outlook
	if err := readJSON(conn, &o); err != nil {
		return p
	}
	p.answered = true
	p.outlook = o
	return p
}

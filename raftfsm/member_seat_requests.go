package raftfsm

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/link"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// The roles: what a node asks for.
const (
	joinWithoutVote byte = 0
	joinWithVote    byte = 1
	onlyTraits      byte = 2 // of a node that is a member already
)

// seatRequest is what a node wants its leader to write into the list of members.
type seatRequest struct {
	Role   byte           `json:"role"`
	Traits storage.Traits `json:"traits"`
	Zone   string         `json:"zone"`
	// HasState reports whether the node has a log from an earlier membership.
	HasState bool `json:"has_state"`
	// Since becomes Seat.Since if the node is no member yet. If it is mesh.Joining, the leader chooses the number.
	Since uint64 `json:"since"`
}

// errNotGranted means that a node cannot grant a seat now.
var errNotGranted = fmt.Errorf("%w: no leader took it in", ErrNoLeader)

// seatRequest returns this node's request for a role.
func (n *Node) seatRequest(role byte) seatRequest {
	r := seatRequest{Role: role, Traits: n.cfg.Cluster.traits(), Zone: n.cfg.Cluster.Zone, HasState: !n.joining}
	r.Since, _ = n.memberSince(n.id)
	if n.isStopping() {
		r.Traits += storage.Stopping
	}
	return r
}

// isMetBy reports whether a seat says what the node asks for.
func (r seatRequest) isMetBy(seat storage.Seat) bool {
	return seat.Traits == r.Traits && seat.Zone == r.Zone
}

// decodeSeatRequest reads the body of the question askSeat.
func decodeSeatRequest(body []byte) (r seatRequest, err error) {
	if json.Unmarshal(body, &r) != nil || !r.Traits.Valid() || len(r.Zone) > storage.ZoneMax {
		return r, link.ErrFrame
	}
	return r, nil
}

// askToJoin asks the cluster to add this node (joinWithoutVote), or to give it a vote (joinWithVote).
func (n *Node) askToJoin(role byte) error {
	if n.IsLeader() {
		return n.admit(n.id, n.seatRequest(role))
	}
	return n.askAllForSeat(n.seatRequest(role))
}

// askAllForSeat sends a request to all peers, because this node may not know which one leads. It returns ErrRemoved
// if the leader refuses it for good.
func (n *Node) askAllForSeat(r seatRequest) error {
	askOne := func(ctx context.Context, node string) error { return n.askForSeat(ctx, node, r) }
	for _, err := range n.askEach(n.otherNodes(), n.askTimeout(), askOne) {
		switch {
		case err == nil:
			return nil
		case errors.Is(err, ErrRemoved):
			n.seats.barred.Store(true)
			return err
		}
	}
	return errNotGranted
}

// askForSeat sends a request to a node, and returns nil if that node leads and has granted it.
func (n *Node) askForSeat(ctx context.Context, node string, r seatRequest) error {
	body, _ := json.Marshal(r) // never fails
	reply, _, err := n.controlClient.Ask(ctx, node, askSeat, body)
	switch {
	case stageIn(reply) == stageNotMember:
		return ErrRemoved
	case err == nil && reply.Code == replyTryAgain:
		return errNotGranted
	}
	return cmp.Or(err, unlessDone(reply))
}

// unlessDone returns ErrNoLeader unless a leader has done what it was asked for.
func unlessDone(f link.Frame) error {
	if f.Code != replyDone {
		return ErrNoLeader
	}
	return nil
}

// announcement is this node's last granted request to store its traits and zone in Raft's configuration.
type announcement struct {
	request seatRequest
	term    uint64
	at      time.Time
}

// announceSeat asks the leader once to write this node's traits and zone into its seat, if the seat differs. It
// reports whether it must be called again soon. The new seat takes a while to arrive here, so announceSeat repeats a
// granted request only after a lease.
func (n *Node) announceSeat() (pending bool) {
	c := n.cfg.Cluster
	last := &n.seats.announced
	r := n.seatRequest(onlyTraits)
	term := n.raft.CurrentTerm()
	seat, member := n.seatOf(n.id)
	if last.request == r && last.term == term && time.Since(last.at) < c.lease() {
		return false
	}
	// The seat may only look right, because this node has yet to receive the effect of its last request.
	askedForOther := !last.at.IsZero() && last.request != r
	if !member || (r.isMetBy(seat) && !askedForOther) {
		return false
	}
	err := ErrNoLeader
	_, leader := n.raft.LeaderWithID()
	if n.IsLeader() {
		err = n.admit(n.id, r)
	} else if leader != "" && string(leader) != n.id {
		ctx, cancel := context.WithTimeout(context.Background(), n.askTimeout())
		defer cancel()
		asking, end := n.untilLeaderChanges(ctx, leader)
		defer end()
		err = n.askForSeat(asking, string(leader), r)
	}
	if err == nil {
		*last = announcement{r, term, time.Now()}
	}
	return err != nil
}

// answerSeatRequest answers the question askSeat.
func (srv *rpcServer) answerSeatRequest(from string, f link.Frame) (code byte, answer []byte) {
	n := srv.node
	if !srv.leads() || n.hasOldData() { // a node that is too old for the raise must not become a member before it
		return replyTryAgain, nil
	}
	r, err := decodeSeatRequest(f.Body)
	if err == nil {
		err = n.admit(from, r)
	}
	switch {
	case errors.Is(err, ErrRemoved):
		return replyStage, []byte{byte(stageNotMember)}
	case err != nil:
		return replyTryAgain, []byte(err.Error())
	}
	return replyDone, nil
}

// admit grants a request on the leader. It adds a node without a vote, so that commits do not wait while it
// catches up. A member that has caught up may ask for a vote.
func (n *Node) admit(node string, r seatRequest) error {
	if r.Role == joinWithoutVote && !r.HasState {
		n.snapshotForNewMember(node)
	}
	return n.changeSeats(func() error {
		seat, member := n.seatOf(node)
		if !member && r.Role != joinWithoutVote {
			return fmt.Errorf("%q is not a member", node)
		}
		if member && r.Role != joinWithVote && r.isMetBy(seat) {
			return nil
		}
		if !member {
			if err := n.checkReturn(node, r.HasState); err != nil {
				return err
			}
			seat.Since = r.Since
			if r.Since == mesh.Joining {
				seat.Since = n.raft.CommitIndex()
			}
			if !r.HasState {
				signal(n.newMembers)
			}
		}
		suffrage := raft.Nonvoter
		if r.Role == joinWithVote {
			suffrage = raft.Voter
		}
		n.renewals.noteRequest(node) // its silence counts from now
		if r.Traits.Has(storage.Stopping) {
			n.seats.noteDeparture()
			defer n.seats.wakeUp()
		}
		seat.Node = node
		seat.Traits = r.Traits
		seat.Zone = r.Zone
		seat.Identity = n.seatIdentity()
		seat.Epoch, _ = n.epoch.current()
		return n.writeSeat(seat, suffrage)
	})
}

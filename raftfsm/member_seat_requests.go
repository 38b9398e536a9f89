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

// errOlderRelease means that a node does not know a question.
var errOlderRelease = errors.New("the node runs an older release")

// errNotGranted means that a node knows the question for a seat, but cannot grant it now.
var errNotGranted = fmt.Errorf("%w: no leader took it in", ErrNoLeader)

// seatRequest returns this node's request for a role.
func (n *Node) seatRequest(role byte) seatRequest {
	r := seatRequest{Role: role, Traits: n.cfg.Cluster.traits(), Zone: n.cfg.Cluster.Zone, HasState: !n.joining}
	r.Since, _ = n.memberSince(n.id)
	// The release that knows only the first feature level dials a member's address, so it cannot reach a member with
	// traits in its address. If the options give this node traits anyway, that release is not in the cluster.
	if n.isStopping() && (n.Level() > LevelFirst || r.Traits != "") {
		r.Traits += storage.Stopping
	}
	return r
}

// isMetBy reports whether a seat says what the node asks for.
func (r seatRequest) isMetBy(seat storage.Seat) bool {
	return seat.Traits == r.Traits && seat.Zone == r.Zone
}

// decodeSeatRequest reads the question askSeat or askJoin.
func decodeSeatRequest(f link.Frame) (r seatRequest, err error) {
	if f.Code == askSeat {
		err = json.Unmarshal(f.Body, &r)
	} else if len(f.Body) > 0 {
		r.Role = f.Body[0]
		r.Traits = storage.Traits(f.Body[1:])
	}
	if err != nil || !r.Traits.Valid() || len(r.Zone) > storage.ZoneMax {
		return r, link.ErrFrame
	}
	return r, nil
}

// askToJoin asks the cluster to add this node (joinWithoutVote), or to give it a vote (joinWithVote).
func (n *Node) askToJoin(role byte) error {
	if n.IsLeader() {
		return n.admit(n.id, n.seatRequest(role))
	}
	return n.askAllForSeat(n.seatRequest(role), n.askInAnyRelease)
}

// askAllForSeat sends a request to all peers, because this node may not know which one leads. It returns ErrRemoved
// if the leader refuses it for good, and errOlderRelease if no node that answers knows the question.
func (n *Node) askAllForSeat(r seatRequest, ask func(context.Context, string, seatRequest) error) error {
	var older, newer bool
	askOne := func(ctx context.Context, node string) error { return ask(ctx, node, r) }
	for _, err := range n.askEach(n.otherNodes(), n.askTimeout(), askOne) {
		switch {
		case err == nil:
			return nil
		case errors.Is(err, ErrRemoved):
			n.seats.barred.Store(true)
			return err
		case errors.Is(err, errOlderRelease):
			older = true
		case errors.Is(err, errNotGranted):
			newer = true
		}
	}
	if older && !newer {
		return fmt.Errorf("%w: %w", ErrNoLeader, errOlderRelease)
	}
	return errNotGranted
}

// askForSeat sends a request to a node, and returns nil if that node leads and has granted it.
func (n *Node) askForSeat(ctx context.Context, node string, r seatRequest) error {
	body, _ := json.Marshal(r) // never fails
	reply, _, err := n.controlClient.Ask(ctx, node, askSeat, body)
	switch {
	case reply.Code == replyRefused:
		return errOlderRelease
	case stageIn(reply) == stageNotMember:
		return ErrRemoved
	case err == nil && reply.Code == replyTryAgain:
		return errNotGranted
	}
	return cmp.Or(err, unlessDone(reply))
}

// askInAnyRelease sends a request to a node, and returns nil if that node leads and has granted it. If the node runs
// an older release, it asks again with askJoin, which has only the role and the traits.
func (n *Node) askInAnyRelease(ctx context.Context, node string, r seatRequest) error {
	if err := n.askForSeat(ctx, node, r); !errors.Is(err, errOlderRelease) {
		return err
	}
	reply, _, err := n.controlClient.Ask(ctx, node, askJoin, append([]byte{r.Role}, r.Traits...))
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
// reports whether it must be called again soon. A leader of an older release may grant the request without writing
// all of it, so announceSeat repeats a granted request only after a lease.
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
		err = n.askInAnyRelease(asking, string(leader), r)
	}
	if err == nil {
		*last = announcement{r, term, time.Now()}
	}
	return err != nil
}

// answerSeatRequest answers the questions askSeat and askJoin.
func (srv *rpcServer) answerSeatRequest(from string, f link.Frame) (code byte, answer []byte) {
	n := srv.node
	isFounding := n.foundedAtLevel > 0 && !n.isOpen.Load() // a founder raises the feature level first
	if !srv.leads() || isFounding {
		return replyTryAgain, nil
	}
	r, err := decodeSeatRequest(f)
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

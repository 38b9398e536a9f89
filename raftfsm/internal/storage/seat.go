package storage

import (
	"strings"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// Seat is what Raft's configuration says about a member besides its vote. It is stored as the member's
// address, which nobody dials: "name#traits#identity@epoch", without the parts that are empty. So all
// members agree on it, and every leader knows it, also of dead members. Older releases read only the epoch.
type Seat struct {
	Node     string
	Traits   Traits
	Identity string // of the cluster
	Epoch    mesh.Epoch
}

// Traits are what the leader must know about a member. Each is a letter.
type Traits string

// The traits.
const (
	Managed   Traits = "m" // the leader decides whether it votes
	Ephemeral Traits = "e" // it does not come back
	Stopping  Traits = "s" // its stop has begun, so it may be killed at any moment
	Closing   Traits = "c" // it has given up its leadership in order to close
)

// Has reports whether one trait is among these.
func (t Traits) Has(one Traits) bool { return strings.Contains(string(t), string(one)) }

// Valid reports whether there are only a few small letters. Later releases may add some.
func (t Traits) Valid() bool {
	return len(t) <= 26 && !strings.ContainsFunc(string(t), func(r rune) bool { return r < 'a' || r > 'z' })
}

const seatMark = "#"

// Address returns the seat as an address for Raft's configuration.
func (s Seat) Address() raft.ServerAddress {
	text := strings.TrimRight(s.Node+seatMark+string(s.Traits)+seatMark+s.Identity, seatMark)
	if s.Epoch != mesh.Unrecovered && s.Epoch != "" {
		text += epochMark + string(s.Epoch)
	}
	return raft.ServerAddress(text)
}

// SeatOf decodes the address of a member.
func SeatOf(server raft.Server) Seat {
	text, epoch, _ := strings.Cut(string(server.Address), epochMark)
	_, text, _ = strings.Cut(text, seatMark)
	traits, identity, _ := strings.Cut(text, seatMark)
	return Seat{Node: string(server.ID), Traits: Traits(traits), Identity: identity, Epoch: mesh.Epoch(epoch)}
}

// IdentityOf returns the identity of a cluster if every seat has it, and "" otherwise. A leader that adds
// the identity changes one seat at a time, each after the previous change is committed. So an identity in
// all seats is final, even if the configuration itself is not committed.
func IdentityOf(conf raft.Configuration) (identity string) {
	for _, s := range conf.Servers {
		if identity = SeatOf(s).Identity; identity == "" {
			return ""
		}
	}
	return identity
}

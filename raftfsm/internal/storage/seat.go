package storage

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// Seat is what Raft's configuration says about a member besides its vote. It is stored as the member's
// address, which nobody dials: "name?query#traits#identity@epoch", without the parts that are empty. So all
// members agree on it, and every leader knows it, also of dead members. Seats of formats 1 to 5 may lack parts.
type Seat struct {
	Node     string
	Traits   Traits
	Identity string // of the cluster
	Epoch    mesh.Epoch
	Zone     string
	Barred   Barred // as this member last wrote it while it led
	// Since distinguishes the member from earlier members with its name, which have lower numbers. It is the index
	// of the last committed entry when the member joined with an empty directory. It is 0 for the first members, and
	// for members that joined in formats 1 to 5.
	Since uint64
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

// ZoneMax is the longest name of a zone, in bytes.
const ZoneMax = 128

const queryMark, seatMark = "?", "#"

// Address returns the seat as an address for Raft's configuration.
func (s Seat) Address() raft.ServerAddress {
	name := s.Node
	query := url.Values{}
	if s.Zone != "" {
		query.Set("zone", s.Zone)
	}
	if s.Barred.Version > 0 {
		query.Set("barred", fmt.Sprint(s.Barred.Version, nameMark, s.Barred.names))
	}
	if s.Since > 0 {
		query.Set("since", strconv.FormatUint(s.Since, 10))
	}
	if len(query) > 0 {
		name += queryMark + query.Encode()
	}
	text := strings.TrimRight(name+seatMark+string(s.Traits)+seatMark+s.Identity, seatMark)
	if s.Epoch != mesh.Unrecovered && s.Epoch != "" {
		text += epochMark + string(s.Epoch)
	}
	return raft.ServerAddress(text)
}

// SeatOf decodes the address of a member. It skips what it cannot read.
func SeatOf(server raft.Server) Seat {
	text, epoch, _ := strings.Cut(string(server.Address), epochMark)
	name, text, _ := strings.Cut(text, seatMark)
	traits, identity, _ := strings.Cut(text, seatMark)
	seat := Seat{Node: string(server.ID), Traits: Traits(traits), Identity: identity, Epoch: mesh.Epoch(epoch)}
	if _, encoded, ok := strings.Cut(name, queryMark); ok {
		query, _ := url.ParseQuery(encoded)
		seat.Zone = query.Get("zone")
		if since, err := strconv.ParseUint(query.Get("since"), 10, 64); err == nil {
			seat.Since = since
		}
		version, names, _ := strings.Cut(query.Get("barred"), nameMark)
		if number, err := strconv.ParseUint(version, 10, 64); err == nil && number > 0 {
			seat.Barred = Barred{number, names}
		}
	}
	return seat
}

// IdentityOf returns the identity of a cluster if every seat has it, and "" otherwise. A leader that adds
// the identity changes one seat at a time, each after the previous change is committed. So an identity in
// all seats is final, even if the configuration itself is not committed.
func IdentityOf(conf raft.Configuration) (identity string) {
	for _, s := range conf.Servers {
		identity = SeatOf(s).Identity
		if identity == "" {
			return ""
		}
	}
	return identity
}

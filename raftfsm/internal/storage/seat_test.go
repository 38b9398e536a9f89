package storage

import (
	"testing"

	"github.com/hashicorp/raft"
)

// Older releases write the first two forms, and read the epoch of all.
func TestSeatAddresses(t *testing.T) {
	for address, seat := range map[raft.ServerAddress]Seat{
		"a":           {Node: "a"},
		"a@2-ab":      {Node: "a", Epoch: "2-ab"},
		"a#me":        {Node: "a", Traits: Managed + Ephemeral},
		"a##ID":       {Node: "a", Identity: "ID"},
		"a#m#ID@2-ab": {Node: "a", Traits: Managed, Identity: "ID", Epoch: "2-ab"},
	} {
		server := raft.Server{ID: "a", Address: address}
		epoch := EpochOf(raft.Configuration{Servers: []raft.Server{server}})
		if seat.Address() != address || SeatOf(server) != seat || epoch.Number() != seat.Epoch.Number() {
			t.Errorf("%s: written as %s, read as %+v at epoch %s", address, seat.Address(), SeatOf(server), epoch)
		}
	}
}

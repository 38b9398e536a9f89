package storage

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// Older releases write the first two forms, and read the epoch of all.
func TestSeatAddresses(t *testing.T) {
	for address, seat := range map[raft.ServerAddress]Seat{
		"a":                {Node: "a"},
		"a@2-ab":           {Node: "a", Epoch: "2-ab"},
		"a#me":             {Node: "a", Traits: Managed + Ephemeral},
		"a##ID":            {Node: "a", Identity: "ID"},
		"a#m#ID@2-ab":      {Node: "a", Traits: Managed, Identity: "ID", Epoch: "2-ab"},
		"a?zone=eu+1%23#m": {Node: "a", Traits: Managed, Zone: "eu 1#"},
	} {
		server := raft.Server{ID: "a", Address: address}
		epoch := EpochOf(raft.Configuration{Servers: []raft.Server{server}})
		if seat.Address() != address || SeatOf(server) != seat || epoch.Number() != seat.Epoch.Number() {
			t.Errorf("%s: written as %s, read as %+v at epoch %s", address, seat.Address(), SeatOf(server), epoch)
		}
	}
}

// Releases without the query read the same traits, identity and epoch, whatever the query has.
func FuzzSeat(f *testing.F) {
	f.Add("a?barred=7+b+c#me#ID@2-ab", "b")
	f.Add("a?barred=x&%zz#", "#@?&=")
	f.Fuzz(func(t *testing.T, address, text string) {
		seat := SeatOf(raft.Server{ID: "a", Address: raft.ServerAddress(address)})
		seat.Traits, seat.Identity, seat.Epoch = Managed, "ID", "2-ab"
		seat.Zone, seat.Barred = text, seat.Barred.With(text)
		written := seat.Address()
		if read := SeatOf(raft.Server{ID: "a", Address: written}); read != seat && seat.Barred.Version > 0 {
			t.Errorf("%+v is written as %s, and read as %+v", seat, written, read)
		}
		if i := strings.IndexAny(string(written), "#@"); written[i:] != "#m#ID@2-ab" {
			t.Errorf("an older release reads %s", written[i:])
		}
	})
}

func TestNewestListOfBarredNodesCounts(t *testing.T) {
	var first Barred
	for i := range BarredMax + 1 {
		first = first.With(fmt.Sprint("n", i))
	}
	if first.Has("n0") || !first.Has("n1") || first.Has("n") || first.With("n1") != first || first.Without("n0") != first {
		t.Errorf("a full list: %+v", first)
	}
	second := first.Without("n5")
	for _, lists := range [][]Barred{{first, second, {}}, {{}, second, first}} {
		var conf raft.Configuration
		for _, b := range lists {
			conf.Servers = append(conf.Servers, raft.Server{ID: "a", Address: Seat{Node: "a", Barred: b}.Address()})
		}
		if b := BarredOf(conf); b.Has("n5") || !b.Has("n6") {
			t.Errorf("in force is %+v", b)
		}
	}
}

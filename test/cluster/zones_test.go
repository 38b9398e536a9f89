package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// inZones puts each node into the zone of its first letter.
func inZones(o *chronos.Options) {
	ephemeral(o)
	o.Cluster.Zone = "zone #" + o.Node[:1]
}

// wantVotesIn checks the zones of the voters, and returns their names.
func wantVotesIn(t *testing.T, f *rig.Fleet, want string) (voters []string) {
	t.Helper()
	got := ""
	for _, m := range f.LeaderNode().Status().Members {
		if m.Voter {
			voters, got = append(voters, m.Node), got+strings.TrimPrefix(m.Zone, "zone #")
		}
	}
	if got != want {
		t.Fatalf("%v vote, in the zones %q; want %q", voters, got, want)
	}
	return voters
}

func TestNineNodesSurviveTheLossOfAZone(t *testing.T) {
	rig.PromptFollowers(t)
	rig.InFleet(t, 9, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inZones
		f.Start(slices.Concat(numbered("a", 3), numbered("b", 3), numbered("c", 3))...)
		time.Sleep(200 * time.Millisecond) // too short for a move
		voters := wantVotesIn(t, f, "abc")
		f.Stop(voters[2])
		wantVotesIn(t, f, "abc")

		lost := numbered(f.Leader()[:1], 3)
		lost = slices.DeleteFunc(lost, func(name string) bool { return f.Nodes[name] == nil })
		for _, name := range lost {
			f.Net.Isolate("addr-" + name)
		}
		time.Sleep(15 * time.Second)
		f.MustPut(eachSecond)
		for _, name := range lost {
			f.Net.Join("addr-" + name)
		}
		time.Sleep(10 * time.Second)
		voters = wantVotesIn(t, f, "abc")
		time.Sleep(10 * time.Second)
		if later := wantVotesIn(t, f, "abc"); !slices.Equal(later, voters) {
			t.Errorf("the votes have moved from %v to %v", voters, later)
		}
	})
}

func TestTwoZonesAreTooFew(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		const warning = "one zone has most of the votes"
		f.Adjust = inZones
		f.Start(numbered("a", 3)...)
		f.Start("b0", "b1")
		time.Sleep(50 * time.Second)
		wantVotesIn(t, f, "aab")
		if log := f.Log(f.Leader()); strings.Contains(log, warning) {
			t.Errorf("a rollout may take that long:\n%s", log)
		}
		time.Sleep(15 * time.Second)
		wantLogged(t, f, f.Leader(), warning)
		f.Start("c0")
		time.Sleep(6 * time.Second)
		wantVotesIn(t, f, "abc")
		wantLogged(t, f, f.Leader(), "no zone has most of the votes")
	})
}

func TestZoneIsChecked(t *testing.T) {
	rig.PromptFollowers(t)
	rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
		zone := strings.Repeat("z", 129)
		f.Adjust = func(o *chronos.Options) {
			inMemory(o)
			o.Cluster.Zone = zone
		}
		wantNoStart(t, f, chronos.ErrInvalid, "Options.Cluster.Zone", "a")
		zone = zone[1:]
		f.Open("b")
		f.Open("c")
		time.Sleep(200 * time.Millisecond)
		if m := f.Nodes["b"].Status().Members; m[0].Zone != zone || m[1].Zone != zone {
			t.Errorf("%+v", m)
		}
	})
}

func TestCrowdedZoneOfFixedVoters(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		names := []string{"a0", "a1", "b0"}
		f.Adjust = func(o *chronos.Options) {
			inZones(o)
			o.Cluster.Discover, o.Cluster.Replicas, o.Cluster.Ephemeral = nil, 0, false
			for _, name := range names {
				o.Cluster.Peers = append(o.Cluster.Peers, chronos.Peer{Node: name, Addr: "addr-" + name})
			}
		}
		f.Start(names...)
		time.Sleep(65 * time.Second)
		wantLogged(t, f, f.Leader(), "one zone has most of the votes")
	})
}

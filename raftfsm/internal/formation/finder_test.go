package formation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func discovers(addrs ...string) func(*Config) {
	return func(cfg *Config) { cfg.Discover = func(context.Context) ([]string, error) { return addrs, nil } }
}

func inCluster(identity string) func(*Config) {
	return func(cfg *Config) { cfg.Identity = func() string { return identity } }
}

// Each node learns the rest from the answers and the questions of the others, also its own address.
func TestNodesWithPartialAnswersForm(t *testing.T) {
	inWorld(t, func(w *world) {
		for name, addrs := range map[string][]string{"a": nil, "b": {"a"}, "c": {"b"}, "d": {"c", "d"}} {
			w.start(name, discovers(addrs...), func(cfg *Config) { cfg.Replicas = 7 }) // so that all four must agree
		}
		advance(8 * time.Second)
		for _, name := range []string{"a", "b", "c"} {
			if got := w.node(name).outcome(); !strings.Contains(got, "with [a: b: c:]") || w.infoOf(name).Addr != name {
				t.Errorf("%s %q, and says %+v", name, got, w.infoOf(name))
			}
		}
	})
}

func TestNodeKeepsTheFirstOfItsAddresses(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.start("a", func(cfg *Config) { cfg.Replicas = 1 })
		advance(2 * time.Second)
		w.serve("alias", func(_ context.Context, text []byte) ([]byte, error) { return a.Answer(text) })
		advance(time.Second + time.Second/2)
		if w.infoOf("a").Addr != "a" || a.outcome() == "" {
			t.Errorf("it %q, and says %+v", a.outcome(), w.infoOf("a"))
		}
	})
}

// A node without a leader asks twice a second, also at the last addresses of members. A node with a leader asks
// every two seconds, and skips the members. No node asks itself again, or an address that still owes an answer.
func TestWhomANodeAsks(t *testing.T) {
	inWorld(t, func(w *world) {
		var hasLeader atomic.Bool
		w.says("member", nodeInfo{Stage: Member})
		w.says("new", nodeInfo{Stage: Empty})
		w.hangs("slow")
		w.fails("gone", errSilent)
		w.run("a", func(cfg *Config) {
			cfg.Members = func() ([]string, bool) { return []string{"member", "unlisted"}, hasLeader.Load() }
		}).SetStage(Member)
		w.unlist("a")
		want := func(when string, addrs map[string][2]int) {
			t.Helper()
			advance(2*memoryTime + 2*slowInterval)
			asked := w.askedDuring(12 * time.Second)
			for addr, within := range addrs {
				if n := asked[addr]; n < within[0] || n > within[1] {
					t.Errorf("%s: %s is asked %d times in 12 s, want %v", when, addr, n, within)
				}
			}
		}
		fast, slow := [2]int{23, 25}, [2]int{5, 7}
		want("without a leader", map[string][2]int{"member": fast, "unlisted": fast, "new": fast, "gone": fast, "slow": {3, 4}})
		hasLeader.Store(true)
		w.list("a")
		w.unlist("gone")
		w.unlist("new") // it stays known while it answers
		want("with a leader", map[string][2]int{"member": {}, "unlisted": {}, "a": {}, "gone": {}, "new": slow})
		knows := w.infoOf("a").Knows
		slices.Sort(knows)
		if !slices.Equal(knows, []string{"a", "member", "new", "unlisted"}) {
			t.Errorf("it tells others of %q", knows)
		}
	})
}

// A member needs its own address, so it keeps the fast interval although it has a leader.
func TestMemberLooksForItsAddress(t *testing.T) {
	inWorld(t, func(w *world) {
		w.says("member", nodeInfo{Stage: Member})
		w.run("a", discovers(), func(cfg *Config) { cfg.Members = func() ([]string, bool) { return []string{"member"}, true } })
		if asked := w.askedDuring(5 * time.Second); asked["member"] < 10 {
			t.Errorf("it has asked %v", asked)
		}
	})
}

// A new address is asked at once, and the others no more often because of it.
func TestNewAddressIsAskedAtOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		w.says("x", nodeInfo{Stage: Empty})
		w.run("a")
		advance(1100 * time.Millisecond)
		w.locked(func() { clear(w.asked) })
		w.ask("a", question{From: nodeInfo{Node: "new", Addr: "new"}})
		advance(0)
		if fmt.Sprint(w.asked) != "map[new:1]" {
			t.Errorf("it has asked %v", w.asked)
		}
	})
}

// Whatever Discover and other nodes name, the memory and the info of a node stay small.
func TestAddressesAreLimited(t *testing.T) {
	inWorld(t, func(w *world) {
		long, many := strings.Repeat("x", addrMax+1), []string{}
		for i := range 2 * endpointsMax {
			many = append(many, fmt.Sprint(i))
		}
		for _, addr := range many[:knowsMax+1] {
			w.says(addr, nodeInfo{Stage: Empty})
		}
		w.says("x", nodeInfo{Stage: Member, Addr: long, Knows: many})
		a := w.run("a", discovers("", long, "x"))
		asked := w.askedDuring(time.Millisecond)
		if len(asked) != endpointsMax || asked[""]+asked[long] > 0 || len(w.infoOf("a").Knows) != knowsMax {
			t.Errorf("it has asked %d addresses, and names %d", len(asked), len(w.infoOf("a").Knows))
		}
		a.Members()
		if a.cfg.Mesh.Addr("x") != "x" {
			t.Errorf("it looks for x at %.20q", a.cfg.Mesh.Addr("x"))
		}
	})
}

// Raft finds the members at the addresses that they name. A member takes addresses only from members of its
// own cluster.
func TestAddressesOfMembers(t *testing.T) {
	for stage, want := range map[Stage]string{
		Joining: `[older same] at "own" "older" "" ""; heard of map[of-empty:true of-member:true]`,
		Member:  `[older same] at "own" "older" "" ""; heard of map[of-member:true]`,
	} {
		inWorld(t, func(w *world) {
			w.says("same", nodeInfo{Stage: Member, Identity: "one", Addr: "own", Knows: []string{"of-member"}})
			w.says("older", nodeInfo{Stage: Member})
			w.says("foreign", nodeInfo{Stage: Member, Identity: "two", Knows: []string{"of-foreign"}})
			w.says("empty", nodeInfo{Stage: Empty, Knows: []string{"of-empty"}})
			a := w.run("a", inCluster("one"))
			a.SetStage(stage)
			w.ask("a", question{From: nodeInfo{Node: "foreign", Identity: "two", Addr: "of-question"}})
			heard := map[string]bool{}
			for addr := range w.askedDuring(2 * time.Second) {
				if strings.HasPrefix(addr, "of-") {
					heard[addr] = true
				}
			}
			at := a.cfg.Mesh.Addr
			if got := fmt.Sprintf("%v at %q %q %q %q; heard of %v", a.Members(), at("same"), at("older"), at("foreign"), at("empty"), heard); got != want {
				t.Errorf("%s:\n got %s\nwant %s", stage, got, want)
			}
			if c := w.infoOf("a"); c.Identity != "one" {
				t.Errorf("%s: it says %+v", stage, c)
			}
			a.cfg.Mesh.Learn("same", "from its hello")
			a.Members()
			if stage == Member && at("same") != "from its hello" {
				t.Error("old node info has replaced a newer address")
			}
		})
	}
}

// A node takes any member for one of its cluster only until it knows its identity.
func TestMembersOfANodeThatLearnsItsIdentity(t *testing.T) {
	inWorld(t, func(w *world) {
		var identity atomic.Value
		identity.Store("")
		w.says("x", nodeInfo{Stage: Member, Identity: "one"})
		a := w.run("a", func(cfg *Config) { cfg.Identity = func() string { return identity.Load().(string) } })
		advance(time.Millisecond)
		before := a.Members()
		identity.Store("two")
		if len(before) != 1 || len(a.Members()) != 0 {
			t.Errorf("%v, and then %v", before, a.Members())
		}
	})
}

func TestHasState(t *testing.T) {
	f := willing(t, "")
	for stage, want := range map[Stage]bool{Opening: true, Empty: false, Growing: true, Joining: false, Member: true} {
		f.SetStage(stage)
		if f.HasState() != want {
			t.Errorf("%s: %t", stage, !want)
		}
	}
}

package formation

import (
	"context"
	"errors"
	"testing"
	"time"
)

// alias lets another address lead to a node, without listing it.
func (w *world) alias(addr string, n *node) {
	w.serve(addr, func(_ context.Context, text []byte) ([]byte, error) { return n.Answer(text) })
	w.unlist(addr)
}

func TestChoiceOfOwnAddress(t *testing.T) {
	for name, c := range map[string]struct {
		advertise, found string
		reached          []string // by another node, in this order; only "both" leads there from the node itself
		want             string
	}{
		"loopback, if there is no other": {"", "127.0.0.1:1", nil, "127.0.0.1:1"},
		"loopback that was reached":      {"", "127.0.1.1:1", []string{"127.0.0.1:1"}, "127.0.0.1:1"},
		"no loopback next to another":    {"", "found", []string{"[::1]:1", "localhost:1", "127.0.0.1:1"}, "found"},
		"reached":                        {"", "found", []string{"public", "later"}, "public"},
		"reached by both":                {"", "found", []string{"public", "both", "later"}, "both"},
		"advertised":                     {"given", "found", []string{"both"}, "given"},
	} {
		inWorld(t, func(w *world) {
			a := w.run("a", discovers(c.found), func(cfg *Config) { cfg.Advertise = c.advertise })
			a.cfg.Mesh.SetOwnAddr(c.advertise)
			w.alias(c.found, a)
			w.alias("both", a)
			advance(time.Second)
			for _, addr := range c.reached {
				w.ask("a", question{From: nodeInfo{Node: "b", Process: "b"}, To: addr})
				advance(time.Second)
			}
			if got := w.infoOf("a").Addr; got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		})
	}
}

// A node that guessed while it is empty could form a cluster that the old one cannot discover.
func TestOnlyANodeWithAClusterGuessesItsAddress(t *testing.T) {
	for stage, want := range map[Stage]string{Empty: "127.0.1.1:1", Growing: "127.0.1.1:1", Joining: "guess", Member: "guess"} {
		inWorld(t, func(w *world) {
			a := w.run("a", discovers("127.0.1.1:1"), func(cfg *Config) { cfg.GuessAddr = func() string { return "guess" } })
			a.SetStage(stage)
			w.alias("127.0.1.1:1", a)
			w.alias("guess", a)
			if asked := w.askedDuring(guessAfter - time.Millisecond); asked["guess"] > 0 {
				t.Errorf("%s: it has not waited for Discover", stage)
			}
			advance(2 * time.Second)
			if w.infoOf("a").Addr != want {
				t.Errorf("%s: got %q, want %q", stage, w.infoOf("a").Addr, want)
			}
		})
	}
}

// An earlier release keeps the first address at which it has found itself.
func TestRouteAroundAnAddressThatDoesNotWork(t *testing.T) {
	inWorld(t, func(w *world) {
		b := nodeInfo{Node: "b", Process: "b", Stage: Member, Addr: "own"}
		w.says("at", b)
		a := w.run("a", func(cfg *Config) { cfg.Members = func() ([]string, bool) { return []string{"own"}, true } })
		a.SetStage(Member)
		want := func(when, node, addr, want string) {
			t.Helper()
			advance(2*slowInterval + askTimeout)
			if a.Route(node, addr) != want {
				t.Errorf("%s: got %q, want %q", when, a.Route(node, addr), want)
			}
		}
		want("while it is silent", "b", "own", "at")
		want("another process with the name", "b", "new", "new")
		want("another node with the address", "c", "own", "own")
		w.says("own", b)
		want("while it works", "b", "own", "own")
		w.alias("own", a)
		want("while it leads to this node", "b", "own", "at")
	})
}

func TestAdvertisedAddressOfAnotherNodeEndsTheWait(t *testing.T) {
	inWorld(t, func(w *world) {
		w.startAll("a", "b")
		c := w.start("c", func(cfg *Config) { cfg.Advertise = "b" })
		advance(time.Second)
		if wrong := (*AdvertiseError)(nil); c.outcome() == "" || !errors.As(c.err, &wrong) || *wrong != (AdvertiseError{"b", "b"}) {
			t.Errorf("it %q, with %v", c.outcome(), c.err)
		}
	})
}

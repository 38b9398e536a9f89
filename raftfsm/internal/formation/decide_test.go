package formation

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// TestSilenceTimeoutCountsForEachAddress: also for one that Discover names late, but only once for one that
// comes and goes.
func TestSilenceTimeoutCountsForEachAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := willing(t, "")
		f.cfg.SilenceTimeout = 30 * time.Second
		waitsFor := func(addr string) bool {
			f.cfg.Discover = func(context.Context) ([]string, error) { return []string{addr}, nil }
			clear(f.endpoints)
			f.discover(t.Context())
			return strings.Contains(f.obstacleLocked(), addr)
		}
		for _, addr := range []string{"first:1", "late:1"} {
			for _, want := range []bool{true, true, false} {
				if waitsFor(addr) != want {
					t.Errorf("%s: the obstacle is %q", addr, f.obstacleLocked())
				}
				time.Sleep(20 * time.Second)
			}
		}
		waitsFor("new:1")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := f.AwaitGrowth(ctx, time.Minute); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "new:1") {
			t.Errorf("AwaitGrowth: %v", err)
		}
	})
}

// Three empty nodes form a cluster after they have looked for one, unless a fourth address gives them a reason
// not to.
func TestWhatKeepsNodesFromForming(t *testing.T) {
	const soon, patient, never = 5 * time.Second, 32 * time.Second, 0
	for name, c := range map[string]struct {
		info    nodeInfo
		err     error
		formsBy time.Duration
		reason  string
		clashes int // warnings about a node name
	}{
		"a node that only joins":          {info: nodeInfo{Stage: Empty}, formsBy: soon},
		"a node of another cluster":       {err: mesh.ErrCluster, formsBy: soon},
		"a silent address":                {err: errSilent, formsBy: patient},
		"no state behind another secret":  {err: &mesh.SecretError{}, formsBy: patient},
		"state behind another secret":     {err: &mesh.SecretError{PeerHasState: true}, formsBy: never, reason: "has state, and other secrets"},
		"a node that opens":               {info: nodeInfo{Stage: Opening}, formsBy: never, reason: `"x" at x is still opening`},
		"a node in an unknown stage":      {info: nodeInfo{Stage: "new"}, formsBy: never, reason: "still opening"},
		"a node that joins":               {info: nodeInfo{Stage: Joining}, formsBy: never, reason: `"x" at x has state, or knows`},
		"a single process that grows":     {info: nodeInfo{Stage: Growing}, formsBy: never, reason: `"x" at x has state, or knows`},
		"a node with the name of another": {info: nodeInfo{Node: "b", Stage: Empty, Replicas: 3}, formsBy: never, reason: `two processes have the node name "b"`, clashes: 1},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.says("x", c.info)
				if c.err != nil {
					w.fails("x", c.err)
				}
				w.startAll("a", "b", "c")
				a := w.node("a")
				if c.formsBy != never {
					advance(c.formsBy - 3*time.Second)
					if a.outcome() != "" {
						w.t.Errorf("too early, it %s", a.outcome())
					}
					advance(3 * time.Second)
					if !strings.HasPrefix(a.outcome(), "founds") {
						w.t.Errorf("it has founded no cluster: %q", a.outcome())
					}
					return
				}
				advance(patient)
				a.wantWaiting(c.reason)
				a.wantLogged("the same node name", c.clashes)
			})
		})
	}
}

// A node that would form a cluster alone first needs an answer of Discover that has its own address. Only from then
// on can a cluster find it, so its time for the search begins then.
func TestNodeLooksBeforeItForms(t *testing.T) {
	inWorld(t, func(w *world) {
		for reason, answers := range map[string]func() ([]string, error){
			"Discover has not answered (silent)":         func() ([]string, error) { return nil, errSilent },
			"no discovered address is that of this node": func() ([]string, error) { return nil, nil },
		} {
			a := w.start("a", func(cfg *Config) {
				cfg.Replicas, cfg.Discover = 1, func(context.Context) ([]string, error) { return answers() }
			})
			advance(time.Minute)
			a.wantWaiting(reason)
		}
		began := time.Now()
		a := w.start("a", func(cfg *Config) {
			cfg.Replicas, cfg.Discover = 1, func(context.Context) ([]string, error) {
				if time.Since(began) < 10*time.Second {
					return nil, nil
				}
				return []string{"a"}, nil
			}
		})
		advance(12 * time.Second)
		if a.outcome() != "" {
			t.Errorf("two seconds after it has found itself, it %s", a.outcome())
		}
		advance(2 * time.Second)
		if a.outcome() == "" {
			t.Error("it forms no cluster")
		}
	})
}

// Members look for new nodes, too. Their question is a reason not to form, also if they cannot be reached.
func TestQuestionOfAMemberDelaysAFormation(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start("a")
		advance(4 * time.Second)
		for _, c := range []struct {
			from    Stage
			after   time.Duration
			willing bool
		}{{Empty, 0, true}, {Member, 0, false}, {Joining, memoryTime - time.Second, false}, {Member, memoryTime + time.Second, true}} {
			w.ask("a", question{From: nodeInfo{Node: "x", Stage: c.from}})
			advance(c.after)
			if w.infoOf("a").Willing != c.willing {
				t.Errorf("%+v: it says the opposite", c)
			}
		}
	})
}

// An address that has answered and falls silent gets the whole SilenceTimeout again.
func TestSilenceTimeoutBeginsAgainAfterAnAnswer(t *testing.T) {
	inWorld(t, func(w *world) {
		w.fails("x", errSilent)
		w.start("a")
		advance(29 * time.Second)
		w.says("x", nodeInfo{Stage: Empty})
		advance(2 * time.Second)
		w.fails("x", errSilent)
		advance(28 * time.Second)
		if w.infoOf("a").Willing {
			t.Error("it has not waited")
		}
	})
}

func TestErrorNamesTheSilentAddresses(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.start("a", discovers("z", "x", "y", "w", "a"))
		advance(time.Second)
		a.wantWaiting("the old cluster may be at w (silent), x (silent), y (silent), z (silent); each new address has 30s to answer")
	})
}

// Only an address that Discover has named lately may be that of the old cluster.
func TestSilentAddressThatIsNotDiscovered(t *testing.T) {
	inWorld(t, func(w *world) {
		w.says("x", nodeInfo{Stage: Empty, Knows: []string{"rumor", "gone"}})
		w.fails("gone", errSilent)
		w.start("a")
		advance(time.Second)
		w.unlist("gone")
		advance(memoryTime - time.Second)
		if w.infoOf("a").Willing {
			t.Error("one answer without the address was enough")
		}
		advance(3 * time.Second)
		if !w.infoOf("a").Willing {
			t.Error("it still waits")
		}
	})
}

func TestNodeJoinsTheClusterThatItFinds(t *testing.T) {
	for name, c := range map[string]struct {
		others func(w *world)
		want   string // at once, and after two seconds
		warns  int
	}{
		"a member":                   {func(w *world) {}, "joins one, joins one", 0},
		"one of an unknown identity": {func(w *world) { w.says("y", nodeInfo{Stage: Member}) }, "joins one, joins one", 0},
		"an address is down":         {func(w *world) { w.fails("y", errSilent) }, "joins one, joins one", 0},
		"an address is slow":         {func(w *world) { w.hangs("y") }, ", joins one", 0},
		"a second cluster":           {func(w *world) { w.says("y", nodeInfo{Stage: Member, Identity: "two"}) }, ", ", 1},
		"an older release":           {func(w *world) { w.fails("x", &mesh.OlderError{Node: "x"}) }, "joins , joins ", 0},
		"a node that joins":          {func(w *world) { w.says("x", nodeInfo{Stage: Joining, Identity: "one"}) }, ", ", 0},
	} {
		inWorld(t, func(w *world) {
			w.says("x", nodeInfo{Stage: Member, Identity: "one"})
			c.others(w)
			a := w.start("a")
			advance(50 * time.Millisecond)
			early := a.outcome()
			advance(2 * time.Second)
			if early+", "+a.outcome() != c.want {
				t.Errorf("%s: %q and then %q, want %q", name, early, a.outcome(), c.want)
			}
			a.wantLogged("found several clusters", c.warns)
		})
	}
}

// A node that has seen a member gives no promise until it restarts, also when no member answers any more.
func TestNodeThatHasSeenAMemberNeverForms(t *testing.T) {
	inWorld(t, func(w *world) {
		w.says("x", nodeInfo{Stage: Member, Identity: "one"})
		w.hangs("y") // so that it does not join at once
		a := w.start("a", func(cfg *Config) { cfg.Replicas = 1 })
		advance(time.Millisecond)
		w.fails("x", mesh.ErrCluster)
		w.fails("y", mesh.ErrCluster)
		advance(10 * time.Second)
		a.wantWaiting("this node can only join")
	})
}

// The directory of a single process becomes the first member only if no other node has state.
func TestGrowth(t *testing.T) {
	for stage, want := range map[Stage]error{Empty: nil, Opening: context.DeadlineExceeded, Growing: ErrOthersHaveState, Member: ErrOthersHaveState} {
		inWorld(t, func(w *world) {
			w.says("x", nodeInfo{Stage: stage})
			a := w.run("a")
			ctx, cancel := context.WithTimeout(w.t.Context(), 10*time.Second)
			defer cancel()
			began, err := time.Now(), a.AwaitGrowth(ctx, time.Second)
			if !errors.Is(err, want) || err == nil && time.Since(began) < searchTime || w.infoOf("a").Stage != Growing {
				t.Errorf("next to a node that is %s: %v after %v", stage, err, time.Since(began))
			}
			if stage == Growing && time.Since(began) <= 2*fastInterval {
				t.Errorf("it has given up after %v, before the other is sure to have asked", time.Since(began))
			}
		})
	}
}

// The error of a start says what the node has found.
func TestDescribe(t *testing.T) {
	inWorld(t, func(w *world) {
		var failure atomic.Pointer[error]
		a := w.run("a", func(cfg *Config) {
			cfg.Discover = func(ctx context.Context) ([]string, error) {
				if err := failure.Load(); err != nil {
					return nil, *err
				}
				return w.discover(ctx)
			}
		})
		want := func(want string) {
			t.Helper()
			advance(memoryTime + 2*time.Second)
			if a.Describe() != want {
				t.Errorf("\n got %s\nwant %s", a.Describe(), want)
			}
		}
		w.unlist("a")
		want("discovered no other node; no discovered address is that of this node; " + listAllAdvice + ", or set Cluster.Advertise")
		w.list("a")
		for _, addr := range []string{"f", "e", "d", "c"} {
			w.says(addr, nodeInfo{Stage: Empty})
			w.fails(addr+addr, errSilent)
		}
		w.says("c2", nodeInfo{Node: "c", Process: "c", Stage: Empty})
		const found = `discovered "c" at c (empty), "d" at d (empty), "e" at e (empty), "f" at f (empty); no answer from cc (silent), dd (silent), ee (silent), ff (silent)`
		want(found)
		failure.Store(&errSilent)
		want(found + "; Discover fails (silent)")
		a.wantLogged("cannot discover", 0)
		advance(10 * time.Second)
		a.wantLogged("cannot discover", 1)
	})
}

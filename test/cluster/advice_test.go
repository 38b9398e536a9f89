package cluster

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Each test makes a mistake, reads the message, and does what it says.

// failedStart returns the error of a node that does not start, and checks its texts. Those that begin with "!"
// must be absent.
func failedStart(t *testing.T, f *rig.Fleet, name string, texts ...string) error {
	t.Helper()
	o := f.Options(name)
	o.Cluster.JoinTimeout = 15 * time.Second
	defer f.List(name, false)
	s, err := rig.New(t, o)
	if err == nil {
		_ = s.Close()
		t.Fatalf("%s has started", name)
	}
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(err.Error(), text) == absent {
			t.Errorf("%s: has %q is %t: %v", name, text, absent, err)
		}
	}
	return err
}

// firewall drops new connections to one address, as a rule for incoming packets does.
type firewall struct {
	fleet   *rig.Fleet
	blocked atomic.Value
}

func newFirewall(f *rig.Fleet) *firewall {
	w := &firewall{fleet: f}
	w.blocked.Store("")
	f.Adjust = func(o *chronos.Options) {
		inMemory(o)
		dial, own := o.Cluster.Dial, "addr-"+o.Node
		o.Cluster.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			if to == w.blocked.Load() && to != own {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return dial(ctx, to)
		}
	}
	return w
}

// block closes the port of a node, and of no other.
func (w *firewall) block(node string) {
	w.blocked.Store("addr-" + node)
	for other := range w.fleet.Nodes {
		w.fleet.Net.Silence("addr-"+other, "addr-"+node)
	}
}

func TestAdviceForABlockedLeader(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		wall := newFirewall(f)
		f.Open("a", "b", "c")
		blocked := f.Leader()
		wall.block(blocked)
		time.Sleep(20 * time.Second)
		for name, s := range f.Nodes {
			if ready := s.Status().Ready; ready == (name == blocked) {
				t.Errorf("%s is ready: %t, although %s is blocked", name, ready, blocked)
			}
		}
		time.Sleep(40 * time.Second)
		wantLogged(t, f, blocked, `level=ERROR msg="chronos: a cluster port cannot be reached" node=`+blocked)
		if strings.Contains(f.Log(blocked), "no majority") {
			t.Error("it advises a recovery")
		}
		want := `open the cluster port of node "` + blocked + `"`
		if w := f.Nodes[blocked].Status().Warnings; len(w) != 1 || w[0].Kind != chronos.WarningUnreachable || !strings.Contains(w[0].Advice, want) {
			t.Errorf("it warns of %+v", w)
		}
		wall.block("")
		time.Sleep(20 * time.Second)
		wantWarnings(t, f, "")
		wantAddresses(t, f)
		wantLogged(t, f, blocked, "the cluster port can be reached again")
	})
}

// The follower alone cannot lead, so the blocked leader stays.
func TestAdviceForABlockedLeaderOfTwo(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 2, func(t *testing.T, f *rig.Fleet) {
		wall := newFirewall(f)
		f.Open("a", "b")
		blocked := f.Leader()
		term := f.LeaderNode().Status().Term
		wall.block(blocked)
		time.Sleep(6 * time.Second)
		wantWarnings(t, f, "")
		time.Sleep(10 * time.Second)
		wantWarnings(t, f, "unreachable "+blocked)
		_ = failedStart(t, f, "new", `the leader "`+blocked+`" is alive`, "open the cluster port", "!recover")
		if f.LeaderNode().Status().Term != term {
			t.Error("there was an election")
		}
		wall.block("")
		f.Open("new")
		wantAddresses(t, f)
		wantWarnings(t, f, "")
	})
}

func TestAdviceForABlockedNewNode(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		wall := newFirewall(f)
		f.Open("a", "b", "c")
		wall.block("d")
		_ = failedStart(t, f, "d", `node "d" reaches "a", "b", "c", but they cannot connect to it at addr-d`, `open the cluster port of node "d"`, "!could not reach")
		wantLogged(t, f, "d", "cannot take part in the cluster yet")
		wall.block("")
		f.Open("d")
	})
}

func TestAdviceAfterALostMajority(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Open("a", "b", "c")
		f.Crash("b", "c")
		const lost = `the cluster has no majority without "b", "c": start them with their directories`
		_ = failedStart(t, f, "x", lost, `keep node "a" running, and run "chronos recover"`, `discovered "a" at addr-a`, "!none")
		if log := f.Log("x"); strings.Count(log, "cannot take part in the cluster yet") != 1 || !strings.Contains(log, "chronos recover") {
			t.Errorf("x has logged:\n%s", log)
		}
		if err := os.RemoveAll(filepath.Join(f.Dir, "b")); err != nil {
			t.Fatal(err)
		}
		_ = failedStart(t, f, "b", lost, "chronos recover", "!in use")
		time.Sleep(5 * time.Second)
		wantLogged(t, f, "a", "chronos recover")

		f.Crash("a") // a survivor that restarts has no API
		_ = failedStart(t, f, "a", lost, "peers.json", "!chronos recover", `could not reach "b" at addr-b`)
		f.Open("a", "c", "x")
	})
}

func TestAdviceForReplacementsOfLostVoters(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) { o.Cluster.Ephemeral = true }
		f.Open("a", "b", "c")
		f.MustPut(chronos.Job{ID: "kept", Handler: "h"})
		f.Crash("b", "c")
		survivor, recovered := f.Nodes["a"], make(chan struct{})
		go func() {
			defer close(recovered)
			time.Sleep(15 * time.Second)
			wantLogged(t, f, "x", `keep node \"a\" running, and run \"chronos recover\"`)
			plan, _ := survivor.Recover(t.Context(), chronos.RecoverRequest{})
			if _, err := survivor.Recover(t.Context(), chronos.RecoverRequest{Confirmation: plan.Confirmation}); err != nil {
				t.Error(err)
			}
		}()
		f.Open("x", "y")
		<-recovered
		wantAddresses(t, f)
		if _, err := f.Nodes["x"].Get(t.Context(), "kept"); err != nil {
			t.Error(err)
		}
		wantWarnings(t, f, "")
	})
}

func TestAdviceForADuplicateName(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inMemory
		f.Open("a", "b", "c")
		leader := f.Leader()
		for _, name := range []string{leader, map[bool]string{true: "b", false: "a"}[leader == "a"]} {
			f.Adjust = func(o *chronos.Options) {
				inMemory(o)
				o.Node = name
			}
			err := failedStart(t, f, "twin", `the node name "`+name+`" is in use`, "its own Options.Node", "!wait", "!no leader")
			if !errors.Is(err, chronos.ErrConflict) || !errors.Is(err, chronos.ErrNoLeader) || strings.Contains(f.Log("twin"), "removing the member") {
				t.Errorf("%v\n%s", err, f.Log("twin"))
			}
			wantAddresses(t, f) // the twin has not drawn the member's connections to itself
		}
		f.Adjust = inMemory
		f.Open("twin")
	})
}

func TestAdviceForStagingUnderTheNameOfProduction(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
		secrets := map[string][]chronos.Secret{"production": {rig.NewSecret()}, "staging": {rig.NewSecret()}}
		id := "orders"
		f.Adjust = func(o *chronos.Options) {
			inMemory(o)
			o.Cluster.ID, o.Cluster.Secrets = id, secrets[o.Node]
		}
		f.Open("production")
		f.MustPut(eachSecond)
		const advice = "give each its own DNS name or Peers, and never share a secret"
		err := failedStart(t, f, "staging", advice, "!no other node", "!no answer")
		if !strings.Contains(err.Error(), "after 15s: a node at addr-production has state, and other secrets") {
			t.Errorf("the cause is not first: %v", err)
		}
		wantLogged(t, f, "production", advice)

		// With the secret of production and another ID, under a name that lists only production.
		f.Answer = func(string, []string) []string { return []string{"addr-production"} }
		id, secrets["twin"] = "staging", secrets["production"]
		_ = failedStart(t, f, "twin", "the node at addr-production has another Cluster.ID", "let Discover list this node")

		id, f.Answer = "orders", func(node string, listed []string) []string {
			return slices.DeleteFunc(listed, func(addr string) bool { return addr != "addr-"+node })
		}
		f.Open("staging")
		if _, err := f.Nodes["staging"].Get(t.Context(), "tick"); !errors.Is(err, chronos.ErrNotFound) {
			t.Errorf("the job of production: %v", err)
		}
	})
}

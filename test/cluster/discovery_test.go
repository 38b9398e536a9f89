package cluster

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

var eachSecond = chronos.Job{ID: "tick", Handler: "h", Schedule: chronos.Every(time.Second)}

func inMemory(o *chronos.Options) { o.Dir, o.InMemory = "", true }

func wantLogged(t *testing.T, f *rig.Fleet, node, text string) {
	t.Helper()
	if !strings.Contains(f.Log(node), text) {
		t.Errorf("%s has not logged %q:\n%s", node, text, f.Log(node))
	}
}

// wantNoStart opens nodes at the same time, each of which must fail with an error that has a text.
func wantNoStart(t *testing.T, f *rig.Fleet, want error, text string, names ...string) {
	t.Helper()
	var opening sync.WaitGroup
	for _, name := range names {
		o := f.Options(name)
		o.Cluster.JoinTimeout = 8 * time.Second
		opening.Go(func() {
			s, err := rig.New(t, o)
			if !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
				t.Errorf("%s: got %v, want %v with %q", name, err, want, text)
			}
			if s != nil {
				_ = s.Close()
			}
		})
	}
	opening.Wait()
	for _, name := range names {
		f.List(name, false)
	}
}

func TestClusterFormsAndRestartsAtOtherAddresses(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		wantNoStart(t, f, chronos.ErrNoLeader, "2 of the 3 empty nodes", "a", "b")
		f.Start("a", "b", "c")
		if _, voters := f.Members(); len(voters) != 3 {
			t.Errorf("voters: %v", voters)
		}
		f.MustPut(eachSecond)
		f.Stop("a", "b", "c")

		moved := map[string]string{"a": "addr-b", "b": "addr-c", "c": "addr-a"}
		f.Adjust = func(o *chronos.Options) {
			o.Cluster.Listener, o.Cluster.Dial = f.Net.Listen(moved[o.Node]+"2"), f.Net.Dialer(moved[o.Node]+"2")
			o.Node = "" // the directory has the name
		}
		f.Answer = func(string, []string) []string { return []string{"addr-a2", "addr-b2", "addr-c2"} }
		f.Start("a", "b", "c")
		for name, s := range f.Nodes {
			if _, err := s.Get(t.Context(), "tick"); err != nil || s.Status().Node != name {
				t.Errorf("%s is %s: %v", name, s.Status().Node, err)
			}
		}
	})
}

func TestNodeDefaultsToTheHostName(t *testing.T) {
	rig.InFleet(t, 1, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = func(o *chronos.Options) { o.Node = "" }
		f.Open("a")
		if host, _ := os.Hostname(); f.Nodes["a"].Status().Node != host {
			t.Errorf("the node is %q on the host %q", f.Nodes["a"].Status().Node, host)
		}
	})
}

func TestNewClusterBeginsAtTheNewestLevel(t *testing.T) {
	for name, adjust := range map[string]func(*chronos.Options){
		"discovered": inMemory,
		"listed": func(o *chronos.Options) {
			inMemory(o)
			o.Cluster.Discover, o.Cluster.Replicas = nil, 0
			o.Cluster.Peers = []chronos.Peer{{Node: "a", Addr: "addr-a"}, {Node: "b", Addr: "addr-b"}, {Node: "c", Addr: "addr-c"}, {Node: "d", Addr: "addr-d"}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InFleet(t, 4, func(t *testing.T, f *rig.Fleet) {
				f.Adjust = adjust
				var opening sync.WaitGroup
				opened := make([]*chronos.Scheduler, 4)
				for i, name := range []string{"a", "b", "c", "d"} {
					o := f.Options(name)
					opening.Go(func() {
						s, err := rig.New(t, o)
						if opened[i] = s; err != nil || s.Status().Level < 5 {
							t.Errorf("%s has begun at a low level: %v", name, err)
						}
					})
				}
				opening.Wait()
				for _, s := range opened {
					if s != nil {
						f.Nodes[s.Status().Node] = s
					}
				}
			})
		})
	}
}

func TestSilentAddressDelaysTheFormation(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inMemory
		f.List("old", true)
		f.Net.Isolate("addr-old")
		began := time.Now()
		f.Open("a", "b", "c")
		if took := time.Since(began); took < 30*time.Second || took > 40*time.Second {
			t.Errorf("formed after %v, want half of JoinTimeout", took)
		}
		wantLogged(t, f, "a", "the old cluster may be at addr-old")
	})
}

// The answers of the new nodes name only each other. The cluster finds them.
func TestNewNodesWithPartialAnswersJoin(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inMemory
		f.Answer = func(node string, listed []string) []string {
			return slices.DeleteFunc(listed, func(addr string) bool { return node >= "x" && addr < "addr-x" })
		}
		f.Open("a", "b", "c")
		f.Open("x", "y", "z")
		if members, voters := f.Members(); len(members) != 6 || len(voters) != 3 {
			t.Errorf("members %v, voters %v", members, voters)
		}
	})
}

func TestSecretsRotateAndKeepOthersOut(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		old, fresh := rig.NewSecret(), rig.NewSecret()
		var secrets []chronos.Secret
		f.Adjust = func(o *chronos.Options) { o.Cluster.Secrets = secrets }
		secrets = []chronos.Secret{old + "\n"}
		f.Start("a", "b", "c")
		for _, secrets = range [][]chronos.Secret{{old, fresh}, {fresh, old}, {fresh}} {
			for _, name := range []string{"a", "b", "c"} {
				f.Stop(name)
				f.MustPut(eachSecond)
				f.Start(name)
			}
		}
		if log := f.Log("a") + f.Log("b") + f.Log("c"); strings.Contains(log, "other secrets") {
			t.Errorf("a rotation logs:\n%s", log)
		}

		// Enough nodes for a cluster of their own form none.
		f.Adjust = func(o *chronos.Options) {
			inMemory(o)
			o.Cluster.Secrets = []chronos.Secret{old}
		}
		wantNoStart(t, f, chronos.ErrNoLeader, "has state, and other secrets", "x", "y", "z")
		f.Adjust = func(o *chronos.Options) { o.Cluster.Secrets = []chronos.Secret{old, fresh} }
		wantNoStart(t, f, chronos.ErrNoLeader, "does not accept the first of this node's secrets", "w")
		for _, name := range []string{"a", "x", "w"} {
			wantLogged(t, f, name, "another node has other secrets")
			if log := f.Log(name); strings.Contains(log, string(old)) || strings.Contains(log, string(fresh)) {
				t.Errorf("%s logs a secret", name)
			}
		}
		if members, _ := f.Members(); len(members) != 3 {
			t.Errorf("members: %v", members)
		}
	})
}

// Two clusters have the same ID and the same names, and a node of one gets an address of the other.
func TestClustersWithOneIDDoNotMix(t *testing.T) {
	rig.InFleet(t, 0, func(t *testing.T, f *rig.Fleet) {
		addrs := map[string]string{}
		f.Adjust = func(o *chronos.Options) { // "a2" is node "a" of cluster 2
			name, cluster, c := o.Node, o.Node[1:], o.Cluster
			o.Node, c.Discover = name[:1], nil
			if addrs[name] != "" {
				c.Listener, c.Dial = f.Net.Listen(addrs[name]), f.Net.Dialer(addrs[name])
			}
			for _, peer := range []string{"a", "b", "c"} {
				addr := addrs[peer+cluster]
				if addr == "" {
					addr = "addr-" + peer + cluster
				}
				c.Peers = append(c.Peers, chronos.Peer{Node: peer, Addr: addr})
			}
		}
		f.Open("a1", "b1", "c1", "a2", "b2", "c2")
		time.Sleep(time.Second)
		f.Stop("c1", "c2")
		for range 20 { // the log of the first is the longer one
			if _, err := f.Nodes["a1"].Put(t.Context(), eachSecond); err != nil {
				t.Fatal(err)
			}
		}
		addrs["c2"] = "addr-c1"
		f.Open("c2")
		time.Sleep(15 * time.Second)
		if _, err := f.Nodes["c2"].Get(t.Context(), "tick"); !errors.Is(err, chronos.ErrNotFound) || !f.Nodes["c2"].Status().Ready {
			t.Errorf("the job of the other cluster: %v; %+v", err, f.Nodes["c2"].Status())
		}
		wantLogged(t, f, "c2", "level=ERROR msg=\"chronos: node belongs to another cluster with the same ID")
	})
}

func TestNewContextIsInterrupted(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		interrupt := func(what string) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			began := time.Now()
			if _, err := chronos.NewContext(ctx, f.Options("a")); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) > 3*time.Second {
				t.Errorf("%s: %v after %v", what, err, time.Since(began))
			}
		}
		interrupt("without a cluster")
		f.Open("a", "b", "c")
		f.Stop("a", "b", "c")
		interrupt("without a majority")

		alone := chronos.Options{Dir: t.TempDir(), Logger: rig.Quiet}
		s, err := rig.New(t, alone)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		f.Adjust = func(o *chronos.Options) { *o = alone }
		interrupt("while the directory is in use")
	})
}

func TestProbes(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		var probes chronos.Probes
		f.Adjust = func(o *chronos.Options) {
			if inMemory(o); o.Node == "a" {
				o.Probes = &probes
			}
		}
		want := func(when string, live, ready bool) {
			t.Helper()
			isOK := func(h http.HandlerFunc) bool {
				w := httptest.NewRecorder()
				h(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))
				return w.Code == http.StatusOK
			}
			if l, r := isOK(probes.Live), isOK(probes.Ready); l != live || r != ready {
				t.Errorf("%s: live %t, ready %t", when, l, r)
			}
		}
		want("before New", true, false)
		wantNoStart(t, f, chronos.ErrNoLeader, "", "a")
		want("after a failed start", false, false)
		time.AfterFunc(time.Second, func() { want("while New waits", true, false) })
		f.Open("a", "b", "c")
		want("before Run", true, false)
		f.Run("a", "h")
		time.Sleep(time.Second)
		want("while it runs", true, true)
		f.Crash("b", "c")
		time.Sleep(2 * time.Second)
		want("without a leader", true, false)
		f.Stop("a")
		want("after Close", true, false)
	})
}

func TestClusterOptionsAreChecked(t *testing.T) {
	secret := []chronos.Secret{rig.NewSecret()}
	discover := func(context.Context) ([]string, error) { return nil, nil }
	for _, tc := range []struct {
		field  string
		change func(*chronos.Cluster)
	}{
		{"Secrets", func(c *chronos.Cluster) { c.Secrets = nil }},
		{"Secrets", func(c *chronos.Cluster) { c.Secrets = []chronos.Secret{""} }},
		{"Secrets", func(c *chronos.Cluster) {
			c.Secrets = []chronos.Secret{secret[0], "hunter2hunter2hunter2hunter2hunter2hunter2xx"}
		}},
		{"Secrets", func(c *chronos.Cluster) { c.Secrets = []chronos.Secret{secret[0][:24]} }},
		{"Replicas", func(c *chronos.Cluster) { c.Replicas = 0 }},
		{"Voters", func(c *chronos.Cluster) { c.Voters = 2 }},
		{"Discover", func(c *chronos.Cluster) { c.Peers = []chronos.Peer{{Node: "a", Addr: "x"}} }},
	} {
		c := &chronos.Cluster{ID: "team", Listen: "127.0.0.1:0", Secrets: secret, Discover: discover, Replicas: 3}
		tc.change(c)
		_, err := chronos.New(chronos.Options{InMemory: true, Cluster: c})
		if bad := (*chronos.FieldError)(nil); !errors.As(err, &bad) || bad.Field != "Options.Cluster."+tc.field || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", tc.field, err)
		}
	}
}

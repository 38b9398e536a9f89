package cluster

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// dialThrough lets a node's connections go where route says. "nowhere" does not answer.
func dialThrough(f *rig.Fleet, o *chronos.Options, route func(to string) string) {
	dial := o.Cluster.Dial
	f.Net.Isolate("nowhere")
	o.Cluster.Dial = func(ctx context.Context, to string) (net.Conn, error) { return dial(ctx, route(to)) }
}

// wantAddresses checks that all nodes accept writes, and know each member at the usual address.
func wantAddresses(t *testing.T, f *rig.Fleet) {
	t.Helper()
	time.Sleep(5 * time.Second)
	for name, s := range f.Nodes {
		if err := s.Sync(t.Context()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		for _, m := range s.Status().Members {
			if m.Addr != "addr-"+m.Node {
				t.Errorf("%s looks for %s at %s", name, m.Node, m.Addr)
			}
		}
	}
}

// Each node reaches itself first at an address that leads nowhere for the others, or to themselves.
func TestAddressThatOnlyTheNodeItselfReaches(t *testing.T) {
	t.Parallel()
	for name, private := range map[string]func(node string) string{
		"loopback":   func(string) string { return "127.0.1.1:7946" },
		"firewalled": func(node string) string { return "[2001:db8::" + node + "]:7946" },
	} {
		t.Run(name, func(t *testing.T) {
			rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
				f.Answer = func(node string, listed []string) []string {
					return append(slices.DeleteFunc(listed, func(addr string) bool { return addr == "addr-"+node }), private(node))
				}
				f.Adjust = func(o *chronos.Options) {
					node := o.Node
					dialThrough(f, o, func(to string) string {
						if to == private(node) {
							return "addr-" + node
						} else if !strings.HasPrefix(to, "addr-") {
							return "nowhere"
						}
						return to
					})
				}
				f.Open("a", "b", "c")
				wantAddresses(t, f)
				f.Stop("b")
				f.Open("b", "d")
				wantAddresses(t, f)
			})
		})
	}
}

func TestNodeJoinsAlthoughOnlyReadyOnesAreListed(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inMemory
		f.Open("a", "b", "c")
		f.Answer = func(string, []string) []string { return []string{"addr-a", "addr-b", "addr-c"} }
		f.Open("d")
		wantAddresses(t, f)
	})
}

// behindNAT gives a node a listener whose address leads nowhere, and sets Advertise.
func behindNAT(advertise string) func(*chronos.Options) {
	return func(o *chronos.Options) {
		inMemory(o)
		o.Cluster.Listener, o.Cluster.Advertise = privateListener{o.Cluster.Listener}, advertise
	}
}

type privateListener struct{ net.Listener }

func (privateListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 7946} }

func TestAdvertise(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inMemory
		f.Open("a", "b", "c")
		f.Answer = func(string, []string) []string { return []string{"addr-a", "addr-b", "addr-c"} }
		f.Adjust = behindNAT("")
		wantNoStart(t, f, chronos.ErrNoLeader, "no discovered address is that of this node", "d")
		f.Adjust = behindNAT("addr-b")
		wantNoStart(t, f, chronos.ErrInvalid, `Options.Cluster.Advertise: "addr-b" leads to another process, node "b"`, "d")
		f.Adjust = behindNAT("addr-d")
		f.Open("d")
		wantAddresses(t, f)
	})
}

// A member that restarts with the address of another must not draw its own traffic there.
func TestMemberAdvertisesAnother(t *testing.T) {
	t.Parallel()
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Open("a", "b", "c")
		f.Stop("a")
		f.Adjust = func(o *chronos.Options) { o.Cluster.Advertise = "addr-b" }
		wantNoStart(t, f, chronos.ErrInvalid, "leads to another process", "a")
		f.Adjust = nil
		f.Open("a")
		wantAddresses(t, f)
	})
}

func TestAdvertiseIsChecked(t *testing.T) {
	for addr, valid := range map[string]bool{
		"10.0.0.7:7946": true, "[2001:db8::1]:1": true, "node-1.example:65535": true, strings.Repeat("x", 253) + ":1": true,
		"10.0.0.7": false, ":7946": false, "0.0.0.0:7946": false, "[::]:7946": false, "10.0.0.7:0": false, "10.0.0.7:65536": false,
		"10.0.0.7:": false, "tcp://a:1": false, "$(POD_IP):7946": false, " a:1": false, "2001:db8::1:7946": false, strings.Repeat("x", 254) + ":1": false,
	} {
		// Without a listener no node opens, whatever its address.
		_, err := chronos.New(chronos.Options{InMemory: true, Node: "a", Cluster: &chronos.Cluster{Advertise: addr}})
		if bad := (*chronos.FieldError)(nil); !errors.As(err, &bad) || (bad.Field != "Options.Cluster.Advertise") != valid {
			t.Errorf("%q: %v", addr, err)
		}
	}
}

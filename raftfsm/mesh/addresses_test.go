package mesh

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/chronos-go/chronos/internal/pipenet"
)

// The process at the old address still answers, so no silence shows that it was replaced.
func TestMovedNodeLosesOldConnections(t *testing.T) {
	for name, c := range map[string]struct {
		node, addr           string
		epoch                Epoch
		keepsRaft, keepsRest bool
	}{
		"with state":    {"b", "addr-new", Unrecovered, false, false},
		"without state": {"b", "addr-new", "", false, true},
		"same address":  {"b", "addr-b", Unrecovered, true, true},
		"another node":  {"c", "addr-new", Unrecovered, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var p pipenet.Network
				open := func(node, addr string, epoch Epoch) *Mesh {
					m := New(Config{
						Node: node, Listener: p.Listen(addr), Dial: p.Dialer(addr), Peers: map[string]string{"a": "addr-a", node: addr},
						Logger: slog.New(slog.DiscardHandler), Epoch: func() (Epoch, bool) { return epoch, true },
					}, map[Kind]func(string, net.Conn){Commands: echo, Raft: echo})
					m.Start()
					t.Cleanup(func() { m.Close() })
					return m
				}
				dial := func(m *Mesh, kind Kind, node string) net.Conn {
					conn, err := m.Dial(t.Context(), kind, node)
					if err != nil {
						t.Fatal(err)
					}
					synctest.Wait()
					return conn
				}
				a := open("a", "addr-a", Unrecovered)
				dial(open("b", "addr-b", Unrecovered), Commands, "a")
				dial(open("c", "addr-c", Unrecovered), Commands, "a")
				keeps := map[net.Conn]bool{dial(a, Raft, "b"): c.keepsRaft, dial(a, Commands, "b"): c.keepsRest}
				dial(open(c.node, c.addr, c.epoch), Commands, "a")
				for conn, want := range keeps {
					if _, err := io.WriteString(conn, "hi"); (err == nil) != want {
						t.Errorf("an old connection: %v", err)
					}
				}
			})
		})
	}
}

type listenerAt struct {
	net.Listener
	at string
}

func (l listenerAt) Addr() net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(l.at)) }

type connFrom struct {
	net.Conn
	ip string
}

func (c connFrom) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip), Port: 50000} }

func TestGuessOwnAddr(t *testing.T) {
	for _, c := range []struct{ listens, sources, want string }{
		{"192.0.2.9:7946", "192.0.2.1", "192.0.2.9:7946"},
		{"[::]:7946", "", ""},
		{"[::]:7946", "127.0.0.1", "127.0.0.1:7946"},
		{"0.0.0.0:7946", "127.0.0.1 192.0.2.1 127.0.0.1", "192.0.2.1:7946"},
		{"[::]:7946", "127.0.0.1 2001:db8::1 2001:db8::2 127.0.0.1", "[2001:db8::2]:7946"},
		{"[::]:7946", "2001:db8::1 192.0.2.1 192.0.2.2 2001:db8::1", "192.0.2.2:7946"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var p pipenet.Network
			b := start(&p, "one", "b", "addr-b", nil)
			defer b.Close()
			a := New(Config{Node: "a", Listener: listenerAt{p.Listen("addr-a"), c.listens}, Dial: func(ctx context.Context, source string) (net.Conn, error) {
				conn, err := p.Dialer("addr-a")(ctx, "addr-b")
				return connFrom{conn, source}, err
			}}, nil)
			defer a.Close()
			for source := range strings.FieldsSeq(c.sources) {
				_, _ = a.Survey(t.Context(), source, nil)
			}
			if got := a.GuessOwnAddr(); got != c.want {
				t.Errorf("%+v: got %q", c, got)
			}
		})
	}
}

// A node tells its address only when it has read its files, and again when the address changes.
func TestNodeTellsItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pipenet.Network
		var isOpen atomic.Bool
		a := start(&p, "one", "a", "addr-a", map[string]string{"b": "of-the-member"})
		defer a.Close()
		b := New(Config{
			Cluster: "one", Node: "b", Listener: p.Listen("addr-b"), Dial: p.Dialer("addr-b"), Peers: map[string]string{"a": "addr-a"},
			Epoch: func() (Epoch, bool) { return "", isOpen.Load() },
		}, nil)
		defer b.Close()
		dial := func(want string) net.Conn {
			conn, err := b.Dial(t.Context(), Commands, "a")
			synctest.Wait()
			if err != nil || a.Addr("b") != want {
				t.Fatalf("b is at %q, want %q: %v", a.Addr("b"), want, err)
			}
			return conn
		}
		b.SetOwnAddr("first")
		dial("of-the-member")
		isOpen.Store(true)
		conn := dial("first")
		for _, addr := range []string{"first", "second"} {
			b.SetOwnAddr(addr)
			synctest.Wait()
			if _, err := io.WriteString(conn, "hi"); (err == nil) != (addr == "first") {
				t.Errorf("at %s: %v", addr, err)
			}
		}
	})
}

func TestOnlyOtherNodesAreRouted(t *testing.T) {
	m := New(Config{Node: "a", Peers: map[string]string{"a": "own", "b": "told"}, Route: func(_, addr string) string { return "not " + addr }}, nil)
	for node, want := range map[string]string{"a": "own", "b": "not told", "unknown": ""} {
		if got := m.DialAddr(node); got != want {
			t.Errorf("%s: got %q, want %q", node, got, want)
		}
	}
}

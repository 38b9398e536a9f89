package mesh

import (
	"io"
	"log/slog"
	"net"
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

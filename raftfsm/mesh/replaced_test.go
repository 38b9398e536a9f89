package mesh

import (
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/chronos-go/chronos/internal/pipenet"
)

// Node a expects the number 5 of node b, and refuses a process with a lower number.
func TestReplacedProcessIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		number         uint64
		tells, refused bool
	}{
		"earlier": {4, true, true}, "the same": {5, true, false}, "later": {6, true, false},
		"joining": {Joining, true, false}, "older release": {0, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var p pipenet.Network
				var replaced atomic.Bool
				open := func(node string, ofB uint64, tells bool) *Mesh {
					cfg := Config{
						Node: node, Listener: p.Listen(node), Dial: p.Dialer(node), Peers: map[string]string{"a": "a", "b": "b"},
						Logger: slog.New(slog.DiscardHandler), Identity: func() string { return "ID" },
					}
					if tells {
						cfg.Since = func(node string) (uint64, bool) { return map[string]uint64{"b": ofB}[node], true }
						cfg.OnReplaced = func() { replaced.Store(true) }
					}
					m := New(cfg, map[Kind]func(string, net.Conn){Raft: echo})
					m.Start()
					t.Cleanup(func() { m.Close() })
					return m
				}
				a, b := open("a", 5, true), open("b", c.number, c.tells)
				for from, to := range map[*Mesh]string{a: "b", b: "a"} {
					conn, err := from.Dial(t.Context(), Raft, to)
					synctest.Wait()
					if (err != nil) != c.refused || replaced.Swap(false) != c.refused {
						t.Fatalf("to %s: %v", to, err)
					}
					if c.refused {
						continue
					}
					for _, since := range []uint64{5, 7} {
						a.DropReplaced(map[string]uint64{"b": since})
						synctest.Wait()
						_, err = io.WriteString(conn, "hi")
						if err == nil {
							_, err = io.ReadFull(conn, make([]byte, 2))
						}
						if (err != nil) != (since == 7 && c.tells) {
							t.Errorf("to %s, when b has %d: %v", to, since, err)
						}
					}
				}
			})
		})
	}
}

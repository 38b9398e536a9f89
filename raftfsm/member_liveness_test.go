package raftfsm

import (
	"context"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/pipenet"
	"github.com/chronos-go/chronos/raftfsm/internal/link"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// breakable is a connection whose other end can go away without its reader noticing.
type breakable struct {
	net.Conn
	broken bool
}

func (c *breakable) Write(b []byte) (int, error) {
	if c.broken {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

// A leader takes the vote of a node that misses a liveness check, so the end of one connection must not count as a
// miss.
func TestLivenessCheckAsksAgainOnANewConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var wires pipenet.Network
		var newest *breakable
		log := slog.New(slog.DiscardHandler)
		open := func(node string) *mesh.Mesh {
			dial := func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := wires.Dialer(node)(ctx, addr)
				if err != nil {
					return nil, err
				}
				newest = &breakable{Conn: conn}
				return newest, nil
			}
			echo := func(_ string, conn net.Conn) { _, _ = io.Copy(conn, conn) }
			config := mesh.Config{Node: node, Listener: wires.Listen(node), Dial: dial, Peers: map[string]string{"b": "b"}, Logger: log}
			m := mesh.New(config, map[mesh.Kind]func(string, net.Conn){mesh.Commands: echo})
			m.Start()
			t.Cleanup(func() { m.Close() })
			return m
		}
		follower := open("b")
		client := link.NewClient(open("a"), link.NewSilenceWatch(time.Second, log))
		defer client.Close()
		if err := askIfAlive(t.Context(), client, "b"); err != nil {
			t.Fatal(err)
		}
		newest.broken = true
		if err := askIfAlive(t.Context(), client, "b"); err != nil {
			t.Errorf("a running node: %v", err)
		}
		follower.Close()
		if err := askIfAlive(t.Context(), client, "b"); err == nil {
			t.Error("a closed node is alive")
		}
	})
}

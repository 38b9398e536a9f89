package link

import (
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/pipenet"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// withStreams runs a test with a stream layer whose peers "b" and "c" serve each connection with serve.
func withStreams(t *testing.T, serve func(string, net.Conn), test func(t *testing.T, l *StreamLayer, wires *pipenet.Network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var wires pipenet.Network
		log := slog.New(slog.DiscardHandler)
		l := NewStreamLayer("a", time.Second, NewSilenceWatch(500*time.Millisecond, log))
		for _, node := range []string{"c", "b", "a"} {
			l.mesh = mesh.New(mesh.Config{
				Node: node, Listener: wires.Listen(node), Dial: wires.Dialer(node), Peers: map[string]string{"b": "b", "c": "c"}, Logger: log,
			}, map[mesh.Kind]func(string, net.Conn){mesh.Raft: serve})
			l.mesh.Start()
			defer l.mesh.Close()
		}
		test(t, l, &wires)
	})
}

func mustDial(t *testing.T, l *StreamLayer, node raft.ServerAddress) net.Conn {
	t.Helper()
	conn, err := l.Dial(node, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// A follower loads a snapshot for an hour, and keeps the connection of each probe open meanwhile. A 33rd connection
// would make it close the oldest, which carries the snapshot.
func TestBusyRaftIsRarelyProbed(t *testing.T) {
	var conns atomic.Int32
	withStreams(t, func(_ string, conn net.Conn) {
		conns.Add(1)
		_, _ = io.Copy(io.Discard, conn)
	}, func(t *testing.T, l *StreamLayer, _ *pipenet.Network) {
		conn := mustDial(t, l, "b")
		_, _ = io.WriteString(conn, "snapshot")
		time.Sleep(time.Hour)
		if _, err := io.WriteString(conn, "."); err != nil || conns.Load() < 5 || conns.Load() > 12 {
			t.Errorf("%v, after %d connections", err, conns.Load())
		}
		conn.Close()
		before := conns.Load()
		time.Sleep(3 * time.Hour)
		if conns.Load() != before || len(l.watch.conns) > 0 {
			t.Error("a closed connection is still watched")
		}
	})
}

func TestIdleStreamsGoWithADeadOne(t *testing.T) {
	withStreams(t, func(_ string, conn net.Conn) { _, _ = io.Copy(conn, conn) }, func(t *testing.T, l *StreamLayer, wires *pipenet.Network) {
		dead, idle, toOther := mustDial(t, l, "b"), mustDial(t, l, "b"), mustDial(t, l, "c")
		wires.Silence("a", "b")
		inUse := mustDial(t, l, "b")
		_, _ = io.WriteString(dead, "?")
		time.Sleep(900 * time.Millisecond)
		_, _ = io.WriteString(inUse, "?")
		time.Sleep(200 * time.Millisecond)
		for i, conn := range []net.Conn{dead, idle, toOther, inUse} {
			if _, err := io.WriteString(conn, "?"); (err == nil) != (i >= 2) {
				t.Errorf("connection %d: %v", i, err)
			}
		}
	})
}

func TestIncomingStreamWaitsOnlyBetweenRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer near.Close()
		go func() {
			_, _ = io.WriteString(far, "ab")
			_, _ = far.Read(make([]byte, 1))
			time.Sleep(time.Hour)
			_, _ = io.WriteString(far, "c")
		}()
		s, b, began := &incomingStream{Conn: near, receiving: new(busyTime)}, make([]byte, 1), time.Now()
		var err error
		for _, step := range []func([]byte) (int, error){s.Read, s.Read, s.Write, s.Read, s.Read} {
			if _, err = step(b); err != nil {
				break
			}
		}
		if took := time.Since(began); err == nil || took != time.Hour+10*time.Second {
			t.Errorf("%v after %v", err, took)
		}
	})
}

// Raft would give this snapshot ten seconds.
func TestSlowInstallationIsProgressOnBothSides(t *testing.T) {
	var follower *StreamLayer
	withStreams(t, func(node string, conn net.Conn) { follower.PassToRaft(node, conn) }, func(t *testing.T, l *StreamLayer, _ *pipenet.Network) {
		follower = NewStreamLayer("b", time.Second, l.watch)
		receiver := raft.NewNetworkTransport(follower, 1, RaftTimeout, io.Discard)
		defer receiver.Close()
		sender := raft.NewNetworkTransport(l, 1, RaftTimeout, io.Discard)
		defer sender.Close()
		const loading = 10 * time.Minute
		go func() {
			rpc := <-receiver.Consumer()
			_, err := io.Copy(io.Discard, rpc.Reader)
			time.Sleep(loading)
			rpc.Respond(&raft.InstallSnapshotResponse{}, err)
		}()
		err := sender.InstallSnapshot("b", "b", &raft.InstallSnapshotRequest{Size: 5}, &raft.InstallSnapshotResponse{}, strings.NewReader("state"))
		time.Sleep(time.Hour)
		if err != nil || follower.TimeReceiving() != loading {
			t.Errorf("%v; the follower was busy for %v", err, follower.TimeReceiving())
		}
	})
}

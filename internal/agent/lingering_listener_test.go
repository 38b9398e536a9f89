package agent

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/pipenet"
)

// The port of a closed node stays open while a stuck handler runs, because other nodes take a refused
// connection as proof that nothing runs here.
func TestPortStaysOpenWhileHandlerRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var network pipenet.Network
		port := Linger(network.Listen("node"))
		var running atomic.Int64
		running.Store(1)
		defer running.Store(0) // ends the goroutine of ReleaseAfter if the test fails early
		port.Close()
		port.ReleaseAfter(func() int { return int(running.Load()) })
		time.Sleep(time.Minute)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		conn, err := network.Dialer("peer")(ctx, "node")
		if err != nil {
			t.Fatalf("connecting while a handler runs: %v", err)
		}
		defer conn.Close()
		_ = conn.SetReadDeadline(time.Now().Add(time.Millisecond))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("a connection to the closed node does not end at once: %v", err)
		}

		running.Store(0)
		time.Sleep(acceptPause)
		synctest.Wait()
		if _, err := network.Dialer("peer")(ctx, "node"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("connecting after the handler has ended: %v", err)
		}
	})
}

// Package testport reserves TCP ports for tests that must name an address before a program listens on it, or while that
// program is down. A test that can pass a listener on needs no reservation: it listens on port 0.
package testport

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"testing"
)

// Linux, macOS and Windows hand out only higher ports to listeners on port 0 and to outgoing connections.
const firstPort, portCount = 20_000, 10_000

// Addr returns a loopback address on which nobody listens. Until the test ends, no other test gets it, in any process.
func Addr(t testing.TB) string {
	t.Helper()
	var err error
	for range 100 {
		port := uint16(firstPort + rand.N(portCount)) //nolint:gosec // it fits, and is no secret
		addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port).String()
		var reservation io.Closer
		if reservation, err = reserve(t.Context(), addr); err == nil {
			t.Cleanup(func() { _ = reservation.Close() })
			return addr
		}
	}
	t.Fatalf("no port is free: %v", err)
	return ""
}

// reserve holds the UDP port with the same number. That keeps other tests off, leaves the TCP port to the program, and ends
// with the process, however that ends.
func reserve(ctx context.Context, addr string) (io.Closer, error) {
	var config net.ListenConfig
	reservation, err := config.ListenPacket(ctx, "udp", addr)
	if err != nil {
		return nil, err
	}
	trial, err := config.Listen(ctx, "tcp", addr)
	if err == nil {
		err = trial.Close()
	}
	if err != nil {
		return nil, errors.Join(err, reservation.Close())
	}
	return reservation, nil
}

// Package testport reserves TCP ports for tests that must name an address before a program listens on it, or while that
// program is down. A test that can pass a listener on needs no reservation: it listens on port 0.
package testport

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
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
		addr := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port)
		var reservation io.Closer
		if reservation, err = reserve(addr); err == nil {
			t.Cleanup(func() { _ = reservation.Close() })
			return addr.String()
		}
	}
	t.Fatalf("no port is free: %v", err)
	return ""
}

// reserve holds the UDP port with the same number. That keeps other tests off, leaves the TCP port to the program, and ends
// with the process, however that ends.
func reserve(addr netip.AddrPort) (io.Closer, error) {
	reservation, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(addr))
	if err != nil {
		return nil, err
	}
	if err := tryTCP(addr); err != nil {
		return nil, errors.Join(err, reservation.Close())
	}
	return reservation, nil
}

// tryTCP fails if the TCP port is in use. No process may start meanwhile: it would have a copy of the socket for a moment,
// and occupy the port. Package net cannot be called under that lock, because it takes the lock itself on some systems.
func tryTCP(addr netip.AddrPort) error {
	probeProcesses()
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return err
	}
	err = syscall.Bind(socket, &syscall.SockaddrInet4{Addr: addr.Addr().As4(), Port: int(addr.Port())})
	return errors.Join(err, syscall.Close(socket))
}

// On Linux, package os forks once without that lock, when it first uses a process. probeProcesses makes that happen early.
var probeProcesses = sync.OnceFunc(func() {
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		_ = self.Release()
	}
})

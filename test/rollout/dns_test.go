//go:build campaign

package rollout

import (
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chronos-go/chronos"
)

const (
	serviceName = "_cluster._tcp.peers.test."
	hostName    = "host.peers.test."    // has 127.0.0.1
	twoStacks   = "two.peers.test."     // has 127.0.0.1 and ::1
	failingName = "failing.peers.test." // the server fails
)

// nameServer answers for the names above. serviceName has an SRV record for each listed port.
type nameServer struct {
	conn  net.PacketConn
	mu    sync.Mutex
	ports []uint16
}

func startNameServer(t *testing.T) *nameServer {
	conn, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &nameServer{conn: conn}
	var serving sync.WaitGroup
	serving.Go(func() {
		for query := make([]byte, 1500); ; {
			n, from, err := conn.ReadFrom(query)
			if err != nil {
				return
			}
			_, _ = conn.WriteTo(s.answer(query[:n]), from)
		}
	})
	t.Cleanup(func() {
		_ = conn.Close()
		serving.Wait()
	})
	return s
}

func (s *nameServer) list(port uint16, listed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ports = slices.DeleteFunc(s.ports, func(p uint16) bool { return p == port }); listed {
		s.ports = append(s.ports, port)
	}
}

// answer returns the response to a query of Go's resolver (RFC 1035, section 4.1).
func (s *nameServer) answer(query []byte) []byte {
	const headerSize, typeA, typeAAAA, typeSRV, serverFailure, noSuchName = 12, 1, 28, 33, 2, 3
	name, at := "", headerSize
	for ; query[at] > 0; at += 1 + int(query[at]) {
		name += string(query[at+1:at+1+int(query[at])]) + "."
	}
	kind, code := binary.BigEndian.Uint16(query[at+1:]), byte(0)
	var records [][]byte
	switch {
	case name == serviceName && kind == typeSRV:
		s.mu.Lock()
		for _, port := range s.ports {
			record := binary.BigEndian.AppendUint16([]byte{0, 0, 0, 0}, port) // after priority and weight
			for label := range strings.SplitSeq(hostName, ".") {
				record = append(append(record, byte(len(label))), label...)
			}
			records = append(records, record)
		}
		s.mu.Unlock()
	case (name == hostName || name == twoStacks) && kind == typeA:
		records = append(records, []byte{127, 0, 0, 1})
	case name == twoStacks && kind == typeAAAA:
		records = append(records, netip.IPv6Loopback().AsSlice())
	case name == failingName:
		code = serverFailure
	case name != hostName:
		code = noSuchName
	}
	out := append([]byte{query[0], query[1], 0x85, 0x80 | code, 0, 1, 0, byte(len(records)), 0, 0, 0, 0}, query[headerSize:at+5]...)
	for _, r := range records { // the name of the question, its type and class, and no time to live
		out = append(append(out, 0xc0, headerSize, 0, byte(kind), 0, 1, 0, 0, 0, 0, 0, byte(len(r))), r...)
	}
	return out
}

// resolverAt returns a resolver that asks only one server.
func resolverAt(addr string) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", addr)
	}}
}

func TestDNS(t *testing.T) {
	s := startNameServer(t)
	s.list(7002, true)
	s.list(7001, true)
	defer func(r *net.Resolver) { net.DefaultResolver = r }(net.DefaultResolver)
	net.DefaultResolver = resolverAt(s.conn.LocalAddr().String())
	for name, want := range map[string]string{
		twoStacks + ":7946":     "127.0.0.1:7946 [::1]:7946",
		serviceName:             "127.0.0.1:7001 127.0.0.1:7002",
		"gone.peers.test.:7946": "",
		"gone.peers.test.":      "",
		failingName + ":7946":   "error",
		hostName + ":http":      "error",
	} {
		addrs, err := chronos.DNS(name)(t.Context())
		if err != nil {
			addrs = append(addrs, "error")
		}
		if got := strings.Join(addrs, " "); got != want {
			t.Errorf("%s: got %q (%v), want %q", name, got, err, want)
		}
	}
}

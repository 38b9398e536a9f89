package testport

import (
	"net"
	"net/netip"
	"os"
	"os/exec"
	"sync"
	"testing"
)

func TestReservedAddressServesOnlyItsTest(t *testing.T) {
	addr := Addr(t)
	if second, err := reserve(netip.MustParseAddrPort(addr)); err == nil {
		second.Close()
		t.Errorf("%s was reserved twice", addr)
	}
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	listener.Close()
}

func TestPortOfAnotherProgramIsPassedOver(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if reservation, err := reserve(netip.MustParseAddrPort(listener.Addr().String())); err == nil {
		reservation.Close()
		t.Errorf("%s was reserved although it is in use", listener.Addr())
	}
}

// A new process has copies of its parent's sockets for a moment. None of them may occupy the port.
func TestAddressIsFreeWhileProcessesStart(t *testing.T) {
	var starters sync.WaitGroup
	t.Cleanup(starters.Wait)
	for range 2 {
		starters.Go(func() {
			for t.Context().Err() == nil {
				if err := exec.Command(os.Args[0], "-test.list=^$").Run(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range 300 {
		listener, err := net.Listen("tcp", Addr(t))
		if err != nil {
			t.Fatal(err)
		}
		listener.Close()
	}
}

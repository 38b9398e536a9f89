package testport

import (
	"net"
	"testing"
)

func TestReservedAddressServesOnlyItsTest(t *testing.T) {
	addr := Addr(t)
	if second, err := reserve(t.Context(), addr); err == nil {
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
	if reservation, err := reserve(t.Context(), listener.Addr().String()); err == nil {
		reservation.Close()
		t.Errorf("%s was reserved although it is in use", listener.Addr())
	}
}

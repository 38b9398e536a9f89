package chronos_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"

	"github.com/chronos-go/chronos"
)

// Node a of three. It is not run here: the others are on machines of their own.
func ExampleCluster() {
	cert, err := tls.LoadX509KeyPair("node.crt", "node.key")
	if err != nil {
		panic(err)
	}
	ca, err := os.ReadFile("ca.crt")
	if err != nil {
		panic(err)
	}
	authority := x509.NewCertPool()
	authority.AppendCertsFromPEM(ca)
	config := &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{cert},
		ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: authority, // when listening
		RootCAs: authority, ServerName: "chronos", // when dialing
	}
	listener, err := tls.Listen("tcp", ":7946", config)
	if err != nil {
		panic(err)
	}
	s, err := chronos.New(chronos.Options{
		Dir:  "data",
		Node: "a", // permanent: the directory belongs to this name
		Cluster: &chronos.Cluster{
			ID:       "orders",
			Listener: listener,
			Dial: func(ctx context.Context, addr string) (net.Conn, error) {
				return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", addr)
			},
			Peers: []chronos.Peer{ // the same on every node
				{Node: "a", Addr: "10.0.0.1:7946"},
				{Node: "b", Addr: "10.0.0.2:7946"},
				{Node: "c", Addr: "10.0.0.3:7946"},
			},
		},
	})
	if err != nil {
		panic(err)
	}
	defer s.Close()
}

// Work that one process of the cluster does at a time, until it loses the lock.
func ExampleScheduler_Lock() {
	s, err := chronos.New(chronos.Options{InMemory: true})
	if err != nil {
		panic(err)
	}
	defer s.Close()

	ctx := context.Background()
	lock, err := s.Lock(ctx, "billing/leader") // waits until it is free
	if err != nil {
		panic(err)
	}
	fmt.Println("leading", lock.Name(), lock.Context().Err())
	_, err = s.TryLock(ctx, "billing/leader")
	fmt.Println(err)
	if err := lock.Unlock(ctx); err != nil {
		panic(err)
	} // the work must end when lock.Context() does
	fmt.Println(lock.Context().Err())
	// Output:
	// leading billing/leader <nil>
	// chronos: conflict: lock "billing/leader" is held by node "local"
	// context canceled
}

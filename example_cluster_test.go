package chronos_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

// Node a of three, with certificates in place of Secrets. The example is not run, because it needs the other nodes.
// For a trial, OpenSSL 3 makes an authority, and one certificate for all nodes:
//
//	openssl req -x509 -newkey ed25519 -nodes -subj /CN=authority -keyout ca.key -out ca.crt
//	openssl req -x509 -CA ca.crt -CAkey ca.key -newkey ed25519 -nodes -subj /CN=node -keyout node.key -out node.crt \
//	  -addext subjectAltName=DNS:chronos -addext extendedKeyUsage=serverAuth,clientAuth -addext basicConstraints=CA:FALSE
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
		Dir:  "data/chronos",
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

// Every node of the cluster runs the same lines. They are not run here: the others are on machines of
// their own.
func ExampleCluster_discover() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	secret := chronos.Secret(os.Getenv("CHRONOS_SECRET")) // from "openssl rand -base64 32"
	s, err := chronos.NewContext(ctx, chronos.Options{Dir: "data/chronos", Cluster: &chronos.Cluster{
		ID: "orders", Listen: ":7946", Secrets: []chronos.Secret{secret},
		Discover: chronos.DNS("orders-peers:7946"), Replicas: 3,
	}})
	if err != nil {
		panic(err)
	}
	defer s.Close()
}

// One replica without a volume hands over to its successor, on a platform that stops the old instance only when
// the new one is ready.
func ExampleCluster_singleReplica() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, store, secret := "data/chronos", backup.Dir("/mnt/backups/chronos"), chronos.Secret(os.Getenv("CHRONOS_SECRET"))
	var probes chronos.Probes // serve Ready and Live
	s, err := chronos.NewContext(ctx, chronos.Options{
		Dir: dir, Probes: &probes,
		Cluster: &chronos.Cluster{
			ID: "orders", Listen: ":7946", Secrets: []chronos.Secret{secret},
			Discover: chronos.DNS("orders-peers:7946"), Replicas: 1, Voters: 1, Ephemeral: true,
		},
		Backups: &chronos.Backups{Store: store, Restore: &chronos.RestoreOptions{CarryOn: true}},
	})
	if err == nil {
		err = errors.Join(s.Run(ctx), s.Close())
	}
	if err != nil {
		panic(err) // the platform starts the program again
	}
}

// A signal that ends the context also ends the wait for the directory or for other nodes.
func ExampleNewContext() {
	ctx, stop := context.WithCancel(context.Background())
	stop()
	_, err := chronos.NewContext(ctx, chronos.Options{InMemory: true})
	fmt.Println(errors.Is(err, context.Canceled))
	// Output: true
}

// A name has an address for each node. An IP address stands for itself.
func ExampleDNS() {
	discover := chronos.DNS("127.0.0.1:7946")
	fmt.Println(discover(context.Background()))
	// Output: [127.0.0.1:7946] <nil>
}

// A scheduler that does not run yet is alive, and not ready.
func ExampleProbes() {
	var probes chronos.Probes
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", probes.Live)
	mux.HandleFunc("GET /readyz", probes.Ready)

	s, err := chronos.New(chronos.Options{InMemory: true, Probes: &probes})
	if err != nil {
		panic(err)
	}
	defer s.Close()

	for _, path := range []string{"/livez", "/readyz"} {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequestWithContext(context.Background(), http.MethodGet, path, nil))
		fmt.Print(path, " ", w.Code, " ", w.Body)
	}
	// Output:
	// /livez 200 ok
	// /readyz 503 not running
}

// Two of three nodes are gone for good. The third goes on, without a restart.
func ExampleScheduler_Recover() {
	nodes := openLocalCluster("a", "b", "c")
	survivor := nodes[0]
	defer survivor.Close()
	nodes[1].Close()
	nodes[2].Close()

	ctx := chronos.WithActor(context.Background(), "ann")
	plan, err := survivor.Recover(ctx, chronos.RecoverRequest{})
	if err != nil {
		panic(err)
	}
	fmt.Println("go on:", plan.Survivors)
	fmt.Println("given up:", plan.Lost)

	// Let a person check that b and c are gone, and not only cut off. Then:
	if _, err := survivor.Recover(ctx, chronos.RecoverRequest{Confirmation: plan.Confirmation}); err != nil {
		panic(err)
	}
	fmt.Println("leader:", survivor.Status().Leader)
	// Output:
	// go on: [a]
	// given up: map[b:it does not answer c:it does not answer]
	// leader: a
}

// openLocalCluster opens nodes in memory, which talk over the loopback address.
func openLocalCluster(names ...string) []*chronos.Scheduler {
	var listeners []net.Listener
	var peers []chronos.Peer
	for _, name := range names {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			panic(err)
		}
		listeners, peers = append(listeners, listener), append(peers, chronos.Peer{Node: name, Addr: listener.Addr().String()})
	}
	nodes := make([]*chronos.Scheduler, len(names))
	var opening sync.WaitGroup
	for i, name := range names {
		opening.Go(func() {
			var err error
			nodes[i], err = chronos.New(chronos.Options{
				InMemory: true, Node: name, Logger: slog.New(slog.DiscardHandler),
				Cluster: &chronos.Cluster{ID: "orders", Listener: listeners[i], Peers: peers},
			})
			if err != nil {
				panic(err)
			}
		})
	}
	opening.Wait()
	return nodes
}

package chronos_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"syscall"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
)

// Every node of the cluster runs the same lines. They are not run here: the others are on machines of
// their own.
func ExampleCluster_discover() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	secret := chronos.Secret(os.Getenv("CHRONOS_SECRET")) // from "openssl rand -base64 32"
	s, err := chronos.NewContext(ctx, chronos.Options{Dir: "data", Cluster: &chronos.Cluster{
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
	dir, store, secret := "data", backup.Dir("/mnt/backups/chronos"), chronos.Secret(os.Getenv("CHRONOS_SECRET"))
	var probes chronos.Probes // serve Ready and Live
	s, err := chronos.NewContext(ctx, chronos.Options{
		Dir: dir, Probes: &probes,
		Cluster: &chronos.Cluster{
			ID: "orders", Listen: ":7946", Secrets: []chronos.Secret{secret},
			Discover: chronos.DNS("orders-peers:7946"), Replicas: 1, Voters: 1, Ephemeral: true,
		},
		Backups: &chronos.Backups{Store: store, Restore: &chronos.RestoreOptions{CarryOn: true}, KeepDays: 7},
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

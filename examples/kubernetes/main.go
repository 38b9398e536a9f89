// Kubernetes is a node of a cluster, for a StatefulSet, a Deployment or Compose. docs/kubernetes.md describes
// the manifests. The environment has CHRONOS_PEERS, a name with the address of every node, and CHRONOS_SECRETS.
package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/chronos-go/chronos"
)

var (
	secret    = flag.Bool("secret", false, "print a new secret for kubectl, and end")
	ephemeral = flag.Bool("ephemeral", false, "this node never comes back, as in a Deployment")
	dir       = flag.String("dir", "/var/lib/chronos/data", "the directory")
	listen    = flag.String("listen", ":7946", "the address for the other nodes")
	web       = flag.String("http", ":8080", "the address for probes")
)

func main() {
	if flag.Parse(); *secret {
		key := make([]byte, 32)
		_, _ = rand.Read(key) // never fails
		fmt.Printf("apiVersion: v1\nkind: Secret\nmetadata: {name: chronos}\nstringData: {secrets: %q}\n", base64.StdEncoding.EncodeToString(key))
	} else if err := run(); err != nil && !errors.Is(err, context.Canceled) {
		slog.Error("stopped", "error", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var probes chronos.Probes
	http.HandleFunc("GET /livez", probes.Live)
	http.HandleFunc("GET /readyz", probes.Ready)
	go func() { slog.Error("no probes", "error", http.ListenAndServe(*web, nil)) }()

	cluster := &chronos.Cluster{ID: "example", Listen: *listen, Discover: chronos.DNS(os.Getenv("CHRONOS_PEERS")), Replicas: 3, Ephemeral: *ephemeral}
	for s := range strings.FieldsSeq(os.Getenv("CHRONOS_SECRETS")) { // two during a rotation
		cluster.Secrets = append(cluster.Secrets, chronos.Secret(s))
	}
	s, err := chronos.NewContext(ctx, chronos.Options{Dir: *dir, Owner: "example", Cluster: cluster, Probes: &probes})
	if err != nil {
		return err
	}
	s.Func("report", chronos.Every(time.Minute), func(context.Context) error { _, err := fmt.Println("report"); return err })
	return errors.Join(s.Run(ctx), s.Close())
}

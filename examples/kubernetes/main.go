// Kubernetes is a node of a cluster, for a StatefulSet, a Deployment or Compose. docs/kubernetes.md describes
// the manifests. The environment has:
//
//	CHRONOS_PEERS    a DNS name that resolves to the addresses of all nodes
//	CHRONOS_SECRETS  the secrets of the cluster, separated by spaces
//	CHRONOS_BACKUPS  s3://BUCKET/PREFIX, or a directory that all nodes share
//	CHRONOS_ZONE     what may fail together with this node, such as its machine
//	CHRONOS_TOKEN    for the command chronos; without it, nobody has access
package main

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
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
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/backup/s3store"
	"github.com/chronos-go/chronos/chronoshttp"
)

var (
	secret    = flag.Bool("secret", false, "print a new secret for kubectl, and end")
	ephemeral = flag.Bool("ephemeral", false, "this node never comes back, as in a Deployment")
	dir       = flag.String("dir", "/var/lib/chronos/data", "the directory")
	listen    = flag.String("listen", ":7946", "the address for the other nodes")
	web       = flag.String("http", ":8080", "the address for probes")
	admin     = flag.String("admin", "127.0.0.1:8081", "the address of the API, which kubectl port-forward reaches")
)

func main() {
	flag.Parse()
	if *secret {
		key := make([]byte, 32)
		_, _ = rand.Read(key) // never fails
		fmt.Printf("apiVersion: v1\nkind: Secret\nmetadata: {name: chronos}\nstringData: {secrets: %q, token: %q}\n",
			base64.StdEncoding.EncodeToString(key), rand.Text())
	} else if err := run(); err != nil && !errors.Is(err, context.Canceled) {
		slog.Error("stopped", "error", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var probes chronos.Probes
	mux := http.NewServeMux() // the default one shows the command line at /debug/vars
	mux.HandleFunc("GET /livez", probes.Live)
	mux.HandleFunc("GET /readyz", probes.Ready)
	go func() { slog.Error("no probes", "error", http.ListenAndServe(*web, mux)) }()

	cluster := &chronos.Cluster{ID: "example", Listen: *listen, Discover: chronos.DNS(os.Getenv("CHRONOS_PEERS")), Replicas: 3, Ephemeral: *ephemeral}
	cluster.Zone = os.Getenv("CHRONOS_ZONE")
	for s := range strings.FieldsSeq(os.Getenv("CHRONOS_SECRETS")) { // two during a rotation
		cluster.Secrets = append(cluster.Secrets, chronos.Secret(s))
	}
	store, err := backupStore(os.Getenv("CHRONOS_BACKUPS"))
	if err != nil {
		return err
	}
	backups := &chronos.Backups{Store: store, Restore: &chronos.RestoreOptions{CarryOn: true}, KeepDays: 7}
	s, err := chronos.NewContext(ctx, chronos.Options{Dir: *dir, Owner: "example", Cluster: cluster, Backups: backups, Probes: &probes})
	if err != nil {
		return err
	}
	api, err := chronoshttp.New(chronoshttp.Config{
		Scheduler: s, Authorize: withToken(os.Getenv("CHRONOS_TOKEN")), NoDashboard: true,
		AllowBackup: true, AllowRecover: true, AllowRemoveMember: true,
	})
	if err != nil {
		return errors.Join(err, s.Close())
	}
	go func() { slog.Error("no API", "error", http.ListenAndServe(*admin, api)) }()
	s.Func("report", chronos.Every(time.Minute), func(context.Context) error {
		_, err := fmt.Println("report")
		return err
	})
	return errors.Join(s.Run(ctx), s.Close())
}

// backupStore returns the store for a directory or an s3:// URL. The credentials for a bucket come from AWS's
// environment variables, or from the role of the pod.
func backupStore(place string) (backup.Store, error) {
	if place == "" {
		return nil, errors.New("CHRONOS_BACKUPS is empty; set it to s3://BUCKET/PREFIX, or to a directory that all nodes share")
	}
	inS3, isS3 := strings.CutPrefix(place, "s3://")
	if !isS3 {
		return backup.Dir(place), nil
	}
	bucket, prefix, _ := strings.Cut(inS3, "/")
	return s3store.New(s3store.Config{Bucket: bucket, Prefix: prefix, Endpoint: os.Getenv("AWS_ENDPOINT_URL"), Region: os.Getenv("AWS_REGION")})
}

// withToken allows everything to a caller who has the token.
func withToken(token string) func(*http.Request, chronoshttp.Access) (string, error) {
	return func(r *http.Request, _ chronoshttp.Access) (string, error) {
		if token == "" || subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+token)) != 1 {
			return "", chronoshttp.ErrUnauthenticated
		}
		return "operator", nil
	}
}

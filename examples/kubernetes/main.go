// Kubernetes is a node of a cluster, for a StatefulSet, a Deployment or Compose. README.md describes the manifests.
// The environment has:
//
//	CHRONOS_PEERS         a DNS name that resolves to the addresses of all nodes
//	CHRONOS_SECRETS       the secrets of the cluster, separated by spaces
//	CHRONOS_BACKUPS       s3://BUCKET/PREFIX, or a directory that all nodes share
//	CHRONOS_ZONE          what may fail together with this node, such as its machine
//	CHRONOS_TOKEN         for the command chronos; without it, no operator has access
//	CHRONOS_CLIENT_TOKEN  for chronosclient; without it, no client has access
package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/backup/s3store"
	"github.com/chronos-go/chronos/chronoshttp"
	chronosprom "github.com/chronos-go/chronos/prometheus"
)

var (
	secret    = flag.Bool("secret", false, "print a new secret for kubectl, and end")
	ephemeral = flag.Bool("ephemeral", false, "this node never comes back, as in a Deployment")
	dir       = flag.String("dir", "/var/lib/chronos/data", "the directory")
	listen    = flag.String("listen", ":7946", "the address for the other nodes")
	web       = flag.String("http", ":8080", "the address for probes and metrics")
	api       = flag.String("api", ":8082", "the address of the API for clients")
	admin     = flag.String("admin", "127.0.0.1:8081", "the address of the API for operators, which kubectl port-forward reaches")
)

func main() {
	flag.Parse()
	if *secret {
		key := make([]byte, 32)
		_, _ = rand.Read(key) // never fails
		fmt.Printf("apiVersion: v1\nkind: Secret\nmetadata: {name: chronos}\nstringData: {secrets: %q, token: %q, client-token: %q}\n",
			base64.StdEncoding.EncodeToString(key), rand.Text(), rand.Text())
	} else if err := run(); err != nil && !errors.Is(err, context.Canceled) {
		slog.Error("stopped", "error", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var probes chronos.Probes
	metrics := chronosprom.New(chronosprom.Options{})
	server, err := serve(ctx, *web, monitoring(&probes, metrics)) // before NewContext, which waits for the other nodes
	if err != nil {
		return err
	}
	defer shutDown(server)

	cluster := &chronos.Cluster{ID: "example", Listen: *listen, Discover: chronos.DNS(os.Getenv("CHRONOS_PEERS")), Replicas: 3, Ephemeral: *ephemeral}
	cluster.Zone = os.Getenv("CHRONOS_ZONE")
	for s := range strings.FieldsSeq(os.Getenv("CHRONOS_SECRETS")) { // two during a rotation
		cluster.Secrets = append(cluster.Secrets, chronos.Secret(s))
	}
	store, err := backupStore(os.Getenv("CHRONOS_BACKUPS"))
	if err != nil {
		return err
	}
	backups := &chronos.Backups{Store: store, Restore: &chronos.RestoreOptions{CarryOn: true}}
	backups.CloseTimeout = 10 * time.Second // fits into the grace period of the manifests
	s, err := chronos.NewContext(ctx, chronos.Options{
		Dir: *dir, Owner: "example", Cluster: cluster, Backups: backups, Probes: &probes, Around: []chronos.Around{metrics.Around},
	})
	if err != nil {
		return err
	}
	metrics.Observe(s)
	defineJobs(s)
	err = runWithAPIs(ctx, s)
	return errors.Join(err, s.Close())
}

// defineJobs defines a job with a schedule, and a job that clients trigger.
func defineJobs(s *chronos.Scheduler) {
	s.Func("report", chronos.Every(time.Minute), func(context.Context) error {
		_, err := fmt.Println("report")
		return err
	})
	greet := chronos.Job{ID: "greet", Parallel: 10, Retry: chronos.Retry{MaxAttempts: 5}}
	chronos.Define(s, greet, func(_ context.Context, _ chronos.Execution, name string) error {
		_, err := fmt.Println("hello,", name)
		return err
	})
}

// runWithAPIs runs the jobs until ctx ends. Operators and clients have separate ports, so that no other pod can
// download a backup or start a recovery.
func runWithAPIs(ctx context.Context, s *chronos.Scheduler) error {
	operators, err := serveAPI(ctx, *admin, chronoshttp.Config{
		Scheduler: s, Authorize: withToken(os.Getenv("CHRONOS_TOKEN")), NoDashboard: true,
		AllowBackup: true, AllowRecover: true, AllowRemoveMember: true,
	})
	if err != nil {
		return err
	}
	defer shutDown(operators)
	clients, err := serveAPI(ctx, *api, chronoshttp.Config{
		Scheduler: s, Authorize: withClientToken(os.Getenv("CHRONOS_CLIENT_TOKEN")), NoDashboard: true,
	})
	if err != nil {
		return err
	}
	defer shutDown(clients)
	return s.Run(ctx)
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

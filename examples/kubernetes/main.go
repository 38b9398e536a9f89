// Kubernetes is a node of a cluster that runs as a StatefulSet. Its name, and the names of the other
// nodes, follow from the name of its pod. Its certificates are in a secret, and it answers liveness
// and readiness probes. docs/kubernetes.md describes how to start it and how to replace a volume.
// The manifests are in manifests/.
//
//	go run . -secret | kubectl apply -f -     # certificates for a trial
//	kubectl apply -f manifests
//
// config.go lists the environment variables.
package main

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// notice is how long the node goes on after it says that it is not ready: the time
// that it takes until nobody sends anything any more. With drain and stuck it has
// to be less than terminationGracePeriodSeconds.
const (
	notice = 5 * time.Second
	drain  = 20 * time.Second
	stuck  = 10 * time.Second
)

func main() {
	secret := flag.Bool("secret", false, "print a secret with new certificates, and end")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	var err error
	if *secret {
		err = printSecret(os.Stdout)
	} else {
		err = run(ctx)
	}
	stop()
	if err != nil {
		slog.Error("ended", "error", err)
		os.Exit(1)
	}
}

// run reads the pod's configuration, opens the ports for probes and for the cluster, and runs the
// node until ctx ends.
func run(ctx context.Context) error {
	c, err := configOf(os.Getenv)
	if err != nil {
		return err
	}
	var lc net.ListenConfig
	probeListener, err := lc.Listen(ctx, "tcp", c.httpAddr)
	if err != nil {
		return err
	}
	clusterListener, err := lc.Listen(ctx, "tcp", c.clusterAddr)
	if err != nil {
		return errors.Join(err, probeListener.Close())
	}
	n := &node{config: c, notice: notice, dial: (&net.Dialer{Timeout: 2 * time.Second}).DialContext, lookup: net.DefaultResolver.LookupHost}
	defer context.AfterFunc(ctx, n.exitIfStillJoining)()
	return n.run(ctx, probeListener, clusterListener)
}

// exitIfStillJoining exits the process if chronos.New still waits for the other nodes, which may take
// minutes and cannot be interrupted. No job runs yet, and the directory needs no clean stop.
func (n *node) exitIfStillJoining() {
	if n.scheduler.Load() == nil {
		slog.Info("ends while it waits for the others")
		os.Exit(0)
	}
}

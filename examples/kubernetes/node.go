package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
)

// node is the life of the process.
type node struct {
	config
	notice time.Duration
	dial   func(ctx context.Context, network, addr string) (net.Conn, error)
	lookup func(ctx context.Context, host string) ([]string, error)

	scheduler atomic.Pointer[chronos.Scheduler]
	stopping  atomic.Bool
}

// run joins the cluster, and runs jobs until ctx ends. It serves the probes first, so that the pod
// counts as alive while it waits for the others.
func (n *node) run(ctx context.Context, web, port net.Listener) (err error) {
	server := &http.Server{Handler: n.probes(), ReadHeaderTimeout: 5 * time.Second}
	served := make(chan error, 1)
	go func() { served <- server.Serve(web) }()
	defer func() {
		err = errors.Join(err, server.Close())
		if e := <-served; !errors.Is(e, http.ErrServerClosed) {
			err = errors.Join(err, e)
		}
	}()
	s, err := chronos.New(chronos.Options{
		Dir: n.dir, Node: n.name, DrainTimeout: drain, StuckAfter: stuck,
		Cluster: &chronos.Cluster{
			ID: n.cluster, Peers: n.peers, JoinTimeout: 5 * time.Minute, // volumes and images take their time
			Listener: tls.NewListener(port, n.tls.listening()),
			Dial: func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := n.dial(ctx, "tcp", addr)
				if err != nil {
					return nil, err
				}
				return n.tls.clientHandshake(ctx, conn)
			},
		},
	})
	if err != nil {
		return errors.Join(err, port.Close())
	}
	defer func() { err = errors.Join(err, s.Close()) }() // hands leadership over, if it leads
	if err := declare(ctx, s); err != nil {
		return err
	}
	n.scheduler.Store(s)
	running, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	defer context.AfterFunc(ctx, func() { // the pod is deleted, or replaced
		n.stopping.Store(true)
		time.Sleep(n.notice) // lets Kubernetes notice that the pod is not ready
		end()
	})()
	return s.Run(running)
}

// probes serves the kubelet's probes. /livez fails only if the scheduler has stopped permanently,
// which takes a restart. A node without a leader fails only /readyz, because a restart would not help.
func (n *node) probes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) {
		if s := n.scheduler.Load(); s != nil && s.Status().Err != nil {
			http.Error(w, s.Status().Err.Error(), http.StatusServiceUnavailable)
		}
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		s := n.scheduler.Load()
		switch {
		case n.stopping.Load():
			http.Error(w, "stopping", http.StatusServiceUnavailable)
		case s != nil && s.Status().Ready && s.Status().Running: // 200
		case n.laterPodMissing(r.Context()): // 200, or the controller would never create that pod
		case s == nil:
			http.Error(w, "waiting for the others", http.StatusServiceUnavailable)
		default:
			http.Error(w, "no leader, no free disk space, or not running", http.StatusServiceUnavailable)
		}
	})
	return mux
}

// laterPodMissing reports whether a pod with a higher ordinal is missing from DNS. This pod must then
// claim to be ready: the controller creates pod 1 only when pod 0 is ready, but pod 0 needs pod 1 for
// a quorum. That is safe, because an update deletes no pod while one is missing.
func (n *node) laterPodMissing(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	higher := false
	for _, p := range n.peers {
		if higher {
			host, _, _ := net.SplitHostPort(p.Addr)
			_, err := n.lookup(ctx, host)
			if missing := (*net.DNSError)(nil); errors.As(err, &missing) && missing.IsNotFound {
				return true
			}
		}
		higher = higher || p.Node == n.name
	}
	return false
}

// declare registers the handler and puts the job. Every node does this at every start.
func declare(ctx context.Context, s *chronos.Scheduler) error {
	err := s.Handle("report", func(_ context.Context, x chronos.Execution) error {
		slog.Info("report", "execution", x.ID, "attempt", x.Attempt)
		return nil
	})
	if err != nil {
		return err
	}
	if _, err = s.Put(ctx, chronos.Job{ID: "report", Handler: "report", Schedule: chronos.Every(time.Minute)}); err != nil {
		return fmt.Errorf("the job: %w", err)
	}
	return nil
}

package main

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

// monitoring answers the kubelet and Prometheus, without a token.
func monitoring(probes *chronos.Probes, metrics prometheus.Collector) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(metrics, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	mux := http.NewServeMux() // the default one shows the command line at /debug/vars
	mux.HandleFunc("GET /livez", probes.Live)
	mux.HandleFunc("GET /readyz", probes.Ready)
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	return mux
}

// withToken allows everything to a caller who has the token.
func withToken(token string) func(*http.Request, chronoshttp.Access) (string, error) {
	return func(r *http.Request, _ chronoshttp.Access) (string, error) {
		if !hasToken(r, token) {
			return "", chronoshttp.ErrUnauthenticated
		}
		return "operator", nil
	}
}

// withClientToken allows a caller who has the token to enqueue, read and cancel items, and to set and remove
// customers' schedules, but not to change jobs.
func withClientToken(token string) func(*http.Request, chronoshttp.Access) (string, error) {
	return func(r *http.Request, a chronoshttp.Access) (string, error) {
		if !hasToken(r, token) {
			return "", chronoshttp.ErrUnauthenticated
		}
		switch a.Action {
		case chronoshttp.ActionRead, chronoshttp.ActionTrigger, chronoshttp.ActionCancel:
			return "client", nil
		default:
			return "", fmt.Errorf("clients may not %s", a.Action)
		}
	}
}

func hasToken(r *http.Request, token string) bool {
	return token != "" && subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+token)) == 1
}

// serve opens a port, and serves it in the background.
func serve(ctx context.Context, addr string, handler http.Handler) (*http.Server, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 5 * time.Second}
	go func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			slog.Error("cannot serve", "addr", addr, "error", err)
		}
	}()
	return server, nil
}

// serveAPI serves the HTTP API in the background.
func serveAPI(ctx context.Context, addr string, config chronoshttp.Config) (*http.Server, error) {
	handler, err := chronoshttp.New(config)
	if err != nil {
		return nil, err
	}
	server, err := serve(ctx, addr, handler)
	if err != nil {
		return nil, err
	}
	server.RegisterOnShutdown(handler.Close) // answers the clients that wait for a result
	return server, nil
}

// shutDown gives requests in flight a second. The client repeats an interrupted request on another pod.
func shutDown(server *http.Server) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if err := server.Shutdown(ctx); err != nil {
		slog.Warn("requests are still in flight", "error", err)
	}
}

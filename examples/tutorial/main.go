package main

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

var addr = flag.String("http", "localhost:8080", "where to serve")

func main() {
	flag.Parse()
	if err := run(); err != nil {
		slog.Error("stopped", "error", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	s, err := chronos.NewContext(ctx, options())
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	server := &http.Server{Addr: *addr, Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	setUp(s, mux)
	dashboard, err := chronoshttp.New(chronoshttp.Config{Scheduler: s, Authorize: authorize, Challenge: `Basic realm="chronos"`})
	if err != nil {
		return errors.Join(err, s.Close())
	}
	mux.Handle("/chronos/", http.StripPrefix("/chronos", dashboard))
	server.RegisterOnShutdown(dashboard.Close) // or an open page would hold up Shutdown
	return serve(ctx, s, server)
}

// serve runs the jobs and the server until ctx ends, or one of them fails.
func serve(ctx context.Context, s *chronos.Scheduler, server *http.Server) (err error) {
	jobs, stopJobs := context.WithCancel(context.Background()) // not ctx, because the jobs stop last
	ran, served := make(chan error, 1), make(chan error, 1)
	go func() {
		ran <- s.Run(jobs)
		close(ran) // the last line may receive a second time
	}()
	go func() { served <- server.ListenAndServe() }()
	select {
	case <-ctx.Done():
	case err = <-ran:
	case err = <-served:
	}
	patience, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	err = errors.Join(err, server.Shutdown(patience))
	stopJobs()
	return errors.Join(err, <-ran, s.Close())
}

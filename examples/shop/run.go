package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/chronosclient"
)

// shutdownTimeout is how long requests in flight may take at a stop. The scheduler drains for as long, at the same time.
const shutdownTimeout = 7 * time.Second

// run is one process of the shop, until ctx ends. It prints its addresses to out.
func run(ctx context.Context, c config, out io.Writer) (err error) {
	db, err := openDatabase(ctx, c.sqlite, c.postgres)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	p := &shop{db: db, mail: newMailer(c.mail, c.mailToken, mailTransport()), day: c.day, digestAt: c.digest, relayEvery: time.Second}
	if c.mail == "" && c.role != roleWeb {
		p.mail = newMailer("http://mail.invalid/", "", madeUpMailServer{})
		fmt.Fprintln(out, "Mail       goes to a made-up server")
	}

	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", c.http)
	if err != nil {
		return err
	}
	base := "http://" + listener.Addr().String()
	mux := http.NewServeMux()
	var started atomic.Bool
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if !started.Load() { // the route may not be registered yet; clients retry after status 503
			http.Error(w, "starting", http.StatusServiceUnavailable)
			return
		}
		http.NotFound(w, r)
	})
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	defer server.Close()

	// Whatever ends first stops the rest. The server starts at once, to answer probes while a cluster forms.
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var parts sync.WaitGroup
	var serveErr, shutdownErr, runErr error
	parts.Go(func() {
		defer stop()
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			serveErr = err
		}
	})

	if c.role == roleWeb {
		client, err := chronosclient.New(chronosclient.Config{URL: c.workers, Token: chronosclient.Secret(c.token)})
		if err != nil {
			return err
		}
		p.indexThrough(client)
		mux.HandleFunc("GET /readyz", func(http.ResponseWriter, *http.Request) {}) // the web tier needs no worker
	} else {
		w, startErr := startWorker(ctx, c, p, mux)
		if startErr != nil {
			return startErr
		}
		// Requests in flight use the scheduler, so it closes only when they have ended.
		defer func() { err = errors.Join(err, w.scheduler.Close()) }()
		server.RegisterOnShutdown(w.api.Close)
		parts.Go(func() {
			defer stop()
			runErr = w.scheduler.Run(ctx)
		})
		fmt.Fprintf(out, "Dashboard  %s/chronos/\n", base)
		if c.madeUpToken {
			fmt.Fprintf(out, "           user operator, password %s\n", c.token)
		}
		fmt.Fprintf(out, "Support    %s/support\n", base)
		fmt.Fprintf(out, "Metrics    %s/metrics\n", base)
	}
	if c.role != roleWorker {
		p.route(mux)
		fmt.Fprintf(out, "Shop       %s/search?tenant=acme&q=kettle\n", base)
		if c.customers > 0 {
			parts.Go(func() { playCustomers(ctx, db, base, c.customers) })
		}
	}
	started.Store(true)

	<-ctx.Done()
	deadline, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	shutdownErr = server.Shutdown(deadline)
	parts.Wait()
	return errors.Join(serveErr, runErr, shutdownErr)
}

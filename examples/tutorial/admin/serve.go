package main

import (
	"context"
	"crypto/subtle"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

// serve runs the jobs and the API until ctx ends.
func (c config) serve(ctx context.Context) (err error) {
	s, err := chronos.NewContext(ctx, c.options) // waits while a command has the directory
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	chronos.Define(s, chronos.Job{ID: "welcome"}, welcome)

	h, err := chronoshttp.New(chronoshttp.Config{Scheduler: s, Authorize: c.authorize, NoDashboard: true})
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", c.addr)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: h, ReadHeaderTimeout: 10 * time.Second}
	defer server.Close()
	go func() { _ = server.Serve(listener) }() // ends with Close
	return s.Run(ctx)
}

func (c config) authorize(r *http.Request, _ chronoshttp.Access) (string, error) {
	if subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+c.token)) != 1 {
		return "", chronoshttp.ErrUnauthenticated
	}
	return "admin", nil
}

func welcome(_ context.Context, _ chronos.Execution, user string) error {
	slog.Info("welcome", "user", user)
	return nil
}

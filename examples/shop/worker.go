package main

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/chronoshttp"
	chronosprom "github.com/chronos-go/chronos/prometheus"
)

// worker is a node of the scheduler, with its dashboard and API.
type worker struct {
	scheduler *chronos.Scheduler
	api       *chronoshttp.Handler
}

// startWorker opens the scheduler, defines the jobs, and adds the routes for the person on call. It returns when the
// node has joined its cluster. If all workers have lost their directories, it restores the newest backup.
func startWorker(ctx context.Context, c config, p *shop, mux *http.ServeMux) (worker, error) {
	probes := new(chronos.Probes)
	mux.HandleFunc("GET /livez", probes.Live)
	mux.HandleFunc("GET /readyz", probes.Ready)
	metrics := chronosprom.New(chronosprom.Options{})
	registry := prometheus.NewRegistry()
	registry.MustRegister(metrics)
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))

	// Create only the default directory. If -backups names a volume that is not mounted, a new directory would
	// look as if there were no backups.
	if c.backups == "" {
		c.backups = filepath.Join(c.dir, "backups")
		if err := os.MkdirAll(c.backups, 0o700); err != nil {
			return worker{}, err
		}
	}
	// Require a backup once the outbox has passed work to Chronos. Starting empty would silently end all drips and
	// digests.
	passed, err := column[int64](ctx, p.db, `SELECT id FROM outbox WHERE passed_at > 0 LIMIT 1`)
	if err != nil {
		return worker{}, err
	}
	options := chronos.Options{
		Dir: filepath.Join(c.dir, c.node), Node: c.node,
		Retention: chronos.Retention{Age: memory},
		Probes:    probes, Around: []chronos.Around{metrics.Around},
		Backups: &chronos.Backups{
			Store: backup.Dir(c.backups), Interval: c.backupEvery, KeepDays: backupDays,
			Restore: &chronos.RestoreOptions{CarryOn: true}, Required: len(passed) > 0,
		},
	}
	if c.peers != "" {
		peers := strings.Split(c.peers, ",")
		options.Cluster = &chronos.Cluster{
			ID: "shop", Listen: c.listen, Secrets: []chronos.Secret{chronos.Secret(c.clusterSecret)}, Replicas: len(peers),
			Discover: func(context.Context) ([]string, error) { return peers, nil }, // or chronos.DNS, if one name lists them
		}
	}
	s, err := chronos.NewContext(ctx, options)
	if err != nil {
		return worker{}, err
	}
	metrics.Observe(s)
	api, err := chronoshttp.New(chronoshttp.Config{
		Scheduler: s, Authorize: withToken(c.token), Challenge: challenge,
		AllowPayloads: true, // they have only IDs
		AllowRecover:  true, AllowRemoveMember: true,
	})
	if err != nil {
		return worker{}, errors.Join(err, s.Close())
	}
	p.defineJobs(s)
	mux.Handle("/chronos/", http.StripPrefix("/chronos", api))
	mux.Handle("/support", p.support(c.token))
	return worker{s, api}, nil
}

// challenge makes a browser ask for the password.
const challenge = `Basic realm="shop"`

// withToken allows everything to a caller who has the token: a person as a password, a program as a bearer token.
func withToken(token string) func(*http.Request, chronoshttp.Access) (string, error) {
	return func(r *http.Request, _ chronoshttp.Access) (string, error) {
		user, given, ok := r.BasicAuth()
		if !ok {
			given, _ = strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		}
		if token == "" || subtle.ConstantTimeCompare([]byte(given), []byte(token)) != 1 {
			return "", chronoshttp.ErrUnauthenticated
		}
		return cmp.Or(user, "token"), nil
	}
}

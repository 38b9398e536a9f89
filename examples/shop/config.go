package main

import (
	"cmp"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"time"
)

// The roles of a process.
const (
	roleAll    = "all"
	roleWeb    = "web"    // serves customers, and has no scheduler
	roleWorker = "worker" // is a node of the scheduler, and serves its dashboard, metrics and probes
)

// config is what the flags and the environment say.
type config struct {
	role, http, dir     string
	sqlite, postgres    string
	mail                string
	customers           int
	day                 time.Duration
	digest              string
	backups             string
	backupEvery         time.Duration
	node, listen, peers string
	workers             string

	token, mailToken, clusterSecret string
	madeUpToken                     bool
}

func parseConfig(args []string, env func(string) string, usage io.Writer) (config, error) {
	c := config{token: env("SHOP_TOKEN"), mailToken: env("SHOP_MAIL_TOKEN"), clusterSecret: env("SHOP_CLUSTER_SECRET")}
	flags := flag.NewFlagSet("shop", flag.ContinueOnError)
	flags.SetOutput(usage)
	flags.StringVar(&c.role, "role", roleAll, "all, web or worker")
	flags.StringVar(&c.http, "http", "127.0.0.1:8080", "the address to serve")
	flags.StringVar(&c.dir, "dir", "data", "the directory; each node has a subdirectory")
	flags.StringVar(&c.sqlite, "db", "", "the file of SQLite, for processes on one machine (default DIR/shop.db)")
	flags.StringVar(&c.postgres, "postgres", "", "the connection string of PostgreSQL, in place of SQLite")
	flags.StringVar(&c.mail, "mail", "", "the URL of the mail server (default: a made-up one that sometimes fails)")
	flags.IntVar(&c.customers, "customers", 0, "all, web: how many made-up customers use the shop (default 200 without -role, -db, -postgres and -mail)")
	flags.DurationVar(&c.day, "day", 24*time.Hour, "how long a day of the drip takes")
	flags.StringVar(&c.digest, "digest", "0 9 * * *", "when a new customer gets the digest, in their zone")
	flags.StringVar(&c.backups, "backups", "", "an existing directory that outlives the workers (default DIR/backups)")
	flags.DurationVar(&c.backupEvery, "backup-every", 5*time.Minute, "the time between two backups")
	flags.StringVar(&c.node, "node", "local", "worker: its name, which no other has")
	flags.StringVar(&c.listen, "listen", "", "worker: its address for the other workers")
	flags.StringVar(&c.peers, "peers", "", "worker: the addresses of all workers, with commas between them")
	flags.StringVar(&c.workers, "workers", "", "web: the URL of the workers' API, such as http://workers:8080/chronos")
	if err := flags.Parse(args); err != nil {
		return c, err
	}
	// Made-up customers place orders and delete accounts, so they are off by default in a shop that may be real.
	if c.role == roleAll && c.sqlite == "" && c.postgres == "" && c.mail == "" {
		given := false
		flags.Visit(func(f *flag.Flag) { given = given || f.Name == "customers" })
		if !given {
			c.customers = 200
		}
	}
	c.sqlite = cmp.Or(c.sqlite, filepath.Join(c.dir, "shop.db"))
	if c.role == roleAll && c.token == "" {
		c.token, c.madeUpToken = rand.Text(), true
	}

	switch {
	case flags.NArg() > 0:
		return c, fmt.Errorf("shop: %q is no flag", flags.Arg(0))
	case c.role != roleAll && c.role != roleWeb && c.role != roleWorker:
		return c, fmt.Errorf("shop: -role is %q; write all, web or worker", c.role)
	case c.token == "":
		return c, errors.New("shop: SHOP_TOKEN is empty; give the web tier and the workers the same")
	case c.role == roleWeb && c.workers == "":
		return c, errors.New("shop: -role web needs -workers")
	case (c.listen == "") != (c.peers == ""):
		return c, errors.New("shop: a worker of a cluster needs both -listen and -peers")
	case c.peers != "" && c.clusterSecret == "":
		return c, errors.New("shop: SHOP_CLUSTER_SECRET is empty; generate one with: openssl rand -base64 32")
	}
	if err := digestSchedule(c.digest, "UTC").Err(); err != nil {
		return c, fmt.Errorf("shop: -digest: %w", err)
	}
	return c, nil
}

// Shop is a small web service whose background work runs on Chronos. README.md says how to start it, and where
// to find what. The environment has:
//
//	SHOP_TOKEN           the password of the dashboard, and the token of the API; a single process makes one up
//	SHOP_MAIL_TOKEN      the bearer token for the mail server
//	PGPASSWORD           the password for PostgreSQL
//	SHOP_CLUSTER_SECRET  what the workers of a cluster share: openssl rand -base64 32
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	_ "time/tzdata" // customers have zones, also where the system has none

	"github.com/chronos-go/chronos"
)

func main() {
	c, err := parseConfig(os.Args[1:], os.Getenv, os.Stderr)
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	err = setUp(c)
	if err == nil {
		err = run(ctx, c, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "shop:", err)
		os.Exit(1)
	}
}

// setUp prepares the directory and the log. With made-up customers, the log goes to a file, because its lines
// would push the shop's URLs off the screen.
func setUp(c config) (err error) {
	if err := os.MkdirAll(c.dir, 0o750); err != nil {
		return err
	}
	log := os.Stderr
	if c.role == roleAll && c.customers > 0 {
		if log, err = os.OpenFile(filepath.Join(c.dir, "shop.log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err != nil {
			return err
		}
		fmt.Println("Log       ", log.Name())
	}
	// With this handler, the dashboard shows what an attempt has logged.
	slog.SetDefault(slog.New(chronos.NewLogHandler(log, func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) })))
	return nil
}

// Admin is a server with a command that enqueues an item, whether the server is up or not.
//
//	export CHRONOS_TOKEN=secret
//	go run ./admin serve
//	go run ./admin welcome ada
//
// The server must have run once, because it declares the job. Run the command as the server's user, or the server may be
// unable to open the files that the command creates.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/chronos-go/chronos"
)

// config is what the server and the command share.
type config struct {
	options chronos.Options
	addr    string
	token   string
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run() error {
	c := config{token: os.Getenv("CHRONOS_TOKEN")}
	flag.StringVar(&c.options.Dir, "dir", "data/chronos-admin", "the directory of the scheduler")
	flag.StringVar(&c.addr, "addr", "127.0.0.1:8080", "the address of the server")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	switch {
	case c.token == "":
		return errors.New("set CHRONOS_TOKEN")
	case flag.Arg(0) == "serve":
		return c.serve(ctx)
	case flag.Arg(0) == "welcome" && flag.NArg() == 2:
		ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
		user := flag.Arg(1)
		return c.enqueue(ctx, "welcome", "welcome/"+user, user)
	}
	return errors.New("usage: admin serve | admin welcome USER")
}

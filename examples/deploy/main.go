// Deploy shows how a new release of a service takes over from the old one without losing work. On
// SIGTERM, the old process reports that it is not ready. It starts nothing new, lets running jobs
// finish for a while, requeues the others, and releases its directory. The new process has waited
// for that, and continues.
//
//	go run ./examples/deploy
//
// This runs both in one process, and ends by itself. To try it with two processes, start the service
// twice, and stop the first one with Ctrl-C:
//
//	go run ./examples/deploy -addr 127.0.0.1:8080 -dir /tmp/chronos-deploy
//	go run ./examples/deploy -addr 127.0.0.1:8081 -dir /tmp/chronos-deploy
//	curl -i http://127.0.0.1:8081/readyz
//
// service.go is what your program needs. In a cluster, restart the nodes one by one, each when the
// one before is ready, and the leader last: main_test.go does it in virtual time, and
// examples/kubernetes leaves it to a StatefulSet.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	addr := flag.String("addr", "", "be the service, and answer probes there; without it: show a deployment")
	dir := flag.String("dir", "", "the directory of the scheduler")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	var err error
	if *addr != "" {
		err = serve(ctx, *addr, *dir)
	} else {
		err = show(ctx, os.Stdout)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// serve is the service as it runs in production.
func serve(ctx context.Context, addr, dir string) error {
	if dir == "" {
		return errors.New("-dir is required: it is what the next process goes on with")
	}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	s := &service{
		name: addr, dir: dir, out: &printer{w: os.Stdout}, drainTimeout: 5 * time.Second, importStepTime: time.Second,
		awaitLoadBalancer: func() { time.Sleep(2 * time.Second) }, // a load balancer has to ask again in this time
	}
	return s.run(ctx, l)
}

package faults

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/authority"
)

// nodeConfig says which node of a cluster a child is.
type nodeConfig struct {
	Node             string
	Peers            []chronos.Peer // none: the node is alone
	Heartbeat, Lease time.Duration
	Snapshot         uint64             // entries between snapshots
	Identity         authority.Identity // for mutual TLS
	Via              map[string]string  // where to reach other nodes' addresses, where that is not the address
	FastTakeover     bool
}

// orderLimit bounds each call that a node is told to make. It is longer than any
// fail-over: a call that fails has a reason.
const orderLimit = 20 * time.Second

func (c *nodeConfig) addr() string {
	for _, p := range c.Peers {
		if p.Node == c.Node {
			return p.Addr
		}
	}
	return ""
}

// listen listens on the node's address, and retries for up to orderLimit. While the node was down,
// the system may have given its port to an unrelated connection.
func (c *nodeConfig) listen() (net.Listener, error) {
	for begun := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		l, err := net.Listen("tcp", c.addr())
		if err == nil || time.Since(begun) > orderLimit {
			return l, err
		}
	}
}

// dialer reaches other nodes by TLS, by way of what carries the connection.
func (c *nodeConfig) dialer(config *tls.Config) func(context.Context, string) (net.Conn, error) {
	d := tls.Dialer{Config: config}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		return d.DialContext(ctx, "tcp", cmp.Or(c.Via[addr], addr))
	}
}

// openNode opens this process's node of the cluster.
func (c *child) openNode() (err error) {
	n := c.cfg.Cluster
	options := chronos.Options{
		Dir: c.cfg.Dir, Node: n.Node, Retention: chronos.Retention{Age: -1, Count: -1}, Logger: c.logger(), DrainTimeout: 2 * time.Second,
	}
	if len(n.Peers) == 0 {
		c.scheduler, err = c.newScheduler(options)
		return err
	}
	config, err := n.Identity.TLS()
	if err != nil {
		return err
	}
	l, err := n.listen()
	if err != nil {
		return err
	}
	options.Cluster = &chronos.Cluster{
		ID: "faults", Listener: tls.NewListener(l, config), Dial: n.dialer(config),
		Peers: n.Peers, Heartbeat: n.Heartbeat, Lease: n.Lease, FastTakeover: n.FastTakeover,
	}
	c.scheduler, err = c.newScheduler(options)
	return err
}

// runNode runs a node of a cluster, and carries out the orders of the test until its standard input
// ends.
func (c *child) runNode() int {
	if err := c.openNode(); err != nil {
		return reportRefusal(err)
	}
	if err := errors.Join(c.scheduler.Handle("work", c.handle), c.scheduler.Handle("quiet", quiet)); err != nil {
		return fail("handle", err)
	}
	c.defineBatch()
	c.journal.write(event{Kind: "open"})
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	run := make(chan error, 1)
	go func() { run <- c.scheduler.Run(ctx) }()
	fmt.Println("ready")
	if err := c.carryOutOrders(os.Stdin, os.Stdout); err != nil {
		return fail("orders", err)
	}
	cancel()
	if err := <-run; err != nil {
		return fail("run", err)
	}
	if err := c.scheduler.Close(); err != nil {
		return fail("close", err)
	}
	return 0
}

// carryOutOrders reads orders from the test, and answers each. Several may be under way at the same
// time.
func (c *child) carryOutOrders(in io.Reader, out io.Writer) error {
	var mu sync.Mutex
	var working sync.WaitGroup
	defer working.Wait()
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		var o order
		if err := json.Unmarshal(lines.Bytes(), &o); err != nil {
			return err
		}
		working.Go(func() {
			a := answer{N: o.N}
			if err := c.carryOut(o, &a); err != nil {
				a.Err = err.Error()
				a.Uncertain = errors.Is(err, chronos.ErrUncertain)
			}
			text, _ := json.Marshal(a) // cannot fail: strings and numbers
			mu.Lock()
			defer mu.Unlock()
			fmt.Fprintf(out, "%s\n", text)
		})
	}
	return lines.Err()
}

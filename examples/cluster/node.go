package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
)

// nodeEnv tells a process that it is a node, and where its files are.
const nodeEnv = "CHRONOS_EXAMPLE_NODE"

// lease is how long the others leave a node that they do not hear of what it
// runs. The default is a little longer than one likes to watch.
const lease = 3 * time.Second

// jobs returns the jobs that every node declares. MisfireAll runs every due time that passes without a
// leader; the default would run only the last.
func jobs() []chronos.Job {
	var out []chronos.Job
	for _, id := range []string{"invoices", "mails", "reports"} {
		out = append(out, chronos.Job{
			ID: id, Handler: "work", Schedule: chronos.Every(time.Second),
			Misfire: chronos.MisfireAll, Overlap: chronos.OverlapAllowAll,
		})
	}
	return out
}

// node is one process of the cluster.
type node struct {
	name, home string
	s          *chronos.Scheduler

	mu  sync.Mutex // messages stay whole
	out *json.Encoder
}

// nodeMain runs a node in a child process, with orders from stdin, and returns the exit code. If the
// parent dies, stdin closes and the node exits at once: its data is safe without a clean stop.
func nodeMain(home string, stdin io.Reader, stdout io.Writer) int {
	n := &node{name: filepath.Base(home), home: home, out: json.NewEncoder(stdout)}
	orders, gone := make(chan order), make(chan struct{})
	go func() {
		defer close(gone)
		for in := json.NewDecoder(stdin); ; {
			var o order
			if in.Decode(&o) != nil {
				return
			}
			orders <- o
		}
	}()
	ended := make(chan error, 1)
	go func() { ended <- n.serve(orders) }()
	select {
	case <-gone:
		return 1
	case err := <-ended:
		if err != nil {
			fmt.Fprintf(os.Stderr, "node %s: %v\n", n.name, err)
			return 1
		}
		return 0
	}
}

// serve listens, learns where the others are, and is a node until told to stop.
func (n *node) serve(orders <-chan order) error {
	config, err := mutualTLS(n.home)
	if err != nil {
		return err
	}
	plain, err := new(net.ListenConfig).Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	n.say(message{Kind: msgListening, Addr: plain.Addr().String()})
	peers := <-orders
	n.s, err = chronos.New(options(n.name, n.home, tls.NewListener(plain, config), config, peers.Peers))
	if err != nil {
		return errors.Join(err, plain.Close())
	}
	if err := n.work(orders); err != nil {
		return errors.Join(err, n.s.Close())
	}
	<-orders // stay in the quorum until doExit
	return n.s.Close()
}

// options are all that makes a scheduler a node of a cluster.
func options(name, home string, listener net.Listener, config *tls.Config, peers []chronos.Peer) chronos.Options {
	dialer := &tls.Dialer{NetDialer: &net.Dialer{Timeout: 2 * time.Second}, Config: config}
	return chronos.Options{
		Dir:  filepath.Join(home, "data", "chronos"), // every node has its own
		Node: name,
		Cluster: &chronos.Cluster{
			ID: "example", Peers: peers, Listener: listener, Lease: lease,
			Dial: func(ctx context.Context, addr string) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", addr) },
		},
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})).With("on", name),
	}
}

// work puts the jobs, and runs the scheduler until the parent process orders it to stop. Every node
// puts the jobs at every start, which leaves unchanged jobs as they are.
func (n *node) work(orders <-chan order) error {
	if err := n.s.Handle("work", n.handle); err != nil {
		return err
	}
	if _, err := n.s.PutAll(context.Background(), jobs()); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var watcher sync.WaitGroup
	watcher.Go(func() { n.watchLeader(ctx) })
	run := make(chan error, 1)
	go func() { run <- n.s.Run(ctx) }()
	n.say(message{Kind: msgRunning})
	err := n.answerLedgerRequests(ctx, orders)
	cancel() // Run takes nothing new then, and lets what runs finish
	watcher.Wait()
	err = errors.Join(err, <-run)
	n.say(message{Kind: msgRunEnded})
	return err
}

// answerLedgerRequests sends the ledger whenever the parent process asks, until it orders Run to stop.
func (n *node) answerLedgerRequests(ctx context.Context, orders <-chan order) error {
	for o := range orders {
		if o.Do == doStopRun {
			break
		}
		if err := n.sendLedger(ctx, o.To); err != nil {
			return err
		}
	}
	return nil
}

// handle is the job: it tells that it began, and takes a while.
func (n *node) handle(ctx context.Context, x chronos.Execution) error {
	n.say(message{Kind: msgHandlerStarted, Start: &start{Job: x.Job, Due: x.Due, At: time.Now(), Attempt: x.Attempt}})
	select {
	case <-time.After(200 * time.Millisecond):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// watchLeader reports to the parent process whenever this node gains or loses leadership.
func (n *node) watchLeader(ctx context.Context) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for led := false; ; {
		if leads := n.s.Status().Leading; leads != led {
			led = leads
			n.say(message{Kind: msgLeadership, Leads: leads})
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// sendLedger sends the parent process the creation time of each job, and all records up to a due time.
func (n *node) sendLedger(ctx context.Context, to time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, waitLimit)
	defer cancel()
	if err := n.s.Sync(ctx); err != nil { // this node may be a moment behind
		return err
	}
	book := &ledger{Since: map[string]time.Time{}}
	for job, err := range n.s.Jobs(ctx, nil) {
		if err != nil {
			return err
		}
		book.Since[job.ID] = job.State.CreatedAt
	}
	for x, err := range n.s.Executions(ctx, chronos.Query{To: to}) {
		if err != nil {
			return err
		}
		book.Rows = append(book.Rows, row{
			Job: x.Job, Due: x.Due, Created: x.CreatedAt, Status: x.Status, Count: x.Count, Attempts: x.Attempt,
		})
	}
	n.say(message{Kind: msgLedger, Ledger: book})
	return nil
}

// say sends a message. It cannot fail in a way that matters: without a parent
// this process is about to end.
func (n *node) say(m message) {
	n.mu.Lock()
	defer n.mu.Unlock()
	_ = n.out.Encode(m)
}

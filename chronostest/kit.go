package chronostest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/lockstep"
	"github.com/chronos-go/chronos/internal/pipenet"
	"github.com/chronos-go/chronos/internal/testhook"
)

// maxNodes bounds Options.Nodes. Every node of a cluster beats several times a
// second, so that more of them make virtual time slow.
const maxNodes = 7

// Options say what New opens. Only one of Define and Declare is required.
type Options struct {
	// Define is the function of your program that calls Func and chronos.Define. New and Restart
	// call it on each node. A mistake in those calls fails the test.
	Define func(s *chronos.Scheduler)
	// Declare is the function of your program that registers the handlers and declares the jobs.
	// New and Restart call it on each node. An error fails the test.
	Declare func(s *chronos.Scheduler) error
	// Start is the time at which the schedulers are opened. Default: now; a bubble begins at
	// 2000-01-01T00:00:00Z. It cannot be in the past.
	Start time.Time
	// Nodes is the number of nodes of a cluster, from 1 to 7. They are called node-1, node-2 and
	// so on. Default 1: a scheduler without a cluster, called node-1.
	Nodes int
	// OnDisk keeps the state of a single scheduler in tb.TempDir, so that it can be killed and
	// restarted. Default: it is in memory, which is several times as fast. A cluster is always
	// on disk.
	OnDisk bool
	// Adjust changes the options of a node before it is opened, such as Concurrency, Labels or
	// Logger. It cannot change Node and Dir. Default: the defaults of chronos.Options, without a
	// log, and with a Retention that keeps everything.
	Adjust func(node string, o *chronos.Options)
	// Zone is the time zone of times in ledgers and messages. Default UTC.
	Zone *time.Location
}

// Kit is a scheduler or a cluster in virtual time. Call its methods in the goroutine of the
// test. If one of them cannot do what you ask, it ends the test with Fatal and says why.
type Kit struct {
	tb      testing.TB
	options Options
	net     pipenet.Network
	order   lockstep.Order
	dir     string // "" in memory
	names   []string
	nodes   map[string]*node
	raised  bool           // useAllFeatures was called
	killed  sync.WaitGroup // killed nodes that are still being closed
}

// New opens the schedulers, lets them declare their jobs, and runs them. Call it inside a
// bubble, with the testing.T that synctest.Test passes to its function. The end of the test
// closes them.
func New(tb testing.TB, options Options) *Kit {
	tb.Helper()
	requireBubble(tb)
	if options.Zone == nil {
		options.Zone = time.UTC
	}
	options.Nodes = max(options.Nodes, 1)
	switch {
	case options.Declare == nil && options.Define == nil:
		tb.Fatal("chronostest: Options.Declare is required, or Options.Define: name the function that gives a scheduler your jobs")
	case options.Nodes > maxNodes:
		tb.Fatalf("chronostest: Options.Nodes is %d; at most %d are possible", options.Nodes, maxNodes)
	}
	k := &Kit{tb: tb, options: options, nodes: map[string]*node{}}
	if !options.Start.IsZero() {
		k.startAt(options.Start)
	}
	if options.Nodes > 1 || options.OnDisk {
		k.dir = tb.TempDir() // before Cleanup below, so that it is removed after the nodes have closed
	}
	for i := range options.Nodes {
		name := fmt.Sprintf("node-%d", i+1)
		k.names = append(k.names, name)
		k.nodes[name] = k.newNode(name)
	}
	tb.Cleanup(k.close)
	k.startNodes(k.names...)
	return k
}

// requireBubble fails the test where there is no virtual time.
func requireBubble(tb testing.TB) {
	tb.Helper()
	if !inBubble() {
		tb.Fatal("chronostest: New has to be called inside a bubble: synctest.Test(t, func(t *testing.T) { k := chronostest.New(t, ...) })")
	}
}

func inBubble() (yes bool) {
	defer func() { yes = recover() == nil }()
	synctest.Wait()
	return yes
}

func (k *Kit) startAt(t time.Time) {
	k.tb.Helper()
	if time.Until(t) < 0 {
		k.tb.Fatalf("chronostest: Options.Start is %s, and it is %s already: a bubble begins at 2000-01-01T00:00:00Z, and no clock goes back", k.formatTime(t), k.formatTime(time.Now()))
	}
	time.Sleep(time.Until(t))
}

// startNodes opens nodes, has each declare its jobs, and runs them. They open concurrently, because
// the first nodes of a cluster wait for each other.
func (k *Kit) startNodes(names ...string) {
	k.tb.Helper()
	for _, name := range names {
		k.nodes[name].newAddress()
	}
	errs := make([]error, len(names))
	var opening sync.WaitGroup
	for i, name := range names {
		o := k.schedulerOptions(name) // outside the goroutine: the test's Adjust need not be safe for concurrent use
		opening.Go(func() { errs[i] = k.nodes[name].open(o) })
	}
	opening.Wait()
	if err := errors.Join(errs...); err != nil {
		k.tb.Fatalf("chronostest: %v", err)
	}
	for _, name := range names {
		n := k.nodes[name]
		k.useAllFeatures(n.s)
		if k.options.Define != nil {
			k.options.Define(n.s)
		}
		if k.options.Declare != nil {
			if err := k.options.Declare(n.s); err != nil {
				k.tb.Fatalf("chronostest: Options.Declare on %s: %v", name, err)
			}
		}
		k.run(n)
	}
	synctest.Wait()
}

// useAllFeatures raises the feature level, once, so that changes and events are recorded from the
// first job on. The level rises when a call needs it. Canceling a trigger that does not exist is
// such a call, and has no other effect.
func (k *Kit) useAllFeatures(s *chronos.Scheduler) {
	k.tb.Helper()
	if k.raised {
		return
	}
	k.raised = true
	if err := s.CancelTrigger(context.Background(), "chronostest:none"); !errors.Is(err, chronos.ErrNotFound) {
		k.tb.Fatalf("chronostest: raising the feature level: %v", err)
	}
}

// schedulerOptions returns the options of a node: the kit's defaults, then the test's changes
// (Adjust), then what the kit must control, such as directory and network.
func (k *Kit) schedulerOptions(name string) chronos.Options {
	n := k.nodes[name]
	o := chronos.Options{Logger: slog.New(slog.DiscardHandler), Retention: chronos.Retention{Age: -1, Count: -1}}
	if k.options.Nodes > 1 {
		o.Cluster = &chronos.Cluster{ID: "chronostest"}
	}
	if k.options.Adjust != nil {
		k.options.Adjust(name, &o)
	}
	o.Node = name
	o.Dir = n.dir
	o.InMemory = n.dir == ""
	if o.Cluster != nil {
		o.Cluster.Listener = k.net.Listen(n.addr)
		o.Cluster.Dial = k.net.Dialer(n.addr)
		o.Cluster.Peers = nil
		for _, peer := range k.names {
			o.Cluster.Peers = append(o.Cluster.Peers, chronos.Peer{Node: peer, Addr: k.nodes[peer].addr})
		}
	}
	n.process = new(testhook.Process)
	testhook.Of(&o).Process = n.process
	testhook.Of(&o).Order = &k.order
	testhook.Of(&o).Declared = func() { n.declared <- struct{}{} }
	return o
}

// close closes all nodes at the end of the test. A synctest bubble cannot end while their
// goroutines run.
func (k *Kit) close() {
	k.tb.Helper()
	errs := make([]error, len(k.names))
	var closing sync.WaitGroup
	for i, name := range k.names {
		closing.Go(func() { errs[i] = k.nodes[name].close(len(k.names) == 1) })
	}
	closing.Wait()
	k.killed.Wait()
	if err := errors.Join(errs...); err != nil {
		k.tb.Errorf("chronostest: at the end of the test: %v", err)
	}
}

// Nodes returns the names of all nodes, including those that are down.
func (k *Kit) Nodes() []string { return slices.Clone(k.names) }

// Node returns the scheduler of a running node, for your own calls. After a restart, it is
// another one.
func (k *Kit) Node(name string) *chronos.Scheduler {
	k.tb.Helper()
	n := k.mustBeUp(name)
	return n.s
}

// Scheduler returns the scheduler for your own calls. In a cluster, it is the leader's, or
// without a leader that of the node that is most up to date.
func (k *Kit) Scheduler() *chronos.Scheduler {
	k.tb.Helper()
	var best *chronos.Scheduler
	var most uint64
	for _, name := range k.names {
		n := k.nodes[name]
		if n.s == nil {
			continue
		}
		st := n.s.Status()
		if st.Leading && !n.cut {
			return n.s
		}
		if best == nil || st.AppliedIndex > most {
			best = n.s
			most = st.AppliedIndex
		}
	}
	if best == nil {
		k.tb.Fatal("chronostest: every node is down; Restart one first")
	}
	return best
}

// Leader returns the name of the leader. It waits up to 30 s of virtual time for an election.
func (k *Kit) Leader() string {
	k.tb.Helper()
	const step = 50 * time.Millisecond
	for waited := time.Duration(0); waited < 30*time.Second; waited += step {
		for _, name := range k.names {
			if n := k.nodes[name]; n.s != nil && !n.cut && (n.s.Status().Leading || len(k.names) == 1) {
				return name
			}
		}
		time.Sleep(step)
	}
	k.tb.Fatalf("chronostest: nobody leads: %s", k.nodesText())
	return ""
}

// nodesText says which nodes are up, down or cut off, for a failure message.
func (k *Kit) nodesText() string {
	up := 0
	text := ""
	for _, name := range k.names {
		n := k.nodes[name]
		state := "up"
		switch {
		case n.s == nil || n.runResult == nil:
			state = "down"
		case n.cut:
			state = "cut off"
		default:
			up++
		}
		text += ", " + name + " is " + state
	}
	return fmt.Sprintf("%d of %d are in touch%s", up, len(k.names), text)
}

// node is one node, over all its openings.
type node struct {
	k     *Kit
	name  string
	dir   string // "" in memory
	addr  string
	moves int
	cut   bool

	process *testhook.Process

	s         *chronos.Scheduler // nil while it is down
	cancelRun context.CancelFunc
	declared  chan struct{} // Run has declared the jobs of Func and Define
	runResult chan error    // nil while Run does not run
}

func (k *Kit) newNode(name string) *node {
	n := &node{k: k, name: name, declared: make(chan struct{}, 1)}
	if k.dir != "" {
		n.dir = filepath.Join(k.dir, name)
	}
	return n
}

// newAddress gives the node an address of its own for each opening, so that one which
// was killed stays cut off while its next one is reached.
func (n *node) newAddress() {
	n.moves++
	n.addr = fmt.Sprintf("%s.%d", n.name, n.moves)
}

func (n *node) open(o chronos.Options) error {
	s, err := chronos.New(o)
	if err != nil {
		return fmt.Errorf("opening %s: %w", n.name, err)
	}
	n.s = s
	return nil
}

// run calls Run on a node, and returns when that has declared its jobs.
func (k *Kit) run(n *node) {
	k.tb.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ran := make(chan error, 1)
	s := n.s
	go func() { ran <- s.Run(ctx) }()
	select {
	case <-n.declared:
		n.cancelRun = cancel
		n.runResult = ran
	case err := <-ran:
		cancel()
		k.tb.Fatalf("chronostest: Run on %s: %v", n.name, err)
	}
}

// stopRun cancels the scheduler's Run, if it runs, and waits until it has drained and returned.
func (n *node) stopRun() error {
	if n.runResult == nil {
		return nil
	}
	n.cancelRun()
	err := <-n.runResult
	n.runResult = nil
	if err != nil {
		return fmt.Errorf("running %s: %w", n.name, err)
	}
	return nil
}

// close stops and closes the node's scheduler. In a cluster (alone is false), the last nodes to
// stop have no majority, so a missing leader or a timeout is not an error.
func (n *node) close(alone bool) error {
	if n.s == nil {
		return nil
	}
	err := n.stopRun()
	if !alone && (errors.Is(err, chronos.ErrNoLeader) || errors.Is(err, context.DeadlineExceeded)) {
		err = nil
	}
	err = errors.Join(err, n.s.Close())
	n.s = nil
	return err
}

// copyDir copies the node's directory as a kill would leave it, and returns the path of the copy.
// It first waits until all goroutines are blocked, so that no file is being written.
func (n *node) copyDir() (string, error) {
	synctest.Wait()
	dir, err := os.MkdirTemp(n.k.dir, n.name+"-")
	if err != nil {
		return "", err
	}
	return dir, os.CopyFS(dir, os.DirFS(n.dir))
}

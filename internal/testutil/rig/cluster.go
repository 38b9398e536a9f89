package rig

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/pipenet"
)

// Cluster is a cluster of schedulers on one fake clock. It counts the starts of handlers
// itself, so that it can prove the library wrong.
type Cluster struct {
	T       *testing.T
	Net     pipenet.Network
	Dir     string   // each node has a directory in it
	Names   []string // of all nodes that the next one to open is told of
	Nodes   map[string]*chronos.Scheduler
	Workers map[string]bool              // nodes that do not vote
	Labels  map[string]map[string]string // of nodes
	Change  func(*chronos.Options)       // adjusts the options of each node that is opened

	mu          sync.Mutex
	ends        map[string]func() error // ends Run, by node
	starts      []Start
	running     map[string]int    // handlers that run now, by job
	peakRunning map[string]int    // and the most that ran at once
	groups      map[string]string // of jobs, counted as one more job
}

// Start is one call of a handler.
type Start struct {
	Node, Job string
	Due, At   time.Time
	Token     uint64
}

// NewCluster makes a cluster of which no node is open yet.
func NewCluster(t *testing.T, names ...string) *Cluster {
	return &Cluster{T: t, Dir: t.TempDir(), Names: names, Nodes: map[string]*chronos.Scheduler{}, ends: map[string]func() error{},
		Workers: map[string]bool{}, running: map[string]int{}, peakRunning: map[string]int{}}
}

// InCluster runs a test with nodes that have formed a cluster and run.
func InCluster(t *testing.T, names []string, test func(t *testing.T, c *Cluster)) {
	t.Helper()
	InClusterWithLabels(t, nil, names, test)
}

// InClusterWithLabels is InCluster with nodes that have labels.
func InClusterWithLabels(t *testing.T, labels map[string]map[string]string, names []string, test func(t *testing.T, c *Cluster)) {
	t.Helper()
	WithNodes(t, func(t *testing.T) *Cluster {
		c := NewCluster(t, names...)
		c.Labels = labels
		return c
	}, test)
}

// WithNodes runs a test on a fake clock, with the cluster that newCluster returns. It opens all
// nodes, runs them with a handler called "h", and closes them afterwards.
func WithNodes(t *testing.T, newCluster func(t *testing.T) *Cluster, test func(t *testing.T, c *Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.Open(c.Names...)
		for _, name := range c.Names {
			c.Run(name, "h")
		}
		defer c.CloseAll()
		test(t, c)
	})
}

// CloseAll stops all nodes at once, and fails the test if the state of one had diverged.
func (c *Cluster) CloseAll() {
	for name, s := range c.Nodes {
		st := s.Status()
		for _, m := range st.Members {
			if m.Differs || errors.Is(st.Err, chronos.ErrDiverged) {
				c.T.Errorf("%s: %+v, %v", name, m, st.Err)
			}
		}
	}
	var wg sync.WaitGroup
	for name, s := range c.Nodes {
		wg.Go(func() {
			_ = c.EndRun(name) // the last ones have nobody to tell
			if err := s.Close(); err != nil {
				c.T.Errorf("Close: %v", err)
			}
		})
	}
	wg.Wait()
}

// Options returns the options with which a node is opened. CHRONOS_LOG=1 makes the nodes log.
func (c *Cluster) Options(name string) chronos.Options {
	log := Quiet
	if os.Getenv("CHRONOS_LOG") != "" {
		log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelInfo})).With("on", name)
	}
	o := chronos.Options{Dir: filepath.Join(c.Dir, name), Node: name, Logger: log, Labels: c.Labels[name]}
	o.Cluster = &chronos.Cluster{ID: "team", Listener: c.Net.Listen("addr-" + name), Dial: c.Net.Dialer("addr-" + name), Worker: c.Workers[name]}
	for _, n := range c.Names {
		o.Cluster.Peers = append(o.Cluster.Peers, chronos.Peer{Node: n, Addr: "addr-" + n})
	}
	if c.Change != nil {
		c.Change(&o)
	}
	return o
}

// Open opens nodes at the same time.
func (c *Cluster) Open(names ...string) {
	c.T.Helper()
	var wg sync.WaitGroup
	for _, name := range names {
		o := c.Options(name)
		wg.Go(func() {
			s, err := New(c.T, o)
			c.mu.Lock()
			defer c.mu.Unlock()
			if err != nil {
				c.T.Errorf("New of %s: %v", name, err)
				return
			}
			c.Nodes[name] = s
		})
	}
	wg.Wait()
	if c.T.Failed() {
		for _, s := range c.Nodes {
			_ = s.Close()
		}
		c.T.FailNow()
	}
}

// Run starts a node with some handlers, which take 300 ms each. The rig notes each start.
func (c *Cluster) Run(name string, handlers ...string) {
	c.T.Helper()
	s := c.Nodes[name]
	for _, h := range handlers {
		err := s.Handle(h, func(ctx context.Context, x chronos.Execution) error {
			c.begin(name, x)
			defer c.end(x)
			select {
			case <-time.After(300 * time.Millisecond):
				return nil
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		})
		if err != nil {
			c.T.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	synctest.Wait() // otherwise chance decides which nodes can get the next executions
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ends[name] = func() error {
		cancel()
		return <-done
	}
}

// EndRun ends Run of a node and returns its error, nil if it does not run.
func (c *Cluster) EndRun(name string) error {
	c.mu.Lock()
	end := c.ends[name]
	delete(c.ends, name)
	c.mu.Unlock()
	if end == nil {
		return nil
	}
	return end()
}

// begin records that a handler has started on a node, and updates the peak number of concurrent
// handlers of its job. An execution that targets one node must start there, and only such
// executions have an "@" in their ID.
func (c *Cluster) begin(node string, x chronos.Execution) {
	targeted := x.Target != ""
	if targeted && x.Target != node || targeted != strings.Contains(x.ID, "@") {
		c.T.Errorf("%s begins on %s, and says that it is for %q", x.ID, node, x.Target)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.starts = append(c.starts, Start{node, x.Job, x.Due, time.Now(), x.FencingToken})
	for _, name := range c.jobAndGroup(x.Job) {
		c.running[name]++
		c.peakRunning[name] = max(c.peakRunning[name], c.running[name])
	}
}

// jobAndGroup lists what a start of a job counts for: the job, and its group if it has one.
func (c *Cluster) jobAndGroup(job string) []string {
	if g := c.groups[job]; g != "" {
		return []string{job, g}
	}
	return []string{job}
}

// CountTogether has MostAtOnce("group "+group) count jobs as if they were one.
func (c *Cluster) CountTogether(group string, jobs []chronos.Job) {
	c.groups = map[string]string{}
	for _, j := range jobs {
		c.groups[j.ID] = "group " + group
	}
}

func (c *Cluster) end(x chronos.Execution) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range c.jobAndGroup(x.Job) {
		c.running[name]--
	}
}

// Starts lists all calls of handlers so far.
func (c *Cluster) Starts() []Start {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.starts)
}

// MostAtOnce returns how many handlers of a job ran at the same time, at most.
func (c *Cluster) MostAtOnce(job string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peakRunning[job]
}

// Close stops one node in order.
func (c *Cluster) Close(name string) {
	c.T.Helper()
	if err := c.EndRun(name); err != nil {
		c.T.Errorf("Run of %s: %v", name, err)
	}
	if err := c.Nodes[name].Close(); err != nil {
		c.T.Errorf("Close of %s: %v", name, err)
	}
	delete(c.Nodes, name)
}

// Leader waits until a node leads, and returns its name.
func (c *Cluster) Leader() string {
	c.T.Helper()
	for range 200 {
		for name, s := range c.Nodes {
			if s.Status().Leading {
				return name
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
	c.T.Fatal("nobody leads")
	return ""
}

// LeaderNode returns the leader's scheduler.
func (c *Cluster) LeaderNode() *chronos.Scheduler {
	return c.Nodes[c.Leader()]
}

// Ledger returns the records of a job that is due every second, by due time in Unix
// seconds, from a node that has caught up.
func (c *Cluster) Ledger(node, job string) map[int64]chronos.Execution {
	c.T.Helper()
	if err := c.Nodes[node].Sync(c.T.Context()); err != nil {
		c.T.Fatal(err)
	}
	out := map[int64]chronos.Execution{}
	for x, err := range c.Nodes[node].Executions(c.T.Context(), chronos.Query{Job: job}) {
		if err != nil {
			c.T.Fatal(err)
		}
		for n := range x.Count {
			due := x.Due.Add(time.Duration(n) * time.Second).Unix()
			if _, ok := out[due]; ok {
				c.T.Errorf("%s has two rows for %v", job, x.Due)
			}
			out[due] = x
		}
	}
	return out
}

// WantComplete checks that every second from one time up to another has its record.
func (c *Cluster) WantComplete(node, job string, from, to time.Time) {
	c.T.Helper()
	rows := c.Ledger(node, job)
	for at := from; !at.After(to); at = at.Add(time.Second) {
		if _, ok := rows[at.Unix()]; !ok {
			c.T.Errorf("%s: no row for %v", job, at.Sub(Epoch))
		}
	}
}

// MustPut puts jobs through the leader.
func (c *Cluster) MustPut(jobs ...chronos.Job) {
	c.T.Helper()
	if _, err := c.LeaderNode().PutAll(c.T.Context(), jobs); err != nil {
		c.T.Fatal(err)
	}
}

// StartsByNode counts a job's starts by node.
func (c *Cluster) StartsByNode(job string) map[string]int {
	out := map[string]int{}
	for _, s := range c.Starts() {
		if s.Job == job {
			out[s.Node]++
		}
	}
	return out
}

// Kill simulates the crash of machines. It disconnects the nodes before it closes them, so that the
// others see no orderly shutdown. Then it reconnects their addresses, so that the test can open
// them again.
func (c *Cluster) Kill(names ...string) {
	c.T.Helper()
	for _, name := range names {
		c.Net.Isolate("addr-" + name)
	}
	for _, name := range names {
		dead := c.Nodes[name]
		delete(c.Nodes, name)
		_ = c.EndRun(name)
		_ = dead.Close()
		c.Net.Join("addr-" + name)
	}
}

// KillProcess ends a node as kill -9 does on a machine that goes on: its address refuses connections.
func (c *Cluster) KillProcess(name string) {
	c.mu.Lock()
	dead := c.Nodes[name]
	delete(c.Nodes, name)
	c.mu.Unlock()
	c.Net.Die("addr-" + name)
	_ = c.EndRun(name)
	_ = dead.Close()
}

// Follower returns the name of a node that does not lead.
func (c *Cluster) Follower() string {
	leader := c.Leader()
	return c.Names[(slices.Index(c.Names, leader)+1)%len(c.Names)]
}

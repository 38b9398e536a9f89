package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
)

// member is a process that is a node of a cluster.
type member struct {
	c       *child
	s       *scheduler
	counter execCounter
}

// node runs one node of a cluster, and does what the parent process orders, until there are no more
// orders.
func node(c *child) (err error) {
	m := &member{c: c, counter: execCounter{loseEvery: int64(c.Settings.Lose)}}
	if err := m.join(); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.s.Close()) }()
	handle := m.counter.handle
	if c.Args["starts"] != "" { // the failover measurement needs each start, not only their number
		handle = m.reportStart
	}
	stop, err := m.s.putAndRun(handle, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	if err := c.sendToParent(message{Kind: "ready"}); err != nil {
		return err
	}
	for {
		order, ok := c.nextOrder()
		if !ok {
			return nil
		}
		if err := m.obey(order); err != nil {
			return err
		}
	}
}

// join opens the scheduler of this node, with the peers and timers from the task.
func (m *member) join() error {
	var peers []chronos.Peer
	if err := json.Unmarshal([]byte(m.c.Args["peers"]), &peers); err != nil {
		return err
	}
	cluster := &chronos.Cluster{ID: "peers", Peers: peers}
	name := m.c.Args["node"]
	for _, p := range peers {
		if p.Node == name {
			l, err := new(net.ListenConfig).Listen(m.c.ctx, "tcp", p.Addr)
			if err != nil {
				return err
			}
			cluster.Listener = l
		}
	}
	for field, d := range map[string]*time.Duration{"heartbeat": &cluster.Heartbeat, "lease": &cluster.Lease} {
		if text := m.c.Args[field]; text != "" {
			v, err := time.ParseDuration(text)
			if err != nil {
				return err
			}
			*d = v
		}
	}
	// Raising the feature level needs all members, so that waits until the first jobs are put.
	s, err := m.c.open(chronos.Options{Dir: m.c.Dir, Node: name, Retention: keepAllRecords, Cluster: cluster})
	m.s = s
	return err
}

// reportStart says that a handler was called.
func (m *member) reportStart(_ context.Context, x chronos.Execution) error {
	return m.c.sendToParent(message{Kind: "start", Text: x.Job, Values: map[string]int64{"due": x.Due.UnixNano(), "at": time.Now().UnixNano()}})
}

// obey carries out an order of the parent process on this node, and sends the answer. "status"
// reports the node's state, with 1 for true. "feed" runs the throughput measurement, and "jobs" puts
// the jobs from the process's arguments.
func (m *member) obey(order string) error {
	switch order {
	case "status":
		st := m.s.Status()
		v := map[string]int64{"ran": m.counter.reportedRuns(), "leading": 0, "ready": 0}
		if st.Leading {
			v["leading"] = 1
		}
		if st.Ready && st.Running {
			v["ready"] = 1
		}
		return m.c.sendToParent(message{Kind: "status", Values: v})
	case "feed":
		return m.measureThroughput()
	case "jobs":
		var jobs []chronos.Job
		if err := json.Unmarshal([]byte(m.c.Args["jobs"]), &jobs); err != nil {
			return err
		}
		if _, err := m.s.PutAll(m.c.ctx, jobs); err != nil {
			return err
		}
		return m.c.sendToParent(message{Kind: "put"})
	}
	return fmt.Errorf("no order %q", order)
}

// measureThroughput creates executions from this node as fast as the cluster runs them, and reports how many
// have ended. Every node of the cluster may run them.
func (m *member) measureThroughput() error {
	jobs := jobsToBackfill(m.c.Settings.Sizes.Feeds)
	if _, err := m.s.PutAll(m.c.ctx, jobs); err != nil {
		return err
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(m.c.ctx, m.c.Settings.Sizes.Rate)
	defer cancel()
	var unfinished atomic.Int64 // running or waiting, in the whole cluster
	go func() {
		for pause(ctx, 2*time.Millisecond) {
			n := 0
			st := m.s.Status()
			for _, x := range st.Members {
				n += x.Attempts
			}
			for _, w := range st.Waiting {
				n += w.Count
			}
			unfinished.Store(int64(n))
		}
	}()
	if err := m.s.backfillWhile(ctx, &m.counter, jobs, m.c.Settings.Sizes.Ahead, unlimited, unfinished.Load); err != nil && ctx.Err() == nil {
		return err
	}
	if err := m.s.awaitEnds(m.c.ctx, jobs); err != nil {
		return err
	}
	took := time.Since(began)
	ended, err := m.s.countSucceeded(m.c.ctx)
	if err != nil {
		return err
	}
	return m.c.sendToParent(message{Kind: "fed", Values: map[string]int64{"took": int64(took), "ended": ended}})
}

// team are the processes of a cluster on this machine.
type team struct {
	c     *child
	args  map[string]string
	peers []chronos.Peer
	nodes []*process
}

// newTeam starts a cluster, each node in a process of its own.
func (c *child) newTeam(size int, args map[string]string) (*team, error) {
	peers, err := peersOnLowPorts(c.ctx, size)
	if err != nil {
		return nil, err
	}
	t := &team{c: c, args: args, peers: peers, nodes: make([]*process, size)}
	for i := range size {
		if err := t.launch(i); err != nil {
			t.end()
			return nil, err
		}
	}
	return t, nil
}

// peersOnLowPorts gives each node a free port below those that the system hands out, so that no other
// program is given it while the node is down. The first port depends on the process ID, which makes a
// clash between parallel measurements less likely.
func peersOnLowPorts(ctx context.Context, size int) (peers []chronos.Peer, err error) {
	first := 30_000 + os.Getpid()*size%2_000 // above those that tests reserve
	for port := first; port < first+100; port++ {
		var l net.Listener
		if l, err = new(net.ListenConfig).Listen(ctx, "tcp", fmt.Sprint("127.0.0.1:", port)); err != nil {
			continue
		}
		peers = append(peers, chronos.Peer{Node: fmt.Sprintf("node-%d", len(peers)), Addr: l.Addr().String()})
		if err := l.Close(); err != nil || len(peers) == size {
			return peers, err
		}
	}
	return nil, errors.Join(errors.New("too few ports are free"), err)
}

// launch starts the process of a node.
func (t *team) launch(i int) error {
	peers, err := json.Marshal(t.peers)
	if err != nil {
		return err
	}
	args := map[string]string{"node": t.peers[i].Node, "peers": string(peers)}
	maps.Copy(args, t.args)
	t.nodes[i], err = t.c.startStep("node", t.c.path(t.peers[i].Node), args)
	return err
}

// ask sends an order to node i, and waits for a message of the kind answer.
func (t *team) ask(i int, order, answer string, limit time.Duration) (message, error) {
	if err := t.nodes[i].tell(order); err != nil {
		return message{}, err
	}
	return t.nodes[i].await(answer, limit)
}

// end stops all node processes, and kills those that do not exit in time. It first closes every
// stdin, which tells a node to stop, so that they shut down in parallel.
func (t *team) end() {
	for _, p := range t.nodes {
		if p != nil {
			_ = p.stdin.Close() // it may be gone
		}
	}
	for _, p := range t.nodes {
		if p == nil {
			continue
		}
		if _, err := p.end(30 * time.Second); err != nil {
			p.kill()
		}
	}
}

// leader returns the number of the node that leads, and waits until there is one.
func (t *team) leader() (int, error) {
	for range 200 {
		for i := range t.nodes {
			m, err := t.ask(i, "status", "status", 10*time.Second)
			if err != nil {
				return 0, err
			}
			if m.Values["leading"] == 1 && m.Values["ready"] == 1 {
				return i, nil
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
	return 0, errors.New("nobody leads")
}

// nodesThree measures how many executions a cluster of three runs in a second.
func nodesThree(c *child) error {
	args := map[string]string{}
	if c.Settings.Short { // on a shared machine the default lease may expire, and attempts run twice
		args["lease"] = "1m"
	}
	t, err := c.newTeam(3, args)
	if err != nil {
		return err
	}
	defer t.end()
	for i := range t.nodes {
		if _, err := t.nodes[i].await("ready", time.Minute); err != nil {
			return err
		}
	}
	leader, err := t.leader()
	if err != nil {
		return err
	}
	// The leader creates executions, and answers with how many succeeded and how long that took.
	result, err := t.ask(leader, "feed", "fed", c.Settings.Sizes.Rate+5*time.Minute)
	if err != nil {
		return err
	}
	var ran int64
	for i := range t.nodes {
		st, err := t.ask(i, "status", "status", 10*time.Second)
		if err != nil {
			return err
		}
		ran += st.Values["ran"]
		c.note("%s ran %d", t.peers[i].Node, st.Values["ran"])
	}
	c.addFigure("rate", float64(result.Values["ended"])/time.Duration(result.Values["took"]).Seconds(), "/s")
	c.checkCount("rows that succeeded, for as many starts on three nodes", ran, result.Values["ended"])
	return nil
}

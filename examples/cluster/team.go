package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

// nodes are the names of the three.
var nodes = []string{"a", "b", "c"}

// waitLimit is how long anything may take that has to happen.
const waitLimit = 30 * time.Second

// team is the three nodes as their parent has them. One goroutine does all of it.
type team struct {
	out   io.Writer
	dir   string
	inbox chan message

	alive        map[string]*process
	exitExpected map[string]bool // it may end: it was told to, or was killed
	addrs        map[string]string
	leader       string
	seenStarts   []start
	lastLedger   *ledger // as last told
}

func newTeam(out io.Writer, dir string) *team {
	return &team{
		out: out, dir: dir, inbox: make(chan message),
		alive: map[string]*process{}, exitExpected: map[string]bool{}, addrs: map[string]string{},
	}
}

// receiveUntil handles the nodes' messages until done returns true for one, or ctx ends.
func (t *team) receiveUntil(ctx context.Context, done func(message) bool) error {
	for {
		select {
		case m := <-t.inbox:
			if err := t.note(m); err != nil {
				return err
			}
			if done(m) {
				return nil
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// await handles the nodes' messages until done returns true. After waitLimit it fails, with an error
// that names what was expected.
func (t *team) await(ctx context.Context, what string, done func(message) bool) error {
	limited, cancel := context.WithTimeout(ctx, waitLimit)
	defer cancel()
	err := t.receiveUntil(limited, done)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return fmt.Errorf("after %v there is still no sign that %s", waitLimit, what)
	}
	return err
}

// watch handles and prints the nodes' messages for the duration d.
func (t *team) watch(ctx context.Context, d time.Duration) error {
	limited, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	err := t.receiveUntil(limited, func(message) bool { return false })
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return nil
	}
	return err
}

// note updates the parent's view of the cluster with a message from a node. It returns an error if
// the node has exited unexpectedly.
func (t *team) note(m message) error {
	switch m.Kind {
	case msgListening:
		t.addrs[m.node] = m.Addr
	case msgLeadership:
		t.noteLeader(m)
	case msgHandlerStarted:
		m.Start.node = m.node
		t.seenStarts = append(t.seenStarts, *m.Start)
		t.event(m.node, "%-8s  starts%s", m.Start.Job, again(m.Start))
	case msgLedger:
		t.lastLedger = m.Ledger
	case msgExited:
		return t.noteEnd(m)
	}
	return nil
}

func (t *team) noteLeader(m message) {
	if m.Leads {
		t.leader = m.node
		t.event(m.node, "leads")
	} else if t.leader == m.node {
		t.leader = ""
	}
}

// noteEnd removes a node whose process has exited. It returns an error if the exit was unexpected.
func (t *team) noteEnd(m message) error {
	p := t.alive[m.node]
	p.stdin.Close()
	delete(t.alive, m.node)
	if t.leader == m.node {
		t.leader = ""
	}
	if !t.exitExpected[m.node] {
		return fmt.Errorf("node %s has ended by itself (%v); it logged last:\n%s", m.node, m.err, p.lastLog())
	}
	return nil
}

// again says why an attempt is not the first.
func again(s *start) string {
	if s.Attempt == 1 {
		return ""
	}
	return fmt.Sprintf(", attempt %d for %s: the node that had it died", s.Attempt, clock(s.Due))
}

// form starts the nodes and makes them know each other.
func (t *team) form(ctx context.Context) error {
	t.line("Three processes become one scheduler, in %s", t.dir)
	for _, name := range nodes {
		if err := t.launch(ctx, name); err != nil {
			return err
		}
	}
	if err := t.await(ctx, "all nodes listen", func(message) bool { return len(t.addrs) == len(nodes) }); err != nil {
		return err
	}
	for _, name := range nodes {
		t.line("  node %s  %s, TLS 1.3, both sides with a certificate", name, t.addrs[name])
		if err := t.alive[name].order(order{Peers: t.peers()}); err != nil {
			return err
		}
	}
	running := 0
	return t.await(ctx, "all nodes run, and one leads", func(m message) bool {
		if m.Kind == msgRunning {
			running++
		}
		return running == len(nodes) && t.leader != ""
	})
}

func (t *team) launch(ctx context.Context, name string) error {
	p, err := launch(ctx, filepath.Join(t.dir, name), t.inbox)
	if err != nil {
		return fmt.Errorf("node %s: %w", name, err)
	}
	t.alive[name], t.exitExpected[name] = p, false
	return nil
}

func (t *team) peers() []chronos.Peer {
	var out []chronos.Peer
	for _, name := range nodes {
		out = append(out, chronos.Peer{Node: name, Addr: t.addrs[name]})
	}
	return out
}

// showRefusal shows that a node refuses a client without a certificate.
func (t *team) showRefusal(ctx context.Context) error {
	pool, err := trusted(filepath.Join(t.dir, nodes[0]))
	if err != nil {
		return err
	}
	answer, err := knock(ctx, t.addrs[nodes[0]], &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: pool, ServerName: serverName})
	if len(answer) > 0 || err == nil {
		return fmt.Errorf("the cluster port answered somebody without a certificate: %q", answer)
	}
	t.line("\nSomebody without a certificate gets: %v\n", err)
	return nil
}

// knock connects to a node with TLS, greets it as another node would, and returns its answer.
func knock(ctx context.Context, addr string, config *tls.Config) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, waitLimit)
	defer cancel()
	conn, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return sendHello(ctx, conn)
}

// sendHello sends the greeting of the cluster protocol, returns the first 10 bytes of the answer, and
// closes conn.
func sendHello(ctx context.Context, conn net.Conn) ([]byte, error) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	const header = "CHRM\x01C\x00\x0b"    // magic, version 1, C for commands, 11 bytes follow
	const sender = "\x07example\x01z\x00" // cluster, node and an empty address, each after its length
	if _, err := io.WriteString(conn, header+sender); err != nil {
		return nil, err
	}
	answer := make([]byte, 10)
	n, err := io.ReadFull(conn, answer)
	return answer[:n], err
}

// failover is the kill of a leader, and what followed.
type failover struct {
	killed         string
	at             time.Time
	newLeader      string
	untilNewLeader time.Duration // from the kill until the others have a leader
}

// failOver kills the leader while it runs a job. It waits until another node leads, and a survivor has
// started an execution that came due after the kill.
func (t *team) failOver(ctx context.Context) (*failover, error) {
	err := t.await(ctx, "the leader works", func(m message) bool { return m.Kind == msgHandlerStarted && m.node == t.leader })
	if err != nil {
		return nil, err
	}
	result := &failover{killed: t.leader, at: time.Now()}
	t.exitExpected[result.killed] = true
	if err := t.alive[result.killed].kill(); err != nil {
		return nil, fmt.Errorf("node %s cannot be killed: %w", result.killed, err)
	}
	t.event(result.killed, "leads, and is killed in the middle of its work")
	workResumed := false
	err = t.await(ctx, "the others take over", func(m message) bool {
		survivor := m.node != result.killed
		if survivor && m.Kind == msgHandlerStarted && m.Start.Due.After(result.at) {
			workResumed = true
		}
		if survivor && m.Kind == msgLeadership && m.Leads && result.newLeader == "" {
			result.newLeader, result.untilNewLeader = m.node, time.Since(result.at)
		}
		return result.newLeader != "" && workResumed
	})
	return result, err
}

// restart starts a node again, on its directory and wherever there is a free
// port: the others find out where it is.
func (t *team) restart(ctx context.Context, name string) error {
	if t.alive[name] != nil {
		return fmt.Errorf("node %s was killed, and lives", name)
	}
	if err := t.launch(ctx, name); err != nil {
		return err
	}
	is := func(k kind) func(message) bool {
		return func(m message) bool { return m.Kind == k && m.node == name }
	}
	if err := t.await(ctx, "the node listens again", is(msgListening)); err != nil {
		return err
	}
	t.event(name, "is started again, at %s", t.addrs[name])
	if err := t.alive[name].order(order{Peers: t.peers()}); err != nil {
		return err
	}
	if err := t.await(ctx, "the node has joined", is(msgRunning)); err != nil {
		return err
	}
	t.event(name, "has joined, and takes work")
	return t.await(ctx, "the node works again", is(msgHandlerStarted))
}

// audit fetches the ledger from the restarted node, and checks every due time up to now. Executions
// that still run look like faults, so it retries for up to waitLimit.
func (t *team) audit(ctx context.Context, o *failover) (*finding, error) {
	to := time.Now()
	for deadline := to.Add(waitLimit); ; {
		if err := t.alive[o.killed].order(order{Do: doSendLedger, To: to}); err != nil {
			return nil, err
		}
		if err := t.await(ctx, "the node tells its ledger", func(m message) bool { return m.Kind == msgLedger }); err != nil {
			return nil, err
		}
		found := audit(t.lastLedger, t.seenStarts, o, to)
		if len(found.faults) == 0 || time.Now().After(deadline) {
			return found, found.err()
		}
		if err := t.watch(ctx, 200*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

// summary prints the result of the audit, and how long the failover took.
func (t *team) summary(kill *failover, found *finding) {
	byNode := map[string]int{}
	for _, s := range t.seenStarts {
		byNode[s.node]++
	}
	var shares []string
	for _, name := range nodes {
		shares = append(shares, fmt.Sprintf("%s %d", name, byNode[name]))
	}
	t.line("\nThe ledger, as node %s has it, from %s to %s:", kill.killed, clock(found.from), clock(found.to))
	t.line("  instants   %d of %d jobs, each has one row and succeeded: none is lost, none doubled", found.dueTimes, len(jobs()))
	t.line("  starts     %s", strings.Join(shares, ", "))
	t.line("  repeated   %d, which node %s had when it was killed", found.repeated, kill.killed)
	t.line("  fail-over  %s leads %v after the kill; the next due instant starts %v after it, the first that %s planned %v",
		kill.newLeader, ms(kill.untilNewLeader), ms(found.firstStartDueAfterKill.Sub(kill.at)), kill.newLeader, ms(found.firstStartCreatedAfterKill.Sub(kill.at)))
	t.line("  latest     %v after its instant; what a dead node had waits for the end of its lease, %v", ms(found.maxDelay), lease)
}

// stop ends Run on all nodes before it ends any process, because a node needs a quorum to record the
// results of its last attempts.
func (t *team) stop(ctx context.Context) error {
	t.line("")
	for _, name := range nodes {
		if err := t.stopRun(ctx, name); err != nil {
			return err
		}
	}
	for _, name := range nodes {
		if err := t.stopProcess(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

func (t *team) stopRun(ctx context.Context, name string) error {
	if err := t.alive[name].order(order{Do: doStopRun}); err != nil {
		return err
	}
	return t.await(ctx, "node "+name+" takes no more work", func(m message) bool { return m.Kind == msgRunEnded && m.node == name })
}

// stopProcess orders a node to exit, and checks that it exits without an error.
func (t *team) stopProcess(ctx context.Context, name string) error {
	p := t.alive[name]
	t.exitExpected[name] = true
	if err := p.order(order{Do: doExit}); err != nil {
		return err
	}
	var exitErr error
	err := t.await(ctx, "node "+name+" ends", func(m message) bool {
		exitErr = m.err
		return m.Kind == msgExited && m.node == name
	})
	if err != nil {
		return err
	}
	if exitErr != nil {
		return fmt.Errorf("node %s did not end well (%w); it logged last:\n%s", name, exitErr, p.lastLog())
	}
	t.event(name, "has stopped")
	return nil
}

// end kills what still runs and waits until it has ended.
func (t *team) end() {
	for _, p := range t.alive {
		t.exitExpected[p.name] = true
		_ = p.kill() // it may just have ended by itself
	}
	for len(t.alive) > 0 {
		_ = t.note(<-t.inbox) // every process says at last that it ended
	}
}

func (t *team) line(format string, args ...any) { fmt.Fprintf(t.out, format+"\n", args...) }

func (t *team) event(node, format string, args ...any) {
	t.line("  %s  %s  %s", clock(time.Now()), node, fmt.Sprintf(format, args...))
}

func clock(at time.Time) string { return at.Local().Format("15:04:05.00") }

func ms(d time.Duration) time.Duration { return d.Round(time.Millisecond) }

package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/agent"
	"github.com/chronos-go/chronos/internal/backup"
	"github.com/chronos-go/chronos/internal/locks"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Cluster makes a scheduler one of several that share one log. Each due time runs once in the
// whole cluster, on a node that is running and has the handler. When a node dies, its attempts
// are retried or closed. Options.Node names this node.
//
// Three nodes continue when one of them is lost, five when two are. Any node accepts writes,
// and has applied a write when the call returns.
type Cluster struct {
	// ID names the cluster, so that two clusters never mix. Required, at most 128 bytes.
	ID string
	// Listener accepts connections of the other nodes. Required. The scheduler closes it.
	//
	// Whoever can connect and knows the ID can take part. Use a TLS listener that requires
	// certificates of the cluster's own authority (tls.RequireAndVerifyClientCert), or a
	// network that nobody else can reach.
	Listener net.Listener
	// Dial connects to another node's address. The default is plain TCP, for a plain TCP
	// listener. With TLS, use the DialContext of a tls.Dialer that presents this node's
	// certificate (see docs/cluster.md).
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Peers lists the members of a new cluster, including this node, with the same list on
	// every node. Required. The cluster starts when all of them are up.
	//
	// A node that already has state takes only the addresses from the list, so they may change
	// at every start. A node that is not yet a member joins the existing cluster. It also uses
	// only the addresses, and its own must be among them. It gets a vote when it has caught up,
	// unless it is a Worker.
	Peers []Peer
	// Worker makes this node one that never votes. It runs jobs and holds a replica, so that
	// many processes can share the work of a few voters. It joins a cluster that other nodes
	// have formed.
	Worker bool
	// Heartbeat is how long a node waits for its leader before it calls an election. A leader
	// that dies is replaced within about twice this time. Default 300 ms, for a local network;
	// from 100 ms to 10 s.
	Heartbeat time.Duration
	// Lease is how long a node without contact keeps its attempts. It cancels them itself
	// shortly before that. Default 5 s, or ten times Heartbeat if that is longer; from ten
	// times Heartbeat to 10 minutes.
	Lease time.Duration
	// RemoveDeadAfter makes the leader remove a member, also a Worker, that it has not heard
	// from for this long. The time starts at the earliest when the leader is elected. Default:
	// never; at least 1 minute and twice Lease. Give all members the same value.
	//
	// Voters are removed only while the others can do without them, and at least three always
	// remain. Of three voters, a dead one stays until another node has joined in its place. A
	// removed node can join again with an empty directory.
	RemoveDeadAfter time.Duration
	// FastTakeover lets the others take over the jobs of a dead node within two seconds, instead of
	// after Lease. It applies if the node's process has died and its machine still answers:
	// the machine then refuses connections to the node's port. Give all members the same value.
	//
	// With it you state two things. If one is not true, a job may run twice at the same time.
	//   - The address of each node in Peers is the process's own socket. There is no proxy, load
	//     balancer, service mesh, virtual IP or Kubernetes Service in between, and no firewall that
	//     rejects instead of dropping. Your program does not close Listener itself.
	//   - Nothing that a handler has started goes on when the process is killed, such as a shell
	//     command.
	//
	// See docs/cluster.md for networks in which to use it. Default: only Lease decides.
	FastTakeover bool
	// JoinTimeout is how long New waits for its peers, for a leader, and for another process
	// that has the directory open. It may take longer while a node is brought up to date. The
	// error says which nodes could be reached. Default 1 minute.
	JoinTimeout time.Duration
}

// Peer is a node, by its name (its Options.Node) and its address.
type Peer struct{ Node, Addr string }

const (
	defaultHeartbeat   = 300 * time.Millisecond
	defaultLease       = 5 * time.Second
	defaultJoin        = time.Minute
	minRemoveDeadAfter = time.Minute
)

// withDefaults checks the cluster options of a node and fills in the defaults.
func (c Cluster) withDefaults(o *Options) (Cluster, error) {
	c.Heartbeat = cmp.Or(c.Heartbeat, defaultHeartbeat)
	c.Lease = cmp.Or(c.Lease, max(defaultLease, 10*c.Heartbeat))
	c.JoinTimeout = cmp.Or(c.JoinTimeout, defaultJoin)
	if c.Dial == nil {
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	switch {
	case o.Node == "":
		return c, invalid("Options.Node", "is required in a cluster: it is who this node is, whatever its address")
	case o.TrustView:
		return c, invalid("Options.TrustView", "is for a scheduler without a cluster: what this node lost, the others have")
	case c.Listener == nil:
		return c, invalid("Options.Cluster.Listener", "is required: the other nodes connect to it")
	case c.Heartbeat < 100*time.Millisecond || c.Heartbeat > 10*time.Second:
		return c, invalid("Options.Cluster.Heartbeat", "%v is not between 100ms and 10s", c.Heartbeat)
	case c.Lease < 10*c.Heartbeat || c.Lease > 10*time.Minute:
		return c, invalid("Options.Cluster.Lease", "%v is not between ten times Heartbeat (%v) and 10m", c.Lease, 10*c.Heartbeat)
	case c.RemoveDeadAfter != 0 && c.RemoveDeadAfter < max(minRemoveDeadAfter, 2*c.Lease):
		return c, invalid("Options.Cluster.RemoveDeadAfter", "%v is below %v: a member that is only restarted must not be taken out", c.RemoveDeadAfter, max(minRemoveDeadAfter, 2*c.Lease))
	case c.JoinTimeout < 0:
		return c, invalid("Options.Cluster.JoinTimeout", "is negative")
	}
	if err := checkID("Options.Cluster.ID", c.ID); err != nil {
		return c, err
	}
	return c, c.checkPeers(o.Node)
}

// checkPeers requires a valid list of peers that names this node.
func (c Cluster) checkPeers(node string) error {
	seen := map[string]bool{}
	for _, p := range c.Peers {
		switch {
		case checkID("Options.Cluster.Peers", p.Node) != nil:
			return checkID("Options.Cluster.Peers", p.Node)
		case seen[p.Node]:
			return invalid("Options.Cluster.Peers", "%q is named twice", p.Node)
		case p.Addr == "" || len(p.Addr) > 255:
			return invalid("Options.Cluster.Peers", "the address of %q has %d bytes; 1 to 255 are allowed", p.Node, len(p.Addr))
		}
		seen[p.Node] = true
	}
	if !seen[node] {
		return invalid("Options.Cluster.Peers", "does not name this node (Options.Node is %q)", node)
	}
	return nil
}

// peerAddr returns the address of a node in Peers, or "" if it is not listed.
func (c *Cluster) peerAddr(node string) string {
	for _, p := range c.Peers {
		if p.Node == node {
			return p.Addr
		}
	}
	return ""
}

// raftCluster converts the options to those of the log.
func (c *Cluster) raftCluster() *raftfsm.Cluster {
	out := &raftfsm.Cluster{ID: c.ID, Listener: c.Listener, Dial: c.Dial, HeartbeatTimeout: c.Heartbeat, Lease: c.Lease, Worker: c.Worker, FastTakeover: c.FastTakeover}
	for _, p := range c.Peers {
		out.Peers = append(out.Peers, raftfsm.Peer{ID: p.Node, Addr: p.Addr})
	}
	return out
}

// levelPatience is how long a call waits until all members report their feature level. They do
// so shortly after a cluster starts or is upgraded.
const levelPatience = 5 * time.Second

// requireJobLevel enables the feature level that a job needs. It refuses a job that a member of the
// cluster would not understand.
func (s *Scheduler) requireJobLevel(ctx context.Context, j *Job) error {
	level, field := j.level()
	return s.requireLevel(ctx, level, field)
}

// checkLevel refuses a job that a member of the cluster would not understand. Unlike requireJobLevel,
// it changes nothing.
func (s *Scheduler) checkLevel(j *Job) error {
	level, field := j.level()
	if s.node.Level() >= level {
		return nil
	}
	tooOld, err := s.node.Below(level)
	if err != nil || len(tooOld) == 0 {
		return translate(err)
	}
	return memberTooOld(field, level, tooOld)
}

// requireLevel enables the feature level that a field or call needs. The level says which commands the
// log may hold, so it rises only when all members' programs know it. requireLevel waits up to
// levelPatience for that, and then refuses the field.
func (s *Scheduler) requireLevel(ctx context.Context, level uint32, field string) error {
	if s.node.Level() >= level {
		return nil
	}
	if err := s.begin(ctx); err != nil {
		return err
	}
	if _, err := actorOf(ctx); err != nil { // the call would fail, and a level cannot be lowered again
		return err
	}
	for deadline := time.Now().Add(levelPatience); s.node.Level() < level; {
		if s.closed() {
			return ErrClosed
		}
		tooOld, err := s.node.Below(level)
		if err != nil {
			return translate(err)
		}
		if len(tooOld) == 0 {
			return translate(s.node.RaiseTo(ctx, level, field+" needs it"))
		}
		if time.Now().After(deadline) {
			return memberTooOld(field, level, tooOld)
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// memberTooOld is the error that names a member whose version prevents the use of a field. tooOld has
// the feature level of each such member, 0 if it has announced none.
func memberTooOld(field string, level uint32, tooOld map[string]uint32) error {
	node := slices.Min(slices.Collect(maps.Keys(tooOld)))
	if tooOld[node] == 0 {
		return invalid(field, "needs feature level %d, and member %q has not said yet what it knows; start it, or remove it", level, node)
	}
	return invalid(field, "needs feature level %d, and member %q runs an older Chronos, which knows level %d; upgrade it, or remove it", level, node, tooOld[node])
}

// RemoveMember permanently removes a node from the cluster, whether it is up or not. You may
// call it on any node. When the removed node's lease has expired, its attempts are retried or
// closed, as each job's Delivery says.
//
// The removed node keeps its directory, and New refuses that directory from then on
// (ErrConflict). The node can join again with an empty one.
func (s *Scheduler) RemoveMember(ctx context.Context, node string) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	if s.options.Cluster == nil {
		return invalid("node", "is no member: this scheduler has no cluster (Options.Cluster)")
	}
	members, votes := s.node.HasVoteByMember(), 0
	for _, voter := range members {
		if voter {
			votes++
		}
	}
	voter, ok := members[node]
	if !ok {
		return fmt.Errorf("%w: node %q is not a member", ErrNotFound, node)
	}
	if voter && votes == 1 {
		return invalid("node", "%q is the last one that votes", node)
	}
	return translate(s.node.Remove(ctx, node))
}

// nodeConfig derives the configuration of the Raft node from the options. With FastTakeover it also
// sets s.heldListener, which keeps the port open after that node has closed.
func (s *Scheduler) nodeConfig() raftfsm.Config {
	o := &s.options
	cfg := raftfsm.Config{
		ID: o.Node, Dir: o.Dir, InMemory: o.InMemory, Logger: s.log, OnApply: s.applied, ReuseEffects: true,
		TrustView: o.TrustView, LockTimeout: o.LockTimeout,
		Busy: s.dispatcher.Rush, // reports that many attempts are about to start, so flushes wait
	}
	if c := o.Cluster; c != nil {
		cfg.Cluster, cfg.StartTimeout = c.raftCluster(), c.JoinTimeout
		if c.FastTakeover {
			// The others take a closed port for a dead process, so keep it open while handlers run.
			s.heldListener = agent.HoldListener(c.Listener)
			cfg.Cluster.Listener = s.heldListener
		}
		cfg.LockTimeout = min(cfg.LockTimeout, c.JoinTimeout)
	}
	s.applyTestHooks(&cfg)
	return cfg
}

// releasePort closes the cluster port once no handler runs any more. With FastTakeover, the others
// take a closed port for a dead process and repeat its attempts. Call it after the dispatcher was
// closed.
func (s *Scheduler) releasePort() {
	if s.heldListener != nil {
		s.heldListener.ReleaseAfter(s.dispatcher.Stuck)
	}
}

// agentConfig derives the configuration of the agent, which runs this node's attempts.
func (s *Scheduler) agentConfig() agent.Config {
	o := &s.options
	cfg := agent.Config{
		Name: o.Node, Labels: labelRecords(o.Labels), Concurrency: o.Concurrency, DrainTimeout: o.DrainTimeout, Logger: s.log,
		Dispatch: dispatch.Config{
			MaxOutput: o.MaxOutput, Client: o.Client, BlockPrivate: o.BlockPrivate, Logger: s.log, Around: s.dispatchMiddleware(),
			Grace: o.StuckAfter, // how long a canceled handler may take to return
		},
		Now: s.now, Propose: s.propose, EnableLevel: s.tryEnableLevel, ResultError: resultError,
		SweepRestore: s.backups.RemoveAborted, // removes what an aborted restore has loaded
		OriginName:   func(o store.Origin) string { return string(originNames[o]) }, LabelMap: labelsFrom,
		ParentsPayload: s.parentsPayload,
	}
	if c := o.Cluster; c != nil {
		cfg.Cluster = &agent.Cluster{
			Addr: c.peerAddr(o.Node), Lease: c.Lease, RemoveDeadAfter: c.RemoveDeadAfter, FastTakeover: c.FastTakeover,
			Plan: s.planner.Run, Fenced: func() { s.locks.LoseAll(ErrFenced) }, // named locks end with the node's lease
		}
	}
	return cfg
}

// startLimit is how long New waits, without a cluster, until its own log accepts the node.
const startLimit = time.Minute

// join registers this start of the node in the log. In a cluster, it waits up to JoinTimeout
// for a leader.
func (s *Scheduler) join() error {
	limit := startLimit
	if c := s.options.Cluster; c != nil {
		limit = c.JoinTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	err := s.agent.Join(ctx)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w after %v: waited for a leader that accepts this node's session; %s (%w)", ErrNoLeader, limit, s.node.Reach(), err)
	}
	return err
}

// enableMax limits how long a call waits for a feature level that it can do without.
const enableMax = time.Second

// tryEnableLevel enables a feature level for a call that can do without it, if all members know the
// level.
func (s *Scheduler) tryEnableLevel(ctx context.Context, level uint32, call string) {
	if s.node.Level() >= level {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, enableMax)
	defer cancel()
	if tooOld, err := s.node.Below(level); err == nil && len(tooOld) == 0 {
		_ = s.node.RaiseTo(ctx, level, call+" needs it") // the next call tries again
	}
}

// backupConfig connects backups and restores with the scheduler, whose log must be open.
func (s *Scheduler) backupConfig() backup.Config {
	o := &s.options
	cfg := backup.Config{
		Node: s.node, Name: o.Node, Dir: o.Dir, InMemory: o.InMemory, Logger: s.log, DueTimes: &s.dueTimes,
		Now: s.now, Incarnation: s.agent.Incarnation, NewID: commandID, Propose: s.propose, Sync: s.Sync, RequireLevel: s.requireLevel,
		Translate: translate, ResultError: resultError, ErrConflict: ErrConflict, ErrNoLeader: ErrNoLeader,
	}
	if o.Cluster != nil {
		cfg.ClusterID = o.Cluster.ID
	}
	return cfg
}

// Lock is a named lock that holds in the whole cluster. Without a cluster, it holds in this
// process. Use it for your program's own work, such as that of a leader; jobs do not need it
// (see Overlap).
//
// The lock is lost when this node's lease expires. Its Context then ends before another node
// can get the lock. [Scheduler.Close] releases this node's locks without waiting for their holders.
type Lock struct {
	name  string
	token uint64
	ctx   context.Context
	held  *locks.Lock
}

// Name returns the name of the lock.
func (l *Lock) Name() string { return l.name }

// FencingToken returns a number that grows with every holder of any lock. A resource that
// remembers the highest token can refuse a former holder that does not yet know that it lost
// the lock.
func (l *Lock) FencingToken() uint64 { return l.token }

// Context returns a context that ends when the lock is released or lost. context.Cause is
// ErrFenced if it was lost, and ErrClosed if the scheduler was closed.
func (l *Lock) Context() context.Context { return l.ctx }

// Unlock releases the lock. It returns ErrFenced if the lock was already lost. After another
// error, the scheduler keeps trying to release it.
func (l *Lock) Unlock(ctx context.Context) error { return l.held.Unlock(ctx) }

// Lock waits for a lock until ctx ends. Waiting callers get it in no particular order. The name
// has at most 128 characters: letters, digits, '.', '_', '-' and '/'.
func (s *Scheduler) Lock(ctx context.Context, name string) (*Lock, error) {
	for {
		freed := s.locks.MayBeFree()
		l, err := s.TryLock(ctx, name)
		tryAgain := errors.Is(err, ErrConflict) || errors.Is(err, ErrFenced) // taken, or this node's lease has expired
		if !tryAgain {
			return l, err
		}
		select {
		case <-freed:
		case <-time.After(time.Second): // this node may not learn when the lock is free
		case <-ctx.Done():
			return nil, errors.Join(err, ctx.Err())
		}
	}
}

// TryLock takes a lock without waiting for its holder. If the lock is taken, it returns
// ErrConflict with the name of the node that holds it. A lock is not reentrant: its holder
// cannot take it again.
func (s *Scheduler) TryLock(ctx context.Context, name string) (*Lock, error) {
	if err := s.begin(ctx); err != nil {
		return nil, err
	}
	if err := checkID("name", name); err != nil {
		return nil, err
	}
	held, err := s.locks.TryLock(ctx, name)
	if err != nil {
		return nil, err
	}
	return &Lock{name: name, token: held.Token, ctx: held.Context, held: held}, nil
}

// locksConfig connects the locks with the scheduler, whose log must be open.
func (s *Scheduler) locksConfig() locks.Config {
	return locks.Config{
		Node: s.node, Name: s.options.Node, InCluster: s.options.Cluster != nil, Logger: s.log,
		Now: s.now, Incarnation: s.agent.Incarnation, Closed: s.closed, Propose: s.propose, Commit: s.agent.Commit,
		ResultError: resultError, ErrConflict: ErrConflict, ErrFenced: ErrFenced, ErrUncertain: ErrUncertain,
	}
}

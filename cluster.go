package chronos

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Cluster makes several processes act as one scheduler. Each due time runs once in the whole cluster, on a node
// that is running and has the handler. When a node dies, its attempts are repeated or recorded as lost, as each
// job's [Delivery] says. Options.Node names this node.
//
// Three nodes continue when one of them is lost, five when two are. Any node accepts writes,
// and has applied a write when the call returns.
//
// The directory of a single process becomes the first member when it is opened with a Cluster, with all its jobs,
// history and queued work. New refuses that with ErrConflict if it finds another node with state within 5 seconds.
// If the process is killed during this change, start it again.
type Cluster struct {
	// ID names the cluster. Required, at most 128 bytes. A cluster also gets a random identity when it
	// forms, so two with the same ID do not mix either.
	ID string
	// Listen is the TCP address at which this node accepts the others, such as ":7946". It requires
	// Secrets. Set either Listen or Listener.
	Listen string
	// Advertise is the address at which the other nodes reach this one, such as "10.0.0.7:7946". Set it if
	// Discover does not list this node and the others cannot reach it at the address of its own interface, as
	// behind NAT or a mapped port. It must lead to this node alone; New fails if another one answers there.
	//
	// Default: the node's address in Peers. With Discover, an address at which another node has reached it,
	// and loopback only if there is no other.
	Advertise string
	// Secrets authenticate the nodes to each other, and encrypt all connections (mutual TLS 1.3). Each is 32 random
	// bytes in base64, as "openssl rand -base64 32" prints them. Never use a password: it can be guessed offline.
	//
	// A node presents the first secret, and accepts all, so you can replace one without downtime:
	// https://github.com/chronos-go/chronos/blob/main/docs/cluster.md#tls-and-secret-rotation
	Secrets []Secret
	// Discover returns the addresses of the nodes; see [DNS]. Set either Discover or Peers. Each address must lead to
	// one node, not to a load balancer. Answers may be late, partial, stale or empty, but the nodes of a new cluster
	// must be in them before they are ready. A node calls Discover every two seconds, and more often while it has no
	// leader. It must return when its context ends.
	//
	// A node that finds a cluster joins it. Options.Node defaults to the name in the directory, and for a
	// new one to the host name.
	Discover func(context.Context) ([]string, error)
	// Replicas is how many nodes you run, without workers. Required with Discover, except on a Worker. It
	// matters only when a cluster forms: more than half of that many empty nodes must agree, and at least
	// three, or all if there are fewer. Later you can run any number.
	Replicas int
	// Voters is how many members vote: 1, 3, 5, 7 or 9. The other members also run jobs, and one of them gets the vote
	// of a member that stops or falls silent. Give all members the same value. Default 3; but with Peers and without
	// Ephemeral, every node votes unless it is a Worker.
	Voters int
	// Zone names what may fail together with this node, such as its availability zone or its machine, in at most
	// 128 bytes. The leader spreads the votes so that the loss of one zone leaves a majority. For that, you need
	// at least three zones, and enough nodes in them that each zone has less than half of the votes. With Peers,
	// Zone works only if Voters or Ephemeral is set. Default: the node is alone in its zone.
	Zone string
	// Ephemeral says that this node never comes back, as in a Kubernetes Deployment. It hands over its
	// leadership and its vote when its stop begins, and leaves at Close. If it is killed or cut off, the leader
	// removes it after twice Lease. A node that was only cut off then rejoins by itself, while Run goes on.
	//
	// The state lives only as long as a majority of the voters does. If all nodes end together, it is
	// gone: set Options.Backups with Restore. The last node keeps its directory. It logs an error when it closes,
	// unless a backup has its state. Close returns an error if that backup has failed.
	//
	// With Replicas 1 and Backups.Restore, the old process may die before it has handed over its vote. The new node
	// then writes a backup, and stops with ErrStopped. Its next start restores that backup, which may lack the old
	// process's last writes. See
	// https://github.com/chronos-go/chronos/blob/main/docs/deploying.md#one-replica-without-a-volume.
	Ephemeral bool
	// Listener accepts connections of the other nodes, in place of Listen. The scheduler closes it.
	//
	// Without Secrets, whoever can connect and knows the ID can take part. Then use a TLS listener that
	// requires certificates of the cluster's own authority (tls.RequireAndVerifyClientCert), or a
	// network that nobody else can reach.
	Listener net.Listener
	// Dial connects to another node's address. The default is plain TCP, to which Secrets add TLS. With a TLS
	// listener, use the DialContext of a tls.Dialer that presents this node's certificate (see the example).
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Peers lists the members of a new cluster, including this node, with the same list on
	// every node, in place of Discover and Replicas. Give each node its name in Options.Node. The cluster starts when
	// all of them are up, so start them together. By default every node votes, so run an odd number.
	//
	//	Peers: []chronos.Peer{
	//		{Node: "a", Addr: "10.0.0.1:7946"},
	//		{Node: "b", Addr: "10.0.0.2:7946"},
	//		{Node: "c", Addr: "10.0.0.3:7946"},
	//	},
	//
	// A node that already has state takes only the addresses from the list, so they may change at every start. A node
	// that is not yet a member joins the existing cluster. It also uses only the addresses, and its own must be among
	// them. It gets a vote when it has caught up, unless it is a Worker. You can change from Peers to Discover one
	// node at a time.
	Peers []Peer
	// Worker keeps this node from ever voting. It runs jobs and holds a replica, so that many processes can share the
	// work of a few voters. It joins a cluster that other nodes have formed.
	Worker bool
	// Heartbeat is how long a node waits for its leader before it calls an election. A leader
	// that dies is replaced within about twice this time. Default 300 ms, for a local network;
	// from 100 ms to 10 s. If a round trip between the nodes takes more than 30 ms, set ten times the round trip.
	Heartbeat time.Duration
	// Lease is how long a node without contact keeps its attempts. It cancels them itself shortly before that. Default
	// 5 s, or ten times Heartbeat if that is longer; from ten times Heartbeat to 10 minutes. With a shorter lease,
	// others repeat a dead node's attempts sooner, but a shorter network fault also cancels handlers.
	//
	// The default lease grows, up to 25 s, while nodes wait long for a processor. A starving node keeps its attempts
	// for up to 17 s while it commits the longer lease, and other nodes may get the same attempts meanwhile. A Lease
	// that you set never grows, which rules out that overlap. Give all members the same value.
	Lease time.Duration
	// RemoveDeadAfter makes the leader remove a member, also a Worker, that it has not heard
	// from for this long. The time starts at the earliest when the leader is elected. Default:
	// never; at least 1 minute and twice Lease. Choose more than a reboot or a weekend takes.
	// Give all members the same value.
	//
	// Voters are removed only while the others can do without them, and at least three always
	// remain. Of three voters, a dead one stays until another node has joined in its place. A
	// removed node can join again with an empty directory.
	RemoveDeadAfter time.Duration
	// FastTakeover lets the others take over the jobs of a dead node within two seconds, instead of
	// after Lease. It applies if the node's process has died and its machine still answers:
	// the machine then refuses connections to the node's port. It cannot detect a lost machine or pod.
	// Give all members the same value.
	//
	// Set it only if both of these conditions hold, or a job may run twice at the same time:
	//   - The address of each node is the process's own socket. There is no proxy, load
	//     balancer, service mesh, virtual IP or Kubernetes Service in between, and no firewall that
	//     rejects instead of dropping. Your program does not close Listener itself.
	//   - Nothing that a handler has started goes on when the process is killed, such as a shell
	//     command.
	//
	// On Windows, refusals take too long to count. Default: only Lease decides.
	FastTakeover bool
	// JoinTimeout is how long New waits for its peers, for a leader, and for another process
	// that has the directory open. The time in which the node receives or loads the state does not count. The
	// error says which nodes could be reached. Default 1 minute.
	//
	// While a discovered address does not answer, empty nodes wait for half of JoinTimeout before they
	// form a cluster, because the old one may be there.
	JoinTimeout time.Duration
}

// Peer is the name (Options.Node) and the address of a node in Cluster.Peers.
type Peer struct{ Node, Addr string }

const (
	defaultHeartbeat   = 300 * time.Millisecond
	defaultLease       = 5 * time.Second
	defaultJoin        = time.Minute
	minRemoveDeadAfter = time.Minute
	maxVoters          = 9
	maxAddrBytes       = 255
)

// withDefaults checks the cluster options of a node and fills in the defaults.
func (c Cluster) withDefaults(o *Options) (Cluster, error) {
	c.Heartbeat = cmp.Or(c.Heartbeat, defaultHeartbeat)
	c.Lease = cmp.Or(c.Lease, max(defaultLease, 10*c.Heartbeat))
	c.JoinTimeout = cmp.Or(c.JoinTimeout, defaultJoin)
	if err := c.checkAdvertise(); err != nil {
		return c, err
	}
	if c.Dial == nil {
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	switch {
	case o.Node == "" && c.Discover == nil:
		return c, invalid("Options.Node", "is required in a cluster: it is who this node is, whatever its address")
	case o.TrustView:
		return c, invalid("Options.TrustView", "is for a scheduler without a cluster: what this node lost, the others have")
	case c.Listener == nil && c.Listen == "":
		return c, invalid("Options.Cluster.Listener", "is required: the other nodes connect to it; or set Listen")
	case c.Listener != nil && c.Listen != "":
		return c, invalid("Options.Cluster.Listen", "and Listener exclude each other; set one")
	case c.Listen != "" && len(c.Secrets) == 0:
		return c, invalid("Options.Cluster.Secrets", "are required with Listen, or anyone who can connect has full access; %s", secretAdvice)
	case c.Discover != nil && len(c.Peers) > 0:
		return c, invalid("Options.Cluster.Discover", "and Peers exclude each other; set one")
	case c.Replicas < 0, c.Replicas == 0 && c.Discover != nil && !c.Worker:
		return c, invalid("Options.Cluster.Replicas", "is %d; set it to the number of nodes that you run", c.Replicas)
	case c.Replicas > 0 && c.Discover == nil:
		return c, invalid("Options.Cluster.Replicas", "is for Discover; with Peers, a cluster begins with all of them")
	case c.Voters < 0 || c.Voters > maxVoters || (c.Voters != 0 && c.Voters%2 == 0):
		return c, invalid("Options.Cluster.Voters", "%d is not an odd number from 1 to %d", c.Voters, maxVoters)
	case c.Heartbeat < 100*time.Millisecond || c.Heartbeat > 10*time.Second:
		return c, invalid("Options.Cluster.Heartbeat", "%v is not between 100ms and 10s", c.Heartbeat)
	case c.Lease < 10*c.Heartbeat || c.Lease > 10*time.Minute:
		return c, invalid("Options.Cluster.Lease", "%v is not between ten times Heartbeat (%v) and 10m", c.Lease, 10*c.Heartbeat)
	case c.RemoveDeadAfter != 0 && c.RemoveDeadAfter < max(minRemoveDeadAfter, 2*c.Lease):
		return c, invalid("Options.Cluster.RemoveDeadAfter", "%v is below %v: a member that is only restarted must not be taken out", c.RemoveDeadAfter, max(minRemoveDeadAfter, 2*c.Lease))
	case c.JoinTimeout < 0:
		return c, invalid("Options.Cluster.JoinTimeout", "is negative")
	}
	if err := cmp.Or(checkID("Options.Cluster.ID", c.ID), checkText("Options.Cluster.Zone", c.Zone, raftfsm.ZoneMax)); err != nil {
		return c, err
	}
	if _, err := c.decodeSecrets(); err != nil || c.Discover != nil {
		return c, err
	}
	return c, c.checkPeers(o.Node)
}

// checkAdvertise refuses an address that no other node could connect to. With a Dial of the program, an
// address need not be a host and a port.
func (c Cluster) checkAdvertise() error {
	const field, example = "Options.Cluster.Advertise", `write the address at which the others reach this node, such as "10.0.0.7:7946"`
	host, port, err := net.SplitHostPort(c.Advertise)
	number, portErr := strconv.ParseUint(port, 10, 16)
	switch {
	case len(c.Advertise) > maxAddrBytes:
		return invalid(field, "has %d bytes; at most %d are allowed", len(c.Advertise), maxAddrBytes)
	case err == nil && (host == "" || net.ParseIP(host).IsUnspecified()):
		return invalid(field, "%q names no machine; %s", c.Advertise, example)
	case c.Advertise != "" && c.Dial == nil && (portErr != nil || number == 0 || strings.ContainsAny(host, " \t\r\n/$")):
		return invalid(field, "%q is not a host with a port from 1 to 65535; %s", c.Advertise, example)
	}
	return nil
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
		case p.Addr == "" || len(p.Addr) > maxAddrBytes:
			return invalid("Options.Cluster.Peers", "the address of %q has %d bytes; 1 to 255 are allowed", p.Node, len(p.Addr))
		}
		seen[p.Node] = true
	}
	if !seen[node] {
		return invalid("Options.Cluster.Peers", "does not name this node (Options.Node is %q)", node)
	}
	return nil
}

// raftCluster converts the options to those of the log.
func (c *Cluster) raftCluster() *raftfsm.Cluster {
	secrets, _ := c.decodeSecrets() // withDefaults has checked them
	out := &raftfsm.Cluster{
		ID: c.ID, Listener: c.Listener, Dial: c.Dial, HeartbeatTimeout: c.Heartbeat, Lease: c.Lease, Worker: c.Worker, FastTakeover: c.FastTakeover,
		Secrets: secrets, Advertise: c.Advertise, Discover: c.Discover, Replicas: c.Replicas, Voters: c.Voters, Zone: c.Zone, Ephemeral: c.Ephemeral,
	}
	for _, p := range c.Peers {
		out.Peers = append(out.Peers, raftfsm.Peer{ID: p.Node, Addr: p.Addr})
	}
	return out
}

// RemoveMember permanently removes a node from the cluster, whether it is up or not. You may call it on any node.
// When the removed node's lease has expired, its attempts are repeated or recorded as lost, as each job's Delivery
// says.
//
// The removed node keeps its directory, and New refuses that directory from then on (ErrConflict). The node can
// join again with an empty directory.
//
// An Ephemeral node stops, too, or fails to start once. Its next start moves its files to quarantine, and joins as
// a new node. If the leader has already removed the node for its silence, the call has the same effect, but returns
// ErrNotFound.
//
// RemoveMember returns ErrConflict if the voters that would remain have no majority that answers. If the majority
// is lost already, it returns ErrNoLeader after 5 seconds: see [Scheduler.Recover]. The log names the actor
// (WithActor).
func (s *Scheduler) RemoveMember(ctx context.Context, node string) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	if s.options.Cluster == nil {
		return invalid("node", "is no member: this scheduler has no cluster (Options.Cluster)")
	}
	actor, err := actorOf(ctx)
	if err != nil {
		return err
	}
	members := s.node.HasVoteByMember()
	votes := 0
	for _, voter := range members {
		if voter {
			votes++
		}
	}
	voter, ok := members[node]
	if !ok {
		return s.barNonMember(ctx, node, actor)
	}
	if voter && votes == 1 {
		return invalid("node", "%q is the last one that votes; first start other nodes, and wait until they have votes", node)
	}
	if err := s.node.CheckRemoval(ctx, node); err != nil {
		return translateRefusal(err)
	}
	if err := s.node.Remove(ctx, node); err != nil {
		return translateRefusal(err)
	}
	s.log.Info("chronos: removed a member on request", "node", node, "actor", actor)
	return nil
}

// barNonMember keeps a node that is not a member from rejoining, as an ephemeral node does after it was cut
// off. It always returns ErrNotFound.
func (s *Scheduler) barNonMember(ctx context.Context, node, actor string) error {
	notFound := fmt.Errorf("%w: node %q is not a member", ErrNotFound, node)
	if checkID("node", node) != nil {
		return notFound
	}
	if err := s.node.Remove(ctx, node); err != nil {
		return fmt.Errorf("%w; if it was one, it may still rejoin (%v)", notFound, err)
	}
	s.log.Info("chronos: barred a node from rejoining on request", "node", node, "actor", actor)
	return fmt.Errorf("%w; if it was one, it cannot rejoin with its directory", notFound)
}

// releasePort closes the cluster port once no handler runs any more. With FastTakeover, the others
// take a closed port for a dead process and repeat its attempts. Call it after the dispatcher was
// closed.
func (s *Scheduler) releasePort() {
	if s.lingering != nil {
		s.lingering.ReleaseAfter(s.dispatcher.Stuck)
	}
}

const (
	clusterSecretBytes = 32
	secretAdvice       = `make one with "openssl rand -base64 32"`
)

// decodeSecrets returns the bytes of the secrets. It ignores the line break with which a file ends.
func (c *Cluster) decodeSecrets() (secrets [][]byte, err error) {
	for i, s := range c.Secrets {
		secret, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(s)))
		if err != nil || len(secret) != clusterSecretBytes {
			return nil, invalid("Options.Cluster.Secrets", "secret %d is not %d random bytes in base64; %s", i+1, clusterSecretBytes, secretAdvice)
		}
		secrets = append(secrets, secret)
	}
	return secrets, nil
}

// prepareCluster completes the options of a cluster node with its name and its open port. It fails if ctx
// has ended, with or without a cluster.
func (o *Options) prepareCluster(ctx context.Context) error {
	c := o.Cluster
	err := ctx.Err()
	if c == nil {
		return err
	}
	if err == nil && o.Node == "" {
		err = o.nameNode(ctx)
	}
	if err != nil && c.Listener != nil {
		_ = c.Listener.Close()
	}
	if err != nil || c.Listener != nil {
		return err
	}
	if c.Listener, err = new(net.ListenConfig).Listen(ctx, "tcp", c.Listen); err != nil {
		return fmt.Errorf("chronos: cannot open the cluster port (Options.Cluster.Listen): %w", err)
	}
	return nil
}

// nameNode sets Node to the name that the directory has, or else to the host name.
func (o *Options) nameNode(ctx context.Context) (err error) {
	if !o.InMemory {
		cfg := raftfsm.Config{Dir: o.Dir, LockTimeout: min(o.LockTimeout, o.Cluster.JoinTimeout), Logger: o.Logger}
		if o.Node, err = raftfsm.NodeName(ctx, cfg); err != nil || o.Node != "" {
			return errs.Translate(store.ExplainAccess(o.Dir, err))
		}
	}
	if o.Node, err = os.Hostname(); err != nil || checkID("Options.Node", o.Node) != nil {
		return invalid("Options.Node", "is required, because the host name %q cannot be the name of a node", o.Node)
	}
	return nil
}

// DNS returns a function for Cluster.Discover that resolves a name with net.DefaultResolver.
//
// With a port, as in "orders-peers:7946", it returns the name's A and AAAA records with that port. Without
// one, as in "_cluster._tcp.orders-peers", it returns the addresses and ports of the name's SRV records. A
// name that does not exist has no addresses, which is not an error.
//
// The manual says [which name to use] with systemd, Compose, Kubernetes, ECS and Fly.
//
// [which name to use]: https://github.com/chronos-go/chronos/blob/main/docs/cluster.md#service-discovery
func DNS(name string) func(context.Context) ([]string, error) {
	return func(ctx context.Context) ([]string, error) {
		addrs, err := resolve(ctx, net.DefaultResolver, name)
		if err != nil {
			err = fmt.Errorf("chronos: cannot resolve %q: %w", name, err)
		}
		slices.Sort(addrs)
		return slices.Compact(addrs), err
	}
}

// resolve returns the addresses of a name with a port, or of the targets of its SRV records. If some targets
// fail, it returns the others with the error.
func resolve(ctx context.Context, r *net.Resolver, name string) (addrs []string, err error) {
	if strings.Contains(name, ":") {
		host, port, err := net.SplitHostPort(name)
		if err != nil {
			return nil, err
		}
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return nil, fmt.Errorf("the port %q is not a number from 1 to 65535", port)
		}
		ips, err := r.LookupHost(ctx, host)
		for _, ip := range ips {
			addrs = append(addrs, net.JoinHostPort(ip, port))
		}
		return addrs, unlessNotFound(err)
	}
	_, records, err := r.LookupSRV(ctx, "", "", name)
	err = unlessNotFound(err)
	for _, record := range records {
		ofTarget, failed := resolve(ctx, r, net.JoinHostPort(record.Target, strconv.Itoa(int(record.Port))))
		addrs = append(addrs, ofTarget...)
		err = errors.Join(err, failed)
	}
	return addrs, err
}

// unlessNotFound returns err, or nil if it only says that a name does not exist.
func unlessNotFound(err error) error {
	if missing := (*net.DNSError)(nil); errors.As(err, &missing) && missing.IsNotFound {
		return nil
	}
	return err
}

// RecoverRequest says whether Recover changes anything.
type RecoverRequest struct {
	// Confirmation is the Recovery.Confirmation of the plan to carry out. Default: Recover only returns the plan.
	Confirmation string
}

// Recovery is the plan by which a cluster goes on after the loss of its majority.
type Recovery struct {
	// Confirmation identifies this plan: pass it to Recover to carry the plan out. It becomes invalid when other
	// nodes answer, or the cluster has continued. It is not a secret.
	Confirmation string
	// Done reports whether the plan was carried out. Then Lost and NewestWrite are not set.
	Done bool
	// Survivors are the nodes that go on, by name. Leader is the one with the most complete log, which all
	// others receive.
	Survivors []string
	Leader    string
	// Lost maps each member that is given up to the reason. None of them can come back with its directory.
	Lost map[string]string
	// NewestWrite is the time of the newest write that Leader has applied. Later ones are lost if they have
	// reached only the nodes that are given up.
	NewestWrite time.Time
}

// Recover continues a cluster that has lost its majority, from the nodes that are still running. Call it on any of
// them, twice: first without a confirmation, to see the plan, and then with the plan's Confirmation. No node has to
// be restarted. Run goes on, and nodes that wait in New join.
//
// Make sure first that the lost nodes are gone. If they are only cut off, they go on as a second cluster that runs
// the same jobs. Writes that no survivor has received are lost, and so due times can run again, even with AtMostOnce.
// Follow the [steps of the runbook].
//
// Recover returns ErrConflict and changes nothing while a majority of the voters answers, or if the confirmation is
// not that of the present plan. Otherwise it returns when this node has caught up with the new leader and renewed
// its lease, usually within ten seconds. You may repeat it with the same confirmation, also after ErrUncertain, and
// on several nodes at once. The log and [Scheduler.NotableChanges] name the actor ([WithActor]).
//
// From then on, the automatic backups of the recovered cluster count as newer than those that the lost nodes have left.
//
// [steps of the runbook]: https://github.com/chronos-go/chronos/blob/main/docs/runbook.md#recover-from-a-lost-quorum
func (s *Scheduler) Recover(ctx context.Context, req RecoverRequest) (Recovery, error) {
	if err := s.begin(ctx); err != nil {
		return Recovery{}, err
	}
	actor, err := actorOf(ctx)
	if err != nil {
		return Recovery{}, err
	}
	if s.options.Cluster == nil {
		return Recovery{}, fmt.Errorf("%w: this scheduler has no cluster (Options.Cluster), and so no majority to lose", ErrConflict)
	}
	var plan raftfsm.RecoveryPlan
	if req.Confirmation == "" {
		plan, err = s.node.PlanRecovery(ctx)
	} else {
		plan, err = s.node.Recover(ctx, req.Confirmation, actor)
	}
	if err != nil {
		return Recovery{}, translateRefusal(err)
	}
	if req.Confirmation != "" {
		s.recordRecovery(ctx, plan, actor)
		s.awaitLease(ctx)
		s.backups.ContinueAfterRecovery(ctx)
	}
	return Recovery{
		Confirmation: plan.Epoch, Done: req.Confirmation != "", Survivors: plan.Survivors, Leader: plan.Leader,
		Lost: plan.Lost, NewestWrite: plan.NewestWrite,
	}, nil
}

// recordRecovery adds a recovery to the notable changes. It only logs a failure, because the recovery is done either way.
func (s *Scheduler) recordRecovery(ctx context.Context, plan raftfsm.RecoveryPlan, actor string) {
	c := s.commits.Call(actor)
	c.PartOf = &store.Notable{Kind: store.NotableKind_NOTABLE_RECOVERED, Selection: "plan " + plan.Epoch, Nodes: plan.Survivors}
	barrier := &raftfsm.Command{Body: &raftfsm.Command_Barrier{Barrier: &raftfsm.Barrier{}}}
	_, err := c.Commit(ctx, commit.Change{Command: func(planner.StoredJob) (*raftfsm.Command, error) { return barrier, nil }})
	if err != nil {
		s.log.Warn("chronos: the recovery may be missing in the changes", "error", err,
			"advice", "the recovery is done; if you used chronos recover, repeat it with the same --confirm to record it")
	}
}

// awaitLease waits until this node has a lease again, and may get attempts. It gives up after the time of one lease,
// because the recovery is done either way.
func (s *Scheduler) awaitLease(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.options.Cluster.Lease)
	defer cancel()
	seemsSilent := func(m Member) bool { return m.Node == s.options.Node && (m.Held || m.Expired) }
	for !s.agent.Alive() || slices.ContainsFunc(s.Status().Members, seemsSilent) {
		if sleep.For(ctx, commit.LeaderPause) != nil {
			return
		}
	}
}

// translateRefusal converts the error of a change of the members. A refusal becomes ErrConflict.
func translateRefusal(err error) error {
	if errors.Is(err, raftfsm.ErrRefused) {
		return errs.Wrap(ErrConflict, err)
	}
	return errs.Translate(err)
}

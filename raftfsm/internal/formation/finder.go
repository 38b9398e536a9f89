package formation

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
	"github.com/chronos-go/chronos/raftfsm/mesh"
)

// Config describes a node, and how it reaches the others.
type Config struct {
	Node   string
	Dir    string // "" in memory
	Traits storage.Traits
	Zone   string
	Level  uint32
	// Replicas is how many nodes there are to be, and Voters how many of them found the cluster. With 0
	// replicas, the node only joins.
	Replicas, Voters int
	// SilenceTimeout is how long a silent address delays a formation.
	SilenceTimeout time.Duration
	Logger         *slog.Logger
	Mesh           *mesh.Mesh
	Discover       func(context.Context) ([]string, error)
	// Advertise is the node's own address. If it is "", the node finds that out.
	Advertise string
	// GuessAddr returns where the node probably is, or "". It may be nil.
	GuessAddr func() string
	// Identity returns the identity of the node's cluster, "" while it knows none.
	Identity func() string
	// Epoch returns the node's epoch, "" while it knows none. It may be nil.
	Epoch func() mesh.Epoch
	// Members returns the last known addresses of the members, and whether the node has a leader.
	Members func() (addrs []string, hasLeader bool)
}

const (
	// A node looks for the others every fastInterval until it is settled: it has a leader, and knows its own address.
	// Then it looks every slowInterval, so that empty nodes hear of the cluster even if their own Discover leaves it
	// out.
	fastInterval = 500 * time.Millisecond
	slowInterval = 2 * time.Second
	// searchTime is how long a node looks for a cluster before it begins one. It exceeds slowInterval.
	searchTime = 2500 * time.Millisecond
	// memoryTime is how long an address counts after it was last named, because answers may be partial.
	memoryTime      = 5 * time.Second
	discoverTimeout = 15 * time.Second
	askTimeout      = 3 * time.Second
	// A nodeInfo lists at most knowsMax addresses, of at most addrMax bytes. A node takes addresses from other nodes
	// only while it has fewer than endpointsMax.
	knowsMax     = 128
	addrMax      = 255
	endpointsMax = 1024
)

// Finder looks for the other nodes, and answers those that look for this one.
type Finder struct {
	cfg     Config
	process string
	began   time.Time
	survey  func(ctx context.Context, addr string, question []byte) ([]byte, error) // that of the mesh, except in tests
	found   chan struct{}                                                           // there is a new address to ask
	changed chan struct{}                                                           // an address has answered or failed

	discoverFails, ambiguous, duplicateName, waiting logonce.Condition

	mu           sync.Mutex
	stage        Stage
	identity     string // of the cluster that this node has decided to form or join
	endpoints    map[string]*endpoint
	discoverErr  error
	answeredAt   time.Time            // when Discover first succeeded
	lastAnswerAt time.Time            // and when it last did
	foundSelfAt  time.Time            // when an address first led to this node
	ownScore     addrScore            // of its own address
	silentSince  map[string]time.Time // by address, during a start; it outlasts an endpoint that Discover leaves out for a while
	heardOfState time.Time            // when a node that knows of state last asked this one

	promising sync.Mutex // locked while promises change; taken before mu
	promises  promises

	highestRound uint64 // of the ballots that others have promised; only Await uses it
}

// An endpoint has what is known about an address at which a node may be.
type endpoint struct {
	discoveredAt time.Time // when Discover last returned it
	namedAt      time.Time // when anybody last named it, or it answered
	askedAt      time.Time
	asking       bool
	claimed      bool      // a node that has answered at another address calls this address its own
	reachesSelf  bool      // another node has reached this node at this address
	info         *nodeInfo // its newest answer; nil if that was an error, or if there is none yet
	err          error
}

// New returns a Finder in the stage Opening.
func New(cfg Config) *Finder {
	f := &Finder{
		cfg: cfg, process: rand.Text(), began: time.Now(), survey: cfg.Mesh.Survey, stage: Opening, endpoints: map[string]*endpoint{}, silentSince: map[string]time.Time{},
		found: make(chan struct{}, 1), changed: make(chan struct{}, 1),
	}
	f.discoverFails.Patience = 10 * time.Second
	f.waiting.Patience = 10 * time.Second
	return f
}

// SetStage sets what the node says about itself.
func (f *Finder) SetStage(s Stage) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stage = s
}

// HasState reports whether the node has state, or may have.
func (f *Finder) HasState() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.stage != Empty && f.stage != Joining
}

// Run looks for other nodes until ctx ends, and tells the mesh their addresses and this node's own.
func (f *Finder) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { // separately, because an answer may be late
		for ok := true; ok; ok = f.pause(ctx, nil) {
			f.discover(ctx)
		}
	})
	for ok := true; ok; ok = f.pause(ctx, f.found) {
		for _, addr := range f.dueAddresses() {
			tasks.Go(func() {
				a, err := f.ask(ctx, addr, question{})
				f.noteAnswer(addr, a.Info, err)
			})
		}
	}
}

// LookForOtherCluster checks once whether another cluster answers at the discovered addresses that no member has. It
// is for a node that does not call Run.
func (f *Finder) LookForOtherCluster(ctx context.Context) {
	addrs, _ := f.cfg.Discover(ctx) // the next call tries again
	members, _ := f.cfg.Members()
	var asking sync.WaitGroup
	defer asking.Wait()
	for _, addr := range addrs {
		if slices.Contains(members, addr) {
			continue
		}
		asking.Go(func() {
			if a, err := f.ask(ctx, addr, question{}); err == nil {
				_ = f.checkCluster(a.Info, addr)
			}
		})
	}
}

// pause waits until it is time to look again, and reports false if ctx has ended.
func (f *Finder) pause(ctx context.Context, early <-chan struct{}) bool {
	every := fastInterval
	if _, settled := f.members(); settled {
		every = slowInterval
	}
	select {
	case <-time.After(every):
	case <-early:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// members returns the addresses of the members, and whether this node has a leader and knows its own address.
func (f *Finder) members() (addrs []string, settled bool) {
	addrs, hasLeader := f.cfg.Members()
	return addrs, hasLeader && f.ownAddr() != ""
}

// discover calls Config.Discover once, and notes its addresses.
func (f *Finder) discover(ctx context.Context) {
	bounded, cancel := context.WithTimeout(ctx, discoverTimeout)
	defer cancel()
	addrs, err := f.cfg.Discover(bounded)
	if ctx.Err() != nil {
		return
	}
	f.discoverFails.Retried(f.cfg.Logger, slog.LevelWarn, err, "chronos: cannot discover the other nodes; retrying",
		"advice", "if this lasts, check Cluster.Discover and its DNS name")
	f.mu.Lock()
	defer f.mu.Unlock()
	defer signal(f.changed)
	f.discoverErr = err
	if err == nil {
		f.lastAnswerAt = time.Now()
		if f.answeredAt.IsZero() {
			f.answeredAt = f.lastAnswerAt
		}
	}
	for _, addr := range addrs {
		if p := f.nameLocked(addr); p != nil {
			p.discoveredAt = time.Now()
		}
	}
}

// nameLocked notes that a node may be at an address. It returns nil if that cannot be one.
func (f *Finder) nameLocked(addr string) *endpoint {
	if addr == "" || len(addr) > addrMax {
		return nil
	}
	p := f.endpoints[addr]
	if p == nil {
		p = &endpoint{}
		f.endpoints[addr] = p
		signal(f.found)
	}
	p.namedAt = time.Now()
	return p
}

// hearLocked notes the addresses that another node has named.
func (f *Finder) hearLocked(addrs ...string) {
	for _, addr := range addrs {
		if len(f.endpoints) < endpointsMax {
			f.nameLocked(addr)
		}
	}
}

// dueAddresses returns the addresses to ask now, and forgets the addresses that nobody names any more. A node with a
// leader does not ask members, unless a member has answered at another address than its own.
func (f *Finder) dueAddresses() (due []string) {
	members, settled := f.members()
	f.mu.Lock()
	defer f.mu.Unlock()
	if !settled {
		f.hearLocked(members...)
	}
	f.hearLocked(f.candidateLocked())
	for addr, p := range f.endpoints {
		switch {
		case p.asking:
		case time.Since(p.namedAt) > memoryTime && !f.isLatestAnswerLocked(p):
			delete(f.endpoints, addr)
		case time.Since(p.askedAt) < fastInterval:
		case settled && slices.Contains(members, addr) && !p.claimed:
		case p.info != nil && p.info.Process == f.process:
		default:
			p.asking = true
			p.askedAt = time.Now()
			due = append(due, addr)
		}
	}
	return due
}

// isLatestAnswerLocked reports whether an address is in the newest answer of Discover, or shortly before
// it. It counts until there is a newer one, however late that comes.
func (f *Finder) isLatestAnswerLocked(p *endpoint) bool {
	return !p.discoveredAt.IsZero() && f.lastAnswerAt.Sub(p.discoveredAt) <= memoryTime
}

// LevelOf returns the highest feature level that a node knows, and reports whether that node answers at an address.
func (f *Finder) LevelOf(ctx context.Context, node, addr string) (level uint32, answers bool) {
	a, err := f.ask(ctx, addr, question{})
	return a.Info.Level, err == nil && a.Info.Node == node
}

// ask sends a question with this node's info to an address.
func (f *Finder) ask(ctx context.Context, addr string, q question) (a answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, f.cfg.Mesh.Stretch(askTimeout))
	defer cancel()
	q.From = f.ownInfo()
	q.To = addr
	text, err := json.Marshal(q)
	if err != nil {
		return a, err
	}
	text, err = f.survey(ctx, addr, text)
	if older := (*mesh.OlderError)(nil); errors.As(err, &older) { // it forms no cluster with this node, but may be in one
		return answer{Info: nodeInfo{Node: older.Node, Process: older.Node, Stage: Member}}, nil
	}
	if err != nil {
		return a, err
	}
	err = json.Unmarshal(text, &a)
	return a, err
}

// noteAnswer notes who has answered at an address, or why nobody has.
func (f *Finder) noteAnswer(addr string, c nodeInfo, err error) {
	if err == nil {
		err = f.checkCluster(c, addr)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	defer signal(f.changed)
	p := f.endpoints[addr]
	p.asking = false
	p.info = nil
	p.err = err
	if err != nil {
		return
	}
	p.info = &c
	p.namedAt = time.Now()
	delete(f.silentSince, addr)
	if c.Process != f.process && c.Addr != addr {
		f.hearLocked(c.Addr)
		if f.endpoints[c.Addr] != nil {
			f.endpoints[c.Addr].claimed = true
		}
	}
	switch {
	case c.Process == f.process:
		f.considerOwnLocked(addr)
	case f.stage != Member:
		f.hearLocked(c.Knows...)
	case c.Stage == Member:
		f.cfg.Mesh.Learn(c.Node, c.reachedAt(addr))
		f.hearLocked(c.Knows...)
	}
}

// checkCluster returns an error if the node belongs to another cluster, and reports its address to the mesh. A node of
// another epoch is reported, too. But that is no error, because a survivor must connect to enter a recovery, or to
// learn that it was left behind.
func (f *Finder) checkCluster(c nodeInfo, addr string) error {
	err := f.cfg.Mesh.CheckIdentity(c.Node, addr, c.Identity)
	if err == nil && f.epoch().Compare(c.Epoch) != mesh.Same {
		f.cfg.Mesh.NoteForeigner(c.Node, addr)
	}
	return err
}

func (f *Finder) epoch() mesh.Epoch {
	if f.cfg.Epoch == nil {
		return ""
	}
	return f.cfg.Epoch()
}

// reachedAt returns the address that a node names as its own, or else the one at which it has answered.
func (c *nodeInfo) reachedAt(addr string) string {
	if c.Addr != "" && len(c.Addr) <= addrMax {
		return c.Addr
	}
	return addr
}

// ownInfo returns what this node says about itself.
func (f *Finder) ownInfo() nodeInfo {
	identity := f.cfg.Identity()
	epoch := f.epoch()
	members, settled := f.members()
	f.mu.Lock()
	defer f.mu.Unlock()
	c := nodeInfo{
		Node: f.cfg.Node, Process: f.process, Addr: f.ownAddr(), Stage: f.stage, Identity: identity, Epoch: epoch,
		Traits: f.cfg.Traits, Zone: f.cfg.Zone, Level: f.cfg.Level, Replicas: f.cfg.Replicas, Willing: f.obstacleLocked() == "",
	}
	if c.Identity == "" {
		c.Identity = f.identity
	}
	if settled { // it does not ask these, but its leader keeps them up to date
		c.Knows = members
	}
	for addr, p := range f.endpoints {
		if p.info != nil && !slices.Contains(c.Knows, addr) {
			c.Knows = append(c.Knows, addr)
		}
	}
	c.Knows = c.Knows[:min(len(c.Knows), knowsMax)]
	return c
}

// Answer answers the question of another node, or of this one.
func (f *Finder) Answer(text []byte) ([]byte, error) {
	var q question
	if err := json.Unmarshal(text, &q); err != nil {
		return nil, err
	}
	if q.From.Process != f.process && f.checkCluster(q.From, q.From.Addr) == nil {
		f.mu.Lock()
		f.hearLocked(q.From.Addr, q.To) // To may be this node's own address, which its own Discover leaves out
		if p := f.endpoints[q.To]; p != nil {
			p.reachesSelf = true
			f.considerOwnLocked(q.To)
		}
		if q.From.Stage.knowsOfState() {
			f.heardOfState = time.Now()
		}
		f.mu.Unlock()
	}
	a, err := f.vote(q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(a)
}

// Members returns the names of the members that answer, and tells the mesh their addresses.
func (f *Finder) Members() (names []string) {
	identity := f.cfg.Identity()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, o := range f.othersLocked() {
		if o.Stage == Member && (o.Identity == identity || o.Identity == "" || identity == "") {
			if f.stage != Member { // a member has newer sources
				f.cfg.Mesh.Learn(o.Node, o.reachedAt(o.at))
			}
			names = append(names, o.Node)
		}
	}
	return names
}

// signal wakes the goroutine that receives from ch, without waiting.
func signal(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/pipenet"
	"github.com/chronos-go/chronos/raftfsm"
)

// world is one simulation.
type world struct {
	seed             uint64
	profile          profile
	log              *log
	net              pipenet.Network
	dir              string
	clustered        bool
	awaitsRestore    bool      // which needs a scheduler without jobs
	verbose          io.Writer // what the nodes log, nil: nothing
	lostWritesWindow time.Duration
	startedAt        int64         // when the first processes were started
	pausedAt         int64         // when all jobs were paused at the end
	onlyFaults       string        // names of faults, with commas; "": all
	progress         *atomic.Int64 // how far the simulation is, for who watches it from outside

	batchJobs   []batchJob
	onlyBatches bool // the other jobs get no callers

	still chan struct{} // taken by who waits for a moment of rest

	mu             sync.Mutex
	founders       []string // the first members
	names          []string // those that are to be there
	worker         map[string]bool
	addrs          map[string]string
	dataDirs       map[string]string // directories
	outdatedDirs   map[string]string // earlier copies of them, for the control that loses writes
	procs          map[string]*proc
	allProcs       []*proc // that there ever were
	startCounts    map[string]int
	reserved       map[string]bool // somebody starts or ends it
	cuts           map[[2]string]bool
	cutOffAt       map[string]int64 // since when a node has been cut off
	dirCount       int
	addrGeneration int
	puts           map[string]*plan // by call
	backup         *backup
	gone           map[string]bool // names that were taken out of the cluster, or lost their disk

	running sync.WaitGroup // processes being opened or closed
	ended   chan struct{}  // no more calls, no more faults
	working sync.WaitGroup
}

// newWorld returns a simulation that has no nodes yet.
func newWorld(seed uint64, pro profile, dir string) *world {
	w := &world{
		seed: seed, profile: pro, log: newLog(), dir: dir, still: make(chan struct{}, 1), ended: make(chan struct{}),
		worker: map[string]bool{}, addrs: map[string]string{}, dataDirs: map[string]string{}, outdatedDirs: map[string]string{}, procs: map[string]*proc{},
		startCounts: map[string]int{}, reserved: map[string]bool{}, cuts: map[[2]string]bool{}, cutOffAt: map[string]int64{}, puts: map[string]*plan{}, gone: map[string]bool{},
	}
	return w
}

// addFirstMembers gives the founding nodes names ("a", "b" and so on), addresses and directories,
// and installs the test hooks. It does not start the nodes.
func (w *world) addFirstMembers(nodes int) {
	// A single node runs in cluster mode in one simulation of three.
	w.clustered = nodes > 1 || random(w.seed, "solo").IntN(3) == 0
	for i := range nodes {
		w.founders = append(w.founders, string(rune('a'+i)))
	}
	w.names = slices.Clone(w.founders)
	w.assignNewAddrs()
	for _, n := range w.names {
		w.dataDirs[n] = w.newDir(n)
	}
}

// configureRaft sets the Raft options that only tests can set. It turns off fsync and compaction,
// sets how often snapshots are taken, and connects the node to its simulated disk.
func (w *world) configureRaft(c *raftfsm.Config) {
	c.NoCompaction, c.NoSync, c.CommitTimeout = true, true, w.profile.Commit
	c.SnapshotThreshold, c.SnapshotInterval = w.profile.Snapshot, max(w.profile.Fault, 10*time.Second)
	// In three of four worlds, even small flushes of the store postpone records, as only large ones normally do.
	c.HoldBackAlways = random(w.seed, "holds back").IntN(4) > 0
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.procs[c.ID]
	if p != nil && random(w.seed, "compacts", p).IntN(4) == 0 { // one process in four takes snapshots very often
		c.SnapshotThreshold, c.SnapshotInterval = 20, max(w.profile.Heartbeat, time.Second)
	}
	if p != nil && p.dir == c.Dir {
		c.LogWrite = p.disk.beforeWrite
		c.Guard.Free, c.Guard.Reserve = p.disk.freeSpace, noReserveFile
	}
}

// assignNewAddrs gives every member a new address.
func (w *world) assignNewAddrs() {
	w.addrGeneration++
	for _, n := range w.names {
		w.addrs[n] = fmt.Sprintf("%s.%d", n, w.addrGeneration)
	}
}

// hasRareHandler reports whether a node has the handler that few have.
func (w *world) hasRareHandler(name string) bool { return name == "a" || name == "c" || len(name) > 1 }

func (w *world) logger(p *proc) *slog.Logger {
	if w.verbose == nil {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(w.verbose, &slog.HandlerOptions{Level: slog.LevelInfo})).With("on", p.String())
}

// membership returns the cluster options of a process on the simulated network. Once killed, the
// process cannot dial. A founding node's first start lists the founders as peers; all other starts
// list the current members.
func (w *world) membership(p *proc) *chronos.Cluster {
	w.mu.Lock()
	defer w.mu.Unlock()
	addr := w.addrs[p.name]
	dial := w.net.Dialer(addr)
	c := &chronos.Cluster{
		ID: "sim", Listener: w.net.Listen(addr), Heartbeat: w.profile.Heartbeat, Lease: w.profile.Lease, Worker: w.worker[p.name],
		JoinTimeout: max(time.Minute, 4*w.profile.Lease),
		Dial: func(ctx context.Context, to string) (net.Conn, error) {
			if p.disconnected.Load() {
				return nil, errDead
			}
			conn, err := dial(ctx, to)
			if err == nil && p.disconnected.Load() {
				return nil, errors.Join(errDead, conn.Close())
			}
			return conn, err
		},
	}
	names := w.names
	if slices.Contains(w.founders, p.name) && w.startCounts[p.name] == 1 {
		names = w.founders
	}
	for _, n := range names {
		c.Peers = append(c.Peers, chronos.Peer{Node: n, Addr: w.addrs[n]})
	}
	return c
}

// start starts a new process for a node. The process opens its scheduler in the background, and
// retries until it is up.
func (w *world) start(name string) {
	w.mu.Lock()
	w.startCounts[name]++
	p := &proc{w: w, name: name, startNumber: w.startCounts[name], dir: w.dataDirs[name], labels: w.labelsOf(name), dead: make(chan struct{}), disk: &disk{free: ampleSpace}}
	w.procs[name], w.allProcs = p, append(w.allProcs, p)
	w.mu.Unlock()
	w.running.Go(func() { w.openUntilUp(p) })
}

// openUntilUp starts a process, and tries again until that succeeds or the process is killed.
func (w *world) openUntilUp(p *proc) {
	for {
		w.log.say(p.String(), noJob, "opens")
		err := p.open()
		if p.killed() {
			_ = p.close()
			_ = os.RemoveAll(p.dir)
			return
		}
		if err == nil {
			break
		}
		w.log.say(p.String(), noJob, "did not open: %v", err)
		select {
		case <-time.After(w.profile.Lease / 4):
		case <-p.dead:
			return
		}
	}
	w.mu.Lock()
	p.up = true
	w.mu.Unlock()
	w.log.say(p.String(), noJob, "is up")
}

// whenAllBlocked waits until all other goroutines of the simulation are blocked, and then runs fn.
func (w *world) whenAllBlocked(fn func()) {
	w.still <- struct{}{}
	synctest.Wait()
	fn()
	<-w.still
}

// kill ends a process at this moment: only what it has written stays. Its goroutines cannot be
// killed. They lose their network and their directory, and end in the background.
func (w *world) kill(name string) {
	w.mu.Lock()
	p := w.procs[name]
	w.mu.Unlock()
	if p == nil {
		return
	}
	w.whenAllBlocked(func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.killLocked(name)
	})
	w.log.say(p.String(), noJob, "KILLED")
}

// killLocked simulates the crash of a node's process. The goroutines cannot be killed and may keep
// writing, so it copies the directory for the next start, and returns the copy. The caller holds
// w.mu, and runs in whenAllBlocked.
func (w *world) killLocked(name string) (nextDir string) {
	p := w.procs[name]
	if p == nil {
		return w.dataDirs[name]
	}
	if _, err := os.Stat(filepath.Join(p.dir, "quarantine")); err == nil {
		w.log.count("kills of a node that had rebuilt its state", 1)
	}
	nextDir = w.newDir(name)
	if err := copyTree(w.survivingDir(p), nextDir); err != nil {
		panic(err)
	}
	p.disconnected.Store(true)
	w.net.Drop(w.addrs[name]) // disconnect first, so that no peer sees the shutdown
	p.die()
	w.dataDirs[name], w.procs[name] = nextDir, nil
	if p.up {
		w.running.Go(func() {
			_ = p.close()
			_ = os.RemoveAll(p.dir)
		})
	}
	return nextDir
}

// survivingDir is what is left of a directory: all of it, or, on a disk that lies, an
// earlier state.
func (w *world) survivingDir(p *proc) string {
	if old := w.outdatedDirs[p.name]; w.lostWritesWindow > 0 && old != "" {
		return old
	}
	return p.dir
}

// stop stops a process as a program does that ends normally. If its directory is not usable
// afterwards, the next start gets a copy.
func (w *world) stop(name string) {
	w.mu.Lock()
	p, addr := w.procs[name], w.addrs[name]
	up := p != nil && p.up
	w.mu.Unlock()
	if !up {
		w.kill(name)
		return
	}
	w.log.say(p.String(), noJob, "stops")
	err := p.close()
	w.log.say(p.String(), noJob, "has stopped: %v", err)
	p.die()
	w.net.Drop(addr)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.procs[name] = nil
	if p.scheduler.Status().Err != nil || err != nil { // the directory may still be locked
		home := w.newDir(name)
		if err := copyTree(p.dir, home); err != nil {
			panic(err)
		}
		w.dataDirs[name] = home
	}
}

// reserveNode reserves a node, so that only one fault at a time stops or starts it. It returns false if
// the node is already reserved. releaseNode ends the reservation.
func (w *world) reserveNode(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.reserved[name] {
		return false
	}
	w.reserved[name] = true
	return true
}

func (w *world) releaseNode(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.reserved, name)
}

// members lists who is to be there.
func (w *world) members() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.names)
}

// upProcs lists the processes that can be called.
func (w *world) upProcs() (out []*proc) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.names {
		if p := w.procs[n]; p != nil && p.up {
			out = append(out, p)
		}
	}
	return out
}

// pick draws a process, nil if none is up.
func (w *world) pick(r *rand.Rand) *proc {
	all := w.upProcs()
	if len(all) == 0 {
		return nil
	}
	return all[r.IntN(len(all))]
}

// leader is the node that leads, "" if none says so.
func (w *world) leader() string {
	for _, p := range w.upProcs() {
		if p.scheduler.Status().Leading {
			return p.name
		}
	}
	return ""
}

// hasEnded reports whether the time of the simulation has run out.
func (w *world) hasEnded() bool {
	select {
	case <-w.ended:
		return true
	default:
		return false
	}
}

// sleep waits for d. It returns false as soon as the simulation has ended.
func (w *world) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return !w.hasEnded()
	case <-w.ended:
		return false
	}
}

// rememberPlan remembers what a call puts.
func (w *world) rememberPlan(seq string, p *plan) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.puts[seq] = p
}

// planOfCall is the plan that a call has put, nil if there is none.
func (w *world) planOfCall(seq string) *plan {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.puts[seq]
}

// after returns a channel that is closed after d, or earlier if the simulation ends.
func (w *world) after(d time.Duration) <-chan time.Time {
	out := make(chan time.Time)
	w.working.Go(func() {
		w.sleep(d)
		close(out)
	})
	return out
}

// startOffset returns how far to advance the fake clock, which begins on 1 January 2000, before the
// simulation starts. Half of all simulations then run across a daylight saving change. The others
// start at a random time of the year.
func (w *world) startOffset() time.Duration {
	r := random(w.seed, "begins")
	start := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	dstChange := []time.Time{
		time.Date(2000, 3, 26, 1, 0, 0, 0, time.UTC), time.Date(2000, 10, 29, 1, 0, 0, 0, time.UTC), // Berlin
		time.Date(2000, 4, 2, 7, 0, 0, 0, time.UTC), time.Date(2000, 10, 29, 6, 0, 0, 0, time.UTC), // New York
	}[r.IntN(4)]
	if r.IntN(2) == 0 {
		return dstChange.Add(-randomDuration(r, 0, w.profile.Length)).Sub(start)
	}
	return randomDuration(r, 0, 365*24*time.Hour)
}

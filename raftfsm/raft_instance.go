package raftfsm

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/link"
)

// raftInstance is the Raft of a node. Raft reads its members from the files only when it starts, so a recovery
// from a lost majority replaces it while the rest of the node goes on. Calls reach whichever runs at the moment.
type raftInstance struct {
	current atomic.Pointer[raft.Raft]
	closed  atomic.Bool // by Shutdown

	lock     chan struct{} // held during a replacement; a channel, because simulated time must go on meanwhile
	observer *raft.Observer
}

func newRaftInstance(r *raft.Raft) *raftInstance {
	i := &raftInstance{lock: make(chan struct{}, 1)}
	i.current.Store(r)
	return i
}

// replace shuts Raft down, and goes on with the Raft that next returns. If next returns nil, no Raft runs any more.
// interrupt must end the calls in which Raft waits for other nodes.
func (i *raftInstance) replace(interrupt func(), next func() (*raft.Raft, error)) error {
	i.lock <- struct{}{}
	defer func() { <-i.lock }()
	if i.closed.Load() {
		return ErrClosed
	}
	down := i.now().Shutdown()
	interrupt()
	_ = down.Error() // it only waits
	r, err := next()
	if r != nil {
		if i.observer != nil {
			r.RegisterObserver(i.observer)
		}
		i.current.Store(r)
	}
	return err
}

// Shutdown ends Raft for good, after a replacement that is under way.
func (i *raftInstance) Shutdown() raft.Future {
	i.lock <- struct{}{}
	defer func() { <-i.lock }()
	i.closed.Store(true)
	return i.now().Shutdown()
}

// RegisterObserver registers an observer with the present Raft and with its replacements. Call it only once.
func (i *raftInstance) RegisterObserver(o *raft.Observer) {
	i.lock <- struct{}{}
	defer func() { <-i.lock }()
	i.observer = o
	i.now().RegisterObserver(o)
}

// Apply proposes an entry to Raft. During a replacement it fails as in an election, so that the proposer tries
// again.
func (i *raftInstance) Apply(entry []byte, timeout time.Duration) raft.ApplyFuture {
	return applyFuture{i.now().Apply(entry, timeout), i}
}

type applyFuture struct {
	raft.ApplyFuture
	instance *raftInstance
}

// Error implements raft.Future.
func (f applyFuture) Error() error {
	err := f.ApplyFuture.Error()
	if errors.Is(err, raft.ErrRaftShutdown) && !f.instance.closed.Load() {
		return raft.ErrLeadershipLost
	}
	return err
}

// sharedTransport keeps a Raft that ends from closing the transport, which the next one needs. It also replaces stub
// entries with whole ones.
type sharedTransport struct {
	*link.Transport
	logs raft.LogStore
	raft *atomic.Pointer[raftInstance] // empty until Raft has started
}

// SetHeartbeatHandler implements raft.Transport. Raft handles heartbeats beside its main loop, which does not notice
// if one begins a later term. A candidate would win that term with a late vote for its own, and a leader would write
// an entry in it. So they first step down in the main loop.
func (t sharedTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.Transport.SetHeartbeatHandler(func(rpc raft.RPC) {
		req, ok := rpc.Command.(*raft.AppendEntriesRequest)
		if r := t.raft.Load(); ok && r != nil && req.Term > r.CurrentTerm() && r.now().State() != raft.Follower {
			if err := t.ForgetLeader(req.Term); err != nil {
				rpc.Respond(nil, err)
				return
			}
		}
		handle(rpc)
	})
}

// AppendEntries implements raft.Transport.
func (t sharedTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	return appendInParts(t.logs, req, resp, func(part *raft.AppendEntriesRequest) error {
		return t.Transport.AppendEntries(id, to, part, resp)
	})
}

// Close does nothing. The node closes the transport.
func (sharedTransport) Close() error { return nil }

func (i *raftInstance) now() *raft.Raft { return i.current.Load() }

// State returns Raft's role. A candidate that has lost follows the winner, but Raft reports it as a candidate until its
// timeout. State reports it as a follower.
func (i *raftInstance) State() raft.RaftState {
	state := i.now().State()
	if _, leader := i.LeaderWithID(); state == raft.Candidate && leader != "" {
		return raft.Follower
	}
	return state
}

// The other methods call the present Raft.

func (i *raftInstance) CurrentTerm() uint64                        { return i.now().CurrentTerm() }
func (i *raftInstance) LastIndex() uint64                          { return i.now().LastIndex() }
func (i *raftInstance) CommitIndex() uint64                        { return i.now().CommitIndex() }
func (i *raftInstance) LastContact() time.Time                     { return i.now().LastContact() }
func (i *raftInstance) GetConfiguration() raft.ConfigurationFuture { return i.now().GetConfiguration() }
func (i *raftInstance) DeregisterObserver(o *raft.Observer)        { i.now().DeregisterObserver(o) }
func (i *raftInstance) Barrier(timeout time.Duration) raft.Future  { return i.now().Barrier(timeout) }
func (i *raftInstance) VerifyLeader() raft.Future                  { return i.now().VerifyLeader() }
func (i *raftInstance) Snapshot() raft.SnapshotFuture              { return i.now().Snapshot() }
func (i *raftInstance) LeadershipTransfer() raft.Future            { return i.now().LeadershipTransfer() }

func (i *raftInstance) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	return i.now().LeaderWithID()
}

func (i *raftInstance) LeadershipTransferToServer(id raft.ServerID, seat raft.ServerAddress) raft.Future {
	return i.now().LeadershipTransferToServer(id, seat)
}

func (i *raftInstance) AddVoter(id raft.ServerID, seat raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture {
	return i.now().AddVoter(id, seat, prevIndex, timeout)
}

func (i *raftInstance) AddNonvoter(id raft.ServerID, seat raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture {
	return i.now().AddNonvoter(id, seat, prevIndex, timeout)
}

func (i *raftInstance) DemoteVoter(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture {
	return i.now().DemoteVoter(id, prevIndex, timeout)
}

func (i *raftInstance) RemoveServer(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture {
	return i.now().RemoveServer(id, prevIndex, timeout)
}

package raftfsm

import (
	"context"
	"math/bits"
	"sync"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/link"
)

// A log entry costs far more than a command in it. So the leader defers a result that nothing waits for, and puts it
// at the front of the next entry. No later command can then tell that the result was deferred: a trigger finds its job
// or group idle, as if the result had had an entry of its own.

const (
	// deferMax is how long a result waits for the next entry.
	deferMax = 100 * time.Millisecond
	// The traffic is steady if the log has got entries in steadySlots of the last paceSlots time slots, each deferMax
	// long.
	paceSlots   = 7
	steadySlots = 4
)

// Defer hands results of attempts to the leader, which commits them with its next entry, or after 100 ms. It does not
// wait for that, and they are lost if the leader fails: the caller must see them applied, or propose them again.
//
// It returns false if the caller should propose them at once: if something waits for one of them, or if the log is so
// quiet that no entry is likely to follow.
func (n *Node) Defer(ctx context.Context, results []*Command) bool {
	if !n.clockAdvances || n.freesSpace() || !n.pace.isSteady() || !n.nothingWaitsFor(results) {
		return false
	}
	requests, err := splitIntoRequests(results)
	if err != nil || len(requests) != 1 {
		return false
	}
	r := requests[0]
	r.commands = results
	if n.IsLeader() || n.cfg.Cluster == nil {
		return n.deferAsLeader(r)
	}
	return n.checkSpace() == nil && n.tellLeader(ctx, n.commandClient, askDefer, r.body)
}

// tellLeader sends a question to the leader, and reports whether the leader has accepted it.
func (n *Node) tellLeader(ctx context.Context, client *link.Client, code byte, body []byte) bool {
	_, leader := n.raft.LeaderWithID()
	if leader == "" || string(leader) == n.id {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, n.askTimeout())
	defer cancel()
	asking, cancel := n.untilLeaderChanges(ctx, leader)
	defer cancel()
	reply, _, err := client.Ask(asking, string(leader), code, body)
	return err == nil && reply.Code == replyDone
}

// answerDefer defers the results of another node.
func (srv *rpcServer) answerDefer(body []byte) (code byte, answer []byte) {
	r, err := decodeCommands(body, srv.node.cfg.supportedLevel())
	if err != nil || !srv.leads() || !srv.node.deferAsLeader(r) {
		return replyTryAgain, nil
	}
	return replyDone, nil
}

// deferAsLeader leaves a request for the next entry, and reports whether it could.
func (n *Node) deferAsLeader(r *request) bool {
	r.ctx = context.Background()
	r.began = time.Now()
	if n.proposer.whyRefused(r) != nil || !n.knowsWhatIsAwaited() {
		return false
	}
	if !n.proposer.deferred.add(r) {
		return false
	}
	n.releaseIfAwaited() // the sender may know less, and an entry may have been applied since its check
	return true
}

// releaseIfAwaited commits the deferred results at once if something waits for one of them.
func (n *Node) releaseIfAwaited() {
	results := n.proposer.deferred.commands()
	if len(results) == 0 {
		return
	}
	if !n.nothingWaitsFor(results) {
		signal(n.proposer.deferred.due)
	}
}

// nothingWaitsFor reports whether no caller and no execution waits for any of the results.
func (n *Node) nothingWaitsFor(results []*Command) bool {
	for _, c := range results {
		if n.awaited.has(c.GetFinish().GetJob()) {
			return false
		}
	}
	return n.fsm.machine.NothingWaitsFor(results)
}

// deferredRequests wait for the next entry. Nobody waits for their answers.
type deferredRequests struct {
	due chan struct{} // signals that they wait no longer

	mu           sync.Mutex
	requests     []*request
	size, weight int
	timer        *time.Timer // runs while there are requests
}

// add defers a request, and reports whether it has. It refuses a request that does not fit into one entry with the
// others.
func (d *deferredRequests) add(r *request) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.size+len(r.body) > command.MaxBytes || d.weight+r.weight > command.MaxWeight {
		return false
	}
	if len(d.requests) == 0 {
		d.timer = time.AfterFunc(deferMax, func() { signal(d.due) })
	}
	d.requests = append(d.requests, r)
	d.size += len(r.body)
	d.weight += r.weight
	return true
}

// take removes all requests, and returns them with their bytes and weight.
func (d *deferredRequests) take() (requests []*request, size, weight int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.requests) > 0 {
		d.timer.Stop()
	}
	requests = d.requests
	size = d.size
	weight = d.weight
	d.requests = nil
	d.size = 0
	d.weight = 0
	return requests, size, weight
}

func (d *deferredRequests) commands() (all []*Command) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range d.requests {
		all = append(all, r.commands...)
	}
	return all
}

// logPace measures whether entries follow each other within deferMax.
type logPace struct {
	mu     sync.Mutex
	began  time.Time // of the newest slot
	filled uint64    // a bit for each slot with an entry, the newest slot lowest
}

func (p *logPace) noteApplied() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.advance()
	p.filled |= 1
}

func (p *logPace) isSteady() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.advance()
	return bits.OnesCount64(p.filled%(1<<paceSlots)) >= steadySlots
}

// advance moves on to the slot of the present moment. The caller holds mu.
func (p *logPace) advance() {
	if p.began.IsZero() {
		p.began = time.Now()
	}
	passed := time.Since(p.began)
	p.filled <<= passed / deferMax
	p.began = p.began.Add(passed.Truncate(deferMax))
}

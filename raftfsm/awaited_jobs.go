package raftfsm

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// The leader defers no result of a job for which a caller on any node waits, or has waited within the last seconds.
// This applies to the whole job, and outlasts the wait, because a quick handler may return before the program that
// has triggered it begins to wait.
const (
	// awaitRenewal is how often a waiting caller renews its wait. A node tells the leader of a job at most that
	// often, so up to twice that time can pass between two messages.
	awaitRenewal = time.Second
	// awaitLasts is how long a job counts as awaited after a renewal.
	awaitLasts = 3 * awaitRenewal
	// jobsPerQuestion keeps a question about awaited jobs far below link.FrameMax.
	jobsPerQuestion = 1_000
)

// Await says that a caller waits for the end of an execution of a job, until it calls done. Defer then delays none
// of the job's results, and the leader commits the results that it has deferred already.
func (n *Node) Await(job string) (done func()) {
	if !n.clockAdvances {
		return func() {}
	}
	ctx, done := context.WithCancel(context.Background())
	var renew func()
	renew = func() {
		if ctx.Err() != nil {
			return
		}
		if n.awaited.renew(job, n.cfg.Cluster != nil) {
			n.releaseIfAwaited()
		}
		time.AfterFunc(awaitRenewal, renew)
	}
	renew()
	return done
}

// tellAwaitedJobs tells the leader for which jobs callers on this node wait, until the node closes. If a message is
// lost, results are late by at most deferMax until the next renewal.
func (n *Node) tellAwaitedJobs() {
	for {
		select {
		case <-n.awaited.hasUntold:
		case <-n.closing:
			return
		}
		for jobs := range slices.Chunk(n.awaited.takeUntold(), jobsPerQuestion) {
			n.tellLeader(context.Background(), n.controlClient, askAwait, []byte(strings.Join(jobs, "\n")))
		}
	}
}

// answerAwait notes for which jobs callers on another node wait.
func (srv *rpcServer) answerAwait(body []byte) (code byte, answer []byte) {
	if !srv.isOpen() {
		return replyTryAgain, nil
	}
	srv.node.awaited.add(strings.Split(string(body), "\n"))
	srv.node.releaseIfAwaited()
	return replyDone, nil
}

// knowsWhatIsAwaited reports whether this leader has had the time to hear from the callers that began to wait under
// the leader before it.
func (n *Node) knowsWhatIsAwaited() bool {
	if n.cfg.Cluster == nil {
		return true
	}
	a := &n.awaited
	term := n.raft.CurrentTerm()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.term != term {
		a.term = term
		a.termSeen = time.Now()
	}
	return time.Since(a.termSeen) > awaitLasts
}

// awaitedJobs has the jobs for which callers on this node wait. On the leader, it has the jobs of all nodes.
type awaitedJobs struct {
	hasUntold chan struct{}

	mu       sync.Mutex
	renewed  map[string]time.Time // by job
	prunedAt time.Time            // when the expired ones were last removed
	untold   []string             // renewed here, and not sent to the leader yet
	term     uint64               // the newest term in which this node was asked to defer a result
	termSeen time.Time
}

// renew notes that a caller on this node waits for a job, and reports whether it has. It does nothing within
// awaitRenewal of the job's last renewal.
func (a *awaitedJobs) renew(job string, tellLeader bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.renewed[job]) < awaitRenewal {
		return false
	}
	a.noteLocked(job)
	if tellLeader {
		a.untold = append(a.untold, job)
		signal(a.hasUntold)
	}
	return true
}

// add records that callers on another node wait for results of these jobs.
func (a *awaitedJobs) add(jobs []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, job := range jobs {
		a.noteLocked(job)
	}
}

// noteLocked marks a job as awaited from now on, and forgets expired jobs from time to time.
func (a *awaitedJobs) noteLocked(job string) {
	now := time.Now()
	if now.Sub(a.prunedAt) > awaitLasts {
		maps.DeleteFunc(a.renewed, func(_ string, at time.Time) bool { return now.Sub(at) > awaitLasts })
		a.prunedAt = now
	}
	a.renewed[job] = now
}

func (a *awaitedJobs) has(job string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Since(a.renewed[job]) <= awaitLasts
}

func (a *awaitedJobs) takeUntold() (jobs []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	jobs = a.untold
	a.untold = nil
	return jobs
}

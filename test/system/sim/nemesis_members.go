package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

// restartAll restarts all nodes one after the other, as an upgrade does. The leader is the last
// one.
func (w *world) restartAll(r *rand.Rand, _ string) bool {
	names, last := w.members(), w.leader()
	r.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	slices.SortStableFunc(names, func(a, b string) int { return boolCompare(a == last, b == last) })
	w.log.say(noNode, noJob, "NEMESIS %v are restarted one by one", names)
	for _, n := range names {
		if !w.reserveNode(n) {
			return false
		}
		w.stop(n)
		w.start(n)
		w.releaseNode(n)
		if !w.awaitUp(n, 10*w.profile.Lease) {
			return false
		}
	}
	return true
}

// loseMajorityForever destroys most nodes at the same moment, with their disks. Only the leader
// survives, and of five nodes another one. The survivors continue with a peers file, as the
// documentation says, and the others join again with empty disks. The leader has everything that was
// acknowledged, so nothing may be lost.
func (w *world) loseMajorityForever(r *rand.Rand, _ string) bool {
	names := w.members()
	if len(names) < 3 || !w.reserveNodes(names) {
		return false
	}
	defer func() {
		for _, n := range names {
			w.releaseNode(n)
		}
	}()
	lost, survivors, lostDirs := w.loseMajority(r, names)
	if lost == nil {
		return false
	}
	w.log.say(noNode, noJob, "NEMESIS %v are lost for ever; %v are recovered", lost, survivors)
	w.sleep(w.faultDuration(r))
	for _, n := range survivors {
		w.kill(n)
	}
	w.writePeers(survivors)
	for _, n := range survivors {
		w.start(n)
	}
	for _, n := range survivors {
		w.awaitEvenAfterEnd(func() bool { return w.isUp(n) })
	}
	w.mu.Lock()
	for _, n := range lost {
		w.dataDirs[n], w.gone[n] = w.newDir(n), true
	}
	w.mu.Unlock()
	for _, home := range lostDirs {
		_ = os.RemoveAll(home)
	}
	for _, n := range lost {
		w.start(n)
	}
	w.awaitEvenAfterEnd(func() bool { return w.allVote(names) })
	return true
}

// loseMajority kills, at one moment, all nodes but a minority that includes the leader. It does
// nothing unless all nodes are up, connected, and agree on the leader.
func (w *world) loseMajority(r *rand.Rand, names []string) (lost, survivors, lostDirs []string) {
	w.whenAllBlocked(func() {
		leader := w.agreedLeader(names)
		if leader == "" {
			return
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		survivors = []string{leader}
		r.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		for _, n := range names {
			switch {
			case n == leader:
			case len(survivors) < (len(names)-1)/2 && !w.worker[n]:
				survivors = append(survivors, n)
			default:
				lost = append(lost, n)
			}
		}
		for _, n := range lost {
			lostDirs = append(lostDirs, w.killLocked(n))
		}
	})
	return lost, survivors, lostDirs
}

// agreedLeader returns the leader. It returns "" unless all nodes are up, can reach each other and
// know the same leader.
func (w *world) agreedLeader(names []string) string {
	up := w.upProcs()
	w.mu.Lock()
	cut := len(w.cuts)
	w.mu.Unlock()
	if len(up) < len(names) || cut > 0 {
		return ""
	}
	leader := w.leader()
	for _, p := range up {
		if s := p.scheduler.Status(); s.Leader != leader || s.Err != nil || s.Leading != (p.name == leader) {
			return ""
		}
	}
	return leader
}

// reserveNodes reserves all of these nodes, or none if one is already reserved.
func (w *world) reserveNodes(names []string) bool {
	for i, n := range names {
		if !w.reserveNode(n) {
			for _, other := range names[:i] {
				w.releaseNode(other)
			}
			return false
		}
	}
	return true
}

// writePeers writes the peers file with which the survivors recover the cluster.
func (w *world) writePeers(survivors []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var entries []string
	for _, n := range survivors {
		entries = append(entries, fmt.Sprintf(`{"node": %q, "addr": %q, "worker": %v}`, n, w.addrs[n], w.worker[n]))
	}
	for _, n := range survivors {
		if err := os.WriteFile(filepath.Join(w.dataDirs[n], "peers.json"), []byte("["+strings.Join(entries, ",")+"]"), 0o600); err != nil {
			panic(err)
		}
	}
}

func (w *world) isUp(name string) bool {
	return slices.ContainsFunc(w.upProcs(), func(p *proc) bool { return p.name == name })
}

// allVote reports whether the named nodes agree on a leader, and that leader lists every member as a
// voter. Workers, which never vote, and removed members do not count.
func (w *world) allVote(names []string) bool {
	leader := w.agreedLeader(names)
	for _, p := range w.upProcs() {
		if p.name != leader {
			continue
		}
		for _, m := range p.scheduler.Status().Members {
			if !m.Voter && !w.isWorker(m.Node) && !m.Removed {
				return false
			}
		}
		return true
	}
	return false
}

// isWorker reports whether a node is a worker, without a vote.
func (w *world) isWorker(name string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.worker[name]
}

// awaitEvenAfterEnd waits for something that has to come, also when the time is over: the
// cluster must not be left in the middle of it. What does not come is noted when
// everything is mended.
func (w *world) awaitEvenAfterEnd(done func() bool) {
	for begun := time.Now(); !done() && time.Since(begun) < 20*w.profile.Lease; {
		time.Sleep(w.profile.Heartbeat)
	}
}

// replaceMember removes a member permanently, and lets a new one join in its place. The old process
// is killed either before or after its removal. It returns false if the cluster cannot spare the
// member, or the removal fails.
func (w *world) replaceMember(r *rand.Rand, target string) bool {
	if len(w.members()) < 3 || !w.healthyExcept(target) || !w.reserveNode(target) {
		return false
	}
	defer w.releaseNode(target)
	killFirst := r.IntN(2) == 0
	w.log.say(noNode, noJob, "NEMESIS %s is replaced (down before: %v)", target, killFirst)
	if killFirst {
		w.kill(target)
	}
	if !w.remove(r, target) {
		w.log.say(noNode, noJob, "NEMESIS %s is not replaced after all", target)
		if killFirst {
			w.start(target)
		}
		return false
	}
	if !killFirst {
		w.sleep(w.faultDuration(r))
		w.kill(target)
	}
	w.mu.Lock()
	wasWorker := w.worker[target]
	w.mu.Unlock()
	w.join(wasWorker)
	return true
}

// remove asks random other nodes to remove target from the cluster, and reports whether it was
// removed. It gives up when the simulation ends, unless an earlier request may have taken effect.
func (w *world) remove(r *rand.Rand, target string) bool {
	for maybeRemoved := false; maybeRemoved || !w.hasEnded(); time.Sleep(w.profile.Heartbeat) {
		others := w.upProcs()
		others = slices.DeleteFunc(others, func(p *proc) bool { return p.name == target })
		if len(others) == 0 {
			continue
		}
		p := others[r.IntN(len(others))]
		c := &call{id: w.nextCallID("nemesis"), op: "remove", arg: target}
		w.makeCall(p, c, 4*w.profile.Lease, func(ctx context.Context, s *chronos.Scheduler) (func(), error) {
			return nil, s.RemoveMember(ctx, target)
		})
		if c.err == nil || errors.Is(c.err, chronos.ErrNotFound) {
			w.mu.Lock()
			w.gone[target] = true
			w.names = slices.DeleteFunc(w.names, func(n string) bool { return n == target })
			delete(w.addrs, target)
			delete(w.cutOffAt, target)
			w.mu.Unlock()
			return true
		}
		maybeRemoved = maybeRemoved || c.uncertain
	}
	return false
}

// addWorker adds a worker, a node without a vote in Raft. It returns false if one was added before.
func (w *world) addWorker(_ *rand.Rand, _ string) bool {
	w.mu.Lock()
	hasWorker := len(w.worker) > 0
	w.mu.Unlock()
	if hasWorker {
		return false
	}
	const asWorker = true
	w.join(asWorker)
	return true
}

// join starts a new node that joins the cluster, without a vote if worker is set. It waits up to ten
// leases for the node to come up.
func (w *world) join(worker bool) {
	w.mu.Lock()
	w.dirCount++ // this counter also makes the name unique
	name := fmt.Sprintf("n%d", w.dirCount)
	w.log.say(noNode, noJob, "NEMESIS %s joins (worker: %v)", name, worker)
	if worker {
		w.worker[name] = true
	}
	w.names = append(w.names, name)
	w.addrs[name] = fmt.Sprintf("%s.%d", name, w.addrGeneration)
	w.dataDirs[name] = w.newDir(name)
	w.mu.Unlock()
	w.start(name)
	w.awaitUp(name, 10*w.profile.Lease)
}

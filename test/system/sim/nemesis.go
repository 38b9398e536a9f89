package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"time"
)

// fault is something that the nemesis can do. It returns when it is over.
type fault struct {
	name       string
	weight     int
	needsPeers bool
	inject     func(w *world, r *rand.Rand, target string) bool
}

var faults = []fault{
	{"cut off", 10, true, (*world).cutOff},
	{"cut off one way", 8, true, (*world).cutOneWay},
	{"cut a link", 6, true, (*world).cutLink},
	{"split", 4, true, (*world).split},
	{"delay", 8, true, (*world).slowLinks},
	{"connections lost", 6, true, (*world).breakConnections},
	{"kill", 12, false, (*world).crash},
	{"restart", 6, false, (*world).restart},
	{"leader stopped", 6, true, (*world).restartLeader},
	{"leader killed", 6, true, (*world).crashLeader},
	{"all killed", 3, false, (*world).crashAll},
	{"all killed and moved", 2, true, (*world).crashAndMove},
	{"slow disk", 6, false, (*world).slowDisk},
	{"hung disk", 2, true, (*world).hungDisk},
	{"failing disk", 4, false, (*world).failingDisk},
	{"full disk", 4, false, (*world).fullDisk},
	{"lost disk", 3, true, (*world).lostDisk},
	{"member replaced", 3, true, (*world).replaceMember},
	{"rolling restart", 3, false, (*world).restartAll},
	{"majority lost", 2, true, (*world).loseMajorityForever},
	{"worker added", 2, true, (*world).addWorker},
}

// enabledFaults returns the kinds of fault that the -faults flag lists, or all if it is empty.
func (w *world) enabledFaults() (out []fault) {
	for _, f := range faults {
		if w.onlyFaults == "" || slices.Contains(strings.Split(w.onlyFaults, ","), f.name) {
			out = append(out, f)
		}
	}
	return out
}

// injectFaults injects random faults, such as crashes and network cuts, until the simulation ends. Each
// fault runs in its own goroutine, and at most two are active at the same time.
func (w *world) injectFaults() {
	r := random(w.seed, "nemesis")
	const maxActive = 2
	active := make(chan struct{}, maxActive)
	faults, totalWeight := w.enabledFaults(), 0
	for _, f := range faults {
		totalWeight += f.weight
	}
	meanInterval := w.profile.Fault
	for w.sleep(randomDuration(r, meanInterval/4, meanInterval*7/4)) {
		// Choose the fault f, with a probability that is proportional to its weight.
		f, draw := faults[0], r.IntN(totalWeight)
		for _, f = range faults {
			if draw -= f.weight; draw < 0 {
				break
			}
		}
		members := w.members()
		target := members[r.IntN(len(members))]
		faultRand := rand.New(rand.NewPCG(r.Uint64(), 0)) // goroutines cannot share r
		if f.needsPeers && len(members) < 2 {
			continue
		}
		active <- struct{}{}
		w.working.Go(func() {
			defer func() { <-active }()
			if injected := f.inject(w, faultRand, target); injected {
				w.log.count("fault: "+f.name, 1)
			}
		})
	}
}

// faultDuration is how long a fault lasts: shorter or longer than the lease.
func (w *world) faultDuration(r *rand.Rand) time.Duration {
	return randomDuration(r, w.profile.Heartbeat, w.profile.Lease/2+time.Duration(r.IntN(3))*w.profile.Lease)
}

func (w *world) others(name string) (out []string) {
	for _, n := range w.members() {
		if n != name {
			out = append(out, n)
		}
	}
	return out
}

func (w *world) addr(name string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.addrs[name]
}

type link struct{ from, to string }

// cutFor cuts links of the network for a while.
func (w *world) cutFor(links []link, d time.Duration, format string, args ...any) bool {
	w.log.say(noNode, noJob, "NEMESIS %s for %v", fmt.Sprintf(format, args...), d.Round(time.Millisecond))
	for _, l := range links {
		w.cut(l.from, l.to)
	}
	w.sleep(d)
	for _, l := range links {
		w.mend(l.from, l.to)
	}
	w.log.say(noNode, noJob, "NEMESIS mends %s", fmt.Sprintf(format, args...))
	return true
}

// cutOff separates a node from all others for a while. In half of all cases it takes the leader
// instead of target.
func (w *world) cutOff(r *rand.Rand, target string) bool {
	if r.IntN(2) == 0 {
		if leader := w.leader(); leader != "" {
			target = leader
		}
	}
	var links []link
	addr := w.addr(target)
	for _, other := range w.others(target) {
		links = append(links, link{addr, w.addr(other)}, link{w.addr(other), addr})
	}
	return w.cutFor(links, w.faultDuration(r), "%s is cut off", target)
}

// cutOneWay blocks either the outgoing or the incoming messages of a node for a while. In half of
// all cases it takes the leader instead of target.
func (w *world) cutOneWay(r *rand.Rand, target string) bool {
	if r.IntN(2) == 0 {
		if leader := w.leader(); leader != "" {
			target = leader
		}
	}
	var links []link
	addr, outgoing := w.addr(target), r.IntN(2) == 0
	for _, other := range w.others(target) {
		if outgoing {
			links = append(links, link{addr, w.addr(other)})
		} else {
			links = append(links, link{w.addr(other), addr})
		}
	}
	return w.cutFor(links, w.faultDuration(r), "%s is cut off one way (out: %v)", target, outgoing)
}

// cutLink cuts the link from target to a random other node for a while, in half of all cases in
// both directions.
func (w *world) cutLink(r *rand.Rand, target string) bool {
	others := w.others(target)
	o := others[r.IntN(len(others))]
	links := []link{{w.addr(target), w.addr(o)}}
	if r.IntN(2) == 0 {
		links = append(links, link{w.addr(o), w.addr(target)})
	}
	return w.cutFor(links, w.faultDuration(r), "link of %s and %s, %d ways", target, o, len(links))
}

// split separates the cluster into two parts, for a while.
func (w *world) split(r *rand.Rand, _ string) bool {
	names := w.members()
	r.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	at := 1 + r.IntN(len(names)-1)
	var links []link
	for _, a := range names[:at] {
		for _, b := range names[at:] {
			links = append(links, link{w.addr(a), w.addr(b)}, link{w.addr(b), w.addr(a)})
		}
	}
	return w.cutFor(links, w.faultDuration(r), "%v and %v are split", names[:at], names[at:])
}

// slowLinks delays the messages of a node for a while, but not so much that a leader must be
// replaced.
func (w *world) slowLinks(r *rand.Rand, target string) bool {
	duration, maxDelay := w.faultDuration(r), randomDuration(r, time.Millisecond, w.profile.Heartbeat/2)
	w.log.say(noNode, noJob, "NEMESIS links of %s are delayed by up to %v for %v", target, maxDelay, duration)
	var links []link
	for _, other := range w.others(target) {
		links = append(links, link{w.addr(target), w.addr(other)}, link{w.addr(other), w.addr(target)})
	}
	for _, l := range links {
		w.net.Delay(l.from, l.to, randomDuration(r, 0, maxDelay))
	}
	w.sleep(duration)
	for _, l := range links {
		w.net.Delay(l.from, l.to, 0)
	}
	return true
}

// breakConnections breaks all connections of a node, a few times.
func (w *world) breakConnections(r *rand.Rand, target string) bool {
	w.log.say(noNode, noJob, "NEMESIS connections of %s are lost", target)
	for range 1 + r.IntN(5) {
		for _, o := range w.others(target) {
			w.net.Break(w.addr(target), w.addr(o))
		}
		if !w.sleep(randomDuration(r, 0, w.profile.Heartbeat)) {
			break
		}
	}
	return true
}

// takeDown ends a node with stopOrKill, and starts it again: at once in one case of three, otherwise
// after a while. It returns false if another fault has reserved the node.
func (w *world) takeDown(r *rand.Rand, name string, stopOrKill func(string)) bool {
	if !w.reserveNode(name) {
		return false
	}
	defer w.releaseNode(name)
	stopOrKill(name)
	downtime := time.Duration(0)
	if r.IntN(3) > 0 {
		downtime = w.faultDuration(r)
	}
	w.sleep(downtime)
	w.start(name)
	return true
}

func (w *world) crash(r *rand.Rand, target string) bool   { return w.takeDown(r, target, w.kill) }
func (w *world) restart(r *rand.Rand, target string) bool { return w.takeDown(r, target, w.stop) }

func (w *world) restartLeader(r *rand.Rand, _ string) bool {
	l := w.leader()
	return l != "" && w.takeDown(r, l, w.stop)
}

func (w *world) crashLeader(r *rand.Rand, _ string) bool {
	l := w.leader()
	return l != "" && w.takeDown(r, l, w.kill)
}

// crashAll kills every process.
func (w *world) crashAll(r *rand.Rand, _ string) bool { return w.outage(r, false) }

// crashAndMove has them come back under other addresses.
func (w *world) crashAndMove(r *rand.Rand, _ string) bool { return w.outage(r, true) }

// outage kills all nodes that no other fault has reserved, and restarts them after a while. With
// newAddrs they come back under new addresses. That needs all nodes, so it returns false if one is
// reserved.
func (w *world) outage(r *rand.Rand, newAddrs bool) bool {
	var reserved []string
	for _, n := range w.members() {
		if w.reserveNode(n) {
			reserved = append(reserved, n)
			defer w.releaseNode(n)
		}
	}
	if newAddrs && len(reserved) < len(w.members()) {
		return false
	}
	w.log.say(noNode, noJob, "NEMESIS all of %v are killed", reserved)
	r.Shuffle(len(reserved), func(i, j int) { reserved[i], reserved[j] = reserved[j], reserved[i] })
	for _, n := range reserved {
		w.kill(n)
	}
	w.sleep(w.faultDuration(r))
	if newAddrs {
		w.heal()
		w.mu.Lock()
		w.assignNewAddrs()
		w.findCutOff()
		w.mu.Unlock()
	}
	for _, n := range reserved {
		w.start(n)
	}
	return true
}

func (w *world) diskOf(name string) *disk {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p := w.procs[name]; p != nil && p.up {
		return p.disk
	}
	return nil
}

// slowDisk makes each write to a node's log slow for a while: up to two heartbeats.
func (w *world) slowDisk(r *rand.Rand, target string) bool {
	d := w.diskOf(target)
	if d == nil {
		return false
	}
	maxDelay := randomDuration(r, time.Millisecond, w.profile.Heartbeat*2)
	w.log.say(noNode, noJob, "NEMESIS the disk of %s is slow, up to %v", target, maxDelay)
	seed := r.Uint64()
	delayRand := rand.New(rand.NewPCG(seed, 1))
	d.setSpaceAndWriteHook(ampleSpace, func() error {
		d.mu.Lock() // protects the random generator
		wait := randomDuration(delayRand, 0, maxDelay)
		d.mu.Unlock()
		time.Sleep(wait)
		return nil
	})
	w.sleep(w.faultDuration(r))
	if r.IntN(3) == 0 { // it ends by a kill, perhaps within a write
		return w.takeDown(r, target, w.kill)
	}
	d.setSpaceAndWriteHook(ampleSpace, nil)
	return true
}

// hungDisk blocks all writes to a node's Raft log for 5 to 15 heartbeats. It returns false if the
// node is down.
func (w *world) hungDisk(r *rand.Rand, target string) bool {
	d := w.diskOf(target)
	if d == nil {
		return false
	}
	w.log.say(noNode, noJob, "NEMESIS the disk of %s hangs", target)
	unblock := make(chan struct{})
	d.setSpaceAndWriteHook(ampleSpace, func() error { <-unblock; return nil })
	w.sleep(randomDuration(r, w.profile.Heartbeat*5, w.longestHang()))
	d.setSpaceAndWriteHook(ampleSpace, nil)
	close(unblock)
	return true
}

func (w *world) longestHang() time.Duration { return 15 * w.profile.Heartbeat }

// failingDisk makes writes to a node's Raft log fail, so that the node stops itself. After a while,
// it kills and restarts the node. It reports whether it did all that.
func (w *world) failingDisk(r *rand.Rand, target string) bool {
	d := w.diskOf(target)
	if d == nil || !w.reserveNode(target) {
		return false
	}
	w.log.say(noNode, noJob, "NEMESIS the disk of %s fails", target)
	d.setSpaceAndWriteHook(ampleSpace, func() error { return syscall.EIO })
	w.sleep(w.faultDuration(r))
	w.releaseNode(target) // takeDown reserves it again
	return w.takeDown(r, target, w.kill)
}

// fullDisk leaves a node only 1 MiB of free disk space for a while. It returns false if the node is
// down.
func (w *world) fullDisk(r *rand.Rand, target string) bool {
	d := w.diskOf(target)
	if d == nil {
		return false
	}
	w.log.say(noNode, noJob, "NEMESIS the disk of %s is full", target)
	d.setSpaceAndWriteHook(1<<20, nil)
	w.sleep(w.faultDuration(r))
	d.setSpaceAndWriteHook(ampleSpace, nil)
	return true
}

// lostDisk replaces the disk of a node by an empty one. It does so only while all others are well,
// because what only this node had is lost.
func (w *world) lostDisk(r *rand.Rand, target string) bool {
	if len(w.members()) < 3 || !w.healthyExcept(target) || !w.reserveNode(target) {
		return false
	}
	defer w.releaseNode(target)
	w.log.say(noNode, noJob, "NEMESIS the disk of %s is lost", target)
	w.kill(target)
	w.sleep(w.faultDuration(r))
	w.mu.Lock()
	w.gone[target] = true
	w.dataDirs[target] = w.newDir(target)
	w.mu.Unlock()
	w.start(target)
	w.awaitUp(target, 10*w.profile.Lease)
	return true
}

// healthyExcept reports whether no link is cut, and all members but the given one are up and not reserved by
// a fault.
func (w *world) healthyExcept(but string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.names {
		if p := w.procs[n]; n != but && (p == nil || !p.up || w.reserved[n]) {
			return false
		}
	}
	return len(w.cuts) == 0
}

// awaitUp waits until a node is up. It returns false if the time limit or the end of the simulation
// comes first.
func (w *world) awaitUp(name string, timeout time.Duration) bool {
	for begun := time.Now(); time.Since(begun) < timeout; {
		if w.isUp(name) {
			return true
		}
		if !w.sleep(w.profile.Heartbeat) {
			return false
		}
	}
	return false
}

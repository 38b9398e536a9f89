package sim

import (
	"maps"
	"slices"
	"time"
)

// What the nemesis does to the network, and since when whom it has cut off.

// cut stops what goes from one address to another.
func (w *world) cut(from, to string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cuts[[2]string{from, to}] = true
	w.net.Cut(from, to)
	w.findCutOff()
}

func (w *world) mend(from, to string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.cuts, [2]string{from, to})
	w.net.Mend(from, to)
	w.findCutOff()
}

// heal ends all cuts and delays of the network.
func (w *world) heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.addrs {
		for _, b := range w.addrs {
			w.net.Delay(a, b, 0)
			w.net.Mend(a, b)
		}
	}
	clear(w.cuts)
	w.findCutOff()
}

// findCutOff updates w.cutOffAt, which records since when a node cannot exchange messages with any
// other. For a newly isolated node, it schedules the check that the node cancels its attempts. The
// caller holds w.mu.
func (w *world) findCutOff() {
	for name, addr := range w.addrs {
		isolated := len(w.addrs) > 1
		for _, other := range slices.Sorted(maps.Values(w.addrs)) {
			if other != addr && !w.cuts[[2]string{addr, other}] && !w.cuts[[2]string{other, addr}] {
				isolated = false
			}
		}
		switch since := w.cutOffAt[name]; {
		case isolated && since == 0:
			w.cutOffAt[name] = now()
			w.checkFencing(name, w.cutOffAt[name])
		case !isolated:
			delete(w.cutOffAt, name)
		}
	}
}

// checkFencing checks that a node which lost all network links at cutAt cancels its attempts by
// itself. It sets a timer for shortly after fenceAfter, the time that a node may work without a
// leader. The caller holds w.mu.
func (w *world) checkFencing(name string, cutAt int64) {
	p := w.procs[name]
	if p == nil {
		return
	}
	tolerance := w.profile.Lease/40 + time.Millisecond
	delay := w.fenceAfter() + tolerance
	time.AfterFunc(delay, func() {
		w.mu.Lock()
		stillCutOff := w.cutOffAt[name] == cutAt && w.procs[name] == p
		w.mu.Unlock()
		if !stillCutOff {
			return
		}
		for _, a := range w.log.liveOn(p) {
			w.log.violation("fence", a.job, now(), "cut off since %s, and still runs %s", formatTime(cutAt), a)
		}
		w.log.count("self-fencings checked", 1)
	})
}

// fencedSince returns when a process lost all its network links, if that is longer ago than it may
// work without a leader. Otherwise it returns 0.
func (w *world) fencedSince(p *proc) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	cutAt := w.cutOffAt[p.name]
	if cutAt == 0 || w.procs[p.name] != p || now()-cutAt <= int64(w.fenceAfter()) {
		return 0
	}
	return cutAt
}

// fenceAfter returns how long a node may work after it is cut off. A leader still renews its own lease for half a
// heartbeat, which ends before the others elect another one.
func (w *world) fenceAfter() time.Duration { return w.profile.Heartbeat/2 + w.profile.Lease*7/10 }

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

// findCutOff finds nodes that cannot exchange messages with any other, and lets checkFencing look
// at them later. The lock is held.
func (w *world) findCutOff() {
	for name, addr := range w.addrs {
		off := len(w.addrs) > 1
		for _, other := range slices.Sorted(maps.Values(w.addrs)) {
			if other != addr && !w.cuts[[2]string{addr, other}] && !w.cuts[[2]string{other, addr}] {
				off = false
			}
		}
		switch was := w.cutOffAt[name]; {
		case off && was == 0:
			w.cutOffAt[name] = now()
			w.checkFencing(name, w.cutOffAt[name])
		case !off:
			delete(w.cutOffAt, name)
		}
	}
}

// checkFencing sets a timer for a node that was cut off at a time. If the same process is still cut
// off shortly after fenceAfter, it must have canceled all its attempts. The caller holds w.mu.
func (w *world) checkFencing(name string, at int64) {
	p := w.procs[name]
	if p == nil {
		return
	}
	patience := w.fenceAfter() + w.pro.Lease/40 + time.Millisecond
	time.AfterFunc(patience, func() {
		w.mu.Lock()
		same := w.cutOffAt[name] == at && w.procs[name] == p
		w.mu.Unlock()
		if !same {
			return
		}
		for _, a := range w.log.liveOn(p) {
			w.log.fault("fence", a.job, now(), "cut off since %s, and still runs %s", clock(at), a)
		}
		w.log.count("self-fencings checked", 1)
	})
}

// fencedSince returns when a process was cut off, if that is so long ago that it must not start
// attempts. Otherwise it returns 0.
func (w *world) fencedSince(p *proc) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	at := w.cutOffAt[p.name]
	if at == 0 || w.procs[p.name] != p || now()-at <= int64(w.fenceAfter()) {
		return 0
	}
	return at
}

// fenceAfter returns how long a node may work without contact to a leader.
func (w *world) fenceAfter() time.Duration { return w.pro.Lease * 7 / 10 }

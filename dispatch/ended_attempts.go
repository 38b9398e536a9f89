package dispatch

// recentMax is how many ended attempts are remembered. It is well above the number that a node
// can run while their results are being committed.
const recentMax = 16_384

// recent remembers the attempts that ended last. An attempt may be assigned again before its
// result is committed, for example after a snapshot was restored. It must not run twice. recent
// grows with use, up to recentMax.
type recent struct {
	keys map[key]struct{}
	ring []key
	next int // the oldest, once the ring is full

	highest uint64 // no token in keys is higher; a new attempt usually has a higher one
}

func (r *recent) has(k key) bool {
	if k.token > r.highest {
		return false
	}
	_, ok := r.keys[k]
	return ok
}

// add notes that an attempt has ended, so that Assign ignores it if it comes again. If recentMax
// attempts are noted, the oldest one is forgotten.
func (r *recent) add(k key) {
	if r.has(k) {
		return
	}
	if r.keys == nil {
		r.keys = make(map[key]struct{})
	}
	r.keys[k], r.highest = struct{}{}, max(r.highest, k.token)
	if len(r.ring) < recentMax {
		r.ring = append(r.ring, k)
		return
	}
	delete(r.keys, r.ring[r.next])
	r.ring[r.next] = k
	r.next = (r.next + 1) % recentMax
}

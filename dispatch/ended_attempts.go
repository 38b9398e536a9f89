package dispatch

// endedMax is how many ended attempts are remembered. It is well above the number that a node
// can run while their results are being committed.
const endedMax = 16_384

// endedAttempts remembers the attempts that ended last. An attempt may be assigned again before its
// result is committed, for example after a snapshot was restored. It must not run twice.
//
// A new attempt usually has a higher token than all ended ones, which needs no search. So the index for
// searches exists only while it is used.
type endedAttempts struct {
	ring         []key // grows with use, up to endedMax
	oldest       int   // position in the ring, once that is full
	highestToken uint64

	index            map[key]int // how often each key is in the ring; nil until a search needs it
	addedSinceSearch int
}

// has reports whether an attempt is among those that ended last.
func (e *endedAttempts) has(k key) bool {
	if k.token > e.highestToken {
		return false
	}
	if e.index == nil {
		e.index = make(map[key]int, len(e.ring))
		for _, ended := range e.ring {
			e.index[ended]++
		}
	}
	e.addedSinceSearch = 0
	return e.index[k] > 0
}

// add notes that an attempt has ended. If endedMax attempts are noted, it forgets the oldest.
func (e *endedAttempts) add(k key) {
	e.highestToken = max(e.highestToken, k.token)
	if e.addedSinceSearch++; e.addedSinceSearch > endedMax {
		e.index = nil // updating it has cost as much as building it again
	}
	e.countInIndex(k, +1)
	if len(e.ring) < endedMax {
		e.ring = append(e.ring, k)
		return
	}
	e.countInIndex(e.ring[e.oldest], -1)
	e.ring[e.oldest] = k
	e.oldest = (e.oldest + 1) % endedMax
}

// countInIndex updates the index, if there is one, when a key enters (+1) or leaves (-1) the ring.
func (e *endedAttempts) countInIndex(k key, change int) {
	if e.index == nil {
		return
	}
	if e.index[k] += change; e.index[k] == 0 {
		delete(e.index, k)
	}
}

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

// has reports whether an attempt is among the recently ended ones, which e.ring lists. Tokens grow,
// so a new attempt usually needs no search. That is why the index of the ring is built only on
// demand.
func (e *endedAttempts) has(attempt key) bool {
	if attempt.token > e.highestToken {
		return false
	}
	if e.index == nil {
		e.index = make(map[key]int, len(e.ring))
		for _, ended := range e.ring {
			e.index[ended]++
		}
	}
	e.addedSinceSearch = 0 // add drops an index that stays unused for long
	return e.index[attempt] > 0
}

// add remembers that an attempt has ended, so that it does not run again. The ring buffer holds
// endedMax attempts; when it is full, the new one replaces the oldest.
func (e *endedAttempts) add(attempt key) {
	e.highestToken = max(e.highestToken, attempt.token)
	e.addedSinceSearch++
	if e.addedSinceSearch > endedMax {
		e.index = nil // unused for long, so not worth updating; the next search rebuilds it
	}
	e.countInIndex(attempt, +1)
	if len(e.ring) < endedMax {
		e.ring = append(e.ring, attempt)
		return
	}
	e.countInIndex(e.ring[e.oldest], -1)
	e.ring[e.oldest] = attempt
	e.oldest = (e.oldest + 1) % endedMax
}

// countInIndex records that an attempt enters (+1) or leaves (-1) the ring buffer of ended
// attempts. The index counts how often each is in that buffer. It is nil while no search needs it.
func (e *endedAttempts) countInIndex(attempt key, change int) {
	if e.index == nil {
		return
	}
	e.index[attempt] += change
	if e.index[attempt] == 0 {
		delete(e.index, attempt)
	}
}

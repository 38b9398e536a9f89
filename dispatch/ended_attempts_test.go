package dispatch

import "testing"

// Exactly the last endedMax attempts are remembered, whether the index is kept or built again.
func TestEndedAttemptsAreBounded(t *testing.T) {
	for _, searchEvery := range []uint64{1, 1_000, endedMax + 10} {
		var e endedAttempts
		for token := uint64(1); token < 4*endedMax; token++ {
			e.add(key{"x", token})
			if token <= endedMax || token%searchEvery != 0 {
				continue
			}
			if e.has(key{"x", token - endedMax}) || !e.has(key{"x", token - endedMax + 1}) || !e.has(key{"x", token}) || e.has(key{"y", token}) {
				t.Fatalf("after %d attempts, not the last ones are remembered", token)
			}
			if len(e.index) != endedMax || len(e.ring) != endedMax {
				t.Fatalf("index of %d, ring of %d", len(e.index), len(e.ring))
			}
		}
	}
}

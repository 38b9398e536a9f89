package leader

import (
	"testing"
	"time"
)

// look has a leader look at one node each 250 ms, and tells how often it was held,
// when it was released for the last time, and if it is held at the end. heard
// says when its newest renewal came.
func look(h *silenceHistory, d time.Duration, heard func(at time.Duration) time.Duration) (holds int, back time.Duration, held bool) {
	const lease = 5 * time.Second
	begun := time.Now()
	for at := time.Duration(0); at < d; at += lease / checksPerLease {
		silent := at-heard(at) > lease*missedHalfRenewals/2/RenewalsPerLease
		h.note(begun.Add(at), silent, held, lease)
		now := h.isSilentOrOnProbation(begun.Add(at), held, lease)
		if now && !held {
			holds++
		}
		if !now && held {
			back = at
		}
		held = now
	}
	return holds, back, held
}

// every is a node whose renewals come in a period.
func every(period time.Duration) func(time.Duration) time.Duration {
	return func(at time.Duration) time.Duration { return at - at%period }
}

// A node whose renewals come late is not released and held with each of them: it has
// to be steady for longer and longer. One that was silent once is released at once.
func TestHoldBackoff(t *testing.T) {
	if holds, _, _ := look(&silenceHistory{}, time.Minute, every(500*time.Millisecond)); holds != 0 {
		t.Errorf("one that renews in time was held %d times", holds)
	}
	if holds, _, _ := look(&silenceHistory{}, time.Minute, every(time.Second)); holds != 0 {
		t.Errorf("one that leaves out each second renewal was held %d times", holds)
	}
	holds, _, _ := look(&silenceHistory{}, 10*time.Minute, every(1600*time.Millisecond))
	if holds > 3 {
		t.Errorf("one whose renewals come each 1.6 s was held %d times in ten minutes", holds)
	}
	once := func(at time.Duration) time.Duration {
		if at > 10*time.Second && at < 14*time.Second {
			return 10 * time.Second
		}
		return at
	}
	if holds, back, held := look(&silenceHistory{}, time.Minute, once); holds != 1 || back != 14*time.Second || held {
		t.Errorf("silent for 4 s: held %d times, back at %v, held now %v", holds, back, held)
	}
	each := func(at time.Duration) time.Duration { // silent for 3 s of each 20
		if into := at % (20 * time.Second); into < 3*time.Second {
			return at - into
		}
		return at
	}
	holds, _, _ = look(&silenceHistory{}, 10*time.Minute, each)
	if holds > 8 {
		t.Errorf("one that is silent again and again was held %d times in 30", holds)
	}
}

package dispatch

import (
	"testing"
	"time"
)

func TestEarlyCollection(t *testing.T) {
	const mib = 1 << 20
	nearlyDue := heapUse{live: 50 * mib, current: 82 * mib, goal: 100 * mib}
	for name, c := range map[string]struct {
		attempts int
		left     time.Duration
		heap     heapUse
		sleep    time.Duration
		collects int
	}{
		"the crowd would cause one": {crowdMin, collectionLead, nearlyDue, clockCheck, 1},
		"it is too early":           {crowdMin, collectionLead + time.Millisecond, nearlyDue, time.Millisecond, 0},
		"it is too late":            {crowdMin, collectionLead / 2, nearlyDue, clockCheck, 0},
		"no crowd":                  {crowdMin - 1, collectionLead, nearlyDue, clockCheck, 0},
		"the heap has room":         {crowdMin, collectionLead, heapUse{live: 50 * mib, current: 81 * mib, goal: 100 * mib}, clockCheck, 0},
		"it would cause another":    {10 * crowdMin, collectionLead, nearlyDue, clockCheck, 0},
		"the collector is off":      {crowdMin, collectionLead, heapUse{live: 50 * mib, current: 5_000 * mib, goal: 1<<64 - 1}, clockCheck, 0},
		"the heap is large":         {crowdMin, collectionLead, heapUse{live: 257 * mib, current: 500 * mib, goal: 514 * mib}, clockCheck, 0},
	} {
		collects := 0
		collector := &earlyCollector{readHeap: func() heapUse { return c.heap }, collect: func() { collects++ }}
		now := time.Now()
		sleep := collector.prepare(c.attempts, now.Add(c.left), now)
		collector.running.Wait()
		collector.prepare(c.attempts, now.Add(c.left+time.Microsecond), now.Add(time.Microsecond)) // each assignment wakes the caller
		collector.running.Wait()
		if sleep != c.sleep || collects != c.collects {
			t.Errorf("%s: %d collections, and a sleep of %v", name, collects, sleep)
		}
	}
}

// metrics.Read does not complain about a name that Go has dropped.
func TestReadHeapUse(t *testing.T) {
	if h := readHeapUse(); h.current == 0 || h.goal <= h.live {
		t.Errorf("got %+v", h)
	}
}

// The crowd is an hour away, so that no stall lets it become due.
func TestDispatcherTellsOfItsCrowd(t *testing.T) {
	d := New(Config{})
	defer d.Close()
	at := time.Now().Add(time.Hour)
	d.Assign([]*Attempt{{ID: "a", StartAt: at}, {ID: "b", StartAt: at}, {ID: "later", StartAt: at.Add(time.Second)}})
	if next, dueThen, _ := d.startDue(); dueThen != 2 || next.IsZero() {
		t.Errorf("%d attempts are due at %v", dueThen, next)
	}
}

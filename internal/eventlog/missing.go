package eventlog

import (
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// missingEvery is how often the log looks at waiting executions, while there are any. A
// node may take that long to register its handlers after others have begun.
const missingEvery = 10 * time.Second

// missing logs what executions wait for that no running node has: once when that begins, and once
// when it ends. All nodes keep track of it, and the leader writes.
type missing struct {
	cfg   Config
	wake  chan struct{}
	since map[string]time.Time // by what is missing
}

func newMissing(cfg Config) *missing {
	return &missing{cfg: cfg, wake: make(chan struct{}, 1), since: map[string]time.Time{}}
}

// observe wakes run if a committed batch may have changed what executions lack: one may have begun
// to wait for a node, or a node came or went.
func (m *missing) observe(eff *raftfsm.Effects) {
	look := len(eff.Opened)+len(eff.Expired)+len(eff.Forgotten) > 0 || eff.Restored
	for i := 0; i < len(eff.Changes) && !look; i++ {
		look = eff.Changes[i].Execution.GetWait() == store.Wait_WAIT_ROOM
	}
	if look {
		select {
		case m.wake <- struct{}{}:
		default:
		}
	}
}

// run looks for executions that wait for something which no running node has, such as a handler. It
// begins when observe wakes it, and looks at intervals until no execution waits.
func (m *missing) run(quit <-chan struct{}) {
	for {
		select {
		case <-m.wake:
		case <-quit:
			return
		}
		for waits := true; waits; {
			select {
			case <-time.After(missingEvery):
				waits = m.logChanges(time.Now())
			case <-quit:
				return
			}
		}
	}
}

// logChanges logs what executions lack since the last look, and what they do not lack any more. It
// reports whether any execution waits for a node.
func (m *missing) logChanges(now time.Time) (waits bool) {
	counts, waits := m.cfg.Missing()
	leads := m.cfg.Leads()
	for what, count := range counts {
		if _, known := m.since[what]; known {
			continue
		}
		m.since[what] = now
		if leads {
			m.cfg.Logger.Warn("chronos: executions wait for what no running node has", "missing", what, "count", count)
		}
	}
	for what, since := range m.since {
		if counts[what] > 0 {
			continue
		}
		delete(m.since, what)
		if leads {
			m.cfg.Logger.Info("chronos: executions no longer wait for what no node had", "missing", what, "duration", now.Sub(since).Round(time.Second))
		}
	}
	return waits
}

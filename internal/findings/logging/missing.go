package logging

import (
	"time"

	"github.com/chronos-go/chronos/internal/findings"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// missingEvery is how often the log looks at waiting executions, while there are any. A
// node may take that long to register its handlers after others have begun.
const missingEvery = 10 * time.Second

// missingWatcher logs what executions wait for that no running node has: once when that begins, and once
// when it ends. All nodes keep track of it, and the leader writes.
type missingWatcher struct {
	cfg   Config
	wake  chan struct{}
	since map[string]time.Time // by what is missing
}

func newMissing(cfg Config) *missingWatcher {
	return &missingWatcher{cfg: cfg, wake: make(chan struct{}, 1), since: map[string]time.Time{}}
}

// observe wakes the goroutine that warns about executions which no node can run, for example for lack of a
// handler. It does so if a committed batch changes the nodes, replaces the whole state, or makes an
// execution wait for a node (WAIT_ROOM).
func (m *missingWatcher) observe(eff *raftfsm.Effects) {
	nodeCameOrWent := len(eff.Opened)+len(eff.Expired)+len(eff.Forgotten) > 0
	mustCheck := nodeCameOrWent || eff.Restored
	for i := 0; i < len(eff.Changes) && !mustCheck; i++ {
		mustCheck = eff.Changes[i].Execution.GetWait() == store.Wait_WAIT_ROOM
	}
	if mustCheck {
		select {
		case m.wake <- struct{}{}:
		default:
		}
	}
}

// run looks for executions that wait for something which no running node has, such as a handler. It
// begins when observe wakes it, and looks at intervals until no execution waits.
func (m *missingWatcher) run(quit <-chan struct{}) {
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

// logChanges warns once when executions begin to wait for something that no running node has, such as
// `handler "mail"`, and logs once when that ends. Only the leader writes. It reports whether any execution
// still waits for a node.
func (m *missingWatcher) logChanges(now time.Time) (anyWaiting bool) {
	counts, anyWaiting := m.cfg.Missing()
	isLeader := m.cfg.Leads()
	for requirement, count := range counts {
		if _, known := m.since[requirement]; known {
			continue
		}
		m.since[requirement] = now
		if isLeader {
			m.cfg.Logger.Warn("chronos: executions wait for what no running node has", "code", string(findings.Nobody), "missing", requirement, "count", count,
				"advice", "start a node that has the missing handler or label")
		}
	}
	for requirement, since := range m.since {
		if counts[requirement] > 0 {
			continue
		}
		delete(m.since, requirement)
		if isLeader {
			m.cfg.Logger.Info("chronos: executions no longer wait for what no node had", "code", string(findings.Nobody), "missing", requirement, "duration", now.Sub(since).Round(time.Second))
		}
	}
	return anyWaiting
}

package leader

import (
	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/raftfsm"
)

// logTry logs the outcome of work that the leader repeats until it succeeds. It logs only changes: that
// the work begins to fail, and that it works again. failing remembers the previous outcome.
func (l *leader) logTry(failing *logonce.Condition, err error, message string, args ...any) {
	if l.ctx.Err() == nil { // while the node stops, all work fails
		failing.Retried(l.Logger, raftfsm.RetryLevel(err), err, message, args...)
	}
}

// failuresByNode remembers for which nodes one kind of work has failed. One goroutine uses it.
type failuresByNode map[string]*logonce.Condition

// logTryForNode logs when work about a node, such as its removal, begins to fail, and when it works again.
func (l *leader) logTryForNode(failures failuresByNode, err error, message, node string) {
	if failures[node] == nil {
		if err == nil {
			return // it has never failed
		}
		failures[node] = &logonce.Condition{}
	}
	l.logTry(failures[node], err, message, "node", node)
}

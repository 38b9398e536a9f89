package leader

import (
	"context"
	"log/slog"

	"github.com/chronos-go/chronos/internal/lasting"
	"github.com/chronos-go/chronos/raftfsm"
)

// retryLog logs work that the leader repeats until it succeeds. However often the work fails, the log
// has two messages: one that it fails, and one that it works again. If the work is about a node, such
// as removing a dead one, each node has its own two. One goroutine uses it.
type retryLog struct {
	failures map[string]*lasting.Condition // by node; "" for work that is about none
}

// note logs the outcome err of one try only if the work begins to fail, or works again. node is ""
// for work that is about no node. After ctx has ended it logs nothing, because the work fails then in
// any case.
func (l *retryLog) note(ctx context.Context, log *slog.Logger, err error, message, node string) {
	if ctx.Err() != nil {
		return
	}
	failure, hasEverFailed := l.failures[node]
	if !hasEverFailed {
		if err == nil {
			return
		}
		if l.failures == nil {
			l.failures = map[string]*lasting.Condition{}
		}
		failure = &lasting.Condition{}
		l.failures[node] = failure
	}
	var args []any
	if node != "" {
		args = []any{"node", node}
	}
	logLevel := raftfsm.RetryLevel(err)
	failure.Retried(log, logLevel, err, message, args...) // remembers the outcome, and logs a change
}

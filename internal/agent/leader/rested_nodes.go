package leader

import (
	"context"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// endRests commits an empty command when a node has rested after failures, unless the log has reached that time.
// The state machine has no clock, and gives that node queued executions only with the next entry.
func (l *leader) endRests(sessions map[string]*store.Session) {
	logTime := l.Node.Store().Applied().GetLogTime()
	now := l.Now().UnixNano()
	for _, sess := range sessions {
		for _, f := range sess.Failing {
			if logTime < f.RestsUntil && f.RestsUntil <= now {
				ctx, cancel := context.WithTimeout(l.ctx, l.checkInterval())
				defer cancel()
				barrier := &raftfsm.Command{Now: now, Body: &raftfsm.Command_Barrier{Barrier: &raftfsm.Barrier{}}}
				_, _ = l.Node.Propose(ctx, []*raftfsm.Command{barrier}) // the next check tries again
				return
			}
		}
	}
}

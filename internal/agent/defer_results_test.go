package agent

import (
	"testing"

	"github.com/chronos-go/chronos/raftfsm"
)

// A flush may begin after takeUnconfirmed has looked for one.
func TestFlushOutlastsDeferredResults(t *testing.T) {
	done := make(chan struct{})
	r := &results{deferred: []deferredResult{{command: &raftfsm.Command{}}}, flushWaiters: []chan struct{}{done}}
	if r.nextBatch(); isClosed(done) {
		t.Error("the flush has ended, although the leader may lose a result")
	}
}

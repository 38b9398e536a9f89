package agent

import (
	"context"
	"errors"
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

// A stopping node must not give its attempts back while their results are on the way.
func TestFlushWaitsForResultsUnderWay(t *testing.T) {
	for name, take := range map[string]func(*results){
		"a batch": func(r *results) {
			r.add(&raftfsm.Command{})
			r.nextBatch()
		},
		"deferred for too long": func(r *results) {
			r.deferred = []deferredResult{{command: resultsOfAll(t, r.a, "plain")[0]}}
			r.takeUnconfirmed()
		},
	} {
		r := agentWithLoad(t, 1, 10).results
		take(r)
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if err := r.flush(ended); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: the flush has not waited: %v", name, err)
		}
	}
}

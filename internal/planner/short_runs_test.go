package planner

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/disk/duties"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

func newHistoryWithNotes(t *testing.T) *history {
	h := newHistory(t)
	h.write((*store.Tx).RestartQueryIndex)
	notes := &duties.Notebook{}
	h.cfg.Notes = func() *duties.Notebook { return notes }
	return h
}

func TestShortRunsTakeTurnsWithManyJobs(t *testing.T) {
	h := newHistoryWithNotes(t)
	h.add("a", 2*time.Hour, nil)
	for i := range jobsPerScan - 1 {
		h.add(fmt.Sprint("m", i), 0, nil)
	}
	h.add("z", 2*time.Hour, nil)
	for range 4 {
		ctx, endRun := context.WithCancel(t.Context())
		h.scanFrom = ""
		h.cfg.Propose = func(ctx context.Context, cmds []*raftfsm.Command) ([]*raftfsm.Result, error) {
			endRun()
			return h.propose(ctx, cmds)
		}
		_ = h.continueScan(ctx)
	}
	if fmt.Sprint(h.pruned) != "[a z a z]" {
		t.Error(h.pruned)
	}
}

func TestRetentionOutlastsTheFourthRunThatCutsItShort(t *testing.T) {
	h := newHistoryWithNotes(t)
	h.add("a", 2*time.Hour, nil)
	ended, end := context.WithCancel(t.Context())
	end()
	_ = h.catchUp(t.Context(), lastRun{}) // a complete round does not count
	h.pruned = nil
	for run := 1; run <= 5; run++ {
		if err := h.catchUp(ended, lastRun{}); len(h.pruned) != run/4 {
			t.Errorf("run %d: %v; %v", run, h.pruned, err)
		}
	}
}

package agent

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// After an election, the announcement of a stop may still wait for its retry while other commands are committed.
// Each attempt that the node requeues meanwhile is assigned to it again.
func TestLateAnnouncementCausesNoBusyLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tooMany = 100
		log := slog.New(slog.DiscardHandler)
		a := New(Config{
			Name: "node", Concurrency: 1, DrainTimeout: DefaultDrainTimeout, Logger: log, Now: time.Now,
			OriginName: store.Origin.String,
			LabelMap:   func([]*store.Label) map[string]string { return nil },
		})
		defer a.dispatcher.Close()
		var assignments atomic.Int64
		cfg := raftfsm.Config{ID: "node", InMemory: true, Logger: log, OnApply: func(eff *raftfsm.Effects) {
			if assignments.Add(int64(len(eff.Assigned))) < tooMany { // a busy loop would never let the time pass
				a.Observe(eff)
			}
		}}
		testhook.ReduceBackgroundWork(&cfg)
		node, err := raftfsm.OpenNode(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = node.Close() }()
		a.Open(node)
		defer a.Stop()
		open := &raftfsm.Open{Node: "node", Incarnation: a.Incarnation(), Capacity: 1, Handlers: []string{"h"}, Features: node.Knows()}
		mustCommit(t, a, &raftfsm.Command{Body: &raftfsm.Command_Open{Open: open}})

		a.cfg.Propose = func(_ context.Context, announcement *raftfsm.Command) (*raftfsm.Result, error) {
			time.Sleep(announceWaitMax + time.Millisecond)
			putAndTrigger(t, a, "job", 1, &store.Definition{})
			time.Sleep(time.Second)
			mustCommit(t, a, announcement)
			return &raftfsm.Result{Code: raftfsm.Code_CODE_OK}, nil
		}
		if err := a.Drain(t.Context(), time.Now()); err != nil {
			t.Fatal(err)
		}
		a.EndAnnouncement()
		synctest.Wait()

		if n := assignments.Load(); n < 2 || n >= tooMany {
			t.Errorf("the attempt was assigned %d times within a second", n)
		}
		if n := node.Load("node", a.Incarnation()); n != 0 {
			t.Errorf("the node still has %d attempts after its announcement", n)
		}
	})
}

func TestRunAfterAnUnannouncedStopDoesNotPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := agentWithLoad(t, 1, 10)
		defer a.Stop()
		a.cfg.Propose = func(_ context.Context, c *raftfsm.Command) (*raftfsm.Result, error) {
			if c.GetOpen().Capacity == 0 {
				return nil, raftfsm.ErrNoLeader
			}
			return &raftfsm.Result{Code: raftfsm.Code_CODE_OK}, nil
		}
		a.announceStop()
		if err := a.Accept(t.Context()); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		a.pauseWhileStopUnannounced()
		if paused := time.Since(began); paused > 0 {
			t.Errorf("results wait for %v", paused)
		}
	})
}

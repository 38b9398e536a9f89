package cluster

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// stallingLog takes a minute for the line about a lost lease.
type stallingLog struct{ slog.Handler }

func (l stallingLog) WithAttrs([]slog.Attr) slog.Handler { return l }

func (stallingLog) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "chronos: lost contact with leader; canceling local attempts" {
		time.Sleep(time.Minute)
	}
	return nil
}

// A node that has lost its lease cancels its attempt before the next one starts, however slow its log is.
func TestLostLeaseCancelsBeforeTheNextAttempt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := rig.NewCluster(t, "a", "b", "c")
		c.Change = func(o *chronos.Options) { o.Logger = slog.New(stallingLog{slog.NewTextHandler(io.Discard, nil)}) }
		c.Open(c.Names...)
		defer c.CloseAll()
		var mu sync.Mutex
		var previous context.Context
		started := make(chan string, 10)
		work := func(ctx context.Context, x chronos.Execution) error {
			mu.Lock()
			if previous != nil && previous.Err() == nil {
				t.Errorf("attempt %d starts while the one before it runs", x.Attempt)
			}
			previous = ctx
			mu.Unlock()
			started <- x.Node
			if x.Attempt == 1 {
				<-ctx.Done()
			}
			return ctx.Err()
		}
		for _, name := range c.Names {
			if err := c.Nodes[name].Handle("work", work); err != nil {
				t.Fatal(err)
			}
			c.Run(name)
		}
		c.MustPut(chronos.Job{ID: "job", Handler: "work", Schedule: chronos.At(time.Now().Add(5 * time.Second))})
		holder := "addr-" + <-started
		c.Net.Isolate(holder)
		time.Sleep(30 * time.Second)
		c.Net.Join(holder)
		time.Sleep(2 * time.Minute)
		if len(started) != 1 {
			t.Errorf("%d attempts followed the first", len(started))
		}
	})
}

// Each message to a starved node waits for a processor, so each answer takes longer than the time between two renewals.
func TestSlowAnswersRenewTheLease(t *testing.T) {
	rig.InFleet(t, 3, func(t *testing.T, f *rig.Fleet) {
		f.Adjust = inMemory
		f.Start(numbered("n", 3)...)
		names := leaderFirst(f.Cluster, numbered("n", 3))
		lock, err := f.Nodes[names[1]].Lock(t.Context(), "lock")
		if err != nil {
			t.Fatal(err)
		}
		for _, from := range names {
			f.Net.Delay("addr-"+from, "addr-"+names[1], 700*time.Millisecond)
		}
		time.Sleep(30 * time.Second)
		if err := context.Cause(lock.Context()); err != nil {
			t.Errorf("%v:\n%s", err, f.Log(names[1]))
		}
	})
}

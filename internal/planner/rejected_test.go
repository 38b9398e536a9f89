package planner

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// TestRejectedFire: a job whose fire is rejected is named with the reason, left alone for a minute, and
// holds up no other. When the fire is accepted, it is named no more. The log says it once.
func TestRejectedFire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := store.Open(store.Options{InMemory: true, NoCompaction: true})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = st.Close() }()
		start := time.Now()
		tx := beginIndexed(t, st)
		for _, job := range []string{"bad", "good"} {
			err = errors.Join(err,
				tx.PutJob(job, &store.Job{Generation: 1, Version: 1, Definition: &store.Definition{Schedule: "@every 1h", Handler: "h"}}),
				tx.PutSchedule(job, &store.Schedule{Generation: 1, NextDue: start.UnixNano()}),
				tx.PutDue(store.DueEntry{At: start.UnixNano(), Kind: store.DueTick, Job: job}),
			)
		}
		late := store.DueEntry{At: start.UnixNano(), Kind: store.DueReady, Job: "late", Exec: "x"}
		if err = errors.Join(err, tx.PutDue(late), tx.Commit()); err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithTimeout(t.Context(), 200*time.Second)
		defer stop()
		var log strings.Builder
		asked := map[string][]time.Duration{}
		p := New(Config{
			View: st.View, Schedules: new(schedule.Cache), LookAhead: time.Second, Logger: slog.New(slog.NewTextHandler(&log, nil)),
			Propose: func(_ context.Context, cmds []*raftfsm.Command) ([]*raftfsm.Result, error) {
				out := make([]*raftfsm.Result, len(cmds))
				for i, c := range cmds {
					out[i] = &raftfsm.Result{}
					job := c.GetFire().GetJob() + c.GetReady().GetJob()
					asked[job] = append(asked[job], time.Since(start))
					if job != "good" && time.Since(start) < 150*time.Second {
						out[i] = &raftfsm.Result{Code: raftfsm.Code_CODE_REJECTED, Text: "too big"}
					}
				}
				return out, nil
			},
		})
		done := make(chan bool)
		go func() {
			p.Run(ctx)
			close(done)
		}()
		time.Sleep(100 * time.Second)
		if got := p.Trouble(); len(got) != 2 || got["bad"] != "too big" || got["late"] != "too big" {
			t.Errorf("in trouble: %v", got)
		}
		<-done
		if got := p.Trouble(); len(got) != 0 {
			t.Errorf("still in trouble: %v", got)
		}
		for job, want := range map[string]int{"good": 1, "bad": 4, "late": 4} {
			if len(asked[job]) != want {
				t.Errorf("%s was proposed at %v", job, asked[job])
			}
		}
		if n := strings.Count(log.String(), "level=ERROR"); n != 2 {
			t.Errorf("%d errors in the log:\n%s", n, log.String())
		}
	})
}

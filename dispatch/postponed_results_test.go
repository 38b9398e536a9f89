package dispatch

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Results wait while a due handler has yet to be called, but not for long, and not beside Around.
func TestResultsWaitForDueHandlers(t *testing.T) {
	for _, around := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var reported atomic.Int64
			call := make(chan struct{})
			cfg := Config{
				Report: func(Result) { reported.Add(1); runtime.Goexit() }, // which must lose no other result
				MayStart: func(a *Attempt) bool {
					if a.ID == "slow to call" {
						<-call
					}
					return true
				},
			}
			if around {
				cfg.Around = append(cfg.Around, func(ctx context.Context, _ *Attempt, _ http.Header) (context.Context, func(Result)) { return ctx, nil })
			}
			d := New(cfg)
			defer d.Close()
			if err := d.Handle("h", func(context.Context, *Attempt) error { return nil }); err != nil {
				t.Fatal(err)
			}
			assigned := int64(0)
			run := func(id string, want int64) {
				t.Helper()
				d.Assign([]*Attempt{{ID: id, Token: 1, Handler: "h", StartAt: time.Now()}})
				synctest.Wait()
				if assigned++; around {
					want = assigned - 1
				}
				if got := reported.Load(); got != want {
					t.Errorf("around %v, after %s: %d results are reported, want %d", around, id, got, want)
				}
			}
			run("slow to call", 0)
			run("first", 0)
			time.Sleep(postponedResultsWait)
			run("late", 2)
			run("next", 2)
			close(call)
			if synctest.Wait(); reported.Load() != 4 {
				t.Errorf("around %v: %d of 4 results are reported", around, reported.Load())
			}
		})
	}
}

// All handlers that are due together are called before the first result is reported.
func TestCrowdBeginsBeforeItsResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const crowd = 300
		var early atomic.Int64
		var d *Dispatcher
		d = New(Config{Report: func(Result) { early.Add(int64(d.Pending())) }})
		defer d.Close()
		if err := d.Handle("h", func(context.Context, *Attempt) error { return nil }); err != nil {
			t.Fatal(err)
		}
		var list []*Attempt
		for i := range crowd {
			list = append(list, &Attempt{ID: fmt.Sprint(i), Token: 1, Handler: "h", StartAt: time.Now()})
		}
		d.Assign(list)
		if synctest.Wait(); early.Load() > 0 {
			t.Error("a result was reported while attempts were waiting to start")
		}
	})
}

package dispatch

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestAttemptsOnStandby(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var ends string
		began := time.Now()
		d := New(Config{Report: func(r Result) {
			mu.Lock()
			defer mu.Unlock()
			ends += fmt.Sprintf("%s@%v ", r.ID, time.Since(began))
		}})
		defer d.Close()
		err := d.Handle("h", func(_ context.Context, a *Attempt) error {
			time.Sleep(time.Duration(a.Token) * time.Second)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		assign := func(job string, slots int, tokens ...uint64) {
			for _, token := range tokens {
				d.Assign([]*Attempt{{ID: fmt.Sprint(token), Job: job, Token: token, Handler: "h", StartAt: began, Slots: slots}})
			}
		}
		assign("other", 0, 20)
		assign("job", 0, 1)
		assign("job", 2, 2, 3, 4, 5, 6, 7, 8)
		synctest.Wait()
		if !d.Recall("3", 3) || d.Pending() != 5 {
			t.Errorf("%d attempts wait after the recall of one", d.Pending())
		}
		assign("job", 0, 3) // as after a snapshot
		time.Sleep(3 * time.Second)
		d.RequeueDue([]string{"job"})
		time.Sleep(time.Minute)
		synctest.Wait()
		if want := "1@1s 2@2s 6@3s 7@3s 8@3s 4@5s 5@7s 20@20s "; ends != want || len(d.standby) != 0 {
			t.Errorf("ends: %s, want %s; %d lines are left", ends, want, len(d.standby))
		}
	})
}

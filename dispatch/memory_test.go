package dispatch

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// The agent uses Config.Wait while results pile up, which happens in the middle of a crowd.
func TestWaitInterruptsACrowd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked, calls atomic.Int64
		until := time.Now().Add(time.Second)
		d := New(Config{Wait: func() bool { return asked.Add(1) > 1 && time.Now().Before(until) }})
		defer d.Close()
		_ = d.Handle("h", func(context.Context, *Attempt) error {
			calls.Add(1)
			return nil
		})
		var crowd []*Attempt
		for i := range 200 {
			crowd = append(crowd, &Attempt{ID: fmt.Sprint(i), Handler: "h"})
		}
		d.Assign(crowd)
		synctest.Wait()
		before := calls.Load()
		time.Sleep(2 * time.Second)
		if before > askWaitEvery || calls.Load() != 200 {
			t.Errorf("%d attempts have started before the end of the wait, %d in all", before, calls.Load())
		}
	})
}

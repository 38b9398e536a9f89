package chronos

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos/store"
)

func TestEachWayToWaitIsShown(t *testing.T) {
	now := time.Now()
	for value, name := range store.Wait_name {
		x := &store.Execution{Status: store.Status_STATUS_PENDING, Wait: store.Wait(value), ReadyAt: now.Add(time.Hour).UnixNano()}
		if shown := executionFrom("job", "1", x, now).Waiting; (shown == WaitingNone) != (x.Wait == store.Wait_WAIT_NONE) {
			t.Errorf("%s is shown as %q", name, shown)
		}
	}
}

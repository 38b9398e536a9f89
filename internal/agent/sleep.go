package agent

import (
	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/store"
)

// SleepUntil returns the error with which the handler of an attempt lets its execution sleep until a time on
// the scheduler's clock. The node reports exactly this time, instead of adding a delay to the end of the
// attempt. So the next attempt can tell from WokenFrom which sleep is over.
func SleepUntil(at *dispatch.Attempt, sleep *store.Step) error {
	at.Tag.(*attemptState).sleep.Store(sleep)
	return dispatch.RetryAfter(0, nil)
}

// WokenFrom returns the end of the sleep from which an attempt continues, 0 if there is none.
func WokenFrom(at *dispatch.Attempt) int64 { return at.Tag.(*attemptState).wokenFrom }

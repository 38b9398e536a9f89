package agent

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/store"
)

// An attempt that a stop interrupts does not count as a failure. So a job that takes longer than the time
// between two deployments starts over for ever, and nothing else reports that.

// interruptionsBeforeWarning is after how many interruptions in a row the next one is logged. One
// deployment can cause two, because the second attempt may begin on the node that stops next.
const interruptionsBeforeWarning = 2

// interruptedInARow returns how many of an execution's newest attempts a stop or a crash has ended.
func interruptedInARow(x *store.Execution) (count int) {
	for i, a := range slices.Backward(x.History) {
		if a.Reason != store.Reason_REASON_SHUTDOWN && a.Status != store.Status_STATUS_LOST {
			break
		}
		count++
		if i == 0 {
			count += int(x.Elided) // the history lacks these, between its first two attempts
		}
	}
	return count
}

// warnIfInterruptedOften logs that a stop has interrupted an execution once more, unless the attempt has
// saved a checkpoint, and so has made progress.
func (r *results) warnIfInterruptedOften(job, exec string, res dispatch.Result) {
	state, ok := res.Tag.(*attemptState)
	if !ok || state.interrupted < interruptionsBeforeWarning {
		return
	}
	saved := false
	_ = r.a.node.Store().View(func(read *store.Reader) error { // after an error, the warning is the safe side
		c, err := read.CheckpointHead(job, exec)
		saved = c.GetToken() == res.Token
		return err
	})
	if !saved {
		r.a.cfg.Warn("chronos: execution is interrupted again and again; raise Options.DrainTimeout, or save its work with Checkpoint",
			append(r.attemptAttrs(res), "count", state.interrupted+1, "duration", res.Ended.Sub(res.Started).Round(time.Millisecond),
				"advice", "each shutdown restarts the handler; give it time to finish, or save its progress with Step or Checkpoint")...)
	}
}

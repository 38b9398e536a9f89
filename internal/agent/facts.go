package agent

import (
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/store"
)

// Facts are what a handler learns of its execution, and the dispatcher does not need.
type Facts struct {
	CreatedAt  time.Time
	HasPayload bool
	// MaxAttempts and Timeout are the limits that the trigger has set in place of the job's, each 0 if it has not.
	MaxAttempts int
	Timeout     time.Duration
	Earlier
}

// Earlier is what earlier attempts have left in the record of an execution. It is shared with the state.
type Earlier struct {
	Progress  *store.Progress
	Output    []byte // of an attempt that a stop has interrupted
	Truncated bool
}

// earlierOf returns nil for most executions, so that a waiting attempt stays small.
func earlierOf(x *store.Execution) *Earlier {
	if x.Progress == nil && len(x.Output) == 0 {
		return nil
	}
	return &Earlier{x.Progress, x.Output, x.Truncated}
}

// FactsOf returns the facts as they were when an attempt was assigned.
func FactsOf(at *dispatch.Attempt) Facts {
	state := at.Tag.(*attemptState)
	facts := Facts{CreatedAt: timeOf(state.createdAt), HasPayload: state.hasPayload, MaxAttempts: int(state.ownAttempts), Timeout: state.ownTimeout}
	if state.earlier != nil {
		facts.Earlier = *state.earlier
	}
	return facts
}

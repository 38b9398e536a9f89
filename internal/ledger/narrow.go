package ledger

import (
	"context"

	"github.com/chronos-go/chronos/store"
)

// Narrowing selects executions by what only their records tell, so that a person can count what a call for many is
// going to change.
type Narrowing struct {
	Replaced    *bool // what IsReplaced has to report; nil: anything. RedriveAll leaves the replaced ones
	AwaitsRetry bool  // selects only those that RetryNow starts
}

type narrowingKey struct{}

// Narrow returns a context in which n applies to all lists of executions.
func Narrow(ctx context.Context, n Narrowing) context.Context {
	return context.WithValue(ctx, narrowingKey{}, n)
}

// NarrowingOf returns what Narrow has set.
func NarrowingOf(ctx context.Context) Narrowing {
	n, _ := ctx.Value(narrowingKey{}).(Narrowing)
	return n
}

func (n Narrowing) selects(x *store.Execution) bool {
	return (n.Replaced == nil || *n.Replaced == IsReplaced(x)) && (!n.AwaitsRetry || store.AwaitsRetry(x))
}

// IsReplaced reports whether a trigger with Replace has followed an execution.
func IsReplaced(x *store.Execution) bool {
	return x.Superseded || x.Reason == store.Reason_REASON_REPLACED
}

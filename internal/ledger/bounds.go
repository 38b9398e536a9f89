package ledger

import "context"

// Bounds keep the memory of a call from growing with the number of jobs. chronoshttp sets them for its requests. A zero
// field is no bound.
type Bounds struct {
	NoOutputs bool // the examples of ErrorGroups have no outputs, which may be large
	Selected  int  // CancelAll, RedriveAll and RetryNow refuse to select more executions
	// Failures is how many of the newest failures of all jobs count as unrepaired. A call sets FailuresCut if there are more.
	Failures    int
	FailuresCut bool
}

type boundsKey struct{}

// WithBounds returns a context in which calls keep within b.
func WithBounds(ctx context.Context, b *Bounds) context.Context {
	return context.WithValue(ctx, boundsKey{}, b)
}

// BoundsOf returns the bounds of a context, or zero ones.
func BoundsOf(ctx context.Context) *Bounds {
	if b, ok := ctx.Value(boundsKey{}).(*Bounds); ok {
		return b
	}
	return &Bounds{}
}

package bridge

import "context"

// A Request is one copy of a remote call. The caller or a proxy may send further copies, also to other nodes.
type Request struct {
	// ID is the same for all copies.
	ID [12]byte
	// Since is a position in the log from before the first copy, 0 if it is unknown.
	Since uint64
	// Commands counts the commands to which this copy has given their IDs.
	Commands uint32
}

// An Effect says what the copies of a request have done so far.
type Effect int

// The effects.
const (
	EffectUnknown  Effect = iota // the scheduler may have forgotten a copy
	EffectNone                   // no copy has changed anything
	EffectBegun                  // a copy has changed something, or was about to
	EffectFinished               // a copy has completed the work of Requests.Once
)

// Requests recognizes the copies of a request.
type Requests struct {
	// Position returns a value for Request.Since. Call Sync first.
	Position func() uint64
	// EffectOf returns the effect of a request, as far as this node has applied the log.
	EffectOf func(*Request) (Effect, error)
	// Once calls work, unless a copy of the request has completed it. If a copy has begun it, an error matches ErrUncertain.
	Once func(ctx context.Context, r *Request, work func() error) error
}

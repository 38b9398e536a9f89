package machine

import (
	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// WithAnotherAttempt returns a copy of an execution whose history ends with a further, empty attempt.
func WithAnotherAttempt(x *store.Execution) *store.Execution {
	x = proto.CloneOf(x)
	addAttempt(x, &store.Attempt{})
	return x
}

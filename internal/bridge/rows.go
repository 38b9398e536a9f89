package bridge

import (
	"errors"
	"time"

	"github.com/chronos-go/chronos/internal/bridge/relays"
	"github.com/chronos-go/chronos/internal/tracing"
)

// ErrOutboxUnavailable accompanies the error of a direct signal that needs a database which fails. The text of that error is
// the driver's, and may name the database's user and host.
var ErrOutboxUnavailable = errors.New("outbox: the database is unavailable")

// A Caller is what a row of an outbox keeps of the call that has written it.
type Caller struct {
	At    time.Time
	Actor string
	Trace tracing.Context
}

// A CancelRow is a row of an outbox that cancels a group.
type CancelRow struct {
	relays.Line
	Key   string // of its receipt
	Actor string
}

// A SignalRow is a row of an outbox that signals the item with a key.
type SignalRow struct {
	Job, Key, Name string
	Value          []byte
	At             time.Time // of the call
	Actor          string
}

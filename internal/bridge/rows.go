package bridge

import (
	"time"

	"github.com/chronos-go/chronos/internal/bridge/relays"
	"github.com/chronos-go/chronos/internal/tracing"
)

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

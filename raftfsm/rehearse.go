package raftfsm

import (
	"context"
	"fmt"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/machine"
)

// Rehearse returns the result that a command would have in this node's state, if the cluster used a
// feature level. It changes nothing. A level cannot be lowered again, so a caller asks this before it
// raises one for the command.
//
// The node applies no entry meanwhile, and the time grows with the number of unfinished executions.
func (n *Node) Rehearse(ctx context.Context, level uint32, c *Command) (*Result, error) {
	// The round trip refuses what Propose refuses, and gives the state machine a copy of its own.
	requests, err := splitIntoRequests([]*Command{c})
	if err != nil {
		return nil, err
	}
	batch, err := command.Decode(command.Seal(requests[0].body))
	if err != nil {
		return nil, err
	}
	return n.fsm.rehearse(ctx, level, batch.Commands[0])
}

// rehearse carries out a command between two batches of the log, in a transaction that it discards.
func (f *fsm) rehearse(ctx context.Context, level uint32, c *Command) (res *Result, err error) {
	select {
	case f.writing <- struct{}{}:
		defer func() { <-f.writing }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("raftfsm: rehearsal panicked: %v", r)
		}
	}()
	if err := f.stopped(); err != nil {
		return nil, stoppedBy(err)
	}
	tx := f.st.Begin()
	defer tx.Discard()
	return machine.Rehearse(tx, level, c)
}

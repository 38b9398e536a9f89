package raftfsm

import (
	"context"
	"fmt"
	"time"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/machine"
)

// Rehearse returns the results that commands would have in this node's state, if the cluster used a
// feature level. The results end with the first command that is accepted. It changes nothing. A level
// cannot be lowered again, so a caller asks this before it raises one.
//
// The node applies no entry meanwhile, and the time grows with the number of unfinished executions.
func (n *Node) Rehearse(ctx context.Context, level uint32, cmds []*Command) (results []*Result, err error) {
	// The round trip refuses what Propose refuses, and gives the state machine copies of its own.
	requests, err := splitIntoRequests(cmds)
	if err != nil {
		return nil, err
	}
	var copies []*Command
	for _, r := range requests {
		batch, err := command.Decode(command.Seal(r.body))
		if err != nil {
			return nil, err
		}
		copies = append(copies, batch.Commands...)
	}
	if err := n.pauseApplying(ctx); err != nil {
		return nil, err
	}
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("raftfsm: rehearsal panicked: %v", r)
		}
		<-n.fsm.writing
	}()
	if err := n.fsm.stopped(); err != nil {
		return nil, stoppedBy(err)
	}
	tx := n.st.Begin()
	defer tx.Discard()
	return machine.Rehearse(tx, level, copies)
}

// pauseApplying takes fsm.writing between two batches of the log. It fails on a full disk, where the
// state machine may wait for space without a limit.
func (n *Node) pauseApplying(ctx context.Context) error {
	for {
		if err := n.checkSpace(); err != nil {
			return err
		}
		select {
		case n.fsm.writing <- struct{}{}:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(diskPollInterval):
		}
	}
}

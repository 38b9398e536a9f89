package raftfsm

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/raftfsm/internal/machine"
	"github.com/chronos-go/chronos/store"
)

// WholeLogState returns the state after all entries of this node's log, and needs no leader. A follower hears of
// a commit after the caller has, so its applied state can lack acknowledged writes that its log has. The result
// can also have writes that were never acknowledged. The node's own state does not change.
//
// If the rest of the log cannot be applied within a limit, it logs why, and returns the applied state. Call
// Release after use.
func (n *Node) WholeLogState(ctx context.Context, limit time.Duration) *store.Snapshot {
	if n.raft.LastIndex() > n.st.Index() {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		content, err := n.applyRestAside(ctx)
		if err == nil {
			return content
		}
		n.log.Warn("chronos: cannot add the end of the log to a backup; it has only what this node has applied", "error", err,
			"advice", "keep this node's directory, and check its disk")
	}
	return n.st.Snapshot()
}

// applyRestAside applies the entries that the state lacks to a transaction that is never committed, with a state
// machine of its own.
func (n *Node) applyRestAside(ctx context.Context) (content *store.Snapshot, err error) {
	select {
	case n.fsm.writing <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("raftfsm: apply panicked: %v", r)
		}
		<-n.fsm.writing
	}()
	aside := &fsm{}
	if aside.machine, err = machine.New(n.st, n.cfg.supportedLevel()); err != nil {
		return nil, err
	}
	tx := n.st.Begin()
	defer tx.Discard()
	err = n.logs.ReadAfter(ctx, n.st.Index(), func(l *raft.Log) error {
		_, err := aside.applyEntry(tx, &Effects{}, l)
		if err == nil && tx.Unpacks() { // later entries would not see the restored records
			return errors.New("it completes a restore")
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return tx.Snapshot(), nil
}

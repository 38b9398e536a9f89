package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/machine/tally"
)

// This file decides in which steps package tally builds the indexes, and when. From feature level 5 on,
// lists read the query index. At level 4, entries maintain the index of failures. A state that is restored below
// level 6 gets its index in steps, too.

// extendIndex makes the next step of the index that belongs to the feature level.
func (e *entry) extendIndex(c *command.IndexFailures) (*command.Result, error) {
	if e.m.loading != nil { // a backup is being restored
		return &command.Result{Code: command.Code_CODE_BUSY}, nil
	}
	extend := e.extendIndexThenKinds
	limit := queryIndexStep
	if !e.follows(queryIndexReplacesFailures) {
		extend = e.extendFailureIndex
		limit = indexReadMax
	}
	if c.Limit > 0 {
		limit = min(limit, int(c.Limit))
	}
	extended, err := extend(limit)
	return &command.Result{Changed: extended}, err
}

// beginQueryIndex makes the first step of the query index. So a new or small state has it at once.
func (e *entry) beginQueryIndex() error {
	if !e.follows(queryIndexBeginsAtOnce) || e.m.loading != nil {
		return nil
	}
	_, err := e.extendIndexThenKinds(queryIndexStep)
	return err
}

// extendIndexThenKinds makes a step of the query index. Once the index is complete, it gives older records their
// kinds.
func (e *entry) extendIndexThenKinds(limit int) (extended bool, err error) {
	if extended, err = tally.ExtendQueryIndex(e.tx.Tx, tally.Limit{Records: limit, Bytes: indexReadSize}); err != nil {
		return false, err
	}
	gave, err := e.giveKinds(limit)
	return extended || gave, err
}

// extendFailureIndex makes a step of the index of failures. It returns false if the index was complete.
func (e *entry) extendFailureIndex(limit int) (extended bool, err error) {
	return tally.ExtendFailureIndex(e.tx.Tx, tally.Limit{Records: limit, Bytes: indexReadSize}, command.MaxRecordsPerCommand)
}

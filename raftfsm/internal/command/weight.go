package command

import "github.com/chronos-go/chronos/store"

// The store applies an entry in one transaction, so what it may write is bounded before it is
// proposed. The unit is a cell: one key with a small record. The weights include the queued
// executions that an entry starts. The index of changes and the counts of backfills can exceed them; the
// store then flushes the commit in parts.
const (
	MaxWeight = 6_000     // cells that one entry may write
	MaxBytes  = 500 << 10 // size of its commands, below the 512 KiB that Raft suggests

	// MaxRecordsPerCommand bounds the executions or records that one command ends or deletes, so that
	// other entries get their turn in between.
	MaxRecordsPerCommand = 500

	// MaxImplicitVersionSize is the size of the largest definition whose first version has no record until
	// the first edit. That edit writes it, too, and no command says how large it is.
	MaxImplicitVersionSize = 512

	cellBytes              = 192
	cellsPerCommand        = 5 // schedule, due index (off and on), job, answer
	cellsPerRun            = 5 // execution, active, due or waiting, lock, deadline
	cellsPerSpan           = 2 // of a range of due times that do not run
	cellsPerJobChange      = 2 // the record of a job's change, and its entry in the index
	cellsPerEndedExecution = 6 // of an execution that a command ends, deletes or indexes, with the longest keys
	cellsPerDeletedKey     = 1

	earlierLogsBytes = 52 << 10 // what the attempts before have logged; it is written again with each new log
)

// The store must accept an entry on top of what its transaction holds already.
var _ = [store.MaxBytes - MaxWeight*cellBytes - (1 << 20)]struct{}{}

// Weight estimates the most that a command writes to the store. Log entries are packed by it, so that
// each fits into one transaction. The unit is a cell: one key with a small record.
func Weight(c *Command, commandBytes int) int {
	n := cellsPerCommand
	switch b := c.Body.(type) {
	case *Command_Barrier:
		return 1
	case *Command_Put:
		n += putWeight(b.Put, commandBytes)
	case *Command_Fire:
		// A span is a range of due times that do not run.
		n += cellsPerRun*len(b.Fire.GetRuns()) + cellsPerSpan*len(b.Fire.GetSpans())
	case *Command_Backfill:
		n += cellsPerRun * len(b.Backfill.GetDue())
	case *Command_Load:
		for _, rec := range b.Load.GetRecords() {
			n += cellsForRecord(len(rec.Key) + len(rec.Payload))
		}
	case *Command_Unload, *Command_PruneEvents:
		n += cellsPerDeletedKey * MaxRecordsPerCommand
	case *Command_CancelBackfill, *Command_Expire, *Command_Forget, *Command_IndexFailures:
		n += cellsPerEndedExecution * MaxRecordsPerCommand
	case *Command_Delete:
		n += cellsPerEndedExecution*MaxRecordsPerCommand + cellsPerJobChange
	case *Command_Resolve:
		n += cellsPerEndedExecution * endedAtMost(b.Resolve.GetLimit())
	case *Command_Prune:
		n += cellsPerEndedExecution * endedAtMost(b.Prune.GetLimit())
		if deletesOldVersions := b.Prune.GetKeepVersions() > 0; deletesOldVersions {
			n += cellsPerDeletedKey * MaxRecordsPerCommand
		}
	case *Command_Finish, *Command_HandBack:
		n += cellsPerRun + cellsForBytes(commandBytes)
		if len(c.GetFinish().GetLog()) > 0 || len(c.GetHandBack().GetLog()) > 0 {
			n += cellsForBytes(earlierLogsBytes) // the logs of earlier attempts are written again
		}
	default:
		n += cellsPerRun + cellsForBytes(commandBytes)
	}
	return n
}

// putWeight estimates what creating or editing a job writes, in cells: keys with a small record. A
// small job gets the history record of its version 1 only at its first edit.
func putWeight(put *Put, commandBytes int) int {
	const definitionCopies = 2 // in the job, and in its history of versions
	n := definitionCopies*cellsForBytes(commandBytes) + cellsPerJobChange
	if isFirstEdit := put.GetBaseVersion() == 1; isFirstEdit {
		n += cellsForRecord(MaxImplicitVersionSize) + cellsPerJobChange
	}
	return n
}

// cellsForRecord returns how much one record counts toward the limit on a log entry's writes: one cell
// (the unit of that limit) for its key, and more for its size.
func cellsForRecord(bytes int) int { return 1 + cellsForBytes(bytes) }

// busyMax is how many unfinished executions of a job one entry looks at, to keep the versions they have used.
const busyMax = 5_000

// TooBusyForVersions reports whether the removal of a job's old versions must wait. The removal reads
// every unfinished execution to keep the versions in use, and one log entry reads at most busyMax.
func TooBusyForVersions(st *store.Schedule) bool {
	return st.GetActive()+uint64(len(st.GetBuffer())) > busyMax
}

// endedAtMost returns how many executions a command with this limit ends or deletes at most. A limit
// of 0 means MaxRecordsPerCommand.
func endedAtMost(limit uint32) int {
	if limit == 0 || limit > MaxRecordsPerCommand {
		return MaxRecordsPerCommand
	}
	return int(limit)
}

// cellsForBytes converts a size to cells, rounded up. A cell is one key with a small record, the unit
// in which the writes of a log entry are limited.
func cellsForBytes(bytes int) int { return (bytes + cellBytes - 1) / cellBytes }

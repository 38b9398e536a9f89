package command

import "github.com/chronos-go/chronos/store"

// The store applies an entry in one transaction, so what it may write is bounded before it is
// proposed. The unit is a cell: one key with a small record. The weights include the queued
// executions that an entry starts. The index of changes and the counts of backfills can exceed them; the
// store then flushes the commit in parts.
const (
	MaxWeight = 6_000     // cells that one entry may write
	MaxBytes  = 500 << 10 // size of its commands, below the 512 KiB that Raft suggests

	// MaxEndedPerCommand bounds the executions or records that one command ends or deletes, so that
	// other entries get their turn in between.
	MaxEndedPerCommand = 500

	// MaxImplicitVersionSize is the size of the largest definition whose first version has no record until
	// the first edit. That edit writes it, too, and no command says how large it is.
	MaxImplicitVersionSize = 512

	cellBytes   = 192
	cellsBase   = 5 // schedule, due index (off and on), job, answer
	cellsPerRun = 5 // execution, active, due or waiting, lock, deadline
	cellsChange = 2 // the record of a job's change, and its entry in the index
	cellsSwept  = 6 // of an execution that a command ends or deletes

	earlierLogs = 52 << 10 // what the attempts before have logged; it is written again with each new log
)

// The store must accept an entry on top of what its transaction holds already.
var _ = [store.MaxBytes - MaxWeight*cellBytes - (1 << 20)]struct{}{}

// Weight estimates the most that a command writes to the store, in cells. A cell is one key with a small
// record; a large record counts as several (cellsFor). encoded is the size of the command in bytes. Log
// entries are packed by this number, so that each fits into one transaction.
//
// A command that ends or deletes many executions handles at most MaxEndedPerCommand, at cellsSwept cells each.
func Weight(c *Command, encoded int) int {
	n := cellsBase
	switch b := c.Body.(type) {
	case *Command_Barrier:
		return 1
	case *Command_Put:
		n += 2*cellsFor(encoded) + cellsChange // the job, its version, and who changed it
		if b.Put.GetBaseVersion() == 1 {       // the first edit also writes the record of version 1
			n += 1 + cellsFor(MaxImplicitVersionSize) + cellsChange
		}
	case *Command_Fire:
		// A span is a range of due times that do not run.
		n += cellsPerRun*len(b.Fire.GetRuns()) + 2*len(b.Fire.GetSpans())
	case *Command_Backfill:
		n += cellsPerRun * len(b.Backfill.GetDue())
	case *Command_Load:
		for _, rec := range b.Load.GetRecords() {
			n += 1 + cellsFor(len(rec.Key)+len(rec.Payload))
		}
	case *Command_Unload, *Command_PruneEvents:
		n += MaxEndedPerCommand
	case *Command_IndexFailures:
		n += cellsSwept * MaxEndedPerCommand // with the longest keys
	case *Command_Delete:
		n += cellsSwept*MaxEndedPerCommand + cellsChange
	case *Command_CancelBackfill:
		n += cellsSwept * MaxEndedPerCommand
	case *Command_Expire:
		n += cellsSwept * MaxEndedPerCommand
	case *Command_Forget:
		n += cellsSwept * MaxEndedPerCommand
	case *Command_Resolve:
		n += cellsSwept * sweptAtMost(b.Resolve.GetLimit())
	case *Command_Prune:
		n += cellsSwept * sweptAtMost(b.Prune.GetLimit())
		if b.Prune.GetKeepVersions() > 0 { // it also deletes old versions
			n += MaxEndedPerCommand
		}
	default:
		n += cellsPerRun + cellsFor(encoded)
		if len(c.GetFinish().GetLog())+len(c.GetHandBack().GetLog()) > 0 { // the logs of earlier attempts are written again
			n += cellsFor(earlierLogs)
		}
	}
	return n
}

// busyMax is how many unfinished executions of a job one entry looks at, to keep the versions they have used.
const busyMax = 5_000

// TooBusyForVersions reports whether the removal of a job's old versions must wait. The removal reads
// every unfinished execution to keep the versions in use, and one log entry reads at most busyMax.
func TooBusyForVersions(st *store.Schedule) bool {
	return st.GetActive()+uint64(len(st.GetBuffer())) > busyMax
}

// sweptAtMost returns how many executions a command with this limit ends or deletes at most. A limit
// of 0 means MaxEndedPerCommand.
func sweptAtMost(limit uint32) int {
	if limit == 0 || limit > MaxEndedPerCommand {
		return MaxEndedPerCommand
	}
	return int(limit)
}

// cellsFor returns how many cells a record of this size counts as, rounded up. A cell is one key with
// a small record, the unit in which the writes of a log entry are limited.
func cellsFor(bytes int) int { return (bytes + cellBytes - 1) / cellBytes }

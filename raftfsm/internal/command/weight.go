package command

import "github.com/chronos-go/chronos/store"

// The store applies an entry in one transaction, so what it may write is bounded before it is
// proposed. One small record weighs 1 (a "cell" in errors). The weights include the queued
// executions that an entry starts. The index of changes and the counts of backfills can exceed them; the
// store then flushes the commit in parts.
const (
	MaxWeight = 6_000     // of all commands in one entry
	MaxBytes  = 500 << 10 // size of its commands, below the 512 KiB that Raft suggests

	// maxPayloadCommandBytes is the size of a command with the largest payload of an item.
	maxPayloadCommandBytes = 1 << 20

	// MaxRecordsPerCommand bounds the executions or records that one command ends or deletes, so that
	// other entries get their turn in between.
	MaxRecordsPerCommand = 500

	// MaxRunsPerMakeUp bounds the due times of a MakeUp, and the parents of a record that it runs.
	MaxRunsPerMakeUp = 250
	// MaxSkippedParentBytes is the size of its parents at which such a record takes no further one.
	MaxSkippedParentBytes = 64 << 10

	// MaxImplicitVersionSize is the size of the largest definition whose first version has no record until
	// the first edit. That edit writes it, too, and no command says how large it is.
	MaxImplicitVersionSize = 512

	bytesPerWeightUnit      = 192
	weightPerCommand        = 5 // schedule, due index (off and on), job, answer
	weightPerRun            = 5 // execution, active, due or waiting, lock, deadline
	weightPerSpan           = 2 // of a range of due times that do not run
	weightPerJobChange      = 2 // the record of a job's change, and its entry in the index
	weightPerEndedExecution = 6 // of an execution that a command ends, deletes or indexes, with the longest keys
	weightPerDeletedKey     = 1

	earlierLogsBytes = 52 << 10 // what the attempts before have logged; it is written again with each new log
)

// The store must accept an entry on top of what its transaction holds already.
var _ = [store.MaxBytes - MaxWeight*bytesPerWeightUnit - (1 << 20)]struct{}{}

// MaxBytesOf returns how large a command may be. One that carries the payload of an item cannot be split, so it may
// exceed MaxBytes, and then gets an entry of its own. A leader that does not know Level9 refuses it.
func MaxBytesOf(c *Command) int {
	payload := c.GetTrigger().GetPayload()
	if children := c.GetAddChildren(); children != nil {
		payload = children.Triggers
	}
	if records := c.GetLoad().GetRecords(); len(records) == 1 {
		payload = records[0].GetPayload()
	}
	return min(MaxBytes+len(payload), maxPayloadCommandBytes)
}

// Weight estimates the most that a command writes to the store. Log entries are packed by it, so that
// each fits into one transaction. One small record weighs 1.
func Weight(c *Command, commandBytes int) int {
	n := weightPerCommand
	if c.PartOf != nil { // the commands of a call share its record
		n++
	}
	switch b := c.Body.(type) {
	case *Command_Barrier:
		return 1
	case *Command_Put:
		n += putWeight(b.Put, commandBytes)
	case *Command_Fire:
		// A span is a range of due times that do not run.
		n += weightPerRun*len(b.Fire.GetRuns()) + weightPerSpan*len(b.Fire.GetSpans())
	case *Command_Backfill:
		n += weightPerRun * len(b.Backfill.GetDue())
	case *Command_MakeUp:
		n += weightPerRun*max(len(b.MakeUp.GetDue()), 1) + 2*weightPerSpan + weightOfParents(b.MakeUp)
	case *Command_Load:
		for _, rec := range b.Load.GetRecords() {
			n += weightOfRecord(len(rec.Key) + len(rec.Payload))
		}
		for _, block := range b.Load.GetBlocks() {
			n += weightOfRecord(len(block))
		}
	case *Command_Unload, *Command_PruneEvents:
		n += weightPerDeletedKey * MaxRecordsPerCommand
	case *Command_CancelBackfill, *Command_Expire, *Command_Forget, *Command_IndexFailures:
		n += weightPerEndedExecution * MaxRecordsPerCommand
	case *Command_Delete:
		n += (weightPerEndedExecution+weightPerDeletedKey)*MaxRecordsPerCommand + weightPerJobChange // and pauses of groups
	case *Command_Resolve:
		n += weightPerEndedExecution * effectiveLimit(b.Resolve.GetLimit())
	case *Command_Prune:
		n += weightPerEndedExecution * effectiveLimit(b.Prune.GetLimit())
		if deletesOldVersions := b.Prune.GetKeepVersions() > 0; deletesOldVersions {
			n += weightPerDeletedKey * MaxRecordsPerCommand
		}
	case *Command_DropResults:
		n += 2*weightPerEndedExecution + weightPerDeletedKey*MaxRunsPerMakeUp
	case *Command_BeginErasure:
		n += weightPerDeletedKey * MaxRecordsPerErase
	case *Command_Erase:
		n += weightPerEndedExecution + 2*weightPerDeletedKey*MaxRecordsPerErase // this also limits the large payloads that one entry removes
		if b.Erase.GetUnborn() != nil {
			n += weightOfBytes(MaxBytes / 2) // the rest of the part is written again
		}
		if b.Erase.GetDeletedJob() {
			n += 3 * weightPerDeletedKey * MaxRecordsPerCommand // versions, changes and their index
		}
	case *Command_PruneExpired:
		const weightPerSchedule = 1 // each record may be of another job
		n += (weightPerEndedExecution + weightPerSchedule) * MaxRecordsPerCommand
	case *Command_Shed: // with the former keys that it may turn into bare ones
		n += 2*weightPerEndedExecution*MaxRecordsPerShed + 4*weightPerDeletedKey*MaxRecordsPerCommand
	case *Command_Finish, *Command_HandBack, *Command_ReportProgress:
		n += weightPerRun + weightOfBytes(commandBytes)
		if len(c.GetFinish().GetLog()) > 0 || len(c.GetHandBack().GetLog()) > 0 || c.GetReportProgress().GetLog() != nil {
			n += weightOfBytes(earlierLogsBytes) // the logs of earlier attempts are written again
		}
	case *Command_Checkpoint:
		n += weightPerRun + weightOfBytes(commandBytes+min(int(b.Checkpoint.GetOffset()), store.CheckpointPartSize))
	default:
		n += weightPerRun + weightOfBytes(commandBytes)
	}
	return n
}

// weightOfParents estimates the runs that a MakeUp creates for the results that the pause of a follower has skipped.
func weightOfParents(c *MakeUp) int {
	if !c.GetManyParents() {
		return 0
	}
	return (weightPerRun+2)*MaxRunsPerMakeUp + weightOfBytes(MaxSkippedParentBytes)
}

// putWeight estimates how much creating or editing a job writes. One small record weighs 1.
func putWeight(put *Put, commandBytes int) int {
	const definitionCopies = 2 // in the job, and in its history of versions
	n := definitionCopies*weightOfBytes(commandBytes) + weightPerJobChange
	if isFirstEdit := put.GetBaseVersion() == 1; isFirstEdit {
		// A small job has no history until its first edit, which then writes version 1, too.
		const version1BytesAtMost = MaxImplicitVersionSize
		n += weightOfRecord(version1BytesAtMost) + weightPerJobChange
	}
	return n
}

// weightOfRecord returns how much one record counts toward the limit on a log entry's writes: 1 for its
// key, and more for its size.
func weightOfRecord(bytes int) int { return 1 + weightOfBytes(bytes) }

// busyMax is how many unfinished executions of a job one entry looks at, to keep the versions they have used.
const busyMax = 5_000

// TooBusyForVersions reports whether the removal of a job's old versions must wait. The removal reads
// every unfinished execution to keep the versions in use, and one log entry reads at most busyMax. It does
// not read the queue of the job, so it also waits while retries are there.
func TooBusyForVersions(st *store.Schedule) bool {
	return st.GetActive()+st.GetActiveGrouped()+uint64(len(st.GetBuffer())) > busyMax || st.GetQueuedRetries() > 0
}

// effectiveLimit returns how many executions a command with this limit ends or deletes at most. A limit
// of 0 means MaxRecordsPerCommand.
func effectiveLimit(limit uint32) int {
	if limit == 0 || limit > MaxRecordsPerCommand {
		return MaxRecordsPerCommand
	}
	return int(limit)
}

// weightOfBytes returns how much a size counts toward the limit on a log entry's writes, rounded up.
func weightOfBytes(bytes int) int { return (bytes + bytesPerWeightUnit - 1) / bytesPerWeightUnit }

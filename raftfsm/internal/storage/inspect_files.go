package storage

import (
	"fmt"
)

// evidence is what the files of a directory say before anything is changed. Log and snapshots
// are the truth, and the state results from them. But if the state is intact and the log is
// not, the state may have what the log has lost.
type evidence struct {
	dir              string
	noUsableLog      bool       // there is no raft.db, or none that can be used
	log              logExtent  // what raft.db holds
	snapshots        []snapshot // newest first
	state            stateFound
	highestIndexSeen uint64 // highest entry that any file mentions
	lostIndex        uint64 // last entry that raft.db once had and has lost; 0 if it has lost none
	acceptLostWrites bool   // see Config.AcceptLostWrites
	clustered        bool   // the node is a cluster member, so its log may be empty until the leader sends entries
}

// logExtent is the range of entries in raft.db.
type logExtent struct {
	id          string
	first, last uint64 // 0: no entries
	intactFrom  uint64 // entries from here to last are intact and without a gap; last+1 if last is damaged
	damage      string // why entries before intactFrom cannot be used
	term        uint64 // of the last entry
	// hasCommand reports whether entries from..to contain a command, or cannot be read.
	hasCommand func(from, to uint64) bool
}

type snapshot struct {
	id          string
	logID       string
	index, term uint64
	verify      func() error // reads the whole snapshot
}

// stateFound is the state in state/.
type stateFound struct {
	err                error // it is damaged
	logID              string
	index              uint64 // applied
	term               uint64
	termDiffersFromLog bool   // the log has another term at index
	suspectedDamage    string // what earlier starts suggest is wrong with it; it is then rebuilt, if possible
	crashLoop          bool   // several starts in a row crashed, so it stays only if all of it is verified
	missing            bool   // there was no state/ at all
}

// plan says how to make the directory usable.
type plan struct {
	isNewDirectory        bool
	newLog                bool     // put a new log in place
	whyQuarantineState    string   // why the state is moved to quarantine; "" if it stays
	restore               bool     // Raft restores its newest snapshot
	verify                bool     // verify the state before it is used
	needsSnapshotOfState  bool     // write a snapshot of the state and let Raft start there
	snapshotsToQuarantine []string // damaged ones, or those of a log that is replaced
	logID                 string   // of the new log; "" for a new one
	lastIndex             uint64   // entry that Raft must have after its start
	reason                string   // what needs repair, for the log; "" if nothing does
}

// coversAfter reports whether the log can continue a snapshot or state that ends at entry base, without
// a gap or a damaged entry. An intact log of entries 21 to 50 can continue 20 or later, but not 19.
func (l *logExtent) coversAfter(base uint64) bool {
	switch {
	case base == 0: // there is nothing to continue
		return l.isIntactFrom(1)
	case base >= l.last: // no entry of the log is needed
		return true
	}
	return l.isIntactFrom(base + 1)
}

// isIntactFrom reports whether no entry is missing or damaged from index to the end of the log. It is
// false for an empty log.
func (l *logExtent) isIntactFrom(index uint64) bool {
	return l.first > 0 && l.first <= index && l.intactFrom <= index
}

// choosePlan decides how to make the directory usable: keep the state, rebuild it from snapshot and
// log, or begin with an empty one. It only decides, and changes nothing.
func (e *evidence) choosePlan() (plan, error) {
	switch {
	case e.noUsableLog:
		return e.planWithoutLog()
	case e.clustered && e.isBlank():
		return plan{}, nil // nothing to repair: a new member that still waits for its first entry
	case e.state.err != nil:
		return e.planToRebuildState(e.state.err.Error())
	case e.state.index == 0:
		return e.planToFillEmptyState()
	case e.state.logID == "":
		return e.planToRebuildState("it does not say which log it belongs to")
	case e.state.logID != e.log.id:
		return plan{}, &DamageError{Path: e.dir, Remedy: remedyMixedFiles,
			Reason: fmt.Sprintf("state/ belongs to log %s, raft.db is log %s: the directory is a mixture of two", e.state.logID, e.log.id)}
	case e.state.termDiffersFromLog:
		return e.planToRebuildState(fmt.Sprintf("its entry %d is of term %d, the one in raft.db is not", e.state.index, e.state.term))
	case e.stateLacksWritesOfSnapshot():
		return e.planToRebuildState(fmt.Sprintf("it ends at entry %d, before the snapshot at %d", e.state.index, e.newestSnapshotIndex()))
	case e.state.suspectedDamage != "":
		return e.planForSuspectState()
	}
	return e.planToKeepState()
}

// isBlank reports whether the directory was never used: no file mentions a log entry, and there is no
// damaged state that could hide one.
func (e *evidence) isBlank() bool { return e.highestIndexSeen == 0 && e.state.err == nil }

// stateLacksWritesOfSnapshot reports whether the newest snapshot may have writes that the state has not
// applied. The state would never get them, because Raft replays only what follows the snapshot.
func (e *evidence) stateLacksWritesOfSnapshot() bool {
	snapshotIndex := e.newestSnapshotIndex()
	return e.state.index < snapshotIndex && e.log.hasCommand(e.state.index+1, snapshotIndex)
}

// planForSuspectState plans the start with a state that opens, but that an earlier process suspected of damage. It is
// rebuilt if possible, and otherwise kept and verified.
func (e *evidence) planForSuspectState() (plan, error) {
	if p, err := e.planToRebuildState(e.state.suspectedDamage); err == nil {
		return p, nil
	}
	p, err := e.planToKeepState()
	p.verify = true
	return p, err
}

// newestSnapshotIndex returns the last entry of the newest snapshot, 0 if there is no snapshot.
func (e *evidence) newestSnapshotIndex() uint64 {
	if len(e.snapshots) == 0 {
		return 0
	}
	return e.snapshots[0].index
}

// planToKeepState plans a start with the present state. Normally the newest snapshot and the log have
// every entry, and nothing needs repair.
func (e *evidence) planToKeepState() (plan, error) {
	snapshotIndex := e.newestSnapshotIndex()
	lastIndex := max(e.log.last, snapshotIndex)
	if !e.logHasEverythingAfter(snapshotIndex) || e.state.index > lastIndex {
		return e.planToRepairLogFromState()
	}
	return plan{lastIndex: lastIndex, verify: e.state.crashLoop}, nil // damage may be why earlier starts crashed
}

// planToRepairLogFromState is for a log with lost or damaged entries. If the state has applied them all, a
// new snapshot of the state takes their place. A state at entry 50 makes up for a damaged entry 30, for
// example, but not for entry 60.
func (e *evidence) planToRepairLogFromState() (plan, error) {
	state := e.state
	log := e.log
	if !e.logHasEverythingAfter(state.index) || state.index < e.newestSnapshotIndex() {
		return plan{}, e.errUnrecoverable(log.damage)
	}
	why := "raft.db: " + log.damage
	if log.last < state.index {
		why = fmt.Sprintf("raft.db ends at entry %d, the state at %d", log.last, state.index)
	}
	return plan{needsSnapshotOfState: true, verify: true, lastIndex: max(log.last, state.index), reason: why}, nil
}

// logHasEverythingAfter reports whether a snapshot or state that ends at entry base, followed by the log, has
// every entry: there is no gap, and no file mentions an entry beyond their end.
func (e *evidence) logHasEverythingAfter(base uint64) bool {
	return e.log.coversAfter(base) && e.highestIndexSeen <= max(e.log.last, base)
}

// planToRebuildState returns the plan to rebuild the state from the newest intact snapshot and the log,
// or an error if these lack an entry. defect is what is wrong with the present state, if anything.
func (e *evidence) planToRebuildState(defect string) (plan, error) {
	intact, damaged := e.newestIntactSnapshot()
	var replayAfter uint64 // without a snapshot, the log must have every entry
	if intact != nil {
		replayAfter = intact.index
	}
	if !e.logHasEverythingAfter(replayAfter) {
		return plan{}, e.errUnrecoverable(defect)
	}
	return plan{
		restore: intact != nil, lastIndex: max(e.log.last, replayAfter), reason: defect,
		whyQuarantineState: defect, snapshotsToQuarantine: damaged,
	}, nil
}

// planToFillEmptyState returns the plan to fill an empty state from snapshot and log. That is logged as a
// repair only if the folder state/ has vanished from a directory that had data.
func (e *evidence) planToFillEmptyState() (plan, error) {
	const noDefect = ""
	p, err := e.planToRebuildState(noDefect)
	if err == nil && e.state.missing && e.hasHistory() {
		p.reason = "the state is gone"
	}
	return p, err
}

// newestIntactSnapshot verifies snapshots, newest first, and returns the first intact one, or nil. It
// also returns the IDs of the damaged ones that it has passed over.
func (e *evidence) newestIntactSnapshot() (intact *snapshot, damaged []string) {
	for _, s := range e.snapshots {
		if s.verify() == nil {
			return &s, damaged
		}
		damaged = append(damaged, s.id)
	}
	return nil, damaged
}

// hasHistory reports whether the directory has a snapshot, or a command in its log. Only then is a
// missing state worth a warning.
func (e *evidence) hasHistory() bool {
	return len(e.snapshots) > 0 || (e.log.first > 0 && e.log.hasCommand(e.log.first, e.log.last))
}

// planWithoutLog returns the plan for a directory without a usable raft.db. A new directory gets
// one. In any other, acknowledged writes may be missing, so the operator must accept that loss.
func (e *evidence) planWithoutLog() (plan, error) {
	stateIsUsable := e.state.err == nil && e.state.index > 0
	switch {
	case e.isBlank():
		return plan{isNewDirectory: true, newLog: true}, nil
	case !e.acceptLostWrites:
		return plan{}, &DamageError{Path: e.dir + "/raft.db", Reason: "missing or unusable, but the directory is not a new one", Remedy: remedyNoLog}
	case stateIsUsable && e.state.index >= e.newestSnapshotIndex():
		return e.planNewLogFromState(), nil
	}
	return e.planNewLogFromSnapshot()
}

// planNewLogFromState plans a new, empty log that begins where the state ends. All present snapshots
// go to quarantine, because they belong to the old log.
func (e *evidence) planNewLogFromState() plan {
	p := plan{newLog: true, needsSnapshotOfState: true, verify: true, lastIndex: e.state.index, reason: reasonNewLog}
	for _, s := range e.snapshots {
		p.snapshotsToQuarantine = append(p.snapshotsToQuarantine, s.id)
	}
	return p
}

// planNewLogFromSnapshot plans a new, empty log that begins where the newest intact snapshot ends. That
// snapshot replaces the state.
func (e *evidence) planNewLogFromSnapshot() (plan, error) {
	intact, damaged := e.newestIntactSnapshot()
	if intact == nil {
		return plan{}, e.errUnrecoverable("neither the state nor a snapshot is intact")
	}
	return plan{
		newLog: true, restore: true, lastIndex: intact.index, reason: reasonNewLog,
		whyQuarantineState: "behind its snapshot, or damaged", snapshotsToQuarantine: damaged,
		logID: intact.logID, // a snapshot that names another log would be ignored
	}, nil
}

const (
	reasonNewLog     = "a new raft.db was asked for"
	remedyMixedFiles = "Put the files of one node back together; or move state/ away, to have it rebuilt from raft.db and snapshots/; " +
		"or open once with TrustView, to keep state/ and begin a new log"
	remedyNoLog = "Put the whole directory back from a copy, into an empty one; or, when the state in state/ is the newest there is, " +
		"open once with TrustView: what is in the state is kept, and a new log begins there"
	remedyOlderLog = "Nothing was changed. Put the whole directory back from a backup, into an empty one; or open once with TrustView, to go on without what is lost"
	remedyRejoin   = "Nothing was changed. Move the directory away and start the node with an empty one: it joins the others again"
	remedyBackup   = "Nothing was changed. Put the whole directory back from a backup, or move it away to begin with an empty one"
)

// errUnrecoverable returns the error for a directory whose log, snapshots and state together do not
// have everything that was acknowledged. It says what is there, what is missing, and what to do.
func (e *evidence) errUnrecoverable(cause string) error {
	message := fmt.Sprintf("the state cannot be put together: snapshots %v, log entries %d to %d", e.snapshotIndexes(), e.log.first, e.log.last)
	if e.log.damage != "" {
		message += fmt.Sprintf(" (%s)", e.log.damage)
	}
	if e.state.err == nil {
		message += fmt.Sprintf(", state at %d", e.state.index)
	}
	remedy := remedyBackup
	if e.logLostOnlyCopyOfEntry() {
		message += fmt.Sprintf(", entry %d was stored in raft.db and is not there any more", e.lostIndex)
		remedy = remedyOlderLog
		if e.clustered {
			remedy = remedyRejoin
		}
	} else if e.highestIndexSeen > 0 {
		message += fmt.Sprintf(", entry %d existed", e.highestIndexSeen)
	}
	if alreadyNamed := cause == e.log.damage; cause != "" && !alreadyNamed {
		message += "; " + cause
	}
	return &DamageError{Path: e.dir, Reason: message, Remedy: remedy}
}

// logLostOnlyCopyOfEntry reports whether raft.db has lost an entry (lostIndex) that neither a snapshot
// nor the state contains.
func (e *evidence) logLostOnlyCopyOfEntry() bool {
	inState := e.state.err == nil && e.lostIndex <= e.state.index
	inLogOrSnapshot := e.lostIndex <= max(e.log.last, e.newestSnapshotIndex())
	return !inState && !inLogOrSnapshot
}

// snapshotIndexes returns the last entry of each snapshot, newest first.
func (e *evidence) snapshotIndexes() []uint64 {
	var out []uint64
	for _, s := range e.snapshots {
		out = append(out, s.index)
	}
	return out
}

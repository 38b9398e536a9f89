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

// coversAfter reports whether the log can continue a snapshot or state that ends at entry base: its later
// entries, if any, are intact and follow base without a gap. base 0 means that there is nothing to
// continue, so the log must begin at entry 1.
func (l logExtent) coversAfter(base uint64) bool {
	if l.last <= base && base > 0 {
		return true
	}
	return l.first > 0 && l.first <= base+1 && l.intactFrom <= base+1
}

// choosePlan decides how to make the directory usable: keep the state, rebuild it from snapshot and
// log, or begin with an empty one. It only decides, and changes nothing.
func (e *evidence) choosePlan() (plan, error) {
	if e.noUsableLog {
		return e.planWithoutLog()
	}
	if e.clustered && e.highestIndexSeen == 0 && e.state.err == nil {
		return plan{}, nil // nothing to repair: a new member that still waits for its first entry
	}
	state := e.state
	ofOtherLog := state.logID != "" && state.logID != e.log.id
	if state.err == nil && state.index > 0 && ofOtherLog {
		return plan{}, &DamageError{Path: e.dir, Remedy: remedyMixedFiles,
			Reason: fmt.Sprintf("state/ belongs to log %s, raft.db is log %s: the directory is a mixture of two", state.logID, e.log.id)}
	}
	isEmpty := state.index == 0
	if defect := e.whyStateMustBeReplaced(); defect != "" || isEmpty {
		return e.planToRebuildState(defect)
	}
	// A state that is only suspected of damage is rebuilt if possible, and otherwise kept and verified.
	isSuspect := state.suspectedDamage != ""
	if isSuspect {
		if p, err := e.planToRebuildState(state.suspectedDamage); err == nil {
			return p, nil
		}
	}
	p, err := e.planToKeepState()
	if isSuspect || state.crashLoop {
		p.verify = true
	}
	return p, err
}

// whyStateMustBeReplaced returns why the state must be replaced, "" if it need not be.
func (e *evidence) whyStateMustBeReplaced() string {
	state := e.state
	switch {
	case state.err != nil:
		return state.err.Error()
	case state.index == 0:
		return "" // it is empty
	case state.logID == "":
		return "it does not say which log it belongs to"
	case state.termDiffersFromLog:
		return fmt.Sprintf("its entry %d is of term %d, the one in raft.db is not", state.index, state.term)
	// Raft replays only what follows the snapshot, so the state would never get the commands in between.
	case state.index < e.newestSnapshotIndex() && e.log.hasCommand(state.index+1, e.newestSnapshotIndex()):
		return fmt.Sprintf("it ends at entry %d, before the snapshot at %d", state.index, e.newestSnapshotIndex())
	}
	return ""
}

// newestSnapshotIndex returns the last entry of the newest snapshot, 0 if there is no snapshot.
func (e *evidence) newestSnapshotIndex() uint64 {
	if len(e.snapshots) == 0 {
		return 0
	}
	return e.snapshots[0].index
}

// planToKeepState plans a start with the present state. Raft needs a snapshot and all entries after it.
// Normally it has them, and the state machine skips the entries that it has applied already.
//
// If the log has lost or damaged entries that the state has applied, Raft gets a new snapshot of the
// state instead. If any file mentions an entry that neither state nor log has, an acknowledged write may
// be lost, and planToKeepState returns an error.
func (e *evidence) planToKeepState() (plan, error) {
	state, log := e.state, e.log
	snapshotIndex := e.newestSnapshotIndex()
	lastIndex := max(log.last, snapshotIndex)
	if e.logHasEverythingAfter(snapshotIndex) && state.index <= lastIndex {
		return plan{lastIndex: lastIndex}, nil
	}
	if e.logHasEverythingAfter(state.index) && state.index >= snapshotIndex {
		why := "raft.db: " + log.damage
		if log.last < state.index {
			why = fmt.Sprintf("raft.db ends at entry %d, the state at %d", log.last, state.index)
		}
		return plan{needsSnapshotOfState: true, verify: true, lastIndex: max(log.last, state.index), reason: why}, nil
	}
	return plan{}, e.errUnrecoverable(log.damage)
}

// logHasEverythingAfter reports whether a snapshot or state that ends at entry base, followed by the log, has
// every entry: there is no gap, and no file mentions an entry beyond their end.
func (e *evidence) logHasEverythingAfter(base uint64) bool {
	return e.log.coversAfter(base) && e.highestIndexSeen <= max(e.log.last, base)
}

// planToRebuildState returns the plan to rebuild the state from the newest intact snapshot and the
// log. It returns an error if these do not have everything that was acknowledged. why is what is
// wrong with the present state, "" if it is only empty.
func (e *evidence) planToRebuildState(why string) (plan, error) {
	p := plan{whyQuarantineState: why, reason: why}
	if why == "" && e.state.missing && e.hasHistory() {
		p.reason = "the state is gone"
	}
	for _, s := range e.snapshots {
		if err := s.verify(); err != nil {
			p.snapshotsToQuarantine = append(p.snapshotsToQuarantine, s.id)
			continue
		}
		if !e.logHasEverythingAfter(s.index) {
			return plan{}, e.errUnrecoverable(why)
		}
		p.restore, p.lastIndex = true, max(e.log.last, s.index)
		return p, nil
	}
	// Without an intact snapshot, the log must have every entry.
	if e.log.first != 1 || !e.logHasEverythingAfter(0) {
		return plan{}, e.errUnrecoverable(why)
	}
	p.lastIndex = e.log.last
	return p, nil
}

// hasHistory reports whether the directory has a snapshot, or a command in its log. Only then is a
// missing state worth a warning.
func (e *evidence) hasHistory() bool {
	return len(e.snapshots) > 0 || e.log.first > 0 && e.log.hasCommand(e.log.first, e.log.last)
}

// planWithoutLog returns the plan for a directory without a usable raft.db. A new directory gets
// one. In any other, acknowledged writes may be missing, so the operator must accept that loss
// (AcceptLostWrites). The new log then starts from the state, or else from the newest intact snapshot.
func (e *evidence) planWithoutLog() (plan, error) {
	if e.highestIndexSeen == 0 && e.state.err == nil {
		return plan{isNewDirectory: true, newLog: true}, nil
	}
	if !e.acceptLostWrites {
		return plan{}, &DamageError{Path: e.dir + "/raft.db", Reason: "missing or unusable, but the directory is not a new one", Remedy: remedyNoLog}
	}
	if e.whyStateUnusable() == "" && e.state.index >= e.newestSnapshotIndex() {
		p := plan{newLog: true, needsSnapshotOfState: true, verify: true, lastIndex: e.state.index, reason: reasonNewLog}
		for _, s := range e.snapshots { // even intact ones, because they belong to the old log
			p.snapshotsToQuarantine = append(p.snapshotsToQuarantine, s.id)
		}
		return p, nil
	}
	p := plan{newLog: true}
	for _, s := range e.snapshots {
		if s.verify() == nil {
			// The new log takes the ID that the snapshot names. Otherwise the snapshot would be ignored.
			p.logID, p.whyQuarantineState, p.restore = s.logID, "behind its snapshot, or damaged", true
			p.lastIndex, p.reason = s.index, reasonNewLog
			return p, nil
		}
		p.snapshotsToQuarantine = append(p.snapshotsToQuarantine, s.id)
	}
	return plan{}, e.errUnrecoverable("neither the state nor a snapshot is intact")
}

// whyStateUnusable returns why the state cannot be used without a log, "" if it can.
func (e *evidence) whyStateUnusable() string {
	if e.state.err != nil {
		return e.state.err.Error()
	}
	if e.state.index == 0 {
		return "it is empty"
	}
	return ""
}

const (
	reasonNewLog     = "a new raft.db was asked for"
	remedyMixedFiles = "Put the files of one node back together; or move state/ away, to have it rebuilt from raft.db and snapshots/; " +
		"or open once with TrustView, to keep state/ and begin a new log"
	remedyNoLog = "Put raft.db back from a copy of the whole directory; or, when the state in state/ is the newest there is, " +
		"open once with TrustView: what is in the state is kept, and a new log begins there"
	remedyOlderLog = "Nothing was changed. Put the whole directory back from a backup; or open once with TrustView, to go on without what is lost"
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

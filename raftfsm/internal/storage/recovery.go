package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/raftfsm/mesh"
	"github.com/chronos-go/chronos/store"
)

// recovery opens a directory. It reads the files without changing anything, chooses a plan, and
// carries that out. Its fields become those of the Directory.
type recovery struct {
	cfg *Config
	log *slog.Logger

	lock          *store.DirLock
	guard         *store.Guard
	startsFile    failedStarts
	waitedForLock time.Duration
	snaps         *snapshotStore
	logs          *LogStore
	contents      *logContents // of logs, when it was opened
	state         *store.Store
	keepsState    chan bool // tells the store's report of damage whether it still matters

	survey         survey
	straySnapshots []string // by name
	strayFiles     []string // the other strays, by their path in the directory
	straysMovedTo  string

	evidence evidence
	conf     raft.Configuration // the newest that a file has
	// membersKnown reports whether a file has one. If not, conf is that of a new directory.
	membersKnown   bool
	epochByIndex   map[uint64]mesh.Epoch // epochs of those in the log, by entry
	newMembers     memberList            // from the peers file; nil without one
	logID          string
	nodeID         string
	earlierStarts  *startsRecord // what startsFile said before this start; nil until this one is counted
	logDamage      error         // why raft.db is unusable, if AcceptLostWrites allows a new one
	hasTornTree    bool          // raft.db must not be opened, however sound it looks
	grown          bool          // the log has begun as that of a single process
	isRepairedCopy bool          // repairCopy has given a live copy a new raft.db
	pendingMark    *disk.Running
	plan           plan
	startPoint     *raft.SnapshotMeta
}

// newRecovery prepares to open the directory of cfg. It reads no file yet.
func newRecovery(cfg *Config) *recovery {
	return &recovery{
		cfg: cfg, log: cfg.Logger,
		evidence: evidence{dir: cfg.Dir, acceptLostWrites: cfg.AcceptLostWrites, clustered: cfg.Cluster != nil},
	}
}

// run does all that is necessary before Raft can start from the directory: it reads the files,
// decides what to repair, and repairs it.
func (r *recovery) run() error {
	steps := []func() error{
		// Prepare.
		r.lockDir, r.openDiskGuard, r.dropUnfinishedWrite, r.detectCrashLoop, r.quarantineDiverged, r.quarantineAbandoned,
		// Undo what copying has done to the directory of a single node.
		r.findStrays, r.setAsideStrayFiles, r.repairCopy,
		// Inspect the files.
		r.openAndIdentifyLog, r.loadPeersFile, r.readSnapshots, r.noteLogContents, r.readState,
		r.checkCluster, r.abandonEmptyLog,
		// Repair them.
		r.choosePlan, r.setAsideStraySnapshots, r.carryOutPlan, r.writeLogIDToState, r.resetLevelAgeAfterRollback, r.replaceEmptySnapshot,
		// Recover from a lost majority, if an operator has listed the remaining members in peers.json.
		r.applyPeersFile, r.removeEarlierEpochs, r.renamePeersFile,
		r.markRunning,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// lockDir locks the directory. It waits up to LockTimeout for another process to release it.
func (r *recovery) lockDir() (err error) {
	if r.cfg.Dir == "" {
		return errors.New("Config.Dir is empty")
	}
	if err := disk.CheckNames(r.cfg.Dir, r.cfg.Cluster != nil); err != nil {
		return err
	}
	begun := time.Now()
	if r.lock, err = disk.AwaitDirUntil(r.cfg.Interrupt, r.cfg.Dir, r.cfg.LockTimeout, r.log); err != nil {
		return err
	}
	r.waitedForLock = time.Since(begun)
	return disk.CheckMappings(r.cfg.Dir)
}

// smallFiles is more than a start writes beside the log and the state.
const smallFiles = 1 << 20

// openDiskGuard creates the guard that measures the free space of the disk. A full disk ends the start only if the
// files need a repair, or the store has no room to open.
func (r *recovery) openDiskGuard() (err error) {
	r.cfg.Guard.Logger = cmp.Or(r.cfg.Guard.Logger, r.log)
	newGuard := disk.NewGrowingGuard
	if r.cfg.Cluster != nil { // a member with a full disk still gets all entries of its leader
		newGuard = disk.NewGuard
	}
	if r.guard, err = newGuard(r.cfg.Dir, r.cfg.Guard); err != nil {
		return err
	}
	r.freeSpace()
	if err := r.guard.Check(); err != nil && r.guard.CheckLast(smallFiles) != nil {
		return err
	}
	return r.guard.CheckNewFiles() // a file that cannot be opened would look damaged
}

// detectCrashLoop reads how many starts in a row have crashed, because a damaged state may be the cause.
// After two the state is to be verified, and after five rebuilt. It then counts this start as crashed,
// until the node has run for a minute or closes.
func (r *recovery) detectCrashLoop() error {
	r.startsFile = failedStartsIn(r.cfg.Dir)
	earlier := r.startsFile.read()
	if earlier.crashes >= crashesUntilRebuild && earlier.rebuildReason == "" {
		earlier.rebuildReason = fmt.Sprintf("%d starts in a row failed, the last %d while the state was verified",
			earlier.crashes, crashesUntilRebuild-crashesUntilVerify)
	}
	r.earlierStarts = &earlier
	if earlier.rebuildReason != "" {
		r.evidence.state.suspectedDamage = earlier.rebuildReason
		return r.startsFile.countStart(0) // the count starts over with the rebuilt state
	}
	r.evidence.state.crashLoop = earlier.crashes >= crashesUntilVerify
	return r.startsFile.countStart(earlier.crashes)
}

// readSnapshots notes the usable snapshots for the repair plan, and takes the cluster's members from the
// newest one.
func (r *recovery) readSnapshots() (err error) {
	if r.snaps, err = openSnapshots(r.cfg.Dir, r.log, r.cfg.RaftLogger); err != nil {
		return err
	}
	r.snaps.hidden = r.straySnapshots
	if !r.evidence.noUsableLog {
		r.snaps.logID = r.logID // List then leaves out the snapshots of other logs
	}
	return r.noteSnapshots()
}

// noteSnapshots notes the snapshots in r.snaps for the repair plan.
func (r *recovery) noteSnapshots() error {
	list, err := r.snaps.List()
	if err != nil {
		return err
	}
	for _, m := range list {
		id := m.ID
		owner, _ := r.snaps.logIDOf(m)
		r.evidence.snapshots = append(r.evidence.snapshots, snapshot{
			id: id, index: m.Index, term: m.Term, logID: owner,
			verify: func() error { return r.snaps.verify(id) },
		})
	}
	if len(list) > 0 {
		r.conf = list[0].Configuration
		r.membersKnown = true
	}
	return r.readSnapshotNames()
}

// readSnapshotNames notes how far the log must once have reached, so that lost entries are noticed. A
// snapshot's name, "<term>-<index>-<time>", shows that even if its content is damaged.
func (r *recovery) readSnapshotNames() error {
	names, err := r.snaps.allNames()
	for _, name := range names {
		if r.snaps.isOfOtherLog(name) {
			continue
		}
		last, _ := parseSnapshotName(name)
		r.evidence.highestIndexSeen = max(r.evidence.highestIndexSeen, last.Index, 1) // at least 1: the directory is not new
	}
	return err
}

// openAndIdentifyLog opens raft.db, and checks that it belongs to this node and has lost no entry.
// With AcceptLostWrites, a damaged log is abandoned, and lost entries are ignored.
func (r *recovery) openAndIdentifyLog() (err error) {
	path := filepath.Join(r.cfg.Dir, logName)
	if r.contents = r.survey.contents; r.contents == nil || r.isRepairedCopy {
		r.contents, err = readLog(path)
	}
	if err == nil && r.hasTornTree {
		err = &DamageError{Path: path, Reason: errTornTree.Error(), Remedy: remedyNoLog}
	}
	if err == nil {
		r.logs, err = r.contents.open(r.cfg)
	}
	if err == nil {
		r.logID, r.nodeID, err = r.logs.identity()
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		r.evidence.noUsableLog = true
		return nil
	case err != nil && r.cfg.AcceptLostWrites && errors.Is(err, store.ErrCorrupt):
		return r.abandonLog(err)
	case err != nil:
		return err
	}
	if r.cfg.Node != "" && r.cfg.Node != r.nodeID {
		return r.errWrongNode()
	}
	return r.findLostEntries()
}

// findLostEntries notes for the repair plan whether raft.db has lost entries from its end. It compares
// raft.db with the watermark, a small file that is written after each append.
func (r *recovery) findLostEntries() error {
	if err := r.openWatermark(); err != nil {
		return err
	}
	if r.cfg.AcceptLostWrites || r.cfg.NoSync { // both allow such a loss
		return nil
	}
	last, err := r.logs.LastIndex()
	if err != nil {
		return err
	}
	lost, err := r.logs.watermark.detectAndRecordLoss(r.logs.boltTxIDBeforeOpen, last)
	r.evidence.lostIndex = lost
	r.evidence.highestIndexSeen = max(r.evidence.highestIndexSeen, lost)
	return diskError(err)
}

// errWrongNode returns the error for a node that has another name than its directory. Most often the
// name is the host name, which changes with each container.
func (r *recovery) errWrongNode() error {
	advice := ""
	if r.cfg.Cluster != nil {
		advice = fmt.Sprintf(". To replace %q by %q in the cluster instead, start with an empty directory, and remove %q", r.nodeID, r.cfg.Node, r.nodeID)
	}
	return fmt.Errorf("%w: %q belongs to node %q, and this one is %q; set Options.Node to %q, and do not take it from the host name if that changes%s",
		ErrWrongNode, r.cfg.Dir, r.nodeID, r.cfg.Node, r.nodeID, advice)
}

// openWatermark lets the log record its newest entry in a second file from now on, so that a later
// start notices lost entries. With NoSync such a loss is expected.
func (r *recovery) openWatermark() (err error) {
	if !r.cfg.NoSync {
		r.logs.watermark, err = newWatermark(r.cfg.Dir, r.logID, r.nodeID)
	}
	return err
}

// noteLogContents notes for the repair plan which entries are intact, and finds the cluster's current members
// (r.conf).
func (r *recovery) noteLogContents() error {
	if r.evidence.noUsableLog {
		return nil
	}
	r.epochByIndex = map[uint64]mesh.Epoch{}
	for _, l := range r.contents.members {
		r.noteConfiguration(l, r.evidence.newestSnapshotIndex())
	}
	extent := r.contents.extent
	if len(r.conf.Servers) == 0 { // no file lists members
		r.conf = onlyMember(r.nodeID)
	}
	extent.id = r.logID
	extent.hasCommand = r.logs.hasCommand // lets choosePlan tell writes from Raft's own entries
	r.evidence.log = extent
	r.evidence.highestIndexSeen = max(r.evidence.highestIndexSeen, extent.last)
	return nil
}

// abandonLog closes a damaged raft.db, and marks it to be replaced by a new one.
func (r *recovery) abandonLog(damage error) error {
	r.logDamage = damage
	r.evidence.noUsableLog = true
	return r.closeLog()
}

// closeLog closes raft.db, if it is open.
func (r *recovery) closeLog() error {
	if r.logs == nil {
		return nil
	}
	l := r.logs
	r.logs = nil
	return l.Close()
}

// readState opens state/, and notes for the repair plan how far it has applied which log, or that it
// is damaged. Any other error, such as a full disk, a lock or a newer format, ends the start and
// changes nothing.
func (r *recovery) readState() error {
	state := &r.evidence.state
	_, err := os.Stat(filepath.Join(r.cfg.Dir, "state"))
	state.missing = errors.Is(err, fs.ErrNotExist)
	if err := r.openState(); err != nil {
		if !errors.Is(err, store.ErrCorrupt) {
			return err
		}
		state.err = err
		return nil
	}
	if err := r.setAsideStrayState(); err != nil {
		return err
	}
	applied := r.state.Applied()
	state.index = applied.GetIndex()
	state.term = applied.GetTerm()
	state.logID = r.state.LogID()
	if r.evidence.noUsableLog || state.logID == r.logID { // an index of another log says nothing about this one
		r.evidence.highestIndexSeen = max(r.evidence.highestIndexSeen, state.index)
	}
	state.termDiffersFromLog = r.logHasOtherTerm(state.index, state.term)
	return nil
}

// logHasOtherTerm reports whether the log has a readable entry at index whose term is not the given one.
func (r *recovery) logHasOtherTerm(index, term uint64) bool {
	var entry raft.Log
	return r.logs != nil && r.logs.GetLog(index, &entry) == nil && entry.Term != term
}

// openState opens the store in state/, or creates an empty one.
// Damage that the store finds in the background counts only once it is certain that this store stays.
func (r *recovery) openState() (err error) {
	decision := make(chan bool, 1)
	r.keepsState = decision
	isKept := sync.OnceValue(func() bool { return <-decision })
	report := r.cfg.OnCorrupt
	onCorrupt := func(err error) {
		if isKept() && report != nil {
			report(err)
		}
	}
	r.state, err = store.Open(store.Options{
		Dir: r.cfg.Dir, Logger: r.log, Guard: r.guard, OnCorrupt: onCorrupt, OnFailed: r.cfg.OnFailed, Busy: r.cfg.Busy,
		NoSync: r.cfg.NoSync, NoCompaction: r.cfg.NoCompaction, HoldBackAlways: r.cfg.HoldBackAlways,
	})
	return err
}

// choosePlan decides how to make the directory usable. If no plan works with the present log and the
// operator accepts lost writes, it plans again without that log.
func (r *recovery) choosePlan() (err error) {
	if err := r.guard.CheckNewFiles(); err != nil { // the state may have taken the descriptors for reading snapshots
		return err
	}
	r.plan, err = r.evidence.choosePlan()
	if err != nil && r.cfg.AcceptLostWrites && !r.evidence.noUsableLog {
		if err := r.abandonLog(err); err != nil {
			return err
		}
		r.plan, err = r.evidence.choosePlan()
	}
	if err != nil {
		return r.explainRefusal(err)
	}
	switch {
	case r.isRepairedCopy:
		r.log.Info("chronos: starting from the copy of a running directory", "path", r.cfg.Dir, "index", r.plan.lastIndex)
		if r.plan.reason != "" {
			r.plan.reason = reasonCopy
		}
	case r.plan.reason != "":
		r.log.Warn("chronos: repairing the directory", "path", r.cfg.Dir, "reason", r.plan.reason,
			"rebuild", !r.plan.needsSnapshotOfState, "snapshot", r.evidence.newestSnapshotIndex(), "log", r.evidence.log.last,
			"advice", "unless a crash explains this, check whether the disk is failing")
	}
	return r.verifyStateIfPlanned()
}

// verifyStateIfPlanned checks all records of the state for damage, if the repair plan asks for that.
func (r *recovery) verifyStateIfPlanned() error {
	switch {
	case r.evidence.state.crashLoop:
		return r.verifyStateAfterCrashLoop()
	case r.plan.verify:
		return r.verifyIrreplaceableState()
	}
	return nil
}

// forgetFailedStarts drops the count of earlier starts that crashed, once the state is known to be
// sound. Only this start remains counted.
func (r *recovery) forgetFailedStarts() error {
	r.earlierStarts.crashes = 0
	return r.startsFile.countStart(0)
}

// verifyStateAfterCrashLoop checks the state database for damage after several starts in a row have
// crashed. If the state is sound, it resets the count of crashes. If it is damaged, it replaces the
// recovery plan with one that rebuilds the state from snapshot and Raft log, or fails if that is
// impossible.
func (r *recovery) verifyStateAfterCrashLoop() error {
	if !r.plan.verify { // nothing to check: the state is new, or the plan already rebuilds it
		return r.forgetFailedStarts()
	}
	r.log.Info("chronos: earlier processes ended soon after their start; verifying the state", "path", r.cfg.Dir, "count", r.earlierStarts.crashes)
	err := r.state.Verify(context.Background())
	switch {
	case err == nil:
		return r.forgetFailedStarts()
	case !errors.Is(err, store.ErrCorrupt): // the check itself has failed
		return err
	case r.plan.needsSnapshotOfState: // damaged, and the log lacks the entries to rebuild it
		return r.evidence.errUnrecoverable(err.Error())
	}
	// choosePlan decides from r.evidence. Replace the suspicion (crashLoop) with the damage that was found.
	r.evidence.state.err = err
	r.evidence.state.crashLoop = false
	return r.choosePlan()
}

// verifyIrreplaceableState checks all records of a state that log and snapshots cannot rebuild. So any
// damage is unrecoverable.
func (r *recovery) verifyIrreplaceableState() error {
	err := r.state.Verify(context.Background())
	if errors.Is(err, store.ErrCorrupt) {
		return r.evidence.errUnrecoverable(err.Error())
	}
	return err
}

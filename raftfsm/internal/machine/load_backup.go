package machine

import (
	"bytes"
	"cmp"
	"fmt"
	"math"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/machine/tally"
	"github.com/chronos-go/chronos/store"
)

// loadPart writes one part of a backup to the state. Parts are numbered. The first begins the
// restore, and the last ends it.
func (e *entry) loadPart(c *command.Load) (*command.Result, error) {
	restore := e.m.loading
	if isPartOf(c, restore) && c.Part < restore.Parts {
		return &command.Result{}, nil // this part was loaded before
	}
	if res, err := e.refuseLoad(restore, c); res != nil || err != nil {
		return res, err
	}
	checkBlocks := e.tx.CheckBlocks
	if e.follows(restoreBringsQueryIndex) {
		checkBlocks = e.tx.CheckIndexedBlocks
	}
	stagedTo, err := checkBlocks(c.Blocks, restore.GetStagedTo())
	if err != nil {
		return &command.Result{Code: command.Code_CODE_INVALID, Text: err.Error()}, nil //nolint:nilerr // a refusal
	}
	if restore == nil {
		restore = &store.Loading{Id: c.Restore, Node: c.Node, Incarnation: c.Incarnation, At: e.now}
		if err := e.beginRestore(); err != nil {
			return nil, err
		}
	}
	if err := e.stageBlocks(restore, c, stagedTo); err != nil {
		return nil, err
	}
	if err := e.loadRecords(c.Records); err != nil {
		return nil, err
	}
	setValue(e, &restore.Parts, restore.Parts+1)
	if !c.Last {
		setValue(e, &e.m.loading, restore)
		return &command.Result{Changed: true}, e.tx.PutLoading(restore)
	}
	return e.completeRestore(c)
}

// beginRestore prepares a state without jobs for the records of a backup.
func (e *entry) beginRestore() error {
	incoming, err := deriveIncoming(e.tx)
	if err != nil {
		return err
	}
	setValue(e, &e.m.incoming, incoming)
	return tally.RestartIndexes(e.tx.Tx)
}

// deriveIncoming computes what the machine will keep in memory about the records that a restore has loaded so
// far. Each part adds its own, so that the last one need not read them all.
func deriveIncoming(r records) (*derived, error) {
	d := newDerived()
	return &d, d.addWork(r)
}

// stageBlocks stages the blocks of a part, which end with the key stagedTo, and unpacks all if the part says so.
func (e *entry) stageBlocks(restore *store.Loading, c *command.Load, stagedTo []byte) error {
	for _, block := range c.Blocks {
		if err := e.tx.Stage(restore.Blocks, block); err != nil {
			return err
		}
		setValue(e, &restore.Blocks, restore.Blocks+1)
	}
	setValue(e, &restore.StagedTo, stagedTo)
	if c.Unpack {
		setValue(e, &restore.Blocks, 0)
		e.tx.Unpack()
	}
	return nil
}

// loadRecords writes records of a backup, which come in the order of their keys. No undo takes back what it adds
// to the memory, so that comes after the writes that can be refused.
func (e *entry) loadRecords(records []*command.Loaded) error {
	if len(records) == 0 {
		return nil
	}
	for _, rec := range records {
		if err := e.tx.Load(rec.Key, rec.Payload); err != nil {
			return err
		}
	}
	return e.m.incoming.addWork(e.tx.Between(records[0].Key, records[len(records)-1].Key))
}

// isPartOf reports whether c belongs to a restore that has begun and was not aborted.
func isPartOf(c *command.Load, restore *store.Loading) bool {
	return restore != nil && bytes.Equal(restore.Id, c.Restore) && !restore.GivenUp
}

// completeRestore puts a backup into effect after its last part was loaded.
func (e *entry) completeRestore(c *command.Load) (*command.Result, error) {
	e.applied.Sequence = max(e.applied.Sequence, c.Sequence) // new fencing tokens must be above those of the backup
	e.eff.Loaded = true
	e.eff.Changes = append(e.eff.Changes, command.Change{Kind: command.StateLoaded, At: e.now})
	if err := e.tx.DeleteLoading(); err != nil {
		return nil, err
	}
	restored := *e.m.incoming
	restored.sessions = e.m.sessions
	restored.limitingNodes = e.m.limitingNodes
	restored.answers = e.m.answers
	restored.firstPendingNotice = e.m.firstPendingNotice
	if len(restored.followers.closed) > 0 { // of jobs that were deleted just before the restore; they may have gone since
		if err := restored.readFollowRules(e.tx); err != nil {
			return nil, err
		}
	}
	setValue(e, &e.m.derived, restored)
	return &command.Result{Changed: true}, e.beginQueryIndex()
}

// refuseLoad returns why a part of a backup must not be loaded, or nil. restore is the one under way,
// nil if there is none. The first part needs an empty state, and each other part must be the next of
// the same restore.
func (e *entry) refuseLoad(restore *store.Loading, c *command.Load) (*command.Result, error) {
	if restore == nil && c.Part == 0 {
		blank, err := e.tx.Blank()
		if err != nil || !blank || (c.OnlyIfNew && !store.NeverUsed(e.applied)) {
			return &command.Result{Code: command.Code_CODE_CONFLICT, Text: "there are jobs or a ledger already"}, err
		}
	} else if !isPartOf(c, restore) || c.Part != restore.Parts {
		return &command.Result{Code: command.Code_CODE_CONFLICT, Text: "this restore was given up, or another one is under way"}, nil
	}
	if !e.sessionLives(c.Node, c.Incarnation) {
		return &command.Result{Code: command.Code_CODE_FENCED, Text: "the node's session has ended"}, nil
	}
	if !e.isInItsTurn(restore, c) {
		return &command.Result{Code: command.Code_CODE_INVALID, Text: "this part does not fit the blocks that are staged"}, nil
	}
	return checkRecords(c), nil
}

// isInItsTurn reports whether a part keeps the order of a restore: blocks are unpacked, in an earlier entry, before
// records are loaded or the restore ends.
func (e *entry) isInItsTurn(restore *store.Loading, c *command.Load) bool {
	if e.tx.Unpacks() {
		return false
	}
	if len(c.Blocks) == 0 && !c.Unpack {
		return restore.GetBlocks() == 0
	}
	return e.follows(restoreStagesBlocks) && len(c.Records) == 0 && !c.Last
}

// checkRecords returns a refusal if a record from a backup is invalid, and otherwise nil.
func checkRecords(c *command.Load) *command.Result {
	check := store.CheckLoaded
	if c.CarryOn {
		check = store.CheckLoadedWithWork
	}
	for _, rec := range c.Records {
		if err := check(rec.Key, rec.Payload); err != nil {
			return &command.Result{Code: command.Code_CODE_INVALID, Text: err.Error()}
		}
	}
	return nil
}

// unload aborts a restore, and removes some of the records that it has loaded. The command is repeated
// until it finds none; only then does the restore end.
func (e *entry) unload(c *command.Unload) (*command.Result, error) {
	restore := e.m.loading
	if restore == nil || !bytes.Equal(restore.Id, c.Restore) {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	setValue(e, &e.m.incoming, nil)
	if e.tx.Unpacks() { // the records come at the end of this entry, so the next command removes them
		setValue(e, &restore.GivenUp, true)
		return &command.Result{Count: 1, Changed: true}, e.tx.PutLoading(restore)
	}
	removeSome := e.tx.Unload
	if e.follows(unloadRemovesWork) {
		removeSome = func(most int) (int, error) { return e.tx.UnloadWithWork(restore, most) }
	}
	n, err := removeSome(command.MaxRecordsPerCommand)
	if err != nil {
		return nil, err
	}
	if n == 0 {
		setValue(e, &e.m.loading, nil)
		if err := e.rereadFollowRules(); err != nil { // forget which jobs of the backup run after others
			return nil, err
		}
		return &command.Result{Changed: true}, cmp.Or(e.tx.DeleteLoading(), e.beginQueryIndex())
	}
	setValue(e, &restore.GivenUp, true)
	return &command.Result{Count: uint64(n), Changed: true}, e.tx.PutLoading(restore)
}

// refuseDuringRestore refuses commands about a job while a backup is loaded, and returns nil for all
// others.
func (e *entry) refuseDuringRestore(c *command.Command) *command.Result {
	if e.m.loading == nil {
		return nil
	}
	isRefusedRate := c.GetCheckRate() != nil && e.follows(restoreRefusesRates)
	changesLoaded := command.AboutJob(c) || isRefusedRate ||
		c.GetPruneExpired() != nil || c.GetShed() != nil || c.GetBeginErasure() != nil || c.GetClaimBackup() != nil || c.GetNoteRetention() != nil ||
		c.GetAdvanceChildren() != nil || c.GetPauseInAllJobs() != nil
	if !changesLoaded {
		return nil
	}
	return &command.Result{Code: command.Code_CODE_CONFLICT, Text: fmt.Sprintf(
		"node %q restores a backup, and jobs wait for that; if it was given up, restart the node or call Restore again", e.m.loading.Node)}
}

// claimBackup notes that the automatic backups with a ticket are of this state.
func (e *entry) claimBackup(c *command.ClaimBackup) (*command.Result, error) {
	return &command.Result{Changed: true}, e.tx.ClaimBackup(c.Number, c.Ticket)
}

// checkDueIndex checks, during a restore, that the index of due times has exactly the times that the jobs'
// schedules store. Nothing would ever remove a stray entry.
func (s *restorePreparer) checkDueIndex(r *store.Reader) error {
	found := uint64(0)
	err := r.Due(math.MinInt64, func(d store.DueEntry) (bool, error) {
		if d.Kind == store.DueExpiry { // each restore keeps the triggers whose time is still to come
			return true, checkExpiryEntry(r, d)
		}
		if d.Kind == store.DueChildren {
			return true, checkChildListEntry(r, d)
		}
		if isAboutWork(d) && s.keepsWork() { // about unfinished work, which CheckLoadableWithWork checks
			return true, nil
		}
		st, err := stateOfEntry(r, d)
		if err == nil && !scheduleHasDueEntry(st, d) {
			err = fmt.Errorf("%w: job %s is due at %d, and its schedule does not say so", store.ErrCorrupt, d.Job, d.At)
		}
		found++
		return true, err
	})
	if err == nil && found != s.dueEntries {
		err = fmt.Errorf("%w: the schedules have %d due times, and the index has %d", store.ErrCorrupt, s.dueEntries, found)
	}
	return err
}

// checkExpiryEntry checks that an execution has the expiry that the due index names.
func checkExpiryEntry(r *store.Reader, d store.DueEntry) error {
	x, err := r.Execution(d.Job, d.Exec)
	if err == nil && (x == nil || x.WatchedExpiry != d.At) {
		return fmt.Errorf("%w: execution %s expires at %d, and its record does not say so", store.ErrCorrupt, store.JoinID(d.Job, d.Exec), d.At)
	}
	return err
}

// checkChildListEntry checks that a list of children knows of its entry in the due index.
func checkChildListEntry(r *store.Reader, d store.DueEntry) error {
	number := store.ChildListOf(d)
	l, err := r.ChildList(number)
	if err == nil && (l == nil || store.ChildListEntry(number, l.DueAt) != d) {
		return fmt.Errorf("%w: list %d of children is due at %d, and its record does not say so", store.ErrCorrupt, number, d.At)
	}
	return err
}

// isAboutWork reports whether an entry of the due index is about an execution or a concurrency key.
func isAboutWork(d store.DueEntry) bool { return d.Exec != "" && d.Kind != store.DueTick }

// stateOfEntry reads the state of the job or the group's schedule to which an entry of the due index belongs.
func stateOfEntry(r *store.Reader, d store.DueEntry) (*store.Schedule, error) {
	if d.Exec == "" {
		return r.Schedule(d.Job)
	}
	g, err := r.GroupSchedule(d.Job, d.Exec)
	return g.GetState(), err
}

// scheduleHasDueEntry reports whether an entry of the due index is the job's next due time, the end of its
// pause, its next trigger or the timer of its calls. A job without active executions has no other entries.
func scheduleHasDueEntry(st *store.Schedule, d store.DueEntry) bool {
	next := map[store.DueKind]int64{
		store.DueTick: st.GetNextDue(), store.DueResume: st.GetPauseUntil(), store.DueTrigger: st.GetNextTrigger(), store.DueCall: st.GetCallAt(),
	}
	return !isAboutWork(d) && d.At != never && next[d.Kind] == d.At
}

// expectedDueEntries returns how many entries a job without active executions has in the due index.
func expectedDueEntries(st *store.Schedule) (n uint64) {
	for _, at := range []int64{st.NextDue, st.PauseUntil, st.NextTrigger, st.CallAt} {
		if at != 0 {
			n++
		}
	}
	return n
}

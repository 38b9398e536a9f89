package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/record"
)

// CheckLoadable checks that the records of Loadable can be copied to another state. Each must be
// valid, describe no work in progress, and match the job or execution that it belongs to. Otherwise
// it returns ErrCorrupt or ErrFormat.
func (r *Reader) CheckLoadable(ctx context.Context) error {
	return (&backupCheck{r: r}).run(ctx, newLoadable, checkNoWorkInProgress)
}

// run checks each record of Loadable. newRecord says which may occur, and checkWork which work.
func (c *backupCheck) run(ctx context.Context, newRecord func(key []byte) Message, checkWork func(key []byte, m Message) error) error {
	r := c.r
	r.InOrder() // records refer to jobs and executions in the order of their own keys
	err := r.eachWithValidText(newRecord, func(key, payload []byte) error {
		m := c.memory.emptyRecord(key, newRecord)
		err := codec.Decode(key, payload, m)
		if err != nil {
			return err
		}
		if err := checkWork(key, m); err != nil {
			return err
		}
		if err := checkPlausible(key, m, r.view.Applied.GetSequence()); err != nil {
			return err
		}
		c.count(key, m)
		return cmp.Or(c.checkReferences(key, m), ctx.Err())
	})
	if err != nil {
		return err
	}
	return c.checkCounts()
}

// eachWithValidText calls fn with each record of Loadable. It returns an error if newRecord does not know a
// record, or if a record has invalid text. Reading and checking take as long as fn does, so they run in another
// goroutine. That goroutine only scans, so it can share r with fn.
func (r *Reader) eachWithValidText(newRecord func(key []byte) Message, fn func(key, payload []byte) error) error {
	const partsAhead, partSize = 4, 64 << 10
	produce := func(emit func([]byte) error) error {
		var text codec.TextChecker
		var memory recordMemory
		var part []byte
		err := r.Loadable(func(key, payload []byte) (err error) {
			if m := memory.emptyRecord(key, newRecord); m == nil || !text.Valid(m, payload) {
				if _, err := decodeLoaded(key, payload, m); err != nil {
					return err
				}
			}
			if len(part)+len(key)+len(payload) > partSize {
				err = emit(part)
				part = make([]byte, 0, partSize+2*binary.MaxVarintLen32)
			}
			part = codec.AppendBytes(codec.AppendBytes(part, key), payload)
			return err
		})
		return cmp.Or(err, emit(part))
	}
	consume := func(part []byte) (err error) {
		for len(part) > 0 && err == nil {
			var key, payload []byte
			key, payload, part, _ = cutRecord(part)
			err = fn(key, payload)
		}
		return err
	}
	return readAhead(partsAhead, produce, consume)
}

// recordMemory saves allocations by decoding all executions into the same value.
type recordMemory struct{ execution Execution }

// emptyRecord returns a record to decode into. For an execution it reuses m.execution, which is valid until the
// next call. For other keys it calls newRecord.
func (m *recordMemory) emptyRecord(key []byte, newRecord func(key []byte) Message) Message {
	rest, isExecution := bytes.CutPrefix(key, []byte(prefixExecutions))
	if !isExecution || bytes.IndexByte(rest, 0) <= 0 {
		return newRecord(key)
	}
	return &m.execution
}

// backupCheck checks that the records of a backup match each other. It takes them in key order.
type backupCheck struct {
	r        *Reader
	withWork bool // executions may be unfinished

	memory recordMemory

	jobs, schedules                 int
	waitingTriggers, waitingEntries int // executions, and their index entries
	endedTriggers, endedEntries     int
	groupedTriggers, members        int
	pausedGroups, groupPauses       uint64 // the sum of Schedule.PausedGroups, and the number of records in grouppauses/
	groupSchedules                  scheduleBalance

	// These save reading the same job or execution for consecutive records.
	lastJobID      string
	lastJobVersion uint64
	lastChildID    string
	ledgerJobID    string
	lastScheduled  string // the key for the last due time of that job; "" if there is no such job
}

// count counts the records that must come in pairs: a job and its schedule, a trigger and its index entry.
func (c *backupCheck) count(key []byte, m Message) {
	c.groupSchedules.add(key, m)
	switch string(segmentOf(key)) {
	case prefixJobs:
		c.jobs++
	case prefixSchedule:
		c.schedules++
		c.pausedGroups += m.(*Schedule).PausedGroups
	case prefixGroupPauses:
		c.groupPauses++
	case prefixWaitingTriggers:
		c.waitingEntries++
	case prefixEndedTriggers, prefixOwed:
		c.endedEntries++
	case prefixMembers:
		if member, _ := parseMemberKey(key); member.List == TimedList {
			c.members++
		}
	}
	if x, ok := m.(*Execution); ok {
		if x.Wait == Wait_WAIT_TRIGGER {
			c.waitingTriggers++
		}
		if x.Wait == Wait_WAIT_TRIGGER && x.Group != "" {
			c.groupedTriggers++
		}
		if x.InEndedTriggers {
			c.endedTriggers++
		}
	}
}

// checkCounts checks, after the last record, that a backup has as many schedules as jobs, and as many
// index entries as triggers that need one.
func (c *backupCheck) checkCounts() error {
	if c.jobs != c.schedules {
		return damage.Errorf("there are not as many jobs as records of their schedules")
	}
	if c.groupedTriggers != c.members {
		return damage.Errorf("%d waiting triggers have a group, and groups list %d", c.groupedTriggers, c.members)
	}
	if c.pausedGroups != c.groupPauses {
		return damage.Errorf("the jobs count %d paused groups, and there are %d", c.pausedGroups, c.groupPauses)
	}
	if err := c.groupSchedules.check(); err != nil {
		return err
	}
	waiting := c.waitingTriggers - c.waitingEntries
	ended := c.endedTriggers - c.endedEntries
	if waiting != 0 || ended != 0 {
		return damage.Errorf("%d waiting and %d ended triggers are in no index", waiting, ended)
	}
	return nil
}

// checkReferences checks a record of a backup against the job, execution or index that it belongs to.
func (c *backupCheck) checkReferences(key []byte, m Message) error {
	switch string(segmentOf(key)) {
	case prefixExecutions:
		return cmp.Or(c.checkJobOfExecution(key), c.checkListOfChild(key, m.(*Execution)))
	case prefixAwaits:
		return c.checkExecutionHas(prefixAwaits, key, (*Execution).GetHasAwaits)
	case prefixSignals:
		return c.checkSignalValue(key)
	case prefixChildLists:
		return c.checkChildList(key, m.(*ChildList))
	case prefixChildren, prefixUnborn:
		return c.checkListOf(key)
	case prefixVersions:
		return c.checkJobOfVersion(key)
	case prefixBackfills:
		return c.checkJobOfBackfill(key)
	case prefixCheckpoints:
		return c.checkCheckpoint(key, m.(*Checkpoint))
	case prefixLogs:
		return c.checkExecutionHas(prefixLogs, key, (*Execution).GetHasLogs)
	case prefixPayloads:
		return c.checkPayload(key)
	case prefixWaitingTriggers:
		return c.checkWaitingTrigger(key)
	case prefixEndedTriggers, prefixOwed:
		return c.checkEndedTrigger(key)
	case prefixMembers:
		return c.checkMember(key, m.(*Reference).Execution)
	case prefixParents:
		return c.checkChild(key)
	case prefixChanges:
		return c.checkChangeListed(key)
	case prefixChangeIndex:
		return c.checkChangeGroup(key, m.(*record.ChangeGroup))
	}
	return nil
}

// checkJobOfExecution checks that an execution is not scheduled after Schedule.LastDue, the last due time that
// its job has handled. The state machine creates the executions of later due times without checking whether
// they exist.
func (c *backupCheck) checkJobOfExecution(key []byte) error {
	id, exec, _ := bytes.Cut(key[len(prefixExecutions):], []byte{0})
	if string(id) != c.ledgerJobID {
		if bytes.IndexByte(id, ':') >= 0 { // two executions could have the same Position
			return damage.Errorf("record %q: the ID of its job has a colon", key)
		}
		c.ledgerJobID = string(id)
		c.lastScheduled = ""
		st, err := c.r.Schedule(c.ledgerJobID)
		if st == nil {
			return err
		}
		c.lastScheduled = ScheduledKey(st.LastDue, st.Generation)
	}
	// Compare only scheduled executions of this generation. Other keys have another suffix after the due time.
	occurrence := KeyOccurrence(string(exec))
	_, origin, _ := strings.Cut(occurrence, "-")
	_, scheduled, hasJob := strings.Cut(c.lastScheduled, "-")
	if hasJob && origin == scheduled && occurrence > c.lastScheduled {
		return damage.Errorf("record %q: the execution is due after the last due time of its job", key)
	}
	return nil
}

// checkJobOfVersion checks that the job in a key versions/{job}/{n} exists and has reached version n.
func (c *backupCheck) checkJobOfVersion(key []byte) error {
	id, _, err := parseJobKey(prefixVersions, key)
	if err != nil {
		return err
	}
	if id != c.lastJobID { // a job's versions come in a row, so it is read once
		job, err := c.r.Job(id)
		if err != nil {
			return err
		}
		if job == nil {
			return damage.Errorf("record %q: there is no such job", key)
		}
		c.lastJobID = id
		c.lastJobVersion = job.Version
	}
	n, err := numberAtEnd(key)
	if err == nil && n > c.lastJobVersion {
		return damage.Errorf("record %q: the job is at version %d", key, c.lastJobVersion)
	}
	return err
}

// checkJobOfBackfill checks that the job in a key of backfills/ exists. Otherwise a later job with its
// ID would inherit the record from a backup.
func (c *backupCheck) checkJobOfBackfill(key []byte) error {
	id, _, err := parseJobKey(prefixBackfills, key)
	if err != nil {
		return err
	}
	job, err := c.r.Job(id)
	if err == nil && job == nil {
		return damage.Errorf("record %q: there is no such job", key)
	}
	return err
}

// checkCheckpoint checks that a checkpoint has its execution and its parts, or that a part has its checkpoint.
func (c *backupCheck) checkCheckpoint(key []byte, saved *Checkpoint) error {
	job, rest, err := parseJobKey(prefixCheckpoints, key)
	if err != nil {
		return fmt.Errorf("record %q: %w", key, err)
	}
	exec, part, isPart := strings.Cut(rest, "\x00")
	if isPart {
		head, err := c.r.CheckpointHead(job, exec)
		if err == nil && (len(part) != 4 || binary.BigEndian.Uint32([]byte(part)) >= head.GetParts()) {
			err = damage.Errorf("record %q: its checkpoint does not have it", key)
		}
		return err
	}
	if _, err := c.r.withParts(job, exec, saved); err != nil {
		return err
	}
	return c.checkExecutionHas(prefixCheckpoints, key, (*Execution).GetHasCheckpoint)
}

// checkExecutionHas checks a checkpoint or log with the key {prefix}{job}/{exec}. Its
// execution must exist and have the flag for such a record. Otherwise retention would never remove the
// record.
func (c *backupCheck) checkExecutionHas(prefix string, key []byte, hasFlag func(*Execution) bool) error {
	job, exec, err := parseJobKey(prefix, key)
	if err != nil {
		return fmt.Errorf("record %q: %w", key, err)
	}
	x, err := c.r.Execution(job, exec)
	if err == nil && !hasFlag(x) {
		err = damage.Errorf("record %q: its execution does not have it", key)
	}
	return err
}

// checkPayload checks that the execution in a key payloads/{job}/{exec} exists and knows of its payload.
func (c *backupCheck) checkPayload(key []byte) error {
	if isSharedPayload(key) { // checkCounts checks these
		return nil
	}
	const bytesBeforeExec = 0
	return c.matchExecution(key, bytesBeforeExec, func(_, _ string, x *Execution) bool { return x.HasPayload || x.PayloadKept })
}

// checkWaitingTrigger checks the index entry later/{job}/{time}{exec}: the execution must be a trigger that
// waits for that time.
func (c *backupCheck) checkWaitingTrigger(key []byte) error {
	const bytesBeforeExec = 8 // the time
	return c.matchExecution(key, bytesBeforeExec, func(job, exec string, x *Execution) bool {
		want := waitingTriggerKey(job, TriggerEntry{At: x.ReadyAt, Exec: exec})
		return x.Wait == Wait_WAIT_TRIGGER && bytes.Equal(key, want)
	})
}

// checkMember checks an entry of members/: the execution must be a trigger of that group, and wait for its time
// or be unsuccessful.
func (c *backupCheck) checkMember(key []byte, exec string) error {
	m, err := parseMemberKey(key)
	if err != nil {
		return damage.Errorf("record %q: %w", key, err)
	}
	m.Exec = exec
	if c.withWork && m.List != TimedList && m.List != UnsuccessfulList {
		return c.r.checkUnfinished(key, m.Group.Job, exec)
	}
	x, err := c.r.Execution(m.Group.Job, exec)
	isTimed := x.GetWait() == Wait_WAIT_TRIGGER && TimedMember(m.Group.Job, exec, x) == m
	isUnsuccessful := x.GetStatus() > Status_STATUS_PENDING && UnsuccessfulMember(m.Group.Job, exec, x) == m
	isValid := (isTimed || isUnsuccessful) && m.Position <= c.r.view.Applied.GetSequence()
	if err == nil && !isValid {
		return damage.Errorf("record %q: no execution %s has it", key, JoinID(m.Group.Job, exec))
	}
	return err
}

// checkEndedTrigger checks the index entry kept/{job}/{kind}{time}{exec}: the execution must be a trigger of
// that kind, have ended at that time, and know of the entry.
func (c *backupCheck) checkEndedTrigger(key []byte) error {
	const bytesBeforeExec = 1 + 8 // the kind and the time
	return c.matchExecution(key, bytesBeforeExec, func(job, exec string, x *Execution) bool {
		want := endedTriggerKey(job, EndedTriggerKindOf(x), EndedTriggerEntry(exec, x))
		return x.InEndedTriggers && bytes.Equal(key, want)
	})
}

// matchExecution reads the execution that a key {prefix}{job}/{bytesBeforeExec bytes}{exec} names. It
// returns ErrCorrupt unless the execution exists and matches accepts it.
func (c *backupCheck) matchExecution(key []byte, bytesBeforeExec int, matches func(job, exec string, x *Execution) bool) error {
	prefix := string(segmentOf(key))
	job, rest, err := parseJobKey(prefix, key)
	if err != nil {
		return err
	}
	if len(rest) <= bytesBeforeExec {
		return errKey
	}
	exec := rest[bytesBeforeExec:]
	x, err := c.r.Execution(job, exec)
	if err != nil {
		return err
	}
	if x == nil || !matches(job, exec, x) {
		return damage.Errorf("record %q: no execution %s has it", key, JoinID(job, exec))
	}
	return nil
}

// checkChild checks the key of a Parent record. The record says what caused an execution, the child, and
// is stored under the child's ID. The child must exist and know that it has parents, or retention would
// never remove the record.
func (c *backupCheck) checkChild(key []byte) error {
	job, exec, err := parseParentKey(key)
	if err != nil {
		return fmt.Errorf("record %q: %w", key, err)
	}
	childID := JoinID(job, exec)
	if childID == c.lastChildID {
		return nil
	}
	c.lastChildID = childID
	child, err := c.r.Execution(job, exec)
	if err != nil {
		return err
	}
	if child == nil || child.ParentCount == 0 {
		return damage.Errorf("record %q: no execution %s follows it", key, childID)
	}
	return nil
}

// checkChangeListed checks that the record changes/{job}/{number} is also in the index of all jobs' changes.
func (c *backupCheck) checkChangeListed(key []byte) error {
	job, number, err := parseJobKey(prefixChanges, key)
	if err != nil {
		return err
	}
	listed, err := c.r.inChangeIndex(job, changeIDOf([]byte(number)))
	if err == nil && !listed {
		return damage.Errorf("record %q: the index of changes does not list it", key)
	}
	return err
}

// checkChangeGroup checks one record of a backup's index of changes. The changes that it lists must
// exist, belong under its key, be in order, and not be newer than the backup.
func (c *backupCheck) checkChangeGroup(key []byte, group *record.ChangeGroup) error {
	previous := ChangeID(0)
	newest := ChangeID(c.r.view.Applied.GetSequence())
	for _, entry := range group.Changes {
		id := ChangeID(entry.Number)
		if id <= previous || id > newest || !bytes.Equal(key, groupKey(id)) {
			return damage.Errorf("record %q: change %d does not belong here", key, id)
		}
		if _, err := c.r.indexedChange(entry.Job, id); err != nil {
			return err
		}
		previous = id
	}
	return nil
}

// checkNoWorkInProgress returns an error if a record of a backup describes work in progress. Executions
// must have ended or wait for their trigger's time, because no index of the others is loaded.
func checkNoWorkInProgress(key []byte, m Message) error {
	switch m := m.(type) {
	case *Places: // no execution may have a slot of the concurrency key, or wait for its rate
		if m.Taken != 0 || m.ReservedStarts != 0 || m.CheckAt != 0 {
			return damage.Errorf("record %q: the concurrency key is in use, and nothing runs", key)
		}
	case *Execution:
		ended := m.Status > Status_STATUS_PENDING // all higher statuses are final
		if !ended && m.Wait != Wait_WAIT_TRIGGER {
			return damage.Errorf("record %q: the execution is unfinished, and no index knows of it", key)
		}
	}
	return nil
}

// versionMax limits the version of a loaded job, so that later versions do not overflow.
const versionMax = 1 << 62

// checkPlausible returns an error if a record of a backup has impossible values. In particular, the number
// of a backfill or of a job's creation (its generation) must not exceed highestSequence, the last number
// given out. The restored scheduler would give it out again.
func checkPlausible(key []byte, m Message, highestSequence uint64) error {
	var generation uint64
	switch m := m.(type) {
	case *Job:
		if m.Version > versionMax { // later edits could overflow it
			return damage.Errorf("record %q: its version is %d", key, m.Version)
		}
		generation = m.Generation
	case *BareKey:
		generation = m.Generation
	case *Schedule:
		generation = m.Generation
	case *GroupSchedule:
		if m.State == nil || m.Timing == nil {
			return damage.Errorf("record %q: the schedule is incomplete", key)
		}
		generation = m.State.Generation
	case *Version:
		if m.Definition == nil {
			return damage.Errorf("record %q: the version has no definition", key)
		}
	case *Kinds, *Activity:
		if !isPlausibleKindRecord(m) {
			return damage.Errorf("record %q: its numbers are out of range", key)
		}
	case *BackfillCount:
		if n, _ := numberAtEnd(key); n != m.Number || n > highestSequence {
			return damage.Errorf("record %q: the backfill has the number %d", key, m.Number)
		}
	case *Execution:
		_, exec, err := parseJobKey(prefixExecutions, key)
		if err != nil {
			return err
		}
		if m.LockMode != LockMode_LOCK_MODE_NONE { // no page of locks/ is loaded
			return damage.Errorf("record %q: the execution has a lock, and no node has it", key)
		}
		generation = max(m.Generation, KeyGeneration(exec))
	}
	if generation > highestSequence {
		return damage.Errorf("record %q: its generation is %d, and the newest is %d", key, generation, highestSequence)
	}
	return nil
}

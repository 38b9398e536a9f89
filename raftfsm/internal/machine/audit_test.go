package machine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// audit holds the whole state against the invariants that tie its parts
// together: indexes and counters say exactly what the rows say.
func (s *scenario) audit() error {
	if len(s.logs)%16 == 0 { // Verify compares the query index. A wrong entry stays, so it is found later, too
		if err := s.f.st.Verify(s.t.Context()); err != nil {
			return err
		}
	}
	return s.f.st.View(func(r *store.Reader) error {
		a := &auditor{r: r, known: s.f.successPins, references: map[ledgerKey]int{}, wait: map[string]int{}, turns: map[string]int{}, held: map[string]int{}, admitted: map[string]uint64{}, rateJobs: map[string]uint64{}, want: map[string]int{}, load: map[string]int64{}, slots: map[string]uint64{}, waitingForKey: map[string]int{}}
		a.workIsLeft = s.last != nil && s.last.More
		a.deletedUpTo = s.deletedUpTo
		a.staleSuccesses = s.staleSuccesses
		a.inWorkflows = map[ledgerKey]*store.Execution{}
		a.inCalls = newCallAudit()
		if err := a.readOnce(); err != nil {
			return err
		}
		if err := a.jobs(); err != nil {
			return err
		}
		if err := auditGroups(r, s.f); err != nil {
			return err
		}
		if err := auditStandbys(r, s.f); err != nil {
			return err
		}
		if err := a.calls(s.f); err != nil {
			return err
		}
		if err := auditKinds(r); err != nil {
			return err
		}
		if err := a.awaits(); err != nil {
			return err
		}
		if err := a.leftovers(); err != nil {
			return err
		}
		if err := a.changes(); err != nil {
			return err
		}
		if err := a.events(); err != nil {
			return err
		}
		if err := a.gates(s.f); err != nil {
			return err
		}
		if err := a.groupRates(); err != nil {
			return err
		}
		if err := a.indexes(); err != nil {
			return err
		}
		if err := a.memory(s.f); err != nil {
			return err
		}
		return a.followers(s.f)
	})
}

type auditor struct {
	r     *store.Reader
	want  map[string]int // index entries that the rows call for
	load  map[string]int64
	wait  map[string]int // executions in the queues for nodes
	turns map[string]int // executions in the queues of jobs
	held  map[string]int // executions that pauses hold, by job

	slots         map[string]uint64 // places of concurrency keys that rows hold
	waitingForKey map[string]int    // and those that wait for one
	admitted      map[string]uint64 // rows that count as started, by key
	rateJobs      map[string]uint64 // jobs with a rate, by key and period

	known, references map[ledgerKey]int // unfinished executions that refer to a success: in memory, and by the rows

	staleSuccesses map[ledgerKey]bool // see scenario
	inWorkflows    map[ledgerKey]*store.Execution
	inCalls        callAudit

	workIsLeft   bool              // the last entry has asked for another, which may start what waits
	deletedUpTo  map[string]uint64 // see scenario
	level        uint32
	keys         []string        // of all records that a backup has
	attached     map[string]bool // those of payloads and checkpoints
	withParents  map[string]bool // jobs
	failureIndex *store.FailureIndex
	queryIndex   *store.QueryIndex
}

// readOnce reads what would otherwise be looked up for each execution, which takes most of the time of an audit.
func (a *auditor) readOnce() (err error) {
	if a.failureIndex, err = a.r.FailureIndex(); err != nil {
		return err
	}
	if a.queryIndex, err = a.r.QueryIndex(); err != nil {
		return err
	}
	a.level, a.attached, a.withParents = max(a.r.Applied().GetLevel(), level1), map[string]bool{}, map[string]bool{}
	return a.r.Loadable(func(raw, _ []byte) error {
		key := string(raw)
		a.keys = append(a.keys, key)
		switch kind, rest, _ := strings.Cut(key, "/"); kind {
		case "payloads", "checkpoints":
			a.attached[key] = true
		case "parents":
			job, _, _ := strings.Cut(rest, "\x00")
			a.withParents[job] = true
		}
		return nil
	})
}

// eachKey calls fn with the keys of all records that a backup has.
func (a *auditor) eachKey(fn func(key string) error) error {
	for _, key := range a.keys {
		if err := fn(key); err != nil {
			return err
		}
	}
	return nil
}

func (a *auditor) jobs() error {
	var ids []string
	err := a.r.Jobs("", func(id string, _ func() (*store.Job, error)) (bool, error) {
		ids = append(ids, id)
		return true, nil
	})
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err := a.job(id); err != nil {
			return fmt.Errorf("job %s: %w", id, err)
		}
	}
	return nil
}

// changes compares the records of changes with their index.
func (a *auditor) changes() error {
	indexed, last := map[string]int{}, store.ChangeID(math.MaxUint64)
	err := a.r.ChangesReverse("", nil, func(job string, id store.ChangeID, c *store.JobChange) (bool, error) {
		indexed[job]++
		if id >= last {
			return false, fmt.Errorf("change %v comes after %v", last, id)
		}
		last = id
		return true, nil
	})
	if err != nil {
		return err
	}
	for job, want := range indexed {
		forward, backward := 0, 0
		err := errors.Join(
			a.r.Changes(job, func(store.ChangeID, *store.JobChange) (bool, error) { forward++; return true, nil }),
			a.r.ChangesReverse(job, nil, func(string, store.ChangeID, *store.JobChange) (bool, error) { backward++; return true, nil }))
		if err != nil || forward != want || backward != want {
			return errors.Join(err, fmt.Errorf("job %s has %d changes, %d in reverse, and %d in the index", job, forward, backward, want))
		}
	}
	return a.eachKey(func(key string) error {
		rest, ok := strings.CutPrefix(key, "changes/")
		if !ok {
			return nil
		}
		job, _, _ := strings.Cut(rest, "\x00")
		indexed[job]--
		if indexed[job] < 0 {
			return fmt.Errorf("record %q is not in the index", key)
		}
		rec, err := a.r.Job(job)
		if err == nil && rec == nil {
			err = fmt.Errorf("record %q is left of a job", key)
		}
		return err
	})
}

// leftovers finds records that belong to no job. A new job with their ID would not expect them (load, writeVersion).
func (a *auditor) leftovers() error {
	return a.eachKey(func(key string) error {
		if isSharedPayload(key) {
			a.want[key]--
			return nil
		}
		prefix, id, _ := strings.Cut(key, "/")
		version := uint64(0)
		switch prefix {
		case "schedule":
		case "payloads", "checkpoints", "logs":
			return a.companion(prefix, id)
		case "versions":
			var n string
			id, n, _ = strings.Cut(id, "\x00")
			version = binary.BigEndian.Uint64([]byte(n))
		default:
			return nil
		}
		rec, err := a.r.Job(id)
		if err == nil && (rec == nil || version > rec.Version) {
			err = fmt.Errorf("record %q is left of job %s, at version %d", key, id, rec.GetVersion())
		}
		return err
	})
}

func (a *auditor) job(id string) error {
	rec, err := a.r.Job(id)
	if err != nil {
		return err
	}
	st, err := a.r.Schedule(id)
	if err != nil {
		return err
	}
	if st == nil {
		return fmt.Errorf("has no schedule record")
	}
	if rec.Generation != st.Generation || rec.Generation > a.r.Applied().Sequence {
		return fmt.Errorf("is of generation %d, its schedule of %d, and the newest is %d", rec.Generation, st.Generation, a.r.Applied().Sequence)
	}
	if v, err := a.r.Version(id, rec.Version); err != nil || v == nil {
		return fmt.Errorf("its newest version %d is gone (%v)", rec.Version, err)
	}
	if st.NextTrigger != 0 {
		a.want[fmt.Sprintf("due %d %d %s %s", st.NextTrigger, store.DueTrigger, id, "")]++
	}
	if st.CallAt != 0 {
		a.want[fmt.Sprintf("due %d %d %s %s", st.CallAt, store.DueCall, id, "")]++
	}
	if st.NextDue != 0 {
		a.want[fmt.Sprintf("due %d %d %s %s", st.NextDue, store.DueTick, id, "")]++
		if rec.Deleted || st.Paused {
			return fmt.Errorf("is due though deleted or paused")
		}
	}
	if def := rec.Definition; hasRate(def) {
		a.rateJobs[fmt.Sprint(def.ConcurrencyKey, def.RatePeriod)]++
	}
	if st.PauseUntil != 0 {
		a.want[fmt.Sprintf("due %d %d %s %s", st.PauseUntil, store.DueResume, id, "")]++
		if !st.Paused {
			return fmt.Errorf("has the end of a pause, and is not paused")
		}
	}
	mayReturn := st.RemovedByItself || store.IsRetired(rec.Definition)
	if next := (&jobState{state: st}).nextDue(); st.SkipDue != 0 && !mayReturn && (next == 0 || next > st.SkipDue) {
		return fmt.Errorf("skips %d, and is due at %d", st.SkipDue, next)
	}
	c := &counts{on: map[string]bool{}, backfilled: map[uint64]uint64{}, queuedOn: map[string]bool{}, st: st}
	err = a.r.Executions(id, "", func(exec string, x *store.Execution) (bool, error) {
		return true, a.row(c, id, exec, rec, x)
	})
	if err != nil {
		return err
	}
	for _, target := range []string{"", "a", "b"} {
		lock, err := a.r.Lock(store.TargetKey(id, target))
		if err != nil {
			return err
		}
		if lock != nil && c.byExec[lock.Execution] != lock.Token {
			return fmt.Errorf("its lock is held by %s with token %d, which does not run", lock.Execution, lock.Token)
		}
	}
	switch {
	case st.Active != c.active:
		return fmt.Errorf("counts %d unfinished executions, has %d", st.Active, c.active)
	case len(st.Buffer) != c.buffered:
		return fmt.Errorf("has %d in its buffer, %d rows say so", len(st.Buffer), c.buffered)
	case st.KeptResultBytes != c.keptResultBytes:
		return fmt.Errorf("counts %d bytes of results, keeps %d", st.KeptResultBytes, c.keptResultBytes)
	case st.EndedChildren != c.children:
		return fmt.Errorf("counts %d ended children, has %d", st.EndedChildren, c.children)
	case st.Owed != c.owed:
		return fmt.Errorf("counts %d owed records, has %d", st.Owed, c.owed)
	case st.WaitingTriggers != c.triggers || st.EndedKeyedTriggers != c.keyed || st.EndedTimedTriggers != c.timed:
		return fmt.Errorf("counts %d, %d and %d triggers, has %d, %d and %d", st.WaitingTriggers, st.EndedKeyedTriggers, st.EndedTimedTriggers, c.triggers, c.keyed, c.timed)
	case rec.Deleted || st.Paused || st.WaitingTriggers == 0:
		if st.NextTrigger != 0 {
			return fmt.Errorf("has a next trigger though deleted, paused or without one")
		}
	case st.NextTrigger != c.firstTrigger:
		return fmt.Errorf("has its next trigger at %d, the first is at %d", st.NextTrigger, c.firstTrigger)
	}
	switch {
	case !st.Paused && a.held[id] > 0:
		return fmt.Errorf("is not paused, and holds %d executions", a.held[id])
	case st.Queued != c.queued:
		return fmt.Errorf("counts %d in its queue, has %d", st.Queued, c.queued)
	case uint64(st.PastLimit) != c.pastLimit:
		return fmt.Errorf("counts %d past its limit on nodes, has %d", st.PastLimit, c.pastLimit)
	case st.Rows != c.rows:
		return fmt.Errorf("counts %d rows, has %d", st.Rows, c.rows)
	case c.buffered > 0 && c.active == 0 && !a.workIsLeft:
		return fmt.Errorf("is idle, and %d are buffered", c.buffered)
	}
	for target := range c.queuedOn {
		isBusy := c.on[target] || c.on[""] || (target == "" && len(c.on) > 0)
		if isBusy || a.workIsLeft {
			continue
		}
		behindHeld, err := a.waitsBehindHeld(c, rec, jobQueue(id, target))
		if err != nil {
			return err
		}
		if !behindHeld {
			return fmt.Errorf("is idle on %q, and others wait for their turn", target)
		}
	}
	backfills, err := a.r.Backfills(id)
	if err != nil {
		return err
	}
	for _, b := range backfills {
		if n := store.UnfinishedOf(b); n != c.backfilled[b.Number] {
			return fmt.Errorf("counts %d unfinished executions of backfill %s, has %d", n, b.Id, c.backfilled[b.Number])
		}
	}
	if err := a.successes(id, rec, st); err != nil {
		return err
	}
	if err := a.groupSchedules(id, st); err != nil {
		return err
	}
	if err := a.triggers(id); err != nil {
		return err
	}
	if err := checkNoneAfterLastDue(a.r, id, st); err != nil {
		return err
	}
	for _, exec := range st.Buffer {
		if target := store.KeyTarget(exec); target != "" && !c.on[target] && !c.on[""] {
			return fmt.Errorf("is idle on %s, and %s is buffered", target, exec)
		}
	}
	return nil
}

// waitsBehindHeld reports whether a job's queue begins with a trigger on its way to the plain group, which must not
// overtake a trigger that the job's pause holds.
func (a *auditor) waitsBehindHeld(c *counts, rec *store.Job, queue string) (bool, error) {
	if !c.holdsPlainTrigger || (rec.Definition.Parallel == 0 && !c.hasPlainGroup) {
		return false, nil
	}
	first, _, err := a.r.FirstWaiting(queue)
	if err != nil {
		return false, err
	}
	x, err := a.r.Execution(first.Job, first.Exec)
	return x != nil && isPlainTrigger(x) && !store.HasStarted(x), err
}

// triggers takes away what the indexes of a job's triggers hold.
func (a *auditor) triggers(id string) error {
	err := a.r.WaitingTriggers(id, store.TriggerEntry{At: -1 << 63}, func(t store.TriggerEntry) (bool, error) {
		a.want[fmt.Sprintf("later %s %d %s", id, t.At, t.Exec)]--
		return true, nil
	})
	for _, kind := range []store.EndedTriggerKind{store.KeyedTrigger, store.TimedTrigger, store.OwedWork, store.EndedChild} {
		if err == nil {
			err = a.r.EndedTriggers(id, kind, func(t store.TriggerEntry) (bool, error) {
				a.want[fmt.Sprintf("kept %s %d %d %s", id, kind, t.At, t.Exec)]--
				return true, nil
			})
		}
	}
	return err
}

type counts struct {
	holdsPlainTrigger bool // a pause holds a plain trigger that is not in the plain group
	hasPlainGroup     bool

	st                     *store.Schedule
	active, rows           uint64
	buffered               int
	byExec                 map[string]uint64
	on                     map[string]bool // nodes that unfinished executions are for; "" = any
	queued, pastLimit      uint64
	triggers, keyed, timed uint64
	owed, keptResultBytes  uint64
	children               uint64
	firstTrigger           int64
	queuedOn               map[string]bool   // nodes for which executions wait for their turn
	backfilled             map[uint64]uint64 // unfinished executions, by the number of their backfill
}

func (a *auditor) row(c *counts, id, exec string, rec *store.Job, x *store.Execution) error {
	c.rows++
	if isInWorkflow(x) || x.Watcher != 0 || x.Awaited != store.Awaited_AWAITED_NONE {
		a.inWorkflows[ledgerKey{id, exec}] = x
	}
	if x.Target != store.KeyTarget(exec) {
		return fmt.Errorf("%s is for %q", exec, x.Target)
	}
	if x.LockMode != noLockMode && x.Wait != onNode {
		return fmt.Errorf("%s has a lock, and is in %s", exec, x.Wait)
	}
	if x.Sleeping && (x.Wait != waitsForReadyTime || x.Slot != "" || x.PastLimit || x.Failures+x.Losses > 0) {
		return fmt.Errorf("%s sleeps, and is %v", exec, x)
	}
	if x.OwnTurn != 0 && x.Wait == onNode && !isOnStandby(x) {
		return fmt.Errorf("%s is on a node, and remembers its turn", exec)
	}
	holds, err := a.inCalls.add(id, x)
	if err != nil {
		return fmt.Errorf("%s: %w", exec, err)
	}
	if x.Slot != "" && holds {
		a.slots[x.Slot]++
	}
	if x.PastLimit {
		c.pastLimit++
		if x.Wait != waitsAtKey && x.Wait != waitsForNode {
			return fmt.Errorf("%s is past the limit of its job on nodes, and is in %s", exec, x.Wait)
		}
	}
	if x.StartReserved {
		a.admitted[x.Slot]++
	}
	if err := a.parents(id, exec, x); err != nil {
		return err
	}
	if err := a.companions(id, exec, x); err != nil {
		return err
	}
	if isOwnRun(x) && x.Generation == c.st.Generation && max(x.Due, x.RangeTo) > c.st.LastDue {
		return fmt.Errorf("%s is beyond the newest instant %d", exec, c.st.LastDue)
	}
	if isOwed(x) != (x.OwedSince != never) {
		return fmt.Errorf("%s is in the index of owed work by mistake, or is missing there: %v", exec, x)
	}
	if x.InEndedTriggers {
		a.want[fmt.Sprintf("kept %s %d %d %s", id, store.EndedTriggerKindOf(x), store.EndedTriggerEntry(exec, x).At, exec)]++
		switch store.EndedTriggerKindOf(x) {
		case store.KeyedTrigger:
			c.keyed++
		case store.EndedChild:
			c.children++
		case store.OwedWork:
			c.owed++
			if x.Generation == c.st.Generation {
				c.keptResultBytes += uint64(x.KeptResultBytes)
			}
		default:
			c.timed++
		}
	} else if exec < c.st.PruneFrom && !x.KeptForGroup && !slices.Contains(store.LastingSuccesses(c.st), exec) && a.known[ledgerKey{id, exec}] == 0 && x.Status != store.Status_STATUS_PENDING {
		return fmt.Errorf("%s is before %s, and retention does not find it", exec, c.st.PruneFrom)
	}
	a.failure(id, exec, x)
	if x.Status != store.Status_STATUS_PENDING {
		if x.Slot != "" {
			return fmt.Errorf("%s is final and holds a place of %q", exec, x.Slot)
		}
		if x.Wait != store.Wait_WAIT_NONE {
			return fmt.Errorf("%s is final and waits", exec)
		}
		return nil
	}
	c.backfilled[x.Backfill]++
	c.hasPlainGroup = c.hasPlainGroup || x.InPlainGroup
	if v, err := a.r.Version(id, x.Version); err != nil || v == nil && x.Attempts > x.AttemptsBeforeRedrive { // a redriven one starts with the newest
		return fmt.Errorf("%s has used version %d, which is gone (%v)", exec, x.Version, err)
	}
	if rec.Deleted {
		return fmt.Errorf("%s is unfinished though the job is deleted", exec)
	}
	if x.WatchedExpiry != never {
		a.want[fmt.Sprintf("due %d %d %s %s", x.WatchedExpiry, store.DueExpiry, id, exec)]++
	}
	if x.Wait == store.Wait_WAIT_TRIGGER {
		a.want[fmt.Sprintf("later %s %d %s", id, x.ReadyAt, exec)]++
		c.triggers++
		if c.firstTrigger == 0 || x.ReadyAt < c.firstTrigger {
			c.firstTrigger = x.ReadyAt
		}
		return nil
	}
	if x.Wait == store.Wait_WAIT_TURN && isGrouped(x) {
		a.deadline(id, exec, x)
		c.queued++
		return nil
	}
	if x.Wait == store.Wait_WAIT_TURN {
		w := jobQueueEntry(id, exec, x)
		a.turns[w.Class]++
		a.want[fmt.Sprintf("waiting %s %d %s %s", w.Class, w.Rank, id, exec)]++
		a.deadline(id, exec, x)
		c.queued++
		c.queuedOn[x.Target] = true
		return nil
	}
	if x.Wait == store.Wait_WAIT_PAUSE {
		a.held[id]++
		a.want[fmt.Sprintf("waiting %s %d %s %s", heldQueue(id), x.ReadyAt, id, exec)]++
		a.deadline(id, exec, x)
		if x.Slot != "" {
			return fmt.Errorf("%s is held, and has a slot of %q", exec, x.Slot)
		}
	}
	if isHeldAside(x) {
		c.holdsPlainTrigger = c.holdsPlainTrigger || isPlainTrigger(x)
		c.queued++
		return nil
	}
	previous := ""
	if hasPreviousSuccessKey(x) {
		previous = x.PreviousSuccessUpTo
		a.references[ledgerKey{id, previous}]++
	}
	a.want[fmt.Sprintf("active %s %s %s %d %s", id, exec, x.Node, x.Incarnation, previous)]++
	switch x.Wait {
	case store.Wait_WAIT_OVERLAP:
		c.buffered++
		a.deadline(id, exec, x)
		if x.Slot != "" {
			return fmt.Errorf("%s is buffered and holds a place of %q", exec, x.Slot)
		}
		return nil
	case store.Wait_WAIT_KEY:
		key := rec.Definition.ConcurrencyKey
		a.waitingForKey[key]++
		queue := strings.TrimSuffix(x.Class, laneDemand(x.Lane))
		wantQueue := keyQueue(key)
		if x.Slot != "" {
			wantQueue = rateQueue(key)
		}
		if queue != wantQueue || (x.Slot != "" && x.Slot != key) {
			return fmt.Errorf("%s waits at %s with a place of %q", exec, x.Class, x.Slot)
		}
		a.want[fmt.Sprintf("waiting %s %d %s %s", store.QueueName(x.Class, id, exec), x.Rank, id, exec)]++
		a.deadline(id, exec, x)
	case store.Wait_WAIT_ROOM:
		mayBeStranded := x.Slot == "" && !x.StartReserved && a.level >= level5
		if x.Slot != rec.Definition.ConcurrencyKey && !mayBeStranded {
			return fmt.Errorf("%s waits for room with a place of %q", exec, x.Slot)
		}
		a.wait[store.QueueName(x.Class, id, exec)]++
		a.want[fmt.Sprintf("waiting %s %d %s %s", store.QueueName(x.Class, id, exec), x.Rank, id, exec)]++
		a.deadline(id, exec, x)
	case store.Wait_WAIT_PAUSE:
	case store.Wait_WAIT_CALL:
		a.want[fmt.Sprintf("waiting %s %d %s %s", x.Class, x.Rank, id, exec)]++
		a.deadline(id, exec, x)
	case store.Wait_WAIT_GROUP:
		a.deadline(id, exec, x)
	case store.Wait_WAIT_INSTANT:
		if x.ReadyAt != store.Forever {
			a.want[fmt.Sprintf("due %d %d %s %s", x.ReadyAt, store.DueReady, id, exec)]++
		}
	case onNode:
		if !isOnStandby(x) && holds {
			a.load[fmt.Sprint(x.Node, x.Incarnation)]++
		}
		if c.byExec == nil {
			c.byExec = map[string]uint64{}
		}
		c.byExec[exec] = x.Token
	default:
		return fmt.Errorf("%s is unfinished and waits for nothing", exec)
	}
	if !isGrouped(x) && !x.GaveUpTurn { // auditGroups counts those
		c.active++
		c.on[x.Target] = true
	}
	return nil
}

// gates holds the places taken against the rows, and finds who could pass.
func (a *auditor) gates(f *applier) error {
	for _, key := range []string{"p", "q"} {
		p, err := a.r.Places(key)
		if err != nil {
			return err
		}
		waits := f.keyBacklog(key).Count
		if p.GetTaken() != a.slots[key] || waits != a.waitingForKey[key] {
			return fmt.Errorf("key %s: %d places are taken, the record says %d; %d wait, memory says %d", key, a.slots[key], p.GetTaken(), a.waitingForKey[key], waits)
		}
		if err := a.rates(key, p); err != nil {
			return fmt.Errorf("key %s: %w", key, err)
		}
		if err := a.firstAtKeyIsBlocked(f, key, p); err != nil {
			return err
		}
	}
	return nil
}

// firstAtKeyIsBlocked fails if each lane of a key begins with an execution that could take a slot.
func (a *auditor) firstAtKeyIsBlocked(f *applier, key string, p *keyState) (free error) {
	withSlot := 0
	for _, queue := range f.queuesAtKey[key] {
		if strings.HasPrefix(queue, rateQueuePrefix) {
			withSlot++
		}
	}
	for _, queue := range f.queuesAtKey[key] {
		if !strings.HasPrefix(queue, keyQueuePrefix) {
			continue
		}
		w, _, err := a.r.FirstWaiting(queue)
		if err != nil {
			return err
		}
		rec, err := a.r.Job(w.Job)
		if err != nil || p.GetTaken() >= uint64(rec.Definition.ConcurrencyLimit) || f.keysToRecheck[key] || mayAwaitRate(p, withSlot, rec.Definition) {
			return err
		}
		free = fmt.Errorf("key %s: %d of %d places are taken, and %s:%s waits", key, p.GetTaken(), rec.Definition.ConcurrencyLimit, w.Job, w.Exec)
	}
	return free
}

func (a *auditor) deadline(id, exec string, x *store.Execution) {
	if x.DeadlineAt != 0 {
		a.want[fmt.Sprintf("due %d %d %s %s", x.DeadlineAt, store.DueDeadline, id, exec)]++
	}
}

// indexes takes away what the indexes hold from what the rows call for.
func (a *auditor) indexes() error {
	err := a.r.Due(-1<<63, func(e store.DueEntry) (bool, error) {
		a.want[fmt.Sprintf("due %d %d %s %s", e.At, e.Kind, e.Job, e.Exec)]--
		return true, nil
	})
	if err != nil {
		return err
	}
	err = a.r.Active("", "", "", func(job, exec string, x *store.Active) (bool, error) {
		a.want[fmt.Sprintf("active %s %s %s %d %s", job, exec, x.Node, x.Incarnation, x.PreviousSuccessUpTo)]--
		return true, nil
	})
	if err != nil {
		return err
	}
	err = a.r.Waiting("", func(w store.WaitingEntry) (bool, error) {
		a.want[fmt.Sprintf("waiting %s %d %s %s", w.Class, w.Rank, w.Job, w.Exec)]--
		return true, nil
	})
	if err != nil {
		return err
	}
	if err := a.failures(); err != nil {
		return err
	}
	for _, k := range sortedKeys(a.want) {
		if a.want[k] != 0 {
			return fmt.Errorf("index entry %q: %d too few", k, a.want[k])
		}
	}
	return nil
}

// memory holds what the state machine keeps in memory against the rows.
func (a *auditor) memory(f *applier) error {
	if !maps.Equal(f.waitingForNode, a.wait) {
		return fmt.Errorf("%v wait for a node, memory says %v", a.wait, f.waitingForNode)
	}
	if !maps.Equal(f.waitingInJobQueue, a.turns) {
		return fmt.Errorf("%v wait for their turn, memory says %v", a.turns, f.waitingInJobQueue)
	}
	if !maps.Equal(f.held, a.held) {
		return fmt.Errorf("%v are held, memory says %v", a.held, f.held)
	}
	if !maps.Equal(f.successPins, a.references) {
		return fmt.Errorf("%v are referred to, memory says %v", a.references, f.successPins)
	}
	for node, sess := range f.sessions {
		if got := a.load[fmt.Sprint(node, sess.Incarnation)]; got != sess.load {
			return fmt.Errorf("node %s holds %d attempts, memory says %d", node, got, sess.load)
		}
	}
	return nil
}

// checkNoneAfterLastDue returns an error if a job has a scheduled execution after st.LastDue, the
// last due time that it has handled. fireRun creates later executions without checking whether they
// exist.
func checkNoneAfterLastDue(r *store.Reader, job string, st *store.Schedule) (err error) {
	beyond := ""
	readErr := r.ExecutionKeys(job, store.KeyFloor(st.LastDue), func(exec string) bool {
		due, ok := store.KeyDue(exec)
		// Compare the key without its node. Triggers and executions of earlier generations do not match.
		if ok && due > st.LastDue && store.KeyOccurrence(exec) == store.ScheduledKey(due, st.Generation) {
			beyond = exec
		}
		return beyond == ""
	})
	if readErr == nil && beyond != "" {
		return fmt.Errorf("it has an execution %s, and none should be due after %d", beyond, st.LastDue)
	}
	return readErr
}

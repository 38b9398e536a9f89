package sim

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/chronos-go/chronos"
)

// checker holds what the nodes say at the end against what the callers and the
// handlers noted.
type checker struct {
	w          *world
	log        *log
	dumps      *dumps
	jobs       map[string]*jobDump // by one node; all have to say the same
	calls      map[string]*call    // by name
	byJob      map[string][]*call
	attempts   map[string][]*attempt // by job
	redriven   map[string]bool       // executions
	askedToEnd map[string]bool       // executions that somebody wanted to end
	successes  *spans
}

// newChecker returns a checker for the nodes' final data d. It indexes the calls and attempts that
// the simulation has logged.
func newChecker(w *world, d *dumps) *checker {
	k := &checker{
		w: w, log: w.log, dumps: d, jobs: d.byNode[d.nodes[0]], calls: map[string]*call{}, byJob: map[string][]*call{},
		attempts: map[string][]*attempt{}, redriven: map[string]bool{}, askedToEnd: map[string]bool{},
	}
	for _, c := range w.log.calls {
		k.calls[c.id] = c
		k.byJob[c.job] = append(k.byJob[c.job], c)
		switch c.op { // for these calls, arg is an execution ID
		case "redrive":
			k.redriven[c.arg] = true
		case "cancel", "terminate":
			k.askedToEnd[c.arg] = true
		}
	}
	for _, a := range w.log.attempts {
		k.attempts[a.job] = append(k.attempts[a.job], a)
	}
	k.successes = k.succeededAttempts()
	return k
}

// check compares what the scheduler says with what really happened, and with what the library
// promises. v is nil if no backup was restored.
func check(w *world, d *dumps, v *restoredRun) {
	k := newChecker(w, d)
	if v != nil {
		k.checkRestored(v)
	}
	for id, dump := range k.jobs {
		k.checkVersions(id, dump)
		k.checkRequests(id, dump)
		k.checkLedger(id, dump)
		k.checkAttempts(id, dump)
		k.checkRows(id, dump)
		k.checkMaxRuns(id, dump)
		k.checkRemoved(id, dump)
		k.checkPlacement(id, dump)
		k.checkTargets(id, dump)
		k.checkOverdue(id, dump)
		k.checkOverlapSkips(id, dump)
		k.checkSkipRun(id, dump)
		k.checkFollow(id, dump)
	}
	for job := range k.attempts {
		if k.jobs[job] == nil {
			k.violation("lost", job, k.attempts[job][0].start, "started, and there was no such job")
		}
	}
	k.checkGroups()
	k.checkWorkflows()
	k.checkBatches()
	k.checkSlots()
	k.checkRates()
	k.checkSame()
	k.checkLocks()
	k.checkLinear()
}

func (k *checker) violation(kind, job string, at int64, format string, args ...any) {
	k.log.violation(kind, job, at, format, args...)
}

// planOf returns the definition (plan) that the simulation put as the given version of a job, or nil
// if it is unknown. For a rollback, it returns the plan of the restored version.
func (k *checker) planOf(dump *jobDump, version uint64) *plan {
	if version == 0 || version > uint64(len(dump.versions)) {
		return nil
	}
	v := dump.versions[version-1]
	if v.RolledBackTo != 0 && v.RolledBackTo < version {
		return k.planOf(dump, v.RolledBackTo)
	}
	if c := k.calls[v.Actor]; c != nil { // callers pass the ID of their call as the actor
		return c.plan
	}
	return nil
}

// checkVersions checks the history of a job's definitions. Every acknowledged put, rollback and
// delete must be in it once, with what was put, and nothing else may be there.
func (k *checker) checkVersions(id string, dump *jobDump) {
	versionByCall := map[string]uint64{}
	for i, v := range dump.versions {
		at := nanos(v.At)
		if v.Number != uint64(i+1) {
			k.violation("lost", id, at, "version %d follows %d versions", v.Number, i)
		}
		if v.Deleted && (v.Actor == "" || k.calls[v.Actor] == nil) && k.isSelfRemoval(dump, i) {
			continue // the scheduler's own removal
		}
		c := k.calls[v.Actor] // callers pass the ID of their call as the actor
		if c == nil || c.job != id || v.Deleted != (c.op == "delete") {
			k.violation("ledger", id, at, "version %d comes from %q, which was no such call", v.Number, v.Actor)
			continue
		}
		if versionByCall[v.Actor] != 0 {
			k.violation("twice", id, at, "call %s made two versions", v.Actor)
		}
		versionByCall[v.Actor] = v.Number
		if c.refused() {
			k.violation("ledger", id, at, "call %s was refused (%v) and made version %d", c.id, c.err, v.Number)
		}
		if p := k.planOf(dump, v.Number); !v.Deleted && p != nil && callIDOf(v.Job.Payload) != p.Work.Seq {
			k.violation("lost", id, at, "version %d has the payload of %s, put was %s", v.Number, callIDOf(v.Job.Payload), p.Work.Seq)
		}
	}
	for _, c := range k.byJob[id] {
		if c.acked() && (c.op == "put" || c.op == "delete" || c.op == "rollback") {
			k.checkAckedEdit(id, dump, c, versionByCall[c.id])
		}
	}
	if n := len(dump.versions); n > 0 && dump.exists == dump.versions[n-1].Deleted {
		k.violation("lost", id, 0, "the job is not as its last version (exists %v)", dump.exists)
	}
}

// checkAckedEdit checks that an acknowledged put, rollback or delete created the job version that it
// returned. storedVersion is the version that the job's history has for this call, or 0 if there is
// none.
func (k *checker) checkAckedEdit(id string, dump *jobDump, c *call, storedVersion uint64) {
	switch {
	case storedVersion == 0 && c.op == "rollback":
		return // the job already had that definition
	case storedVersion == 0 && c.op == "put" && c.version == 0 && c.plan.Remove:
		return // a self-removing job whose schedule had already ended
	case storedVersion == 0:
		k.violation("lost", id, c.begin, "acknowledged %s %s made no version", c.op, c.id)
	case c.version != 0 && c.version != storedVersion:
		k.violation("lost", id, c.begin, "%s %s was answered with version %d, and is version %d", c.op, c.id, c.version, storedVersion)
	}
	if c.goneAfterPut && !k.deletedAfter(dump, storedVersion) {
		k.violation("stale read", id, c.end, "%s was put, could not be read on the same node, and nobody had deleted it", c.id)
	}
}

func (k *checker) deletedAfter(dump *jobDump, n uint64) bool {
	return slices.ContainsFunc(dump.versions, func(v chronos.Version) bool { return v.Deleted && v.Number > n })
}

// isSelfRemoval reports whether a deletion is that of a job that removes itself.
func (k *checker) isSelfRemoval(dump *jobDump, i int) bool {
	p := k.planOf(dump, uint64(i))
	return p != nil && p.Remove
}

// checkRequests checks that each acknowledged trigger and backfill has its executions in the ledger
// exactly once. It also checks that each requested execution stems from a call that was made.
func (k *checker) checkRequests(id string, dump *jobDump) {
	countByTriggerKey, countByBackfillCall, recorded := map[string]int{}, map[string]int{}, map[string]bool{}
	for _, r := range dump.records {
		if recorded[r.ID] {
			k.violation("twice", id, nanos(r.Due), "row %s is there twice", r.ID)
		}
		recorded[r.ID] = true
		if r.Origin == chronos.OriginTrigger && r.Key != "" {
			countByTriggerKey[strings.TrimSpace(r.Key+" "+r.Target)]++
		}
		if !r.At.IsZero() && r.Status == chronos.StatusSkipped {
			k.violation("lost", id, nanos(r.At), "a trigger with a time of its own was skipped: %s", formatRecord(r))
		}
		if r.Origin == chronos.OriginBackfill {
			countByBackfillCall[r.Actor]++
		}
		// Callers pass the ID of their call as the actor.
		requested := r.Origin != chronos.OriginSchedule && r.Origin != chronos.OriginFollow
		if c := k.calls[r.Actor]; requested && (c == nil || c.job != id) {
			k.violation("ledger", id, nanos(r.Due), "row of a call that nobody made: %s", formatRecord(r))
		}
	}
	for key, n := range countByTriggerKey {
		if n > 1 {
			k.violation("twice", id, 0, "trigger %s has %d executions", key, n)
		}
	}
	for _, c := range k.byJob[id] {
		switch {
		case !c.acked():
		case c.op == "trigger" && !recorded[c.exec]:
			k.violation("lost", id, c.begin, "acknowledged trigger %s has no row %s", c.id, c.exec)
		case c.op == "backfill" && countByBackfillCall[c.id] != c.count:
			k.violation("lost", id, c.begin, "backfill %s was answered with %d and has %d rows", c.id, c.count, countByBackfillCall[c.id])
		}
	}
}

// heldByOwnPause reports whether a record is a trigger with a time whose job has paused itself after
// a failure, before the pause that ends the simulation.
func heldByOwnPause(dump *jobDump, p *plan, r chronos.Execution) bool {
	waits := !r.At.IsZero() && r.Attempt == 0 && r.Waiting == chronos.WaitingInstant
	return waits && p.PauseFail && dump.job.State.Paused && dump.job.State.PausedBy != finalPauseActor
}

// checkRows checks each execution record of a job after the simulation. It must be finished, and may
// be lost only if its job runs at most once or its target node was removed. Its output and its
// number of failures are checked, too.
func (k *checker) checkRows(id string, dump *jobDump) {
	for _, r := range dump.records {
		k.log.count("rows checked", 1)
		p := k.planOf(dump, r.Version)
		if p == nil {
			k.violation("ledger", id, nanos(r.Due), "row of an unknown version: %s", formatRecord(r))
			continue
		}
		if !r.Final() && !heldByOwnPause(dump, p, r) && !k.rightlyHeld(id, dump, p, r) {
			k.violation("stuck", id, nanos(r.Due), "unfinished at the end: %s", formatRecord(r))
		}
		targetRemoved := r.Reason == chronos.ReasonNode && r.Target != ""
		if targetRemoved && !k.w.gone[r.Target] {
			k.violation("lost", id, nanos(r.Due), "its node was never taken out: %s", formatRecord(r))
		}
		if r.Status == chronos.StatusLost && p.Delivery != chronos.AtMostOnce && !targetRemoved {
			k.violation("lost", id, nanos(r.Due), "given up although its delivery is at least once: %s", formatRecord(r))
		}
		if r.Status == chronos.StatusSucceeded && p.Work.Out > 0 { // the handler sets an output
			k.checkOutput(id, r)
		}
		k.checkFailures(id, p, r)
	}
}

// checkMaxRuns checks that a job which was never edited ran at most MaxRuns times by its schedule.
func (k *checker) checkMaxRuns(id string, dump *jobDump) {
	p := k.planOf(dump, 1)
	if len(dump.versions) != 1 || p == nil || p.MaxRuns == 0 {
		return
	}
	ran := map[uint64]int{}
	for _, r := range dump.records {
		if r.Version == 1 && r.Origin == chronos.OriginSchedule && r.Ran() {
			ran[r.Generation]++
		}
	}
	for _, n := range ran {
		if n > p.MaxRuns {
			k.violation("ledger", id, 0, "ran %d times, at most %d were wanted", n, p.MaxRuns)
		}
	}
}

// checkRemoved checks that a self-removing job is gone once its schedule has ended, unless paused.
func (k *checker) checkRemoved(id string, dump *jobDump) {
	if p := k.planOf(dump, uint64(len(dump.versions))); dump.exists && p != nil && p.Remove && dump.job.State.Exhausted && !dump.job.State.Paused {
		k.violation("stuck", id, 0, "it should have removed itself")
	}
}

// checkOutput checks that a record's output comes from its last attempt. The handler writes the
// execution ID and the attempt number into each output.
func (k *checker) checkOutput(id string, r chronos.Execution) {
	var out struct {
		Exec    string
		Attempt int
	}
	if err := json.Unmarshal(r.Output, &out); err != nil || out.Exec != r.ID || out.Attempt != r.Attempt {
		k.violation("ledger", id, nanos(r.Due), "output %.60q is not that of %s", r.Output, formatRecord(r))
	}
}

// checkFailures checks that no more attempts of an execution have failed than its job allows. It
// skips cases that it cannot count: a shortened history of attempts (Elided), an execution that was
// run again, or a job that may be edited.
func (k *checker) checkFailures(id string, p *plan, r chronos.Execution) {
	if r.Elided > 0 || k.redriven[r.ID] || !isNeverEdited(id) {
		return
	}
	failures := 0
	for _, a := range r.Attempts {
		if a.Status == chronos.StatusFailed || a.Status == chronos.StatusTimedOut {
			failures++
		}
	}
	if failures > max(1, p.Attempts) {
		k.violation("retry", id, nanos(r.Due), "failed %d times, %d are allowed: %s", failures, max(1, p.Attempts), formatRecord(r))
	}
}

func formatRecord(r chronos.Execution) string {
	s := fmt.Sprintf("%s gen %d %s %s %s attempt %d token %d, due %s created %s ended %s, version %d", r.ID, r.Generation, r.Origin,
		r.Status, r.Reason, r.Attempt, r.FencingToken, formatTime(nanos(r.Due)), formatTime(nanos(r.CreatedAt)), formatTime(nanos(r.EndedAt)), r.Version)
	if r.Count > 1 {
		s += fmt.Sprintf(", %d instants to %s", r.Count, formatTime(nanos(r.RangeTo)))
	}
	return s
}

// checkSame checks that all nodes return the same definition, versions and executions for each job.
func (k *checker) checkSame() {
	first := k.dumps.nodes[0]
	for _, other := range k.dumps.nodes[1:] {
		for id, want := range k.jobs {
			if got := k.dumps.byNode[other][id]; want.text() != got.text() {
				k.violation("nodes differ", id, 0, "%s and %s do not say the same: %.3000s", first, other, difference(want, got))
			}
		}
	}
}

// text is all of it.
func (dump *jobDump) text() string {
	return fmt.Sprintf("%v %+v %+v %+v", dump.exists, dump.job, dump.versions, dump.records)
}

func difference(a, b *jobDump) string {
	for i := range a.records {
		if i >= len(b.records) || fmt.Sprintf("%+v", a.records[i]) != fmt.Sprintf("%+v", b.records[i]) {
			return fmt.Sprintf("%+v of %d, the other has %d", a.records[i], len(a.records), len(b.records))
		}
	}
	return fmt.Sprintf("%+v and %+v; %d and %d rows", a.job, b.job, len(a.records), len(b.records))
}

// checkLocks checks that the fencing tokens of a lock grow from each acquisition to the next.
func (k *checker) checkLocks() {
	var acquisitions []*call
	for _, c := range k.log.calls {
		if (c.op == "lock" || c.op == "trylock") && c.acked() {
			acquisitions = append(acquisitions, c)
		}
	}
	for i, a := range acquisitions {
		for _, b := range acquisitions[i+1:] {
			// In a lock call, job holds the lock's name and version holds the fencing token.
			if a.job == b.job && a.endPos < b.beginPos && a.version >= b.version {
				k.violation("lock", a.job, b.begin, "token %d of %s comes after %d of %s", b.version, b.id, a.version, a.id)
			}
		}
	}
}

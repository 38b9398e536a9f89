package sim

import (
	"fmt"
	"strings"

	"github.com/chronos-go/chronos"
)

// checkRestored checks the scheduler that was restored from a backup against the original cluster.
// The restored run has its own log, so its counters and violations are copied to the main log at the
// end.
func (k *checker) checkRestored(run *restoredRun) {
	defer func() {
		for what, n := range run.w.log.counts {
			if strings.HasPrefix(what, "restored") {
				k.log.counts[what] += n
			}
		}
		for _, f := range run.w.log.violations {
			k.violation(f.kind, f.job, f.at, "restored: %s", f.text)
		}
	}()
	run.w.log.closed = true
	if run.dumps == nil { // the run failed, and has logged why
		return
	}
	restored := newChecker(run.w, run.dumps)
	for id, dump := range restored.jobs {
		old := k.jobs[id]
		if old == nil {
			restored.violation("restore", id, run.ended, "there never was such a job")
			continue
		}
		restored.checkRestoredRows(run, id, dump, old)
		if isNeverEdited(id) && dump.exists {
			restored.log.count("restored ledgers checked", 1)
			restored.checkLedger(id, dump)
		}
	}
	restored.checkRestoredStarts(run, k)
	restored.checkRestoredItems(run, k)
	restored.checkRestoredBatches(run, k)
	// A trigger that was repeated with the same idempotency key must return the same execution.
	for _, c := range k.log.calls {
		if repeatedExec := run.repeatedTriggers[c.id]; repeatedExec != "" && repeatedExec != c.exec {
			restored.violation("restore", c.job, run.ended, "key %s gave %s, and gives %s", c.arg, c.exec, repeatedExec)
		}
	}
}

// checkRestoredRows compares a job's executions after a restore (dump) with those in the original
// cluster (old). Executions that ended before the backup must be unchanged, unfinished ones must
// have been closed, and later ones must be absent.
func (k *checker) checkRestoredRows(run *restoredRun, id string, dump, old *jobDump) {
	// The commit of an end may have waited for a leader, so allow a margin of two leases.
	surelyInBackup, backupEnd := run.backup.call.begin-int64(2*k.w.profile.Lease), run.backup.call.end
	oldByID, restoredByID := map[string]*chronos.Execution{}, map[string]*chronos.Execution{}
	for i := range old.records {
		oldByID[old.records[i].ID] = &old.records[i]
	}
	for i := range dump.records {
		restoredByID[dump.records[i].ID] = &dump.records[i]
	}
	for _, r := range old.records {
		// A record for a range of due times is not compared.
		ended := r.Final() && nanos(r.EndedAt) < surelyInBackup && r.Count <= 1 && r.RangeTo.IsZero()
		switch restored := restoredByID[r.ID]; {
		case !ended || k.redriven[r.ID]: // it may have changed since the backup
		case restored == nil:
			k.violation("restore", id, nanos(r.Due), "had ended before the backup, and is not there: %s", formatRecord(r))
		case fmt.Sprintf("%+v", *restored) != fmt.Sprintf("%+v", r):
			k.violation("restore", id, nanos(r.Due), "is another: %+v, was %+v", *restored, r)
		default:
			k.log.count("restored rows equal", 1)
		}
	}
	for _, r := range dump.records {
		original := oldByID[r.ID]
		switch {
		case nanos(r.CreatedAt) >= run.begun || r.Reason == chronos.ReasonRestore && r.Status == chronos.StatusMissed: // created by or after the restore
		case nanos(r.CreatedAt) > backupEnd:
			k.violation("restore", id, nanos(r.Due), "was made after the backup: %s", formatRecord(r))
		case !r.At.IsZero() && nanos(r.At) > run.begun && restsInPause(r, dump.records): // its time came after the restore
		case !r.Final():
			k.violation("restore", id, nanos(r.Due), "goes on: %s", formatRecord(r))
		case r.Reason == chronos.ReasonRestore:
			k.log.count("restored rows lost", 1)
			if original != nil && original.Final() && nanos(original.EndedAt) < surelyInBackup && !k.redriven[r.ID] {
				k.violation("restore", id, nanos(r.Due), "is lost, and was %s", formatRecord(*original))
			}
		}
	}
	if old.exists && dump.exists && len(dump.versions) > len(old.versions) {
		k.violation("restore", id, run.ended, "has %d versions, there were %d", len(dump.versions), len(old.versions))
	}
}

// checkRestoredStarts checks the attempts that ran after a restore against old, the checker of the
// original cluster. None may be due before the restore, repeat an old execution, or reuse a fencing
// token.
func (k *checker) checkRestoredStarts(restored *restoredRun, old *checker) {
	highestOldToken, startedBefore := uint64(0), map[string]bool{}
	for _, a := range old.log.attempts {
		highestOldToken = max(highestOldToken, a.token)
		startedBefore[a.exec] = true
	}
	for _, a := range k.log.attempts {
		k.log.count("restored starts checked", 1)
		switch {
		case a.start < restored.begun || a.due <= restored.begun:
			k.violation("restore", a.job, a.start, "fires the past: due %s, restored %s: %s", formatTime(a.due), formatTime(restored.begun), a)
		case startedBefore[a.exec]:
			k.violation("restore", a.job, a.start, "had begun before the backup was restored: %s", a)
		case a.token <= highestOldToken:
			k.violation("restore", a.job, a.start, "token %d was given out before, up to %d: %s", a.token, highestOldToken, a)
		}
	}
}

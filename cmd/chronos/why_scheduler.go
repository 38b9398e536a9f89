package main

import (
	"slices"

	"github.com/chronos-go/chronos/internal/findings"
)

// stopsAllJobs has the codes that explain why a node runs no jobs.
var stopsAllJobs = []findings.Code{noProgramCode, findings.SchedulerError, findings.NoLeader, findings.NotReady, findings.NotRunning}

// isHinderedBy reports whether a finding is about the scheduler that answers, and bears on each of its jobs.
func (s status) isHinderedBy(f finding) bool {
	switch code := findings.Code(f.Code); code {
	case findings.NoRoom:
		return true
	case findings.DiskFull: // the disk of another node stops no job
		return f.Subject.Node == s.Node
	case findings.BackupTaken:
		return s.Clustered && !s.Ready
	default:
		return slices.Contains(stopsAllJobs, code)
	}
}

// aboutScheduler adds what the verdict lacks about the scheduler. The server reports a program that runs no jobs only
// after the time that a deployment takes, and only if there is work.
func (e *explanation) aboutScheduler(s status) {
	if v := e.judged(hasCode(findings.BackupTaken)); v != nil {
		e.addDerived(v, finding{Code: string(findings.NotReady)}, "")
	}
	if !s.runsJobs() && !e.isJudged(stopsAllJobs...) {
		e.addBlocker("not-running", "look for the error that Run returned", "The program is up, but runs no jobs: it has not called Run, or Run has ended.")
	}
}

// aboutMemory adds a finding if the job's runs may wait for memory. The server reports that only after a long wait.
func (e *explanation) aboutMemory(s status, hasUnfinished bool) {
	if hasUnfinished && s.ShortOfMemory > 0 && !e.isJudged(findings.Memory) {
		e.addFinding("memory", "wait, or raise Options.PayloadMemory", "Node %s has no memory for more payloads of %s.", s.Node, plural(s.ShortOfMemory, "job"))
	}
}

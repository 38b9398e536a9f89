package sim

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// checkAttempts compares the attempts that really ran with the ledger, and checks what the library
// promises about them.
func (k *checker) checkAttempts(id string, dump *jobDump) {
	rows := map[string]*chronos.Execution{}
	for i := range dump.records {
		rows[dump.records[i].ID] = &dump.records[i]
	}
	byExec, byToken := map[string][]*attempt{}, map[uint64]*attempt{}
	for _, a := range k.attempts[id] {
		k.log.count("starts checked", 1)
		if other := byToken[a.token]; other != nil && other.exec == a.exec {
			k.violation("double", id, a.start, "token %d started twice: %s, and %s", a.token, other, a)
		}
		byToken[a.token] = a
		byExec[a.exec] = append(byExec[a.exec], a)
		if rows[a.exec] == nil {
			k.violation("lost", id, a.start, "started without a row: %s", a)
		}
	}
	for exec, list := range byExec {
		if r := rows[exec]; r != nil {
			k.checkExecution(id, dump, r, list)
		}
	}
	for _, r := range dump.records {
		if r.Status == chronos.StatusSucceeded && !succeeded(byExec[r.ID], r.FencingToken) {
			k.violation("ledger", id, nanos(r.Due), "succeeded, but its handler did not: %s", formatRecord(r))
		}
	}
	k.checkTokens(id, k.attempts[id])
	k.checkReports(id, dump, byToken)
	k.checkEdits(id, dump)
}

// checkReports checks that each attempt is in the ledger once, on the node that ran it, and not as
// a success before its handler had returned.
func (k *checker) checkReports(id string, dump *jobDump, byToken map[uint64]*attempt) {
	for _, r := range dump.records {
		seen := map[uint64]bool{}
		for _, recorded := range r.Attempts {
			if seen[recorded.FencingToken] {
				k.violation("fence", id, nanos(r.Due), "token %d is twice in the history: %s: %+v", recorded.FencingToken, formatRecord(r), r.Attempts)
			}
			seen[recorded.FencingToken] = true
			if a := byToken[recorded.FencingToken]; a != nil && a.exec == r.ID && a.node != recorded.Node {
				k.violation("fence", id, a.start, "the row has it on %s: %s: %s", recorded.Node, a, formatRecord(r))
			}
		}
		if a := byToken[r.FencingToken]; a != nil && r.Status == chronos.StatusSucceeded && a.endPos != 0 && a.end > nanos(r.EndedAt) {
			k.violation("fence", id, a.end, "succeeded before its handler had returned: %s: %s", formatRecord(r), a)
		}
	}
}

// checkEdits finds the attempts that started under an old version of their job after a newer one
// was acknowledged, and checks that their node could still be unaware of it.
func (k *checker) checkEdits(id string, dump *jobDump) {
	for _, a := range k.attempts[id] {
		if a.canceledAtStart {
			continue
		}
		for _, v := range dump.versions {
			edit := k.calls[v.Actor]
			ackedBeforeStart := edit != nil && edit.acked() && edit.endPos < a.startPos
			if v.Number <= a.version || !ackedBeforeStart {
				continue
			}
			if sinceEdit := time.Duration(a.start - edit.end); sinceEdit > k.timeToLearn(a.proc, edit) {
				k.violation("edit", id, a.start, "began under version %d, %s after %s had put version %d: %s", a.version, sinceEdit, edit.id, v.Number, a)
			} else {
				k.log.count("starts under a definition just replaced", 1)
			}
		}
	}
}

// timeToLearn returns how long a process may be unaware of an acknowledged edit: not at all if it
// made the edit, and otherwise for one lease.
func (k *checker) timeToLearn(p *proc, edit *call) time.Duration {
	if edit.node == p.String() {
		return 0
	}
	return k.w.profile.Lease
}

// checkExecution checks the attempts of one execution, in the order of their starts. Their tokens
// must grow, a lost at-most-once attempt must not be repeated, and a final success must not be
// recorded as a failure.
func (k *checker) checkExecution(id string, dump *jobDump, r *chronos.Execution, attempts []*attempt) {
	p := k.planOf(dump, r.Version)
	if r.Attempt == 0 {
		k.violation("ledger", id, nanos(r.Due), "never ran, but was started: %s: %s", formatRecord(*r), attempts[0])
	}
	last := (*attempt)(nil)
	for _, a := range attempts {
		if last != nil && a.token <= last.token && !a.canceledAtStart {
			k.violation("fence", id, a.start, "token %d comes after %d: %s", a.token, last.token, a)
		}
		if last != nil && p != nil && p.Delivery == chronos.AtMostOnce && !k.redriven[r.ID] && lost(last) {
			k.violation("double", id, a.start, "at most once, and repeated though it was lost: %s, then %s", last, a)
		}
		last = a
		k.checkRecorded(id, r, a)
	}
	if last.token == r.FencingToken && last.outcome == "ok" && last.cancelCause == "" {
		switch r.Status {
		case chronos.StatusSucceeded, chronos.StatusTerminated, chronos.StatusCanceled, chronos.StatusLost:
			// A request or the loss of the node can end the execution before the success is recorded.
		default:
			k.violation("ledger", id, nanos(r.Due), "its handler succeeded: %s; %s", formatRecord(*r), last)
		}
	}
}

// checkRecorded checks that the record of an execution existed before an attempt started, and has
// that attempt's fencing token, unless its history was shortened.
func (k *checker) checkRecorded(id string, r *chronos.Execution, a *attempt) {
	if a.token > r.FencingToken {
		k.violation("lost", id, a.start, "token %d was given out, the row is at %d: %s", a.token, r.FencingToken, a)
	}
	historyComplete := r.Elided == 0
	if historyComplete && a.token != r.FencingToken && !slices.ContainsFunc(r.Attempts, func(h chronos.Attempt) bool { return h.FencingToken == a.token }) {
		k.violation("ledger", id, a.start, "attempt is not in the row's history: %s; %s", a, formatRecord(*r))
	}
	if at := nanos(r.CreatedAt); at > a.start {
		k.violation("early", id, a.start, "began before its row was made: %s; %s", a, formatRecord(*r))
	}
}

// lost reports whether an attempt did not come to an end that its node could report: such
// a one is not repeated where at most one is wanted.
func lost(a *attempt) bool {
	if a.endPos == 0 {
		return true
	}
	return a.cancelCause == chronos.ErrRevoked.Error() || a.cancelCause == chronos.ErrStopping.Error()
}

func succeeded(list []*attempt, token uint64) bool {
	return slices.ContainsFunc(list, func(a *attempt) bool { return a.token == token && a.outcome == "ok" })
}

// checkTokens checks that the fencing tokens of a job which may not overlap grow in the order in
// which its attempts start.
func (k *checker) checkTokens(id string, attempts []*attempt) {
	// Tokens are compared within one generation of the job (from creation to deletion) and target node.
	type scope struct {
		gen    uint64
		target string
	}
	lastToken := map[scope]uint64{}
	for _, a := range attempts {
		if !a.exclusive || a.canceledAtStart {
			continue
		}
		key := scope{a.generation, a.target}
		if a.token <= lastToken[key] {
			k.violation("fence", id, a.start, "token %d started after %d: %s", a.token, lastToken[key], a)
		}
		lastToken[key] = a.token
	}
}

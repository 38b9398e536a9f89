package sim

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// checkAttempts compares the attempts that really ran with the ledger, and checks what the library
// promises about them.
func (k *checker) checkAttempts(id string, j *jobDump) {
	rows := map[string]*chronos.Execution{}
	for i := range j.rows {
		rows[j.rows[i].ID] = &j.rows[i]
	}
	byExec, byToken := map[string][]*attempt{}, map[uint64]*attempt{}
	for _, a := range k.attempts[id] {
		k.log.count("starts checked", 1)
		if other := byToken[a.token]; other != nil && other.exec == a.exec {
			k.fault("double", id, a.start, "token %d started twice: %s, and %s", a.token, other, a)
		}
		byToken[a.token] = a
		byExec[a.exec] = append(byExec[a.exec], a)
		if rows[a.exec] == nil {
			k.fault("lost", id, a.start, "started without a row: %s", a)
		}
	}
	for exec, list := range byExec {
		if r := rows[exec]; r != nil {
			k.checkExecution(id, j, r, list)
		}
	}
	for _, r := range j.rows {
		if r.Status == chronos.StatusSucceeded && !succeeded(byExec[r.ID], r.FencingToken) {
			k.fault("ledger", id, nanos(r.Due), "succeeded, but its handler did not: %s", row(r))
		}
	}
	k.checkTokens(id, k.attempts[id])
	k.checkReports(id, j, byToken)
	k.checkEdits(id, j)
}

// checkReports checks that each attempt is in the ledger once, on the node that ran it, and not as
// a success before its handler had returned.
func (k *checker) checkReports(id string, j *jobDump, byToken map[uint64]*attempt) {
	for _, r := range j.rows {
		seen := map[uint64]bool{}
		for _, h := range r.Attempts {
			if seen[h.FencingToken] {
				k.fault("fence", id, nanos(r.Due), "token %d is twice in the history: %s: %+v", h.FencingToken, row(r), r.Attempts)
			}
			seen[h.FencingToken] = true
			if a := byToken[h.FencingToken]; a != nil && a.exec == r.ID && a.node != h.Node {
				k.fault("fence", id, a.start, "the row has it on %s: %s: %s", h.Node, a, row(r))
			}
		}
		if a := byToken[r.FencingToken]; a != nil && r.Status == chronos.StatusSucceeded && a.endPos != 0 && a.end > nanos(r.EndedAt) {
			k.fault("fence", id, a.end, "succeeded before its handler had returned: %s: %s", row(r), a)
		}
	}
}

// checkEdits finds the attempts that started under an old version of their job after a newer one
// was acknowledged, and checks that their node could still be unaware of it.
func (k *checker) checkEdits(id string, j *jobDump) {
	for _, a := range k.attempts[id] {
		if a.canceledAtStart {
			continue
		}
		for _, v := range j.versions {
			edit := k.calls[v.Actor]
			ackedBeforeStart := edit != nil && edit.acked() && edit.endPos < a.startPos
			if v.Number <= a.version || !ackedBeforeStart {
				continue
			}
			if sinceEdit := time.Duration(a.start - edit.end); sinceEdit > k.timeToLearn(a.proc, edit) {
				k.fault("edit", id, a.start, "began under version %d, %s after %s had put version %d: %s", a.version, sinceEdit, edit.seq, v.Number, a)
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
	return k.w.pro.Lease
}

// checkExecution checks the attempts of one execution, in the order of their starts. Their tokens
// must grow, a lost at-most-once attempt must not be repeated, and a final success must not be
// recorded as a failure.
func (k *checker) checkExecution(id string, j *jobDump, r *chronos.Execution, list []*attempt) {
	p := k.planOf(j, r.Version)
	if r.Attempt == 0 {
		k.fault("ledger", id, nanos(r.Due), "never ran, but was started: %s: %s", row(*r), list[0])
	}
	last := (*attempt)(nil)
	for _, a := range list {
		if last != nil && a.token <= last.token && !a.canceledAtStart {
			k.fault("fence", id, a.start, "token %d comes after %d: %s", a.token, last.token, a)
		}
		if last != nil && p != nil && p.Delivery == chronos.AtMostOnce && !k.redriven[r.ID] && lost(last) {
			k.fault("double", id, a.start, "at most once, and repeated though it was lost: %s, then %s", last, a)
		}
		last = a
		k.checkRecorded(id, r, a)
	}
	if last.token == r.FencingToken && last.how == "ok" && last.cause == "" {
		switch r.Status {
		case chronos.StatusSucceeded, chronos.StatusTerminated, chronos.StatusCanceled, chronos.StatusLost:
		default:
			k.fault("ledger", id, nanos(r.Due), "its handler succeeded: %s; %s", row(*r), last)
		}
	}
}

// checkRecorded checks that the record of an execution existed before an attempt started, and has
// that attempt's fencing token, unless its history was shortened.
func (k *checker) checkRecorded(id string, r *chronos.Execution, a *attempt) {
	if a.token > r.FencingToken {
		k.fault("lost", id, a.start, "token %d was given out, the row is at %d: %s", a.token, r.FencingToken, a)
	}
	if r.Elided == 0 && a.token != r.FencingToken && !slices.ContainsFunc(r.Attempts, func(h chronos.Attempt) bool { return h.FencingToken == a.token }) {
		k.fault("ledger", id, a.start, "attempt is not in the row's history: %s; %s", a, row(*r))
	}
	if at := nanos(r.CreatedAt); at > a.start {
		k.fault("early", id, a.start, "began before its row was made: %s; %s", a, row(*r))
	}
}

// lost reports whether an attempt did not come to an end that its node could report: such
// a one is not repeated where at most one is wanted.
func lost(a *attempt) bool {
	if a.endPos == 0 {
		return true
	}
	return a.cause == chronos.ErrRevoked.Error() || a.cause == chronos.ErrStopping.Error()
}

func succeeded(list []*attempt, token uint64) bool {
	return slices.ContainsFunc(list, func(a *attempt) bool { return a.token == token && a.how == "ok" })
}

// checkTokens checks that the fencing tokens of a job which may not overlap grow in the order in
// which its attempts start.
func (k *checker) checkTokens(id string, list []*attempt) {
	type lane struct {
		gen    uint64
		target string
	}
	last := map[lane]uint64{}
	for _, a := range list {
		if !a.exclusive || a.canceledAtStart {
			continue
		}
		in := lane{a.gen, a.target}
		if a.token <= last[in] {
			k.fault("fence", id, a.start, "token %d started after %d: %s", a.token, last[in], a)
		}
		last[in] = a.token
	}
}

package faults

import "slices"

// attempt is what the journal says of one call of the handler.
type attempt struct {
	start event
	end   *event
}

// checkStarts compares the handler calls that the test observed for a job with the scheduler's own
// records. Each call needs a record, and each recorded success needs a successful call. If the job
// forbids overlaps, its calls must also keep their order and not overlap.
func (k *checker) checkStarts(id string, j *jobDump) {
	ran := k.collectAttempts(id)
	rows := map[string]*rowDump{}
	for i := range j.Rows {
		rows[j.Rows[i].ID] = &j.Rows[i]
	}
	byExec := map[string][]*attempt{}
	for _, a := range ran {
		byExec[a.start.Exec] = append(byExec[a.start.Exec], a)
		if rows[a.start.Exec] == nil {
			k.fault("lost", id, a.start.T, "started without a row: %s", a.start)
		}
	}
	for exec, list := range byExec {
		if r := rows[exec]; r != nil {
			k.checkAttempts(id, j, r, list)
		}
	}
	for _, r := range j.Rows {
		if r.Status == "succeeded" && !succeeded(byExec[r.ID], r.Token) {
			k.fault("ledger", id, r.Due, "succeeded, but its handler did not: %s", r)
		}
	}
	exclusive := k.exclusiveAttempts(j, ran)
	k.checkTokens(id, exclusive)
	if k.nodes == nil { // not a cluster
		k.checkExclusive(id, exclusive)
		return
	}
	for _, a := range ran {
		k.checkNotFenced(id, j, a)
	}
	for _, a := range exclusive {
		k.nodes.addAttempt(k, id, j, a)
	}
}

// collectAttempts pairs the starts and ends of a job's attempts in the journal, in the order of
// their starts. It is a fault if a fencing token starts twice.
func (k *checker) collectAttempts(id string) []*attempt {
	var ran []*attempt
	open := map[uint64]*attempt{} // by token
	for i, e := range k.byJob[id] {
		switch e.Kind {
		case "start":
			if open[e.Token] != nil {
				k.fault("double", id, e.T, "token %d started twice: %s and %s", e.Token, open[e.Token].start, e)
			}
			a := &attempt{start: e}
			open[e.Token] = a
			ran = append(ran, a)
		case "end":
			if a := open[e.Token]; a != nil {
				a.end = &k.byJob[id][i]
			}
		}
	}
	return ran
}

// checkAttempts compares the observed handler calls of one execution with its record r. An
// at-most-once job may have only one call. Fencing tokens must grow from call to call, and the
// record must know each of them.
func (k *checker) checkAttempts(id string, j *jobDump, r *rowDump, observed []*attempt) {
	if p := k.planOf(j, r.Version); p != nil && p.AtMostOnce && len(observed) > 1 {
		k.fault("double", id, observed[1].start.T, "at most once, and started %d times: %s", len(observed), observed[1].start)
	}
	if r.Attempt == 0 {
		k.fault("ledger", id, r.Due, "never ran, but was started: %s: %s", r, observed[0].start)
	}
	previousToken := uint64(0)
	for _, a := range observed {
		e := a.start
		if e.Token <= previousToken {
			k.fault("fence", id, e.T, "token %d comes after %d: %s", e.Token, previousToken, e)
		}
		previousToken = e.Token
		if e.Token > r.Token {
			k.fault("lost", id, e.T, "token %d was given out, the row is at %d: %s", e.Token, r.Token, e)
		}
		historyComplete := r.Elided == 0 // a long list of attempts is shortened
		if historyComplete && e.Token != r.Token && !slices.Contains(r.Tokens, e.Token) {
			k.fault("ledger", id, e.T, "attempt is not in the history %v: %s", r.Tokens, e)
		}
	}
}

func succeeded(list []*attempt, token uint64) bool {
	return slices.ContainsFunc(list, func(a *attempt) bool {
		return a.start.Token == token && a.end != nil && a.end.Text == "ok"
	})
}

// exclusiveAttempts returns the attempts that started under a version which forbids overlaps.
func (k *checker) exclusiveAttempts(j *jobDump, ran []*attempt) (out []*attempt) {
	for _, a := range ran {
		if p := k.planOf(j, a.start.Version); p != nil && p.exclusive() {
			out = append(out, a)
		}
	}
	return out
}

// checkTokens checks that fencing tokens grow in the order in which these attempts started.
func (k *checker) checkTokens(id string, attempts []*attempt) {
	last := map[uint64]uint64{} // by generation of the job
	for _, a := range attempts {
		gen := a.start.Gen
		if a.start.Token <= last[gen] {
			k.fault("fence", id, a.start.T, "token %d started after %d", a.start.Token, last[gen])
		}
		last[gen] = a.start.Token
	}
}

// checkExclusive checks that each of these attempts on a single node started after the previous one
// had ended. An attempt of an earlier process ended with that process.
func (k *checker) checkExclusive(id string, attempts []*attempt) {
	last := map[uint64]*attempt{} // by generation of the job
	for _, a := range attempts {
		prev := last[a.start.Gen]
		sameProcess := prev != nil && prev.start.PID == a.start.PID
		if sameProcess && (prev.end == nil || prev.end.T > a.start.T) {
			k.fault("double", id, a.start.T, "two live attempts: %s and %s", prev.start, a.start)
		}
		last[a.start.Gen] = a
	}
}

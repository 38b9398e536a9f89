package sim

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/chronos-go/chronos"
)

// overtakersMax is how many attempts of one other group may begin while the only item of a group waits.
// Besides the one whose turn is before it, these are attempts that a node had already, and one for each
// edit, pause or stop of a node that makes the item queue again.
const overtakersMax = 10

// checkGroups checks the work for customers: no item is lost or doubled, a group keeps its order, a pause
// holds, and no group waits for all items of another.
func (k *checker) checkGroups() {
	items := k.itemsByName()
	for _, job := range groupJobs {
		attempts := k.itemAttempts(job)
		k.checkItems(job, attempts)
		k.checkItemOrder(job, attempts, items)
		k.checkHeld(job, attempts, items)
		k.checkTurns(job, attempts, items)
	}
	k.checkDebounce(items)
}

func (k *checker) itemsByName() map[string]*item {
	items := map[string]*item{}
	for _, it := range k.log.groups.items {
		items[it.name] = it
	}
	return items
}

// itemAttempts returns the attempts of a job in the order of their assignment.
func (k *checker) itemAttempts(job string) []itemAttempt {
	attempts := slices.DeleteFunc(slices.Clone(k.log.groups.attempts), func(a itemAttempt) bool { return a.job != job })
	slices.SortStableFunc(attempts, func(a, b itemAttempt) int { return cmp.Compare(a.token, b.token) })
	return attempts
}

// checkItems checks that each acknowledged item has one record, which says what its handler did.
func (k *checker) checkItems(job string, attempts []itemAttempt) {
	byExec := map[string][]itemAttempt{}
	for i, a := range attempts {
		if byExec[a.exec] = append(byExec[a.exec], a); i > 0 && a.token == attempts[i-1].token {
			k.violation("double", job, a.start, "token %d started twice: %s", a.token, a.attempt)
		}
	}
	records := map[string]int{}
	for _, r := range k.log.groups.records[job] {
		k.log.count("items checked", 1)
		records[r.Key]++
		k.checkItem(r, byExec[r.ID])
	}
	for _, it := range k.log.groups.items {
		switch {
		case it.job != job:
		case records[it.name] > 1:
			k.violation("twice", job, 0, "%s has %d executions", it.name, records[it.name])
		case records[it.name] == 0 && it.storedPos != 0 && it.group != debounceGroup:
			k.violation("lost", job, 0, "%s was acknowledged, and has no execution", it.name)
		}
	}
}

// checkItem checks the record of an item against its attempts.
func (k *checker) checkItem(r chronos.Execution, attempts []itemAttempt) {
	succeeded := false
	for _, a := range attempts {
		succeeded = succeeded || a.token == r.FencingToken && a.outcome == "ok"
		if a.item != r.Key && r.Status == chronos.StatusSucceeded && a.token == r.FencingToken || a.token > r.FencingToken {
			k.violation("ledger", r.Job, a.start, "%s ran as %s, and the record has %s: %s", a.item, a.attempt, r.Key, formatRecord(r))
		}
	}
	switch {
	case r.Status == chronos.StatusSucceeded && succeeded:
	case r.Status == chronos.StatusFailed && r.Attempt >= itemAttempts:
	case r.Status == chronos.StatusCanceled && r.Reason == chronos.ReasonRequest && r.Group == bulkGroup:
	case r.Status == chronos.StatusCanceled && r.Reason == chronos.ReasonReplaced && r.Group == debounceGroup:
	default:
		k.violation("lost", r.Job, nanos(r.EndedAt), "%s has not run as it should: %s", r.Key, formatRecord(r))
	}
}

// checkItemOrder checks that no item of a group has an attempt after a later one, where groups keep their order.
func (k *checker) checkItemOrder(job string, attempts []itemAttempt, items map[string]*item) {
	newest := map[string]*item{}
	for _, a := range attempts {
		if job != orderedJob || a.group == bulkGroup { // a redriven item joins at the end
			continue
		}
		if before := newest[a.group]; before != nil && items[a.item].number < before.number {
			k.violation("order", job, a.start, "%s runs after %s: %s", a.item, before.name, a.attempt)
		}
		newest[a.group] = items[a.item]
	}
}

// checkDebounce checks that the newest acknowledged replacement, or a later one, has run.
func (k *checker) checkDebounce(items map[string]*item) {
	ran := -1
	for _, a := range k.log.groups.attempts {
		if a.group == debounceGroup {
			ran = max(ran, items[a.item].number)
		}
	}
	for _, it := range k.log.groups.items {
		if it.group == debounceGroup && it.storedPos != 0 && it.number > ran {
			k.violation("lost", it.job, 0, "%s was acknowledged, and neither it nor a later one has run", it.name)
		}
	}
}

// checkHeld checks that an item which had no attempt when a pause was acknowledged, or was sent after that,
// does not begin before the call that has ended the pause. The job's changes say which call that was.
func (k *checker) checkHeld(job string, attempts []itemAttempt, items map[string]*item) {
	changes := k.log.groups.changes[job]
	for i, change := range changes {
		pause := k.calls[change.Actor]
		if change.Kind != chronos.EventJobPaused || pause == nil || !pause.acked() {
			continue
		}
		resumePos := k.log.lastCallPos() // the end of the simulation resumes it, if no caller has
		if at := slices.IndexFunc(changes[i:], func(c chronos.JobChange) bool { return c.Kind == chronos.EventJobResumed }); at >= 0 {
			if resume := k.calls[changes[i+at].Actor]; resume != nil {
				resumePos = resume.beginPos
			}
		}
		k.log.count("pauses of groups checked", 1)
		for _, a := range attempts {
			token, wasUnstarted := k.log.groups.unstarted[pause.id][a.exec] // a crash may have hidden a start on standby
			held := wasUnstarted && a.token > token || items[a.item].sentPos >= pause.endPos
			if held && a.startPos < resumePos {
				k.violation("pause", job, a.start, "%s began during the pause of %s: %s", a.item, pause.id, a.attempt)
			}
		}
	}
}

// lastCallPos returns when the last call began.
func (l *log) lastCallPos() int { return l.calls[len(l.calls)-1].beginPos }

// checkTurns checks that the only item of a group is overtaken by few attempts of any other group.
func (k *checker) checkTurns(job string, attempts []itemAttempt, items map[string]*item) {
	for _, r := range k.log.groups.records[job] {
		it := items[r.Key]
		if !strings.HasPrefix(r.Group, singlePrefix) || it.storedPos == 0 {
			continue
		}
		k.log.count("turns of groups checked", 1)
		firstToken := uint64(math.MaxUint64)
		if len(r.Attempts) > 0 {
			firstToken = r.Attempts[0].FencingToken
		}
		overtakers := map[string]int{}
		for _, a := range attempts {
			if a.startPos > it.storedPos && a.token < firstToken {
				if overtakers[a.group]++; overtakers[a.group] == overtakersMax+1 {
					k.violation("starved", job, a.start, "%s waits for more than %d attempts of group %s", it.name, overtakersMax, a.group)
				}
			}
		}
	}
}

// checkRestoredItems checks the items after a restore, when those that the backup had unfinished were redriven.
// They keep their order, and none stays lost. old is the checker of the original cluster.
func (k *checker) checkRestoredItems(run *restoredRun, old *checker) {
	items := old.itemsByName()
	for _, job := range groupJobs {
		// A replacement that waited for its time is not lost, so it runs before those that are redriven.
		attempts := slices.DeleteFunc(k.itemAttempts(job), func(a itemAttempt) bool { return a.group == debounceGroup })
		k.checkItemOrder(job, attempts, items)
		restored := map[string]bool{}
		for _, r := range k.log.groups.records[job] {
			if restored[r.Key] = true; r.Status == chronos.StatusLost {
				k.violation("restore", job, run.ended, "%s stays lost: %s", r.Key, formatRecord(r))
			}
		}
		for _, r := range old.log.groups.records[job] {
			// The backup is of one node, which may have been behind by a lease or two.
			inBackup := nanos(r.EndedAt) < run.backup.call.begin-int64(2*k.w.profile.Lease)
			if inBackup && !restored[r.Key] && r.Status == chronos.StatusSucceeded {
				k.violation("restore", job, run.ended, "%s had ended before the backup, and is not there", r.Key)
			}
		}
	}
}

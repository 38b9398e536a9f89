package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// batchChecker checks one BatchQueue. What runs at the same time, beginBatchCall has checked.
type batchChecker struct {
	*checker
	job     batchJob
	items   map[string]*item             // by name
	records map[string]chronos.Execution // by name
	ran     []*batchCall                 // in the order of their assignment
}

// newBatchChecker returns the checker of a job. sent has the items that its callers have sent.
func (k *checker) newBatchChecker(job batchJob, sent []*item) batchChecker {
	b := batchChecker{checker: k, job: job, items: map[string]*item{}, records: map[string]chronos.Execution{}}
	for _, it := range sent {
		if it.job == job.ID {
			b.items[it.name] = it
		}
	}
	for _, r := range k.log.batches.records[job.ID] {
		if other, ok := b.records[r.Key]; ok {
			k.violation("twice", job.ID, nanos(r.CreatedAt), "%s was enqueued as %s and as %s", r.Key, other.ID, r.ID)
		}
		b.records[r.Key] = r
	}
	b.ran = slices.DeleteFunc(slices.Clone(k.log.batches.calls), func(c *batchCall) bool { return c.job != job.ID })
	slices.SortStableFunc(b.ran, func(a, b *batchCall) int { return cmp.Compare(a.token, b.token) })
	return b
}

func (k *checker) checkBatches() {
	for _, job := range k.w.batchJobs {
		b := k.newBatchChecker(job, k.log.batches.items)
		attempts := b.checkCalls()
		b.checkRate()
		for name, it := range b.items {
			if r, ok := b.records[name]; ok {
				b.checkEnd(r, attempts[name])
			} else if it.storedPos != 0 {
				k.violation("lost", job.ID, 0, "%s was acknowledged, and has no execution", name)
			}
		}
	}
}

// checkCalls checks which items each call has got, and returns the attempts of each item by its name.
func (b batchChecker) checkCalls() map[string][]*callItem {
	groups := map[string][]*item{}
	for _, it := range b.items {
		groups[it.group] = append(groups[it.group], it)
	}
	attempts, started := map[string][]*callItem{}, map[uint64]bool{}
	for _, c := range b.ran {
		b.checkShape(c)
		last := map[string]*callItem{} // by group
		for _, it := range c.items {
			attempts[it.name] = append(attempts[it.name], it)
			if started[it.token] {
				b.violation("double", c.job, c.start, "token %d of %s has started twice: %s", it.token, it.name, c)
			}
			started[it.token] = true
			if r := b.records[it.name]; b.items[it.name] == nil || r.ID != it.exec || b.items[it.name].group != it.group || it.token > r.FencingToken {
				b.violation("ledger", c.job, c.start, "%s runs as %s with token %d in %s, and its record is: %s", it.name, it.exec, it.token, c, formatRecord(r))
				continue
			}
			if before := last[it.group]; before != nil && it.group != "" && b.items[before.name].number > b.items[it.name].number {
				b.violation("order", c.job, c.start, "%s comes after %s in %s", it.name, before.name, c)
			}
			last[it.group] = it
		}
		for group, it := range last {
			if group != "" && !c.canceledAtStart {
				b.checkNoneIsOvertaken(c, it, groups[group])
			}
		}
	}
	return attempts
}

// checkShape checks the size of a call, its mixture of groups, and that no cancel of a single item has ended it.
func (b batchChecker) checkShape(c *batchCall) {
	b.log.count("batch calls checked", 1)
	if len(c.items) == b.job.Batch.Size {
		b.log.count("batch calls that were full", 1)
	}
	if len(c.items) > b.job.Batch.Size {
		b.violation("size", c.job, c.start, "a call may have %d items: %s", b.job.Batch.Size, c)
	}
	for i, it := range c.items {
		switch {
		case slices.ContainsFunc(c.items[:i], func(other *callItem) bool { return other.exec == it.exec }):
			b.violation("double", c.job, c.start, "%s is twice in %s", it.name, c)
		case b.job.Batch.ByGroup && it.group != c.items[0].group:
			b.violation("group", c.job, c.start, "%s is in the call of another group: %s", it.name, c)
		case c.cancelCause == chronos.ErrCanceled.Error() && !b.askedToEnd[it.exec]:
			b.violation("cancel", c.job, c.end, "nobody has canceled %s, and its call is canceled: %s", it.name, c)
		}
	}
}

// checkNoneIsOvertaken checks that each item of a group before the last one in a call is in that call, or had ended. It
// goes by the records, because a crash can hide an attempt from the handler's notes.
func (b batchChecker) checkNoneIsOvertaken(c *batchCall, last *callItem, group []*item) {
	for _, earlier := range group {
		if earlier.number >= b.items[last.name].number || c.has(earlier.name) {
			continue
		}
		r := b.records[earlier.name]
		// An item that is canceled on the node leaves the call at once, and its end is committed later.
		hasLeftCall := r.Status == chronos.StatusCanceled && r.FencingToken >= c.token
		if r.FencingToken > last.token || nanos(r.EndedAt) > c.start && !hasLeftCall {
			b.violation("order", c.job, c.start, "%s overtakes %s in %s: %s", last.name, earlier.name, c, formatRecord(r))
			return
		}
	}
}

// checkRate is checkRates for calls.
func (b batchChecker) checkRate() {
	limit := b.job.Concurrency
	calls := slices.SortedStableFunc(slices.Values(b.ran), func(a, b *batchCall) int { return cmp.Compare(a.start, b.start) })
	for i := limit.Rate; limit.Rate > 0 && i < len(calls); i++ {
		first, last := calls[i-limit.Rate], calls[i]
		span := time.Duration(last.start - first.start)
		if span < limit.Per+limit.Per/10 {
			b.log.count("batch calls at their rate", 1)
		}
		if span < limit.Per-b.w.longestStartDelay() {
			b.violation("rate", last.job, last.start, "%d calls start within %v, and %d may within %v: from %s to %s", limit.Rate+1, span, limit.Rate, limit.Per, first, last)
		}
	}
}

// checkEnd checks that an item has ended as its handler or a cancel has decided.
func (b batchChecker) checkEnd(r chronos.Execution, attempts []*callItem) {
	b.log.count("batch items checked", 1)
	var last verdict
	failures := 0 // that may count against it
	for _, a := range attempts {
		if a.token == r.FencingToken {
			last = a.verdict
		}
		if a.verdict == besidePoison {
			b.log.count("batch items beside a poisonous one", 1)
		}
		if (a.verdict != besidePoison || !b.job.panics) && a.verdict != itemSucceeded && a.verdict != interrupted {
			failures++
		}
	}
	switch {
	case r.Status == chronos.StatusSucceeded && last == itemSucceeded:
	case r.Status == chronos.StatusCanceled && b.askedToEnd[r.ID]:
	case r.Status != chronos.StatusFailed || last == itemSucceeded || last == interrupted:
		b.violation("lost", r.Job, nanos(r.EndedAt), "%s has not run as it should (%q): %s", r.Key, last, formatRecord(r))
	case last == besidePoison && b.looksLikeOutage(r):
		b.log.count("batch items failed as in an outage", 1)
	case last == besidePoison:
		b.violation("poison", r.Job, nanos(r.EndedAt), "%s has failed for good because of another item: %s", r.Key, formatRecord(r))
	case last != itemRefused && failures < b.job.Retry.MaxAttempts:
		b.violation("retry", r.Job, nanos(r.EndedAt), "%s has failed for good after %d failures, and may have %d: %s", r.Key, failures, b.job.Retry.MaxAttempts, formatRecord(r))
	}
}

// looksLikeOutage reports whether nothing told the failures of an item beside a poisonous one from an outage. Its calls have
// returned errors, a halving has spared it in vain, and no item has succeeded since the items of its last call ran before.
func (b batchChecker) looksLikeOutage(r chronos.Execution) bool {
	if b.job.panics || r.Attempt <= b.job.Retry.MaxAttempts {
		return false
	}
	at := slices.IndexFunc(b.ran, func(c *batchCall) bool {
		return slices.ContainsFunc(c.items, func(it *callItem) bool { return it.token == r.FencingToken })
	})
	last, since := b.ran[at], int64(0)
	for _, c := range b.ran[:at] {
		if slices.ContainsFunc(c.items, func(it *callItem) bool { return last.has(it.name) }) {
			since = max(since, c.start)
		}
	}
	for _, other := range b.records {
		if ended := nanos(other.EndedAt); other.Status == chronos.StatusSucceeded && since < ended && ended < last.start {
			return false
		}
	}
	return true
}

// checkRestoredBatches checks the calls after a restore, when the items that the backup had unfinished were redriven.
// old is the checker of the original cluster.
func (k *checker) checkRestoredBatches(run *restoredRun, old *checker) {
	for _, job := range k.w.batchJobs {
		b := k.newBatchChecker(job, old.log.batches.items)
		b.checkCalls()
		k.log.count("restored batch calls checked", len(b.ran))
		for name, it := range b.items {
			r, ok := b.records[name]
			if (it.storedPos != 0 && it.storedPos < run.backup.call.beginPos && !ok) || r.Status == chronos.StatusLost {
				k.violation("restore", job.ID, run.ended, "%s is missing, or stays lost: %s", name, formatRecord(r))
			}
		}
	}
}

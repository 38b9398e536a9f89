package faults

import (
	"slices"
	"time"
)

// A node that died holds what it ran for the lease at the most; then it is
// resolved, and started again where it may be.
const resolveLimit = 10 * time.Second

// checkCluster checks the state of all nodes of a cluster against the journal, which the test and
// all nodes share, and against each other.
func checkCluster(journal []event, dumps map[string]*dump, lease time.Duration) *checker {
	names := make([]string, 0, len(dumps))
	for name := range dumps {
		names = append(names, name)
	}
	slices.Sort(names)
	k := newChecker(journal, dumps[names[0]], true)
	k.nodes = newNodesSeen(k.journal)
	k.checkJobs()
	k.checkPace(lease + resolveLimit)
	for _, name := range names[1:] {
		k.checkSame(names[0], name, dumps[name])
	}
	return k
}

// checkPace checks that no execution went without progress for longer than limit, plus the longest
// time in which the cluster had no majority.
func (k *checker) checkPace(limit time.Duration) {
	limit += k.longestOutage()
	for id, j := range k.dump.Jobs {
		for _, r := range j.Rows {
			if took := k.longestGap(j, r); took > limit {
				k.fault("stuck", id, r.Due, "unfinished for %v: %s", took, r)
			}
		}
	}
}

// longestOutage returns how long, at most, no majority of the nodes could communicate.
func (k *checker) longestOutage() (longest time.Duration) {
	since := int64(0)
	for _, e := range k.journal {
		switch {
		case e.Kind == "cut" && e.Text == cutAll:
			since = e.Mono
		case e.Kind == "heal" && since != 0:
			longest, since = max(longest, time.Duration(e.Mono-since)), 0
		}
	}
	return longest
}

// longestGap returns for how long, at most, an execution made no progress: from when it could have
// started to the end of its first attempt, or from the end of one attempt to that of the next. It
// returns 0 for an execution that has not run or has not ended.
func (k *checker) longestGap(j *jobDump, r rowDump) time.Duration {
	if r.Attempt == 0 || r.Ended == 0 {
		return 0
	}
	from := max(r.Due, r.Created)
	if p := k.planOf(j, r.Version); p != nil && p.exclusive() { // it had to wait for earlier executions
		for _, q := range j.Rows {
			if q.Gen == r.Gen && q.Attempt > 0 && q.Created <= r.Created && q.Ended < r.Ended {
				from = max(from, q.Ended)
			}
		}
	}
	longest := int64(0)
	for _, end := range append(slices.Sorted(slices.Values(r.Overs)), r.Ended) {
		longest, from = max(longest, end-from), max(from, end)
	}
	return time.Duration(longest)
}

// checkSame: two nodes have the same ledger.
func (k *checker) checkSame(name, other string, d *dump) {
	for _, pair := range []struct{ a, b *dump }{{k.dump, d}, {d, k.dump}} {
		if text := differences(pair.a, pair.b); text != "" {
			k.fault("ledger", "", 0, "nodes %s and %s differ: %.2000s", name, other, text)
			return
		}
	}
}

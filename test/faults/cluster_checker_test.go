package faults

import (
	"slices"
	"time"
)

// A node that died holds what it ran for the lease at the most; then it is
// resolved, and started again where it may be.
const recoveryLimit = 10 * time.Second

// checkCluster checks the state of all nodes of a cluster against the journal, which the test and
// all nodes share, and against each other.
func checkCluster(journal []event, dumps map[string]*dump, lease time.Duration) *checker {
	names := make([]string, 0, len(dumps))
	for name := range dumps {
		names = append(names, name)
	}
	slices.Sort(names)
	const settled = true // nothing was running when the dumps were made
	k := newChecker(journal, dumps[names[0]], settled)
	k.nodes = newOverlapTracker(k.journal)
	k.checkJobs()
	k.checkPace(lease + recoveryLimit)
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

// longestOutage returns the longest time for which the test had cut all nodes off from each other,
// so that there was no majority.
func (k *checker) longestOutage() (longest time.Duration) {
	cutAt := int64(0)
	for _, e := range k.journal {
		switch {
		case e.Kind == "cut" && e.Text == cutAll:
			cutAt = e.Mono
		case e.Kind == "heal" && cutAt != 0:
			longest, cutAt = max(longest, time.Duration(e.Mono-cutAt)), 0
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
	waitingSince := max(r.Due, r.Created)
	if p := k.planOf(j, r.Version); p != nil && (p.exclusive() || j.IsBatch) { // it had to wait for earlier executions
		// A trigger has the time of its call, and takes its place when the call gets through to the leader.
		placedBy := max(r.Created, k.ackedAt[r.ID])
		for _, other := range j.Rows {
			ranBefore := other.Gen == r.Gen && other.Attempt > 0 && other.Created <= placedBy && other.Ended < r.Ended
			if ranBefore {
				waitingSince = max(waitingSince, other.Ended)
			}
		}
	}
	attemptEnds := slices.Sorted(slices.Values(r.Overs))
	longest := int64(0)
	for _, end := range append(attemptEnds, r.Ended) {
		longest, waitingSince = max(longest, end-waitingSince), max(waitingSince, end)
	}
	return time.Duration(longest)
}

// checkSame reports a fault if two nodes disagree on the jobs or their history. k.dump is the state
// of the node name, and otherDump that of the node other. It compares both ways, to find jobs that
// only one of them has.
func (k *checker) checkSame(name, other string, otherDump *dump) {
	for _, pair := range []struct{ a, b *dump }{{k.dump, otherDump}, {otherDump, k.dump}} {
		if text := differences(pair.a, pair.b); text != "" {
			k.fault("ledger", "", 0, "nodes %s and %s differ: %.2000s", name, other, text)
			return
		}
	}
}

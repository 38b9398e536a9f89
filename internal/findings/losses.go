package findings

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/store"
)

// A weighedSet names the jobs that are weighed together. Muted jobs are weighed too, because some findings need a heavy loss.
type weighedSet struct {
	kind    string
	isMuted bool
}

// weighLosses finds the jobs that lose much of their work. The state counts successes only by kind. There the successes
// of one job can outweigh the losses of another, so for jobs that share their kind, it also reads the newest records.
func (l *look) weighLosses() {
	harmed := map[weighedSet][]*job{}
	for _, j := range l.jobs {
		if j != nil && j.hasLosses() {
			on := weighedSet{j.kind.name, j.isMuted}
			harmed[on] = append(harmed[on], j)
		}
	}
	if l.cutLists[recentFailures] {
		l.lookBesideFlood(harmed)
	}
	for on, jobs := range harmed {
		k := jobs[0].kind
		switch {
		case k.name == "" || !mayHaveLostMany(jobs):
		case !on.isMuted:
			l.weigh(l.resultsOfKind(k, jobs, harmed[weighedSet{on.kind, true}]), jobs)
		case k.hasOneJob():
			l.weigh(l.resultsOfKind(k, jobs, nil), jobs)
		}
		if !k.hasOneJob() {
			for _, j := range worstOf(jobs) {
				l.weigh(l.resultsOfJob(j), []*job{j})
			}
		}
	}
}

// lookBesideFlood completes the casualties of a few jobs from their own records. Among a flood of failures, a look meets
// only some of the others.
func (l *look) lookBesideFlood(harmed map[weighedSet][]*job) {
	var beside []*job
	for on, jobs := range harmed {
		if len(jobs) < many && !on.isMuted {
			beside = append(beside, jobs...)
		}
	}
	beside = slices.DeleteFunc(beside, func(j *job) bool { return l.age(j.failed.last) > recentFor })
	slices.SortFunc(beside, func(a, b *job) int { return cmp.Or(cmp.Compare(b.failed.last, a.failed.last), cmp.Compare(a.id, b.id)) })
	for _, j := range beside[:min(len(beside), weighedMax)] {
		read := 0
		l.noteRead(l.r.ExecutionsReverse(j.id, store.KeyFloor(j.state.LastEnd+1), func(key string, record *store.Execution) (bool, error) {
			if x := l.executionFrom(j, key, record); x.hasFailed() && j.casualties[key].harm == 0 {
				l.noteCasualty(x, failed)
			}
			read++
			return read < recordsWeighed, nil
		}))
	}
}

// mayHaveLostMany reports whether it is worth the reads to weigh some jobs.
func mayHaveLostMany(jobs []*job) bool {
	n := 0
	for _, j := range jobs {
		n += len(j.casualties)
		if n >= many || j.lacksTurns || j.state.Pruned.GetFailed() != 0 {
			return true
		}
	}
	return false
}

// casualtiesSince counts the casualties of a job that have begun since a time.
func (j *job) casualtiesSince(from int64) (n int) {
	for _, c := range j.casualties {
		if c.began >= from {
			n++
		}
	}
	return n
}

// worstOf returns the jobs that have had many casualties in the shortest time up to now, at most weighedMax.
func worstOf(jobs []*job) []*job {
	since := map[*job]int64{}
	for _, j := range jobs {
		if j.lacksTurns {
			since[j] = j.omissions.last
		} else if len(j.casualties) >= many {
			since[j] = j.newestCasualties()[many-1].began
		}
	}
	worst := slices.SortedFunc(maps.Keys(since), func(a, b *job) int {
		return cmp.Or(cmp.Compare(since[b], since[a]), cmp.Compare(a.id, b.id))
	})
	return worst[:min(len(worst), weighedMax)]
}

func (j *job) newestCasualties() []casualty {
	return slices.SortedFunc(maps.Values(j.casualties), func(a, b casualty) int {
		return cmp.Or(cmp.Compare(b.began, a.began), cmp.Compare(b.ended, a.ended))
	})
}

// weigh notes the recent harms of some jobs, if they are much of their work.
func (l *look) weigh(t *timeline, jobs []*job) {
	if t.newest.harm == 0 {
		return
	}
	sum, from := t.recent(0)
	if sum.decided() < resultsWeighed && sum.harmed+l.unharmedWorkflows(jobs, from, sum.succeeded) < resultsWeighed {
		sum, from = t.recent(resultsWeighed)
	}
	// If a failure takes two hours, sum has the successes of three hours, but the failures of only the first. So what is
	// on its way to fail counts too, at most at the rate of that hour.
	takes := time.Duration(t.newest.ended - t.newest.began)
	undecided := sum.mayRecover
	for _, j := range jobs {
		timeout := time.Duration(cmp.Or(t.newest.ownTimeout, j.def.Timeout))
		if timeout > 0 && takes >= timeout && l.age(t.newest.ended) < weighedSpan {
			undecided += j.running
		}
		if t.newest.harm == expired && l.age(t.newest.ended) < weighedSpan {
			undecided += j.unfinished()
		}
	}
	harmed := sum.harmed + min(undecided, int(float64(sum.harmed)*float64(max(takes, shortPatience))/float64(weighedSpan)))
	if sum.harmed < many || !isMuch(harmed, harmed+sum.succeeded) || !isMuch(harmed, harmed+l.unharmedWorkflows(jobs, from, sum.succeeded)) {
		return
	}
	hasFew := func(j *job) bool { return j.casualtiesSince(from) < many && !j.lacksTurns }
	if worst := slices.DeleteFunc(slices.Clone(jobs), hasFew); len(worst) > 0 { // a bounce is no part of another job's outage
		jobs = worst
	}
	for _, j := range jobs {
		j.heavySince = min(from, cmp.Or(j.heavySince, from))
		for _, c := range j.casualties {
			if c.began >= from && (!c.mayRecover || t.newest.harm == retried) {
				j.heavyHarms |= c.harm
			}
		}
		if j.lacksTurns {
			j.heavyHarms |= noTurn
		}
	}
}

// resultsOfJob reads the newest records of a job, as far back as retention has kept its successes.
func (l *look) resultsOfJob(j *job) *timeline {
	t := l.newTimeline()
	newest := store.KeyFloor(j.omissions.last) // a backlog may lie beyond the results
	for _, key := range slices.AppendSeq(slices.Clone(j.state.NewestSuccesses), maps.Keys(j.casualties)) {
		newest = max(newest, key)
	}
	tooOld := max(l.now-int64(history), j.state.Pruned.GetAny())
	read := 0
	l.noteRead(l.r.ExecutionsReverse(j.id, newest+"\x00", func(key string, x *store.Execution) (bool, error) {
		switch c, isHarmed := j.casualties[key]; {
		case cmp.Or(x.FirstStart, x.EndedAt) <= tooOld:
		case isHarmed:
			t.add(c, 1)
		case x.Status == store.Status_STATUS_SUCCEEDED:
			t.at(x.EndedAt).succeeded++
		case j.lacksTurns && store.NeverRan(x):
			t.add(casualty{harm: noTurn, began: x.EndedAt, ended: x.EndedAt}, 1)
		}
		read++
		return read < recordsWeighed, nil
	}))
	return t
}

// resultsOfKind takes the successes from the activity of a kind, and the losses from the casualties of its jobs.
//
// The activity has the losses too, but knows of no repair. So those count only where the casualties are incomplete, and where
// those of the muted jobs are known, and can be taken out.
func (l *look) resultsOfKind(k *kind, jobs, mutedJobs []*job) *timeline {
	t := l.newTimeline()
	unread := l.unreadOf(jobs)
	muted := l.mutedLossesOf(t, mutedJobs)
	if muted.all&(dropped|expired) != 0 {
		unread.all &^= dropped | expired
	}
	unread.all &^= muted.all & retried
	takesFailures := func(period int64) bool { return muted.failedUntil < period && period <= unread.failedUntil }
	// Nothing tells whose the failures of earlier periods were, and their successes alone would mislead.
	knownFrom := t.periodOf(min(unread.failedUntil, muted.failedUntil))
	var first int64 // of the activity; no earlier successes are known
	read := func(res store.Resolution, from, to int64) {
		l.noteRead(l.r.EachActivity(k.Number, res, res.Period(from), res.Period(to), func(a *store.Activity) {
			at := a.Period * int64(res)
			if at < knownFrom {
				return
			}
			first = cmp.Or(first, at)
			if n := endedAs(a, store.Status_STATUS_SUCCEEDED); n > 0 {
				t.at(at).succeeded += int(n)
			}
			if takesFailures(at) {
				t.add(casualty{harm: failed, began: at - unread.retryTime, ended: at}, int(endedAs(a, failedStatuses...))-muted.failed[at])
			}
			if unread.all&dropped != 0 {
				t.add(casualty{harm: dropped, began: at, ended: at}, int(endedAs(a, neverRanStatuses...))-muted.neverRan[at])
			} else if unread.all&expired != 0 {
				t.add(casualty{harm: expired, began: at, ended: at}, int(endedAs(a, store.Status_STATUS_MISSED))-muted.neverRan[at])
			}
		}))
	}
	read(store.ByHour, l.now-int64(history), t.minutesFrom-1)
	read(store.ByMinute, t.minutesFrom, l.now)
	for _, j := range jobs {
		for _, c := range j.casualties {
			isCounted := c.harm&unread.all != 0 || (c.harm&(failed|pausedGroup) != 0 && takesFailures(t.periodOf(c.ended)))
			if !isCounted && first != 0 && c.ended >= first && l.age(c.began) < history {
				t.add(c, 1)
			}
		}
	}
	if unread.all&retried != 0 {
		l.addFloodOfRetries(t, slices.MaxFunc(jobs, func(a, b *job) int { return a.retrying.count - b.retrying.count }))
	}
	return t
}

// unread says which losses the casualties of some jobs lack, because an index was too long or retention has removed records.
type unread struct {
	failedUntil int64 // failures that have ended up to then
	retryTime   int64 // the longest that one of the newest failures has taken
	all         harm  // other losses, at any time
}

func (l *look) unreadOf(jobs []*job) (u unread) {
	failures := 0
	for _, j := range jobs {
		newest := slices.DeleteFunc(j.newestCasualties(), func(c casualty) bool {
			return c.harm&(failed|pausedGroup) == 0 || l.age(c.ended) > recentFor
		})
		failures += len(newest)
		for _, c := range newest[:min(len(newest), neighborsRead)] {
			u.retryTime = max(u.retryTime, c.ended-c.began)
		}
		u.failedUntil = max(u.failedUntil, j.state.Pruned.GetFailed())
		if j.lacksTurns || (l.isCut && j.dropped.count >= resultsWeighed) {
			u.all |= dropped | expired
		}
		if l.cutLists[store.Status_STATUS_MISSED.String()] && j.expired.count >= resultsWeighed {
			u.all |= expired
		}
		if l.cutLists[allRetries] && j.retrying.count >= resultsWeighed {
			u.all |= retried
		}
	}
	if l.cutLists[recentFailures] && failures >= resultsWeighed { // with fewer, the flood is that of another kind
		u.failedUntil = l.now
	}
	return u
}

// addFloodOfRetries counts the retries of a job that has more than a look can read, at the time of the oldest.
func (l *look) addFloodOfRetries(t *timeline, j *job) {
	flood := casualty{harm: retried, began: j.retrying.first, ended: l.now}
	for _, x := range l.sampleUnfinished(j) {
		if x.isFailing() && x.FirstStart != 0 {
			flood.began = min(flood.began, x.FirstStart)
		}
	}
	if !l.hasLasted(flood.began, shortPatience) {
		return
	}
	// The kind's count also has the executions that their handlers have postponed.
	failing := j.kind.Counts[store.TallyRetrying] * uint64(j.retrying.count) / uint64(j.retrying.count+j.postponed)
	t.add(flood, int(failing))
	t.newest = flood
}

package findings

import (
	"cmp"
	"errors"
	"time"

	"github.com/chronos-go/chronos/internal/ledger/kinds"
	"github.com/chronos-go/chronos/store"
)

// A kind has what a look knows of one kind of work.
type kind struct {
	name string
	kinds.Present
	isExplained   bool // a rule about one of its jobs has judged why its work waits
	jobsRetrying  int  // jobs that have not succeeded since an attempt that will be retried
	mutedRetrying int  // of those

	// These describe the jobs that the look has met.
	hasMutedRetries bool
	hasMutedWork    bool   // that is unfinished
	unmuted         []*job // with unfinished work

	// These are nil until they are needed.
	growth   *float64
	mostFail *bool
	usual    *usualDuration
	lastHour *movement
}

func (l *look) readKinds() {
	table, err := kinds.Read(l.r)
	if errors.Is(err, kinds.ErrNotCounted) {
		return
	}
	l.noteRead(err)
	for _, one := range table {
		present, err := kinds.ReadPresent(l.r, one.Number, l.now)
		l.noteRead(err)
		l.kinds[one.Number] = &kind{name: one.Name, Present: present}
		l.kindsByName[one.Name] = l.kinds[one.Number]
	}
}

// backlogSince returns when the oldest of the backlog was due, 0 without a backlog.
func (k *kind) backlogSince() (since int64) {
	for _, w := range k.Waits {
		since = min(cmp.Or(since, w.Since), w.Since)
	}
	return since
}

func (l *look) mayHaveOldBacklog() bool {
	for _, k := range l.kinds {
		if since := cmp.Or(k.ReadySince, k.backlogSince()); since != 0 && l.hasLasted(since, nobodyAfter) {
			return true
		}
	}
	return len(l.kinds) == 0
}

// growth returns how fast the backlog of a kind grows, in executions a second.
func (l *look) growth(k *kind) float64 {
	if k.growth == nil {
		growth, err := k.Growth(l.r)
		l.noteRead(err)
		k.growth = &growth
	}
	if *k.growth != 0 {
		l.lookAgainAt(l.now + int64(time.Minute)) // the pace changes as time passes
	}
	return *k.growth
}

// endsSoon reports whether the backlog of a kind is gone before a person could act, as after a pause.
func (l *look) endsSoon(k *kind) bool {
	return float64(k.Backlog()+k.Filling) < -l.growth(k)*longWait.Seconds()
}

// movement says how the work of a kind has moved in some time.
type movement struct{ backlogGrowth, belowPeak, succeeded int }

// lastHour leaves out the minute in which the hour began, so that a batch of that age does not count as growth.
func (l *look) lastHour(k *kind) movement {
	if k.lastHour != nil {
		return *k.lastHour
	}
	k.lastHour = &movement{}
	backlog := int(k.Counts.Backlog())
	isFirst := true
	first := store.ByMinute.Period(l.now-int64(weighedSpan)) + 1
	l.noteRead(l.r.EachActivity(k.Number, store.ByMinute, first, store.ByMinute.Period(l.now), func(a *store.Activity) {
		if isFirst {
			k.lastHour.backlogGrowth = backlog - int(a.BacklogBefore)
			isFirst = false
		}
		k.lastHour.belowPeak = max(k.lastHour.belowPeak, int(a.BacklogPeak)-backlog)
		k.lastHour.succeeded += int(endedAs(a, store.Status_STATUS_SUCCEEDED))
	}))
	if k.hasMutedWork && k.lastHour.backlogGrowth >= many {
		k.lastHour.backlogGrowth = min(k.lastHour.backlogGrowth, l.unmutedGrowth(k))
	}
	return *k.lastHour
}

// hasOneJob reports whether the activity of a kind is that of a single job.
func (k *kind) hasOneJob() bool { return k.Counts[store.TallyJobs] == 1 }

// checkBacklog reports an old backlog that no rule has traced to a job. The counts of a kind are exact, even if the lists are cut.
func (l *look) checkBacklog(k *kind) {
	since := k.backlogSince()
	if since == 0 || k.isExplained || l.node.standsStill() || !l.hasLasted(since, longWait+time.Second) || l.endsSoon(k) {
		return
	}
	l.add(&Finding{
		Code: Behind, Subject: l.subjectOfKind(k), Since: timeOf(since),
		Text:   sentence("handler %s is %s behind, with a backlog of %d", k.name, span(l.age(since)), k.Backlog()),
		Repair: "chronos runs --status pending --kind " + ShellWord(k.name),
	})
}

// subjectOfKind names a kind, and its job if it has only one.
func (l *look) subjectOfKind(k *kind) Subject {
	var jobs []string
	l.noteRead(l.r.JobsOfKind(k.Number, "", func(id string) bool {
		jobs = append(jobs, id)
		return len(jobs) < 2
	}))
	if len(jobs) == 1 {
		return Subject{Kind: k.name, Job: jobs[0]}
	}
	return Subject{Kind: k.name}
}

// mostAttemptsFail reports whether most attempts of a job's kind have led to a retry in the last minutes. If those may be of
// muted jobs, they say nothing about the others.
func (l *look) mostAttemptsFail(j *job) bool {
	k := j.kind
	if k.hasMutedRetries && !j.isMuted {
		return false
	}
	if k.mostFail == nil {
		recent, err := k.LastMinutes(l.r)
		l.noteRead(err)
		mostFail := recent.Retried >= outageAttempts && 2*recent.Retried > store.Observations(recent.Run)
		k.mostFail = &mostFail
	}
	return *k.mostFail
}

// hasOutage reports whether the attempts of a job's kind fail in many jobs, of which each may have only one execution.
func (l *look) hasOutage(j *job) bool {
	retrying := j.kind.jobsRetrying
	if !j.isMuted {
		retrying -= j.kind.mutedRetrying
	}
	return retrying >= outageAttempts && (2*retrying > int(j.kind.Counts[store.TallyJobs]) || l.mostAttemptsFail(j))
}

// usualOfKind returns how long the long attempts of a kind took in the last week. It leaves out as many of the longest as
// have not succeeded, because those may have hung.
func (l *look) usualOfKind(k *kind) usualDuration {
	if k.usual != nil {
		return *k.usual
	}
	k.usual = &usualDuration{}
	week := sum(l.periods(k, store.ByHour, l.now-int64(history), l.now))
	if succeeded := endedAs(week, store.Status_STATUS_SUCCEEDED); succeeded >= enoughAttempts {
		interrupted := endedAs(week, store.Status_STATUS_CANCELED) + endedAs(week, store.Status_STATUS_TIMED_OUT)
		share := max(0.95, float64(succeeded)/float64(succeeded+interrupted)) - 0.001
		*k.usual = usualDuration{longest: quantile(week, share), isKnown: true}
	}
	return *k.usual
}

func endedAs(a *store.Activity, statuses ...store.Status) (n uint64) {
	for _, status := range statuses {
		if int(status) < len(a.Ended) {
			n += a.Ended[status]
		}
	}
	return n
}

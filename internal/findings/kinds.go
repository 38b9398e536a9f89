package findings

import (
	"cmp"
	"errors"
	"time"

	"github.com/chronos-go/chronos/internal/kinds"
	"github.com/chronos-go/chronos/store"
)

// A kind has what a look knows of one kind of work.
type kind struct {
	name string
	kinds.Present
	isExplained  bool // a rule about one of its jobs has judged why its work waits
	jobsRetrying int  // jobs that have not succeeded since an attempt that will be retried

	// These are nil until they are needed.
	growth    *float64
	mostFail  *bool
	usual     *usualDuration
	lastHours *movement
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
		if since := k.backlogSince(); since != 0 && l.hasLasted(since, nobodyAfter) {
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
	return float64(k.Backlog()) < -l.growth(k)*longWait.Seconds()
}

// severityOfBacklog returns how urgent work is that has waited since a time. A backlog that moves is a peak, until it has
// lasted for hours without shrinking.
func (l *look) severityOfBacklog(k *kind, since int64) Severity {
	if k.name == "" || l.growth(k) < 0 {
		return Warning
	}
	if k.lastHours == nil {
		k.lastHours = &movement{}
		l.noteRead(l.r.EachActivity(k.Number, store.ByMinute, store.ByMinute.Period(l.now-int64(longestPeak)), store.ByMinute.Period(l.now), k.lastHours.add))
	}
	standsStill := k.lastHours.lastSuccess <= store.ByMinute.Period(since)
	return criticalIf(standsStill || (l.hasLasted(since, longestPeak) && uint64(k.Backlog()) >= k.lastHours.firstBacklog))
}

// movement sums up some minutes of a kind.
type movement struct {
	firstBacklog uint64
	lastSuccess  int64 // the minute
}

func (m *movement) add(minute *store.Activity) {
	m.firstBacklog = cmp.Or(m.firstBacklog, minute.BacklogPeak)
	if endedAs(minute, store.Status_STATUS_SUCCEEDED) > 0 {
		m.lastSuccess = minute.Period
	}
}

// checkBacklog reports an old backlog that no rule has traced to a job. The counts of a kind are exact, even if the lists are cut.
func (l *look) checkBacklog(k *kind) {
	since := k.backlogSince()
	if since == 0 || k.isExplained || l.node.standsStill() || !l.hasLasted(since, longWait+time.Second) || l.endsSoon(k) {
		return
	}
	l.add(&Finding{
		Code: Behind, Severity: l.severityOfBacklog(k, since), Subject: l.subjectOfKind(k), Since: timeOf(since),
		Text:   sentence("kind %s is %s behind, with a backlog of %d", k.name, span(l.age(since)), k.Backlog()),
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

// mostAttemptsFail reports whether most attempts of a kind have led to a retry in the last minutes.
func (l *look) mostAttemptsFail(k *kind) bool {
	if k.mostFail == nil {
		recent, err := k.LastMinutes(l.r)
		l.noteRead(err)
		mostFail := recent.Retried >= outageAttempts && 2*recent.Retried > store.Observations(recent.Run)
		k.mostFail = &mostFail
	}
	return *k.mostFail
}

// hasOutage reports whether the attempts of a kind fail in many jobs, of which each may have only one execution.
func (l *look) hasOutage(k *kind) bool {
	return k.jobsRetrying >= outageAttempts && (2*k.jobsRetrying > int(k.Counts[store.TallyJobs]) || l.mostAttemptsFail(k))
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

func endedAs(a *store.Activity, status store.Status) uint64 {
	if int(status) < len(a.Ended) {
		return a.Ended[status]
	}
	return 0
}

package findings

import (
	"slices"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// A job is muted if it has the label chronos.alarm=off. Its troubles stay on the list, and do not count toward the alarm
// of other jobs.

// alarmLabel is chronos.AlarmLabel.
const alarmLabel = "chronos.alarm"

// AlarmOff is the only value of that label with an effect.
const AlarmOff = "off"

// howToMute returns the advice that ends the repair of an alarm by the three tests. alike has the findings for which that
// alarm stands.
func howToMute(alike []*Finding) string {
	whom := "the job"
	switch f := alike[0]; {
	case f.isForOtherJob:
		whom = "the job that waits"
	case f.Subject.Job == "" || countJobs(alike) > 1:
		whom = "these jobs"
	}
	return "; if this is normal, give " + whom + " the label " + alarmLabel + "=" + AlarmOff + ", and a SucceedWithin for real outages"
}

func isMuted(def *store.Definition) bool {
	return slices.ContainsFunc(def.GetLabels(), func(l *store.Label) bool { return l.Key == alarmLabel && l.Value == AlarmOff })
}

// noteMuting records in a job's kind whether muted jobs have a part in its retries and its backlog. The state counts those only
// for the whole kind.
func (j *job) noteMuting() {
	k := j.kind
	switch {
	case j.isMuted:
		k.hasMutedRetries = k.hasMutedRetries || j.retrying.count > 0
		k.hasMutedWork = k.hasMutedWork || j.unfinished() > 0
	case j.unfinished() > 0:
		k.unmuted = append(k.unmuted, j)
	}
}

// isAboutMuted reports whether a finding is about a muted job, or about a backlog of only such jobs.
func (l *look) isAboutMuted(f *Finding) bool {
	if f.Subject.Job != "" {
		j := l.job(f.Subject.Job)
		return j != nil && j.isMuted
	}
	k := l.kindsByName[f.Subject.Kind]
	return f.Code == Behind && k != nil && k.hasMutedWork && len(k.unmuted) == 0
}

// unmutedGrowth returns by how much the unmuted jobs of a kind have let its backlog grow in the last hour. Of a job that has more
// records than it can read, it takes all unfinished work.
func (l *look) unmutedGrowth(k *kind) (growth int) {
	slices.SortFunc(k.unmuted, func(a, b *job) int { return strings.Compare(a.id, b.id) }) // so that looks agree
	left := recordsWeighed
	for _, j := range k.unmuted {
		ofJob := 0
		if left > 0 {
			ofJob = l.growthOfJob(j, &left)
		}
		if left == 0 {
			ofJob = j.unfinished()
		}
		growth += ofJob
	}
	return growth
}

// growthOfJob compares a job's unfinished work with that of an hour ago. It reads at most left records, and counts them down.
func (l *look) growthOfJob(j *job, left *int) (growth int) {
	hourAgo := l.now - int64(weighedSpan)
	unseen := j.unfinished()
	l.noteRead(l.r.ExecutionsReverse(j.id, store.KeyFloor(l.now+1), func(_ string, x *store.Execution) (bool, error) {
		*left--
		isUnfinished := x.Status == store.Status_STATUS_PENDING
		wasUnfinished := x.Due <= hourAgo && (isUnfinished || x.EndedAt > hourAgo)
		if isUnfinished {
			unseen--
			growth++
		}
		if wasUnfinished {
			growth--
		}
		return *left > 0 && (unseen > 0 || wasUnfinished || x.Due > hourAgo), nil
	}))
	return growth
}

// mutedLosses are the part of a kind's activity that must not count for its other jobs.
type mutedLosses struct {
	unread
	failed, neverRan map[int64]int // by the period of a timeline
}

func (l *look) mutedLossesOf(t *timeline, jobs []*job) mutedLosses {
	muted := mutedLosses{unread: l.unreadOf(jobs), failed: map[int64]int{}, neverRan: map[int64]int{}}
	for _, j := range jobs {
		for _, c := range j.casualties {
			switch c.harm {
			case failed, pausedGroup:
				muted.failed[t.periodOf(c.ended)]++
			case dropped, expired:
				muted.neverRan[t.periodOf(c.ended)]++
			default: // the activity has no losses by retries
			}
		}
	}
	return muted
}

package findings

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/ledger/kinds"
	"github.com/chronos-go/chronos/store"
)

// history is how far back the activity of a kind goes.
const history = 7 * 24 * time.Hour

// A baseline is a result of earlierAttempts that rests on more than a day, and so changes slowly.
type baseline struct {
	*store.Activity
	at int64
}

const baselineKeptFor = 12 * time.Hour

// checkPace reports a kind whose newest attempts take much longer than its earlier ones.
func (l *look) checkPace(k *kind) {
	if k.Counts[store.TallyJobs] == 0 {
		return
	}
	recent, from := l.newestAttempts(k)
	if attempts(recent) < enoughAttempts || quantile(recent, 0.5) < slowerBy {
		return
	}
	earlier := l.earlierAttempts(k, from)
	if !isSlower(recent, earlier) {
		return
	}
	l.lookAgainAt(from + int64(recentFor)) // then these attempts are too old to count
	l.add(&Finding{
		Code: Slower, Subject: l.subjectOfKind(k),
		Text:   sentence("handler %s has got slower: an attempt takes about %s, not %s", k.name, span(quantile(recent, 0.5)), span(quantile(earlier, 0.5))),
		Repair: "look at what the handler calls, and at the last deployment: chronos runs --kind " + ShellWord(k.name),
	})
}

// isSlower reports whether the recent attempts are slower than the spread of the earlier attempts explains.
func isSlower(recent, earlier *store.Activity) bool {
	takes := quantile(recent, 0.5)
	took := quantile(earlier, 0.5)
	switch {
	case attempts(earlier) < enoughAttempts || takes < max(slowerFactor*took, took+slowerBy):
		return false
	case attempts(recent) >= manyAttempts:
		return takes > quantile(earlier, 0.9)
	}
	return quantile(recent, 0.2) > quantile(earlier, 0.95)
}

// newestAttempts sums up the last minutes of a kind. If they have few attempts, it goes further back, up to a day. from is
// the beginning of that time.
func (l *look) newestAttempts(k *kind) (recent *store.Activity, from int64) {
	recent = &store.Activity{}
	until := l.now
	for _, back := range []time.Duration{2 * kinds.RecentMinutes * time.Minute, time.Hour, 6 * time.Hour, recentFor} {
		for _, minute := range slices.Backward(l.periods(k, store.ByMinute, l.now-int64(back), until)) {
			isRecent := minute.Period > store.ByMinute.Period(l.now)-kinds.RecentMinutes
			if isRecent || attempts(recent) < enoughAttempts {
				store.AddActivity(recent, perCall(minute))
				from = minute.Period * int64(store.ByMinute)
			}
		}
		if attempts(recent) >= enoughAttempts {
			break
		}
		until = l.now - int64(back+time.Minute)
	}
	return recent, from
}

// earlierAttempts sums up the older half of what a kind has done before a time. So a slowdown does not soon become the
// measure, even in a young service.
func (l *look) earlierAttempts(k *kind, before int64) *store.Activity {
	if known := l.finder.baselines[k.Number]; known.Activity != nil && l.age(known.at).Abs() < baselineKeptFor {
		return known.Activity
	}
	const enoughHours = 4
	periods := l.periods(k, store.ByHour, l.now-int64(history), before-int64(time.Hour))
	isOld := len(periods) > 0 && l.age(periods[0].Period*int64(store.ByHour)) >= recentFor
	if !isOld && len(periods) < enoughHours {
		periods = l.periods(k, store.ByMinute, l.now-int64(recentFor), before-1)
	}
	periods = slices.DeleteFunc(periods, mostHaveFailed) // a refusal is quicker than the work
	earlier := &store.Activity{}
	for i, period := range periods {
		if 2*i < len(periods) || attempts(earlier) < enoughAttempts {
			store.AddActivity(earlier, perCall(period))
		}
	}
	if isOld && attempts(earlier) >= enoughAttempts {
		l.finder.baselines[k.Number] = baseline{earlier, l.now}
	}
	return earlier
}

// periods returns the minutes or hours between two times in which attempts of a kind have ended, oldest first.
func (l *look) periods(k *kind, res store.Resolution, from, to int64) (periods []*store.Activity) {
	l.noteRead(l.r.EachActivity(k.Number, res, res.Period(from), res.Period(to), func(a *store.Activity) {
		if attempts(a) > 0 {
			period := &store.Activity{Period: a.Period}
			store.AddActivity(period, a)
			periods = append(periods, period)
		}
	}))
	return periods
}

func mostHaveFailed(a *store.Activity) bool {
	return 2*(a.Retried+endedAs(a, store.Status_STATUS_FAILED)) > attempts(a)
}

func sum(periods []*store.Activity) *store.Activity {
	all := &store.Activity{}
	for _, one := range periods {
		store.AddActivity(all, one)
	}
	return all
}

func attempts(a *store.Activity) uint64 { return store.Observations(a.Run) }

func quantile(a *store.Activity, share float64) time.Duration {
	return time.Duration(store.Quantile(a.Run, share))
}

package story

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// slack is how much later work may end in any case.
const slack = 5 * time.Minute

// A Harm is a way in which a later release does worse.
type Harm string

// The harms.
const (
	Fails      Harm = "fails"
	Repeats    Harm = "repeats an effect"
	IsLate     Harm = "is late"
	Misreports Harm = "misreports an attempt"
)

// A Difference is a harm to one job of a story.
type Difference struct {
	Harm  Harm
	Plan  Plan
	Kills int  // in the story
	Item  Item // in the later release; zero for IsLate
	Text  string
}

// Compare lists where work that has succeeded in the earlier outcome does worse in the later one.
func Compare(s Story, earlier, later Outcome) (all []Difference) {
	kills := len(slices.DeleteFunc(slices.Clone(s.Events), func(e Event) bool { return e.Action != Kill }))
	for _, plan := range s.Plans {
		j := &jobComparison{plan: plan, kills: kills, was: earlier[plan.Job.ID], is: later[plan.Job.ID]}
		j.compareItems()
		j.compareTimes()
		all = append(all, j.found...)
	}
	return all
}

type jobComparison struct {
	plan    Plan
	kills   int
	was, is *JobOutcome
	found   []Difference
}

func (j *jobComparison) report(harm Harm, it Item, format string, args ...any) {
	j.found = append(j.found, Difference{harm, j.plan, j.kills, it, fmt.Sprintf(format, args...)})
}

// item returns the zero Item for a due time that has no record of its own.
func (o *JobOutcome) item(name string) Item {
	if it := o.Items[name]; it != nil {
		return *it
	}
	return Item{}
}

func (it Item) succeeded() bool { return it.Status == chronos.StatusSucceeded }

// wasUnlucky reports whether an option has given up an item for where it was at some moment. A millisecond can decide
// which item that is.
func (it Item) wasUnlucky() bool {
	neverRan := it.Status == "" || it.Status == chronos.StatusSkipped || it.Status == chronos.StatusMissed
	return neverRan || it.Status == chronos.StatusLost && it.Reason != chronos.ReasonDeadline
}

// isLostAsAsked reports whether an item is lost because its handler was interrupted as often as its job allows.
func (j *jobComparison) isLostAsAsked(it Item) bool {
	allowed := j.plan.Job.Retry.MaxLost
	if j.plan.Job.Delivery == chronos.AtMostOnce {
		allowed = 1
	}
	return it.Status == chronos.StatusLost && allowed > 0 && it.Interruptions >= allowed
}

func (j *jobComparison) compareItems() {
	mayBeUnlucky := j.mayBeUnlucky()
	for _, name := range slices.Sorted(maps.Keys(j.was.Items)) {
		was := j.was.item(name)
		is := j.is.item(name)
		switch {
		case !was.succeeded():
			continue
		case j.isLostAsAsked(is):
		case is.wasUnlucky() && mayBeUnlucky > 0:
			mayBeUnlucky--
		case !is.succeeded():
			j.report(Fails, is, "item %s is %s(%s)", name, is.Status, is.Reason)
		}
		for effect, count := range is.Effects {
			if count > was.Effects[effect] {
				j.report(Repeats, is, "item %s has the effects %v instead of %v", name, is.Effects, was.Effects)
			}
		}
		if is.Misreports > was.Misreports {
			j.report(Misreports, is, "item %s repeats an attempt's number, or does not show as running", name)
		}
	}
}

// mayBeUnlucky returns how many items may be unlucky only in the later release: as many as were only in the earlier one,
// and the due times that an allowed delay skips.
func (j *jobComparison) mayBeUnlucky() (count int) {
	for name, is := range j.is.Items {
		was := j.was.item(name)
		isRescued := is.succeeded() && was.Status == chronos.StatusLost // its repeat may take the turn of another
		if isRescued || !is.wasUnlucky() && was.wasUnlucky() {
			count++
		}
	}
	if j.plan.Every > 0 && j.kills > 1 {
		count += 1 + int(j.allowedDelay()/j.plan.Every)
	}
	return count
}

// allowedDelay is slack, and the work that interruptions have wasted only in the later release. A call that starts a
// second later may be the one that a kill meets just before its end.
func (j *jobComparison) allowedDelay() time.Duration {
	allowed := slack
	for life, wasted := range j.is.Wasted {
		allowed += max(wasted-j.was.Wasted[life], 0)
	}
	return allowed
}

// compareTimes reports a job whose successes come later. That must hold both for all of them and for the items that
// succeed in both releases, because an item that only one release runs delays the others there.
func (j *jobComparison) compareTimes() {
	inAny := func(string) bool { return true }
	inBoth := func(name string) bool { return j.was.item(name).succeeded() && j.is.item(name).succeeded() }
	if text := j.delayOf(inBoth); text != "" && j.delayOf(inAny) != "" {
		j.report(IsLate, Item{}, "%s", text)
	}
}

// delayOf compares when the first, second and each further one of some items has succeeded. It describes the last delay
// that is too long, if there is one. Outages and pauses do not count.
func (j *jobComparison) delayOf(counts func(name string) bool) string {
	was := j.was.successes(counts)
	is := j.is.successes(counts)
	for n := min(len(was), len(is)) - 1; n >= 0; n-- {
		allowed := j.allowedDelay()
		if n < len(is)-1 { // items may take their turns in another order
			allowed += j.plan.Takes
		}
		for _, idle := range j.is.Idle {
			allowed += max(min(idle.To, is[n])-max(idle.From, was[n]), 0)
		}
		if is[n]-was[n] > allowed {
			return fmt.Sprintf("%d items are done after %v instead of %v", n+1, is[n].Round(time.Second), was[n].Round(time.Second))
		}
	}
	return ""
}

// successes returns when some items have succeeded, in order.
func (o *JobOutcome) successes(counts func(name string) bool) (ends []time.Duration) {
	for name, it := range o.Items {
		if it.succeeded() && counts(name) {
			ends = append(ends, it.Ended)
		}
	}
	slices.Sort(ends)
	return ends
}

package kinds

import (
	"time"

	"github.com/chronos-go/chronos/store"
)

// Present has the jobs and the unfinished executions of a kind at one time.
type Present struct {
	Number uint32
	Now    int64
	Counts store.KindCounts
	// Waits has the backlog by what it waits for, from TallyBooked on. That one has the triggers whose time has passed.
	Waits []Wait

	passed []passedTriggers // oldest first
}

// Wait is a part of a backlog.
type Wait struct {
	Tally store.Tally
	Count int
	Since int64 // when the oldest was due, to the second
}

// passedTriggers counts the triggers of one minute that still wait for their time, although it has passed.
type passedTriggers struct {
	minute int64
	count  int
}

// passedAfter is how long after the beginning of its second a trigger counts as passed. The planner starts it before that,
// unless its job is paused.
const passedAfter = int64(2 * time.Second)

// ReadPresent reads what a kind has at the time now.
func ReadPresent(r *store.Reader, kind uint32, now int64) (p Present, err error) {
	p = Present{Number: kind, Now: now}
	if p.Counts, err = r.KindCounts(kind); err != nil {
		return p, err
	}
	for tally := store.TallyBooked; int(tally) < len(p.Counts) && err == nil; tally++ {
		w := Wait{Tally: tally}
		switch {
		case p.Counts[tally] == 0:
		case tally == store.TallyBooked:
			w, err = p.readPassed(r)
		default:
			err = r.EachSecond(kind, tally, func(at int64, _ uint64) bool {
				w.Count, w.Since = int(p.Counts[tally]), at
				return false
			})
		}
		if w.Count > 0 {
			p.Waits = append(p.Waits, w)
		}
	}
	return p, err
}

func (p *Present) readPassed(r *store.Reader) (w Wait, err error) {
	w.Tally = store.TallyBooked
	err = r.EachSecond(p.Number, store.TallyBooked, func(at int64, n uint64) bool {
		if at+passedAfter > p.Now {
			return false
		}
		if w.Count == 0 {
			w.Since = at
		}
		if minute := store.ByMinute.Period(at); len(p.passed) == 0 || p.passed[len(p.passed)-1].minute != minute {
			p.passed = append(p.passed, passedTriggers{minute: minute})
		}
		p.passed[len(p.passed)-1].count += int(n)
		w.Count += int(n)
		return true
	})
	return w, err
}

// Backlog returns how many executions are due and have not started.
func (p Present) Backlog() (n int) {
	for _, w := range p.Waits {
		n += w.Count
	}
	return n
}

// Booked returns how many executions wait for the time of their first attempt, which is ahead.
func (p Present) Booked() int {
	return int(p.Counts[store.TallyBooked]+p.Counts[store.TallyJitter]+p.Counts.Backlog()) - p.Backlog()
}

// passedBefore counts the passed triggers whose time is before a minute. The stored activity lacks them, because no log
// entry marks that time.
func (p Present) passedBefore(minute int64) (n int) {
	for _, one := range p.passed {
		if one.minute < minute {
			n += one.count
		}
	}
	return n
}

const (
	// growthMinutes is how far back Growth looks, besides the present minute.
	growthMinutes = 5
	// A backlog counts as past its peak after peakSettles, or at once after peakEnds.
	peakSettles, peakEnds = int64(5 * time.Second), int64(70 * time.Second)
)

// Growth returns by how many executions a second the backlog has grown in the last minutes. One that is past its peak
// is measured from there, or a crowd that has just arrived would seem to grow while it drains. But a backlog that gets a
// batch every minute also falls in between, so a recent peak counts only if the backlog is new, or lower than before.
// A crowd that has passed must promise no end to what is stuck, so a backlog that is back at its height, or stalls, does not shrink.
// Nor does it shrink by more than has started or expired, because a bulk cancel says nothing about the pace of the rest.
func (p Present) Growth(r *store.Reader) (float64, error) {
	last := store.ByMinute.Period(p.Now)
	first, stored := last-growthMinutes, int(p.Counts.Backlog())
	start, peak, peakAt, seen := stored, 0, int64(0), false
	lately := 0 // the peak of this minute and the one before
	running := int(p.Counts[store.TallyRunning])
	done, doneBeforePeak := 0, 0
	err := r.EachActivity(p.Number, store.ByMinute, first, last, func(a *store.Activity) {
		if !seen {
			start, seen = int(a.BacklogBefore), true
		}
		if int(a.BacklogPeak) >= peak {
			peak, peakAt, doneBeforePeak = int(a.BacklogPeak), a.PeakAt, done
		}
		done += workedOff(a)
		if a.Period >= last-1 {
			lately = max(lately, int(a.BacklogPeak))
		}
	})
	window := time.Duration(p.Now - first*int64(store.ByMinute)).Seconds()
	arrivals := float64(p.Backlog()-stored-p.passedBefore(first)) / window
	since, isNew := p.Now-peakAt, start <= stored/10
	if stored >= lately && running == 0 { // nothing has left it lately, and nothing runs
		return arrivals + float64(max(stored-start, 0))/window, err
	}
	if stored < peak && stored != start && since >= peakSettles && (since >= peakEnds || isNew || stored < start) {
		return arrivals + float64(max(stored-peak, doneBeforePeak-done-running))/time.Duration(since).Seconds(), err
	}
	return arrivals + float64(max(stored-start, -done-running))/window, err
}

// workedOff counts what has left the backlog by itself: the attempts that have ended, and the executions that were too late to start.
func workedOff(a *store.Activity) int {
	n := store.Observations(a.Run)
	if missed := int(store.Status_STATUS_MISSED); missed < len(a.Ended) {
		n += a.Ended[missed]
	}
	return int(n)
}

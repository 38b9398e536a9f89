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
	// Waits divides the backlog by what the executions wait for. Its entry for TallyBooked counts only the
	// triggers whose time has passed.
	Waits []Wait
	// These are 0 unless the jobs of the kind have a Batch. Filling counts the items that are no backlog, because their calls
	// are not due. ReadySince is when the oldest waiting item was ready, and FullSince since when a full call waits
	// that all groups share.
	Filling               int
	ReadySince, FullSince int64

	passed []passedTriggers // oldest first
}

// Wait is a part of a backlog.
type Wait struct {
	Tally store.Tally
	Count int
	Since int64 // when the oldest was due, to the second
	Delay int64 // how long after its ReadyAt that was
}

// passedTriggers counts the triggers of one minute that still wait for their time, although it has passed.
type passedTriggers struct {
	minute int64
	count  int
}

// passedAfter is how late a waiting trigger must be to count as backlog, from its time in whole seconds.
// Normally, only the triggers of a paused job get that late.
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
				w.Count = int(p.Counts[tally])
				w.Since = at
				return false
			})
		}
		if w.Count > 0 {
			p.Waits = append(p.Waits, w)
		}
	}
	if err == nil {
		err = p.leaveOutFilling(r)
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

// Booked returns how many executions wait for the time of their first attempt, which is ahead. It includes Filling.
func (p Present) Booked() int {
	return int(p.Counts[store.TallyBooked]+p.Counts[store.TallyJitter]+p.Counts.Backlog()) - p.Backlog()
}

// passedBefore counts the waiting triggers whose time passed before a minute. The stored activity lacks them,
// because nothing is written when the time of a paused trigger passes.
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
	// peakMinAge is how old a peak must be before the pace since then means anything.
	peakMinAge = 5 * time.Second
	// peakSureAge is the age from which a peak cannot be one of a series that comes every minute.
	peakSureAge = 70 * time.Second
)

// Growth returns how fast the backlog has grown in the last minutes, in executions a second.
func (p Present) Growth(r *store.Reader) (float64, error) {
	last := store.ByMinute.Period(p.Now)
	first := last - growthMinutes
	window := time.Duration(p.Now - first*int64(store.ByMinute))
	t, err := p.readTrend(r, first, last)
	// The stored counts lack the triggers whose time has passed during a pause.
	passed := p.Backlog() + p.Filling - t.current - p.passedBefore(first)
	return float64(passed)/window.Seconds() + t.growth(window), err
}

// A trend is the course of a kind's stored backlog within a window of some minutes.
type trend struct {
	start, current       int           // the backlog at both ends of the window
	peak                 int           // the highest backlog
	sincePeak            time.Duration // how long ago the backlog last had that height
	recentPeak           int           // the highest backlog of this minute and the one before
	running              int           // attempts
	done, doneBeforePeak int           // see workedOff
}

// readTrend reads the trend of the minutes from first to last.
func (p Present) readTrend(r *store.Reader, first, last int64) (trend, error) {
	current := int(p.Counts.Backlog())
	t := trend{start: current, current: current, running: int(p.Counts[store.TallyRunning])}
	isOldest := true
	err := r.EachActivity(p.Number, store.ByMinute, first, last, func(a *store.Activity) {
		if isOldest {
			t.start = int(a.BacklogBefore)
			isOldest = false
		}
		if int(a.BacklogPeak) >= t.peak {
			t.peak = int(a.BacklogPeak)
			t.sincePeak = time.Duration(p.Now - a.PeakAt)
			t.doneBeforePeak = t.done
		}
		t.done += workedOff(a)
		if a.Period >= last-1 {
			t.recentPeak = max(t.recentPeak, int(a.BacklogPeak))
		}
	})
	return t, err
}

// growth returns the change of the backlog in executions a second. A decrease counts only as far as executions have
// started or expired, because a bulk cancel says nothing about the pace of the rest.
func (t trend) growth(window time.Duration) float64 {
	started := t.done + t.running
	switch {
	case t.current >= t.recentPeak && t.running == 0: // it is stuck, so an earlier decrease promises no end
		return float64(max(t.current-t.start, 0)) / window.Seconds()
	case t.isPastPeak(): // over the whole window, a new crowd would seem to grow while it drains
		return float64(max(t.current-t.peak, t.doneBeforePeak-started)) / t.sincePeak.Seconds()
	}
	return float64(max(t.current-t.start, -started)) / window.Seconds()
}

// isPastPeak reports whether the backlog has been draining since its peak.
func (t trend) isPastPeak() bool {
	switch {
	case t.current >= t.peak || t.sincePeak < peakMinAge:
		return false
	case t.current == t.start: // a crowd has come and gone, and the older backlog has not moved
		return false
	case t.sincePeak >= peakSureAge:
		return true
	}
	// A backlog that gets a batch every minute also falls between two batches. So a recent peak counts only if
	// the backlog is new, or lower than at the start.
	isNew := t.start <= t.current/10
	return isNew || t.current < t.start
}

// workedOff counts what has left the backlog by itself: the attempts that have ended, and the executions that were too late to start.
func workedOff(a *store.Activity) int {
	n := store.Observations(a.Run)
	if missed := int(store.Status_STATUS_MISSED); missed < len(a.Ended) {
		n += a.Ended[missed]
	}
	return int(n)
}

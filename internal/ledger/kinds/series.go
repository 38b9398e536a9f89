package kinds

import (
	"cmp"

	"github.com/chronos-go/chronos/store"
)

// A Series sums up the activity of some kinds in steps of equal length. The last step contains the present.
type Series struct {
	res         store.Resolution
	first, last int64 // periods
	perStep     int64
	steps       []*store.Activity
	backlog     []int // the highest in each period, of all kinds together
}

// NewSeries returns an empty series of some steps up to the time now, each of perStep periods.
func NewSeries(res store.Resolution, steps, perStep int, now int64) *Series {
	s := &Series{res: res, last: res.Period(now), perStep: int64(perStep), backlog: make([]int, steps*perStep)}
	s.first = s.last + 1 - int64(len(s.backlog))
	for range steps {
		s.steps = append(s.steps, &store.Activity{})
	}
	return s
}

// Add adds what a kind has done.
func (s *Series) Add(r *store.Reader, p Present) error {
	// A period without a record had no change, so its backlog is the BacklogBefore of the next record.
	next := s.first
	fillUntil := func(end int64, height uint64) {
		for ; next < end; next++ {
			s.backlog[next-s.first] += int(height)
		}
	}
	err := r.EachActivity(p.Number, s.res, s.first, s.last, func(a *store.Activity) {
		fillUntil(a.Period, a.BacklogBefore)
		fillUntil(a.Period+1, a.BacklogPeak)
		store.AddActivity(s.steps[(a.Period-s.first)/s.perStep], a)
	})
	fillUntil(s.last+1, p.Counts.Backlog())
	for i := 0; i < len(s.backlog) && len(p.passed) > 0; i++ {
		s.backlog[i] += p.passedBefore((s.first + int64(i) + 1) * int64(s.res/store.ByMinute))
	}
	return err
}

// Span is the activity of some kinds between two times. Of the fields about the backlog, only BacklogPeak is
// set.
type Span struct {
	From, To int64
	*store.Activity
}

// Steps returns the steps, oldest first.
func (s *Series) Steps() []Span {
	for i, height := range s.backlog {
		step := s.steps[int64(i)/s.perStep]
		step.BacklogPeak = max(step.BacklogPeak, uint64(height))
	}
	spans := make([]Span, len(s.steps))
	for i, step := range s.steps {
		from := s.first + int64(i)*s.perStep
		spans[i] = Span{from * int64(s.res), (from + s.perStep) * int64(s.res), step}
	}
	return spans
}

// RecentMinutes is how many minutes LastMinutes covers, with the present one.
const RecentMinutes = 5

// LastMinutes returns what a kind has done in the last minutes. The span ends now, so that it gives a rate.
func (p Present) LastMinutes(r *store.Reader) (Span, error) {
	series := NewSeries(store.ByMinute, 1, RecentMinutes, p.Now)
	err := series.Add(r, p)
	span := series.Steps()[0]
	span.To = p.Now
	return span, err
}

// Summary has what a kind has done in the last minutes, in the last hour, in the last day, and in the six days before that.
type Summary struct{ Minutes, Hour, Day, Week Span }

// Summarize reads the summary of a kind. It reads the day and the week in hours, except for the hour in which
// the day begins, which it divides by minutes.
func Summarize(r *store.Reader, p Present) (sum Summary, err error) {
	const hours, day = 7 * 24, 24 * 60
	minutes := NewSeries(store.ByMinute, 1, 60, p.Now)
	byHour := NewSeries(store.ByHour, hours, 1, p.Now)
	if err := cmp.Or(minutes.Add(r, p), byHour.Add(r, p)); err != nil {
		return sum, err
	}
	if sum.Minutes, err = p.LastMinutes(r); err != nil {
		return sum, err
	}
	steps := byHour.Steps()
	sum.Hour = minutes.Steps()[0]
	sum.Day = join(steps[hours-24:])
	sum.Week = join(steps[:hours-25])
	first := minutes.last + 1 - day
	err = r.EachActivity(p.Number, store.ByMinute, store.ByMinute.Period(sum.Week.To), store.ByMinute.Period(sum.Day.From)-1, func(a *store.Activity) {
		if a.Period < first {
			add(sum.Week.Activity, a)
		} else {
			add(sum.Day.Activity, a)
		}
	})
	sum.Week.To = first * int64(store.ByMinute)
	sum.Day.From = first * int64(store.ByMinute)
	sum.Day.To = sum.Hour.To
	return sum, err
}

// join sums up neighboring spans.
func join(spans []Span) Span {
	all := Span{spans[0].From, spans[len(spans)-1].To, &store.Activity{}}
	for _, one := range spans {
		add(all.Activity, one.Activity)
	}
	return all
}

func add(into, a *store.Activity) {
	store.AddActivity(into, a)
	into.BacklogPeak = max(into.BacklogPeak, a.BacklogPeak)
}

package chronos

import (
	"cmp"
	"context"
	"time"

	"github.com/chronos-go/chronos/internal/kinds"
	"github.com/chronos-go/chronos/store"
)

// Activity is what has happened between two times. Retention does not change it.
type Activity struct {
	From, To time.Time
	// Ended counts the executions that have ended, by status. One that is redriven counts with each end, and a range of
	// due times with each of these.
	Ended map[Status]int
	// Retried counts the attempts that have returned an error or timed out, and were not the last of their execution.
	Retried int
	// Backlog is the highest Kind.Backlog. For several kinds, it adds up their peaks within each minute or hour.
	Backlog int
	// Wait is how late the attempts that have ended had started, after Execution.ReadyAt. Run is how long they ran.
	Wait, Run Durations
}

// Durations describes a distribution. The percentiles are estimates, within a quarter of the true value.
type Durations struct {
	Count                    int
	Mean, P50, P95, P99, Max time.Duration
}

// ActivityQuery selects a time up to now, and divides it. The zero ActivityQuery selects each minute of the last hour.
type ActivityQuery struct {
	Kind string        // a Kind.Name. Default: all kinds together
	Last time.Duration // at most a week. Default: an hour
	// Step is whole minutes if Last is at most a day, and whole hours otherwise. Last must be whole steps. Default: a
	// minute or an hour.
	Step time.Duration
}

// Activity returns what has happened in each step of a query, oldest first. The last step ends with the present minute
// or hour. The numbers are those of the whole cluster, and survive restarts.
func (s *Scheduler) Activity(ctx context.Context, q ActivityQuery) ([]Activity, error) {
	now := s.now()
	series, err := q.series(now)
	if err != nil {
		return nil, err
	}
	if err := s.eachKind(ctx, q.Kind, now, func(r *store.Reader, _ string, p kinds.Present) error { return series.Add(r, p) }); err != nil {
		return nil, err
	}
	var steps []Activity
	for _, span := range series.Steps() {
		steps = append(steps, activityFrom(span))
	}
	return steps, nil
}

// series checks a query, and returns its empty series.
func (q ActivityQuery) series(now time.Time) (*kinds.Series, error) {
	last, res := cmp.Or(q.Last, time.Hour), store.ByMinute
	if last > 24*time.Hour {
		res = store.ByHour
	}
	unit := time.Duration(res)
	step := cmp.Or(q.Step, unit)
	switch {
	case last < 0 || last > 7*24*time.Hour:
		return nil, invalid("ActivityQuery.Last", "is %s, and must be positive and at most a week", last)
	case step < 0 || step%unit != 0:
		return nil, invalid("ActivityQuery.Step", "is %s, and must be a multiple of %s if Last is %s", step, unit, last)
	case last%step != 0:
		return nil, invalid("ActivityQuery.Last", "is %s, and must be a multiple of the step, %s", last, step)
	}
	return kinds.NewSeries(res, int(last/step), int(step/unit), now.UnixNano()), nil
}

func activityFrom(span kinds.Span) Activity {
	a := Activity{
		From: timeFrom(span.From), To: timeFrom(span.To), Ended: map[Status]int{}, Retried: int(span.Retried), Backlog: int(span.BacklogPeak),
		Wait: durationsFrom(span.Wait), Run: durationsFrom(span.Run),
	}
	for status, n := range span.Ended {
		if n > 0 {
			a.Ended[statusNames[store.Status(status)]] = int(n)
		}
	}
	return a
}

func durationsFrom(h *store.Histogram) Durations {
	n := store.Observations(h)
	if n == 0 {
		return Durations{}
	}
	at := func(share float64) time.Duration { return time.Duration(store.Quantile(h, share)) }
	return Durations{
		Count: int(n), Mean: time.Duration(h.Sum/n) * time.Microsecond, Max: time.Duration(h.Max) * time.Microsecond,
		P50: at(0.5), P95: at(0.95), P99: at(0.99),
	}
}

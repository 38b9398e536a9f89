package chronos

import (
	"cmp"
	"context"
	"iter"
	"time"

	"github.com/chronos-go/chronos/internal/ledger"
	"github.com/chronos-go/chronos/internal/ledger/kinds"
	"github.com/chronos-go/chronos/store"
)

// KindOther is the name of the kind that collects the remaining jobs once there are kinds for 200 handlers, or for 100
// hosts of webhooks. Such a job stays in KindOther until it is edited. At the limit, Chronos drops a kind that has no
// jobs to make room, once a day has passed since its last job was put.
const KindOther = "*"

// Kind has the statistics of one kind of work: all jobs with one handler, or all webhooks to one host. Its numbers are
// those of the whole cluster, and the same on every node. After a job gets another handler, some of its waiting
// executions still count under the old kind.
type Kind struct {
	// Name is the name of the handler, or "webhook:" and the host, or KindOther. The host of a secret URL is left
	// out. If the name of a handler could be mistaken for one of the other forms, it gets the prefix "handler:".
	Name string
	Jobs int

	// Backlog is how many executions are due and have not started their first or next attempt.
	Backlog int
	// Waiting divides the backlog by what the executions wait for. WaitingOverlap includes executions in a paused
	// group or one that waits for its rate, and executions behind one that a pause holds. WaitingInstant counts the
	// items whose time has passed while their job is paused. The key "batch" counts the items of a [BatchQueue] whose calls
	// are not due yet; they belong to Booked, and not to Backlog.
	Waiting map[Waiting]int
	// Since is when the oldest execution of the backlog was due, to the second. It is zero without a backlog.
	Since time.Time
	// Growth is how fast the backlog grows, in executions a second. It covers the last five minutes, or the time
	// since the backlog peaked if that is shorter. If it is negative, DoneAt is when the backlog ends at that
	// pace. Both are zero without a backlog.
	Growth float64
	DoneAt time.Time

	// These fields count the unfinished executions outside the backlog. Retrying ones wait for the time of a
	// retry, Sleeping ones for the end of Sleep, and Booked ones are delayed items, which wait for their TriggerRequest.At.
	Running, Retrying, Sleeping, Booked int

	// These fields sum up the recent past. LastWeek ends where LastDay begins, so that you can compare the two.
	LastHour, LastDay, LastWeek Activity
	// LastMinutes sums up the present minute and the four before it. It ends now, so divide by its length for a rate.
	LastMinutes Activity
}

// Kinds lists the kinds of work that have jobs or unfinished executions, or that have done something in the last week,
// sorted by name. Its cost does not depend on the number of jobs or executions.
func (s *Scheduler) Kinds(ctx context.Context) (list []Kind, err error) {
	err = s.eachKind(ctx, "", s.now(), func(r *store.Reader, name string, p kinds.Present) error {
		sum, err := kinds.Summarize(r, p)
		if err != nil {
			return err
		}
		k := kindFrom(name, p, sum)
		if k.Backlog > 0 {
			k.Growth, err = p.Growth(r)
		}
		if left := float64(k.Backlog) / -k.Growth; k.Growth < 0 && left < doneWithinMax.Seconds() {
			k.DoneAt = timeFrom(p.Now).Add(time.Duration(left * float64(time.Second)))
		}
		if p.Counts != (store.KindCounts{}) || len(k.LastDay.Ended)+len(k.LastWeek.Ended) > 0 {
			list = append(list, k)
		}
		return err
	})
	return list, err
}

// doneWithinMax keeps Kind.DoneAt within the range of a Duration.
const doneWithinMax = 100 * 365 * 24 * time.Hour

// eachKind calls fn with the named kind, or with each kind if name is "". It reads all from one view of the
// state.
func (s *Scheduler) eachKind(ctx context.Context, name string, now time.Time, fn func(r *store.Reader, name string, p kinds.Present) error) error {
	if err := s.begin(ctx); err != nil {
		return err
	}
	return s.view(func(r *store.Reader) error {
		table, err := kinds.Read(r)
		for i := 0; i < len(table) && err == nil; i++ {
			if kind := table[i]; name == "" || name == kind.Name {
				var p kinds.Present
				if p, err = kinds.ReadPresent(r, kind.Number, now.UnixNano()); err == nil {
					err = cmp.Or(fn(r, kind.Name, p), ctx.Err())
				}
			}
		}
		return err
	})
}

var tallyNames = map[store.Tally]Waiting{
	store.TallyBooked: WaitingInstant, store.TallyRoom: WaitingCapacity, store.TallyKey: WaitingKey,
	store.TallyOverlap: WaitingOverlap, store.TallyPaused: WaitingPaused,
}

func kindFrom(name string, p kinds.Present, sum kinds.Summary) Kind {
	k := Kind{
		Name: name, Jobs: int(p.Counts[store.TallyJobs]), Backlog: p.Backlog(), Waiting: map[Waiting]int{},
		Running: int(p.Counts[store.TallyRunning]), Retrying: int(p.Counts[store.TallyRetrying]), Sleeping: int(p.Counts[store.TallySleeping]), Booked: p.Booked(),
		LastMinutes: activityFrom(sum.Minutes), LastHour: activityFrom(sum.Hour), LastDay: activityFrom(sum.Day), LastWeek: activityFrom(sum.Week),
	}
	if p.Filling > 0 {
		k.Waiting[waitingBatch] = p.Filling
	}
	for _, w := range p.Waits {
		k.Waiting[tallyNames[w.Tally]] = w.Count
		if k.Since.IsZero() || timeFrom(w.Since).Before(k.Since) {
			k.Since = timeFrom(w.Since)
		}
	}
	return k
}

// backlogOfKinds returns the executions that wait for something other than capacity or a concurrency key, by
// kind. After Close, it returns none. For those two causes, oldest says since when any execution has been due, if a Batch
// makes that later than its ReadyAt.
func (s *Scheduler) backlogOfKinds() (rows []Backlog, oldest map[Waiting]int64) {
	now := s.now().UnixNano()
	oldest = map[Waiting]int64{}
	hasDelay := false
	_ = s.viewStore(func(r *store.Reader) error { // Status never fails, and has the error of a broken store in Err
		table, err := kinds.ReadSoFar(r)
		for i := 0; i < len(table) && err == nil; i++ {
			var p kinds.Present
			p, err = kinds.ReadPresent(r, table[i].Number, now)
			for _, w := range p.Waits {
				if w.Tally != store.TallyRoom && w.Tally != store.TallyKey {
					rows = append(rows, Backlog{Waiting: tallyNames[w.Tally], Kind: table[i].Name, Count: w.Count, Since: timeFrom(w.Since)})
					continue
				}
				what := tallyNames[w.Tally]
				oldest[what] = min(cmp.Or(oldest[what], w.Since), w.Since)
				hasDelay = hasDelay || w.Delay > 0
			}
		}
		return err
	})
	if !hasDelay {
		return rows, nil
	}
	return rows, oldest
}

// JobsOfKind lists the jobs of a kind (Kind.Name), sorted by ID. It begins after the ID after, or with the first job if
// that is empty. It reads no jobs of other kinds.
func (s *Scheduler) JobsOfKind(ctx context.Context, kind, after string) iter.Seq2[Job, error] {
	return func(yield func(Job, error) bool) {
		from, err := firstIDAfter(after)
		if err != nil {
			yield(Job{}, err)
			return
		}
		ledger.Pages(ctx, s.source(), func(r *store.Reader) (jobs []Job, more bool, err error) {
			table, err := kinds.Read(r)
			if err != nil {
				return nil, false, err
			}
			var ids []string
			err = r.JobsOfKind(table.Number(kind), from, func(id string) bool {
				ids = append(ids, id)
				return len(ids) < ledger.PageSize
			})
			if err == nil {
				jobs, from, err = s.readJobs(r, ids, func(string, *store.Job, *store.Schedule) bool { return true })
			}
			return jobs, from != "", err
		})(yield)
	}
}

// Activity has the statistics of the executions between two times. Retention does not change them.
type Activity struct {
	From, To time.Time
	// Ended counts the executions that have ended, by status. A redriven execution counts each time that it ends.
	// A record for a range of due times counts once for each due time.
	Ended map[Status]int
	// Retried counts the attempts that have returned an error or timed out, and were not the last of their execution.
	Retried int
	// Spared counts the attempts that were in a failed call of a [BatchQueue], and do not count as failures because
	// another item may be the cause. Retried leaves them out.
	Spared int
	// Backlog is the highest Kind.Backlog. For several kinds, it adds up their peaks within each minute or hour.
	Backlog int
	// Wait is how long attempts waited after Execution.ReadyAt, and Run is how long they ran. Both count an
	// attempt when it ends.
	Wait, Run Durations
}

// Durations describes a distribution. The percentiles are estimates, within a quarter of the true value.
type Durations struct {
	Count                    int
	Mean, P50, P95, P99, Max time.Duration
}

// ActivityQuery selects a period that ends now, and divides it into steps. The zero ActivityQuery selects each
// minute of the last hour.
type ActivityQuery struct {
	Kind string        // a Kind.Name. Default: all kinds together
	Last time.Duration // at most a week. Default: an hour
	// Step is the length of each step: a multiple of a minute, or of an hour if Last is more than a day. Last must
	// be a multiple of Step. Default: the shortest allowed.
	Step time.Duration
}

// Activity returns the statistics for each step of a query, oldest first. The last step ends with the present minute or
// hour. The numbers are those of the whole cluster, and survive restarts.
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
	last := cmp.Or(q.Last, time.Hour)
	res := store.ByMinute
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
		From: timeFrom(span.From), To: timeFrom(span.To), Ended: map[Status]int{}, Retried: int(span.Retried - span.Spared), Spared: int(span.Spared),
		Backlog: int(span.BacklogPeak), Wait: durationsFrom(span.Wait), Run: durationsFrom(span.Run),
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

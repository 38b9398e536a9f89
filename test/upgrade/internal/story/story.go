// Package story plays a few hours of a service in virtual time: ordinary jobs, and what happens to their process. The
// same seed gives the same story in every release, so [Compare] can tell what a release has made worse.
//
// The package is copied into the trees of earlier releases, and must build with all of them from 8b4f568 on.
package story

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

const (
	schedulesFor = 3 * time.Hour
	// stopTakes is added to each outage, so that all releases start again at the same time, however long they drain.
	stopTakes = 12 * time.Second
	// longest ends a story whose work does not end. The work of one job takes about a quarter of that at most.
	longest = 24 * time.Hour
)

// A Story is the jobs of a service, and the events in its life.
type Story struct {
	Plans  []Plan
	Events []Event // in order
}

// A Plan is a job with its work.
type Plan struct {
	Job    chronos.Job
	Work   Work
	Takes  time.Duration // one call of the handler that skips nothing
	Every  time.Duration // 0 if the job has items instead of a schedule
	Items  int
	Groups int
	Bytes  int // of each payload
}

func (p Plan) String() string {
	j := p.Job
	return fmt.Sprintf("job %s (%s of %v, every %v, %d items in %d groups; Parallel %d, Limit %d, Overlap %q, StartDeadline %v, Delivery %q, Retry %+v)",
		j.ID, p.Work, p.Takes, p.Every, p.Items, p.Groups, j.Parallel, j.Concurrency.Limit, j.Overlap, j.StartDeadline, j.Delivery, j.Retry)
}

// An Event happens at a time after the beginning, or as soon as the process is up again.
type Event struct {
	At     time.Duration
	Action Action
	Plan   int           // the index of the job; not for Kill and Stop
	Down   time.Duration // after Kill and Stop
}

// An Action is what an event does.
type Action string

// The actions. Besides these, an operator mends and redrives failed items.
const (
	Enqueue Action = "enqueue"
	Kill    Action = "kill"
	Stop    Action = "stop"
	Pause   Action = "pause"
	Hold    Action = "hold" // a pause with HoldAll
	Resume  Action = "resume"
)

// Draw returns the story of a seed.
func Draw(seed uint64) (s Story) {
	r := rand.New(rand.NewPCG(seed, 0))
	ends := slices.Concat(slices.Repeat([]Action{Kill}, pick(r, 0, 1, 2, 2, 2, 3)), slices.Repeat([]Action{Stop}, pick(r, 0, 0, 1, 2)))
	r.Shuffle(len(ends), func(a, b int) { ends[a], ends[b] = ends[b], ends[a] })
	arrivals := []time.Duration{0}
	at := time.Minute
	for _, action := range ends {
		at += time.Second + within(r, pick(r, 30*time.Second, 5*time.Minute, 25*time.Minute))
		down := pick(r, 0, 0, time.Minute, 15*time.Minute)
		s.Events = append(s.Events, Event{At: at, Action: action, Down: down})
		arrivals = append(arrivals, 0, at-within(r, 300*time.Millisecond)) // so that short handlers are interrupted, too
		at += stopTakes + down
	}
	for i := range 3 + r.IntN(3) {
		p := drawPlan(r, fmt.Sprint("job", i))
		s.Plans = append(s.Plans, p)
		if p.Items > 0 {
			s.Events = append(s.Events, Event{At: pick(r, arrivals...), Action: Enqueue, Plan: i})
		}
		if r.IntN(5) == 0 {
			from := within(r, at)
			s.Events = append(s.Events, Event{At: from, Action: pick(r, Pause, Hold), Plan: i}, Event{At: from + within(r, time.Hour), Action: Resume, Plan: i})
		}
	}
	slices.SortStableFunc(s.Events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	return s
}

func drawPlan(r *rand.Rand, id string) Plan {
	p := Plan{
		Work:  pick(r, Plain, Plain, Plain, Flaky, Poll, Import, Drip, Payout, Apology, Wallet, Voucher),
		Takes: pick(r, 5*time.Millisecond, 5*time.Millisecond, time.Second, 40*time.Second, 7*time.Minute, 31*time.Minute, 127*time.Minute),
		Job: chronos.Job{
			ID: id, Handler: pick(r, id, "shared"), Priority: sometimes(r, -1, 1), StartDeadline: sometimes(r, 30*time.Second, time.Hour),
			Retry: chronos.Retry{
				MaxAttempts: pick(r, 1, 3, 5), Initial: pick(r, time.Second, 20*time.Second), NoJitter: true,
				MaxElapsed: pick(r, 0, 0, 0, 10*time.Minute, 5*time.Hour), MaxLost: sometimes(r, 2, 3, 5),
			},
			Delivery: sometimes(r, chronos.AtMostOnce, chronos.AtLeastOnce),
		},
	}
	p.Job.Timeout = sometimes(r, 2*p.Takes+time.Second)
	if r.IntN(5) == 0 {
		p.Work = pick(r, Plain, Plain, Flaky, Import)
		p.Every = max(pick(r, time.Minute, 10*time.Minute, time.Hour), p.Takes.Round(2*time.Minute)/2)
		p.Job.Overlap = sometimes(r, chronos.OverlapQueue, chronos.OverlapAllowAll)
		p.Job.Misfire = sometimes(r, chronos.MisfireSkip, chronos.MisfireAll)
		return p
	}
	width := pick(r, 1, 4, 20)
	p.Items = min(pick(r, 1, 20, 60), width*int(130*time.Minute/p.Takes))
	p.Bytes = pick(r, 10, 1_000, 20_000)
	switch r.IntN(4) {
	case 0:
		p.Groups = width
	case 1:
		p.Groups = p.Items
		p.Job.Concurrency = chronos.Concurrency{Key: id, Limit: width}
	default:
		p.Job.Parallel = width
	}
	return p
}

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// sometimes mostly returns the default of an option.
func sometimes[T any](r *rand.Rand, values ...T) (value T) {
	if r.IntN(5) == 0 {
		value = pick(r, values...)
	}
	return value
}

func within(r *rand.Rand, d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }

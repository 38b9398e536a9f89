package outbox

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/bridge/relays"
)

const (
	defaultPoll = 100 * time.Millisecond
	// restFor is the pause after an error, after another relay has been faster, and between two sweeps.
	restFor = 500 * time.Millisecond
	// futileRest is how many times as long as a page of held rows the pause after it is, if it has achieved nothing.
	futileRest = 3
	// readAgainAfter is the pause before rows are read again that may have become void.
	readAgainAfter = 10 * time.Millisecond
	// freshPatience is how long the scheduler may take for fresh rows. Then they are held, so that others can go on.
	freshPatience = 3 * time.Second
)

// Run is the relay: it turns each committed row into one item of s, and deletes the row. Call it in each process that
// has a scheduler of the cluster; relays need no coordination. But schedulers that are no cluster must not share a table,
// or both may get a row. Run looks for rows as Options.Poll says, and writes nothing while there are none.
//
// When s begins to run, its timers wait for the rows that were waiting. Its calls CancelGroup, EndGroup and Erase make the
// committed rows of their group void, and its signals by key find the items whose rows wait.
//
// Run outlasts every failure of the database and the scheduler, and logs when one begins and ends. A row that s does
// not store, for example because its job is not defined yet, is held: it stays with its error, and Run keeps trying.
// Meanwhile, it holds up only the later rows of its group in that job. If the job lets a new item end the earlier ones,
// its rows without a group count as one group.
//
// Run returns nil when ctx ends, and chronos.ErrClosed when s is closed. A scheduler with InMemory forgets its items
// when it ends, so use one only in tests.
func (b *Outbox) Run(ctx context.Context, s *chronos.Scheduler) error {
	r := &relay{Outbox: b, s: s, problems: newProblems(b.log)}
	if !r.hasEnded(ctx) {
		r.run(ctx)
	}
	if ctx.Err() == nil {
		return chronos.ErrClosed
	}
	return nil
}

// A relay is one call of Run. It has two lanes, for the fresh rows and for the held ones, so that the fresh ones never
// wait for a sweep.
type relay struct {
	*Outbox
	s           *chronos.Scheduler
	problems    *problems
	fresh, held *lane
	sweep       sweep
	orphans     orphans
	counted     refusalCount
	holdsRows   atomic.Bool // the fresh lane has held rows since the last sweep began
}

// A sweep is one walk through the held rows.
type sweep struct {
	after     int64 // the ID of the last row that it has tried
	stuck     stuck // it leaves these out, so that its time does not depend on how many of them wait
	hasRows   bool
	hasPassed bool
	reading   time.Duration // how long its pages and keys have taken the database
}

func (r *relay) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r.orphans.beginSweep()
	r.fresh = r.newLane(freshPatience, r.passFresh, r.writes.nextLook)
	r.held = r.newLane(patience, r.passHeld, func(looked, latest time.Time) time.Time {
		if r.holdsRows.Load() || r.table.hasRefused.Load() {
			return looked
		}
		return latest
	})
	defer bridge.Of(r.s).Relays.Add(&relays.Relay{Table: servedTable{r.table, r.Outbox}, PassWaiting: r.passWaiting})()
	defer r.writes.watch(r.fresh.wake)()
	routes.add(r.route(), 1)
	defer routes.add(r.route(), -1)
	r.table.silence.countRelays(1)
	defer r.table.silence.countRelays(-1)
	defer r.problems.flush()
	var others sync.WaitGroup
	others.Go(func() { r.held.repeat(ctx) })
	others.Go(func() { r.endSilences(ctx) })
	others.Go(func() { r.deleteVoidRows(ctx) })
	r.fresh.repeat(ctx)
	cancel()
	others.Wait()
}

func (r *relay) hasEnded(ctx context.Context) bool {
	return ctx.Err() != nil || errors.Is(bridge.Of(r.s).Source.CheckOpen(ctx), chronos.ErrClosed)
}

// passFresh always reads from the beginning, because a slow transaction commits a lower ID after higher ones.
func (r *relay) passFresh(ctx context.Context, waiting *backlog) (pause, error) {
	began := time.Now()
	p, err := r.fresh.read(func() (page, error) { return r.table.readFresh(ctx) })
	if err != nil {
		return pause{}, err
	}
	r.writes.noteSeen(p.rows())
	done, err := r.fresh.pass(ctx, p)
	if done.held > 0 {
		r.holdsRows.Store(true) // the held lane looks at this twice a second
	}
	waiting.endIf(!done.mustReadAgain && (!p.isFull || p.last >= waiting.lastID()))
	least := max(min(time.Since(began), r.poll, defaultPoll), r.fresh.restForCost()) // so that wakings cannot keep it busy
	switch {
	case done.wasOvertaken() && p.isFull:
		return pause{restFor, restFor}, err
	case done.wasOvertaken():
		return pause{least, max(restFor, r.poll)}, err
	case p.isFull && done.passed+done.held > 0:
		return pause{}, err
	case done.mustReadAgain:
		return pause{least, readAgainAfter}, err
	case p.isFull: // its rows are gone, or on MySQL not committed
		return pause{least, min(r.poll, defaultPoll)}, err
	}
	return pause{least, r.poll}, err
}

// passHeld tries the next page of the sweep.
func (r *relay) passHeld(ctx context.Context, waiting *backlog) (pause, error) {
	if waiting.isNew() {
		r.sweep = sweep{}
	}
	if r.sweep.after == 0 {
		r.holdsRows.Store(false)
	}
	began := time.Now()
	p, err := r.held.read(func() (page, error) { return r.table.readHeld(ctx, r.sweep.after, r.sweep.stuck) })
	if err != nil {
		return pause{}, err
	}
	r.sweep.reading += r.held.costs[0]
	done, err := r.held.pass(ctx, p)
	if err != nil {
		return pause{}, err
	}
	r.sweep.hasRows = r.sweep.hasRows || p.last > 0
	r.sweep.hasPassed = r.sweep.hasPassed || done.passed > 0
	if !p.isFull {
		waiting.endIf(true)
		return r.endSweep(ctx)
	}
	r.sweep.after = p.last
	leavesOutMore := r.sweep.stuck.add(done.stuck)
	isFutile := done.passed+done.gone == 0 && !leavesOutMore
	if waiting.holdsTimers() && len(p.signals) > 0 && !done.hasFailures { // waiting signals say nothing about the later rows
		isFutile = false
	}
	waiting.endIf(isFutile || p.last >= waiting.lastID())
	if isFutile || done.wasOvertaken() {
		rest := min(futileRest*time.Since(began), restFor)
		return pause{rest, rest}, nil
	}
	return pause{}, nil
}

// add adds as many jobs and lines as a statement has use for, and reports whether there were any.
func (s *stuck) add(more stuck) bool {
	jobs := more.jobs[:min(len(more.jobs), pageRows-len(s.jobs))]
	lines := more.lines[:min(len(more.lines), maxNamedLines+1-len(s.lines))]
	s.jobs = append(s.jobs, jobs...)
	s.lines = append(s.lines, lines...)
	return len(jobs)+len(lines) > 0
}

// endSweep begins the next sweep at once if this one has passed rows. Otherwise a busy group, whose new rows are held
// behind the last ones, would never catch up.
func (r *relay) endSweep(ctx context.Context) (next pause, _ error) {
	if !r.sweep.hasPassed {
		next.least = max(restFor, min(futileRest*r.sweep.reading, longestRest))
	}
	if !r.sweep.hasRows {
		next = pause{max(restFor, r.held.restForCost()), r.poll}
	}
	r.sweep = sweep{}
	r.orphans.beginSweep()
	hasNewer, lastRefused, err := r.table.readOthers(ctx)
	if err != nil {
		return next, err
	}
	r.problems.endSweep(hasNewer)
	return next, r.countRefusals(ctx, lastRefused)
}

package outbox

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/bridge"
)

const (
	pollEvery = 100 * time.Millisecond
	// restFor is the pause after an error, after another relay has been faster, and between two sweeps.
	restFor = 500 * time.Millisecond
	// futileRest is how many times as long as a page of held rows the pause after it is, if it has achieved nothing.
	futileRest = 3
	// freshPatience is how long the scheduler may take for fresh rows. Then they are held, so that others can go on.
	freshPatience = 3 * time.Second
	// lastDeletion is how long a relay that is stopped still tries to delete the rows that have become items.
	lastDeletion = 2 * time.Second
)

// Run is the relay: it turns each committed row into one item of s, and deletes the row. Call it in each process that
// has a scheduler of the cluster; relays need no coordination. But schedulers that are no cluster must not share a table,
// or both may get a row. Run looks for rows ten times a second, and writes nothing while there are none.
//
// Run outlasts every failure of the database and the scheduler, and logs when one begins and ends. A row that s does
// not store, for example because its job is not defined yet, is held: it stays with its error, and Run keeps trying.
// Meanwhile, it holds up only the later rows of its group in that job. If the job lets a new item end the earlier ones,
// its rows without a group count as one group.
//
// Run returns nil when ctx ends, and chronos.ErrClosed when s is closed. A scheduler with InMemory forgets its items
// when it ends, so use one only in tests.
func (b *Outbox) Run(ctx context.Context, s *chronos.Scheduler) error {
	relays.add(route{b.table.name, s}, 1)
	defer relays.add(route{b.table.name, s}, -1)
	problems := newProblems(b.log)
	defer problems.flush()
	fresh := &lane{table: b.table, s: s, problems: problems, patience: freshPatience, blockers: map[line]int64{}}
	held := &lane{table: b.table, s: s, problems: problems, patience: patience, blockers: map[line]int64{}}
	var sweeps sync.WaitGroup
	sweeps.Go(func() { held.repeat(ctx, held.passHeld) })
	fresh.repeat(ctx, fresh.passFresh)
	sweeps.Wait()
	if ctx.Err() != nil {
		return nil
	}
	return chronos.ErrClosed
}

// A relay has two lanes, for the fresh rows and for the held ones, so that the fresh ones never wait for a sweep.
type lane struct {
	table    *table
	s        *chronos.Scheduler
	problems *problems
	patience time.Duration // with the scheduler

	// undeleted are items already. The lane waits until they are gone, because a repeat is safe only while their keys last.
	undeleted []*row
	blockers  map[line]int64
	sweep     sweep
}

// A sweep is one walk through the held rows.
type sweep struct {
	after     int64 // the ID of the last row that it has tried
	hasStored bool
}

// repeat calls step, which returns the pause before its next call, until the relay ends.
func (l *lane) repeat(ctx context.Context, step func(context.Context) (time.Duration, error)) {
	for !l.hasEnded(ctx) {
		var pause time.Duration
		_, err := l.deleteItems(ctx)
		if err == nil {
			pause, err = step(ctx)
		}
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			pause = restFor
		}
		l.problems.noteStep(l, err)
		_ = sleep.For(ctx, pause)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastDeletion)
	defer cancel()
	_, _ = l.deleteItems(ctx) // otherwise the next relay passes them again, and the scheduler knows their keys
}

func (l *lane) hasEnded(ctx context.Context) bool {
	return ctx.Err() != nil || errors.Is(bridge.Of(l.s).Source.CheckOpen(ctx), chronos.ErrClosed)
}

// passFresh always reads from the beginning, because a slow transaction commits a lower ID after higher ones.
func (l *lane) passFresh(ctx context.Context) (pause time.Duration, err error) {
	p, err := l.table.readPage(ctx, false, 0)
	if err != nil {
		return 0, err
	}
	done, err := l.pass(ctx, p)
	switch {
	case done.wasOvertaken():
		return restFor, err
	case p.isFull && done.stored+done.held > 0:
		return 0, err
	}
	return pollEvery, err
}

// passHeld tries the next page of the sweep.
func (l *lane) passHeld(ctx context.Context) (pause time.Duration, err error) {
	began := time.Now()
	p, err := l.table.readPage(ctx, true, l.sweep.after)
	if err != nil {
		return 0, err
	}
	done, err := l.pass(ctx, p)
	if err != nil {
		return 0, err
	}
	l.sweep.hasStored = l.sweep.hasStored || done.stored > 0
	if !p.isFull {
		return l.endSweep(ctx)
	}
	l.sweep.after = p.rows[len(p.rows)-1].id
	if done.stored == 0 || done.wasOvertaken() {
		return min(futileRest*time.Since(began), restFor), nil
	}
	return 0, nil
}

// endSweep begins the next sweep at once if this one has stored rows. Otherwise a busy group, whose new rows are held
// behind the last ones, would never catch up.
func (l *lane) endSweep(ctx context.Context) (pause time.Duration, _ error) {
	if !l.sweep.hasStored {
		pause = restFor
	}
	l.sweep = sweep{}
	hasNewer, err := l.table.hasNewer(ctx)
	if err == nil {
		l.problems.endSweep(hasNewer)
	}
	return pause, err
}

// passed counts what has become of the rows of a page.
type passed struct {
	stored, held int
	deleted      int64
}

// wasOvertaken reports whether another relay has passed the same rows sooner.
func (p passed) wasOvertaken() bool { return p.stored > 0 && p.deleted == 0 }

// pass gives a page to the scheduler, and writes the outcomes into the table.
func (l *lane) pass(ctx context.Context, p page) (done passed, err error) {
	if err := (&pass{table: l.table, s: l.s, patience: l.patience, blockers: l.blockers, page: p}).run(ctx); err != nil {
		return done, err
	}
	failed := map[string][]*row{} // by their new errors
	for _, r := range p.rows {
		r.body = nil
		if r.item != "" {
			l.undeleted = append(l.undeleted, r)
			done.stored++
		} else if why := storedError(r.err); why != "" && why != r.lastError {
			failed[why] = append(failed[why], r)
			done.held++
		}
	}
	l.problems.noteItems(p.rows)
	if l.hasEnded(ctx) { // that is no fault of the rows
		return done, nil
	}
	l.problems.noteErrors(p.rows)
	if done.deleted, err = l.deleteItems(ctx); err != nil {
		return done, err
	}
	if done.deleted < int64(done.stored) && isOnlyRelay(route{l.table.name, l.s}) {
		l.problems.noteStranger()
	}
	for why, rows := range failed {
		if err := l.table.hold(ctx, rows, why); err != nil {
			return done, err
		}
	}
	return done, nil
}

// deleteItems deletes the rows that have become items, and returns how many were still there.
func (l *lane) deleteItems(ctx context.Context) (int64, error) {
	if len(l.undeleted) == 0 {
		return 0, nil
	}
	n, err := l.table.remove(ctx, l.undeleted)
	if err == nil {
		l.undeleted = nil
	}
	return n, err
}

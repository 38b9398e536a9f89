package outbox

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
)

const (
	// A poll of an empty table is costly while an old snapshot keeps the deleted rows. So the rest after it is costRest
	// times as long, less freeRest, which leaves the polls of a healthy database alone.
	costRest    = 10
	freeRest    = 100 * time.Millisecond
	longestRest = 5 * time.Second
	// lastDeletion is how long a relay that is stopped still tries to delete the rows that it has passed.
	lastDeletion = 2 * time.Second
)

// A lane passes one page after the other.
type lane struct {
	*relay
	storeWithin time.Duration // its patience with the scheduler
	step        func(context.Context, *backlog) (pause, error)
	// nextLook returns when there is a reason for the next step, or latest if that is earlier. wake tells of a new reason.
	nextLook func(looked, latest time.Time) time.Time
	wake     chan struct{}

	waiting  atomic.Pointer[backlog] // the rows for which timers wait, or nil
	progress chan struct{}           // is signaled when the database or the scheduler has answered

	// undeleted are passed already. The lane waits until they are gone, because a repeat is safe only while their keys last.
	undeleted []*row
	blockers  map[line]int64
	costs     [3]time.Duration // of the last reads, the newest first
}

// A pause lasts for usual, or less if there is a reason, but for least in any case.
type pause struct{ least, usual time.Duration }

func (r *relay) newLane(storeWithin time.Duration, step func(context.Context, *backlog) (pause, error), nextLook func(looked, latest time.Time) time.Time) *lane {
	return &lane{
		relay: r, storeWithin: storeWithin, step: step, nextLook: nextLook,
		wake: make(chan struct{}, 1), progress: make(chan struct{}, 1), blockers: map[line]int64{},
	}
}

// repeat makes steps until the relay ends.
func (l *lane) repeat(ctx context.Context) {
	for !l.hasEnded(ctx) {
		began := time.Now()
		next, err := l.tryStep(ctx)
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			next = pause{restFor, restFor}
		}
		l.problems.noteStep(l, err)
		l.rest(ctx, began, next)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastDeletion)
	defer cancel()
	_, _ = l.deletePassed(ctx) // otherwise the next relay passes them again, and the scheduler knows their keys
}

func (l *lane) tryStep(ctx context.Context) (next pause, err error) {
	waiting := l.waiting.Load()
	defer func() { waiting.endStep(err) }()
	if waiting.isNew() {
		if waiting.last, err = l.table.lastID(ctx); err != nil {
			return next, err
		}
	}
	if _, err := l.deletePassed(ctx); err != nil {
		return next, err
	}
	return l.step(ctx, waiting)
}

// rest waits for the next step after one that began at some time.
func (l *lane) rest(ctx context.Context, began time.Time, p pause) {
	earliest, latest := time.Now().Add(p.least), time.Now().Add(p.usual)
	for !l.hasEnded(ctx) && !l.waiting.Load().isNew() {
		left := max(time.Until(l.nextLook(began, latest)), time.Until(earliest))
		if left <= 0 {
			return
		}
		select {
		case <-ctx.Done():
		case <-l.wake:
		case <-time.After(min(left, restFor)): // a scheduler does not tell when it is closed
		}
	}
}

// read reads a page, and notes what that has cost. A wait for a connection costs the database nothing.
func (l *lane) read(readPage func() (page, error)) (page, error) {
	began, waited := time.Now(), l.table.db.Stats().WaitDuration
	p, err := readPage()
	copy(l.costs[1:], l.costs[:])
	l.costs[0] = max(time.Since(began)-(l.table.db.Stats().WaitDuration-waited), 0)
	signal(l.progress)
	return p, err
}

// restForCost goes by the cheapest of the last reads, because a single one may have waited for a lock.
func (l *lane) restForCost() time.Duration {
	return min(costRest*slices.Min(l.costs[:])-freeRest, longestRest)
}

// pass gives a page to the scheduler, and writes the outcomes into the table. The cancels go first, so that their earlier rows
// never start, and their later ones need not wait.
func (l *lane) pass(ctx context.Context, p page) (done outcomes, err error) {
	if len(p.cancels) > 0 {
		err = l.passCancels(ctx, p, &done)
	}
	if len(p.items)+len(p.signals) > 0 && err == nil {
		err = l.passItemsAndSignals(ctx, p, &done)
	}
	return done, err
}

func (l *lane) passCancels(ctx context.Context, p page, done *outcomes) error {
	cancels := l.beginPass(p, p.cancels, done)
	defer cancels.reading.End()
	err := cancels.cancel(ctx)
	cancels.reading.Stored()
	if err != nil {
		return err
	}
	signal(l.progress)
	return cancels.writeOutcomes(ctx)
}

// passItemsAndSignals sends the signals after the items, so that they find those. It makes no statement between the two,
// because an item's wait may time out meanwhile.
func (l *lane) passItemsAndSignals(ctx context.Context, p page, done *outcomes) error {
	items := l.beginPass(p, p.items, done)
	defer items.reading.End()
	signals := l.beginPass(page{items: p.signals, isHeld: true, last: p.last}, p.signals, done)
	defer signals.reading.End()
	read, err := signals.readSignals(ctx)
	if err == nil {
		err = items.storeItems(ctx)
	}
	items.reading.Stored()
	if err == nil {
		signal(l.progress)
		signals.storeSignals(ctx, read)
	}
	signals.reading.Stored()
	if err != nil {
		return err
	}
	signal(l.progress)
	return cmp.Or(items.writeOutcomes(ctx), signals.writeOutcomes(ctx))
}

// beginPass returns a pass for some rows of a page. The caller ends its reading.
func (l *lane) beginPass(of page, rows []*row, done *outcomes) *pass {
	lines := make([]line, len(rows))
	for i, r := range rows {
		lines[i] = r.voidWith()
	}
	return &pass{lane: l, page: of, rows: rows, reading: bridge.CallsOf(l.s).BeginReading(lines), done: done}
}

// deletePassed deletes the rows that are passed, and returns how many were still there.
func (l *lane) deletePassed(ctx context.Context) (int64, error) {
	if len(l.undeleted) == 0 {
		return 0, nil
	}
	n, err := l.table.remove(ctx, l.undeleted)
	if err == nil {
		l.undeleted = nil
		signal(l.progress)
	}
	return n, err
}

package outbox

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
)

// The scheduler's Cancel, EndGroup and Erase delete the waiting rows of their group. Their caller may be the very reason
// why the database does not answer: on SQLite, it may have the lock, or the only connection.

const (
	// voidPatience is how long such a call waits for one answer.
	voidPatience = time.Second
	// maxStarved limits how often that time is quartered for a pool without a free connection.
	maxStarved = 4
)

var errSilent = fmt.Errorf("outbox: the database has not answered within %v: %w", voidPatience, context.DeadlineExceeded)

// silence is the time from a call's wait in vain to the next answer of the database.
type silence struct {
	lasts atomic.Bool
	began chan struct{} // for the relay that ends it
	// starved counts the calls in a row that have waited in vain for a connection. If each transaction of a program
	// makes such a call, they must not take a second each.
	starved atomic.Int32
}

func newSilence() *silence { return &silence{began: make(chan struct{}, 1)} }

func (s *silence) begin() {
	s.lasts.Store(true)
	signal(s.began)
}

// Void implements relays.Table. It reads before it deletes, so it takes no lock for a group without rows, and waits for
// no open transaction.
func (t *table) Void(ctx context.Context, l line, insists bool) (keys []string, _ error) {
	if t.silence.lasts.Load() && !insists {
		return nil, errSilent
	}
	for {
		rows, err := t.readPromptly(ctx, l, insists)
		if err != nil || len(rows) == 0 {
			return keys, err
		}
		if _, err := promptly(ctx, t.silence, voidPatience, func(ctx context.Context) (int64, error) { return t.remove(ctx, rows) }); err != nil {
			return keys, err
		}
		for _, r := range rows {
			request, _ := r.storedRequest() // a damaged row is no item under any key
			keys = append(keys, r.key(request))
		}
		if len(rows) < pageRows {
			return keys, nil
		}
	}
}

func (t *table) readPromptly(ctx context.Context, l line, insists bool) ([]*row, error) {
	pool := t.db.Stats()
	isStarved := !insists && pool.MaxOpenConnections > 0 && pool.InUse >= pool.MaxOpenConnections
	limit, starved := voidPatience, t.silence.starved.Load()
	if isStarved {
		limit >>= 2 * starved
	}
	rows, err := promptly(ctx, t.silence, limit, func(ctx context.Context) ([]*row, error) { return t.readLine(ctx, l, math.MaxInt64) })
	if isStarved && errors.Is(err, errSilent) {
		t.silence.starved.Store(min(starved+1, maxStarved))
	} else if err == nil {
		t.silence.starved.Store(max(starved-1, 0))
	}
	return rows, err
}

// promptly returns the answer of the database, or begins a silence. It does not rely on the driver to obey its context.
func promptly[T any](ctx context.Context, s *silence, limit time.Duration, ask func(context.Context) (T, error)) (none T, _ error) {
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	var answer T
	failure := make(chan error, 1)
	go func() {
		var err error
		answer, err = ask(asking)
		failure <- err
	}()
	select {
	case err := <-failure:
		return answer, err
	case <-ctx.Done():
		return none, ctx.Err()
	case <-time.After(limit):
		s.begin()
		return none, errSilent
	}
}

// endSilences ends each silence when the database takes a deletion again, until ctx ends.
func (r *relay) endSilences(ctx context.Context) {
	s := r.table.silence
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.began:
		}
		r.problems.noteSilence(true)
		for noRow := []*row{{id: -1}}; ctx.Err() == nil; _ = sleep.For(ctx, defaultPoll) {
			if _, err := r.table.remove(ctx, noRow); err == nil {
				r.problems.noteSilence(false)
				break
			}
		}
		s.lasts.Store(false)
	}
}

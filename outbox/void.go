package outbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/bridge/relays"
)

// The scheduler's Cancel, EndGroup and Erase delete the waiting rows of their group. Their caller may be the very reason
// why the database does not answer: on SQLite, it may have the lock, or the only connection.

const (
	// voidPatience is how long such a call waits for one answer.
	voidPatience = time.Second
	// If each transaction of a program makes such a call, they must not take a second each. So where the caller may be in
	// its own way, the patience is quartered with each further silence after the first, up to maxRecent silences. It is whole
	// again after an answer in such a place, or recentFor after the last whole wait.
	recentFor = 30 * time.Second
	maxRecent = 5
	// silenceWithoutRelay is how long a silence lasts if no relay asks the database.
	silenceWithoutRelay = time.Second
)

var errSilent = fmt.Errorf("outbox: the database has not answered within %v: %w", voidPatience, context.DeadlineExceeded)

// errClosed returns the error of a closed database, which package sql does not export.
func errClosed() error {
	db := sql.OpenDB(nil)
	_ = db.Close()
	return db.PingContext(context.Background())
}

// silence is the time from a call's wait in vain to the next answer of the database.
type silence struct {
	began, hasVoid chan struct{} // for the relays

	mu       sync.Mutex
	relays   int
	beganAt  time.Time       // zero if there is no silence
	void     map[string]*row // by token: the rows whose deletion has not been answered, and their signals. The relays leave them
	recent   int             // silences in which the caller may have been in its own way
	waitedAt time.Time       // when a whole wait was last in vain
}

func newSilence() *silence {
	return &silence{began: make(chan struct{}, 1), hasVoid: make(chan struct{}, 1), void: map[string]*row{}}
}

// lasts reports whether there is a silence. The caller holds s.mu.
func (s *silence) lasts() bool {
	return !s.beganAt.IsZero() && (s.relays > 0 || time.Since(s.beganAt) < silenceWithoutRelay)
}

func (s *silence) begin(undeleted []*row, mayBeInOwnWay bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range undeleted {
		s.void[r.token] = r
		signal(s.hasVoid)
	}
	signal(s.began)
	if s.lasts() { // many callers may have waited at once
		return
	}
	s.beganAt = time.Now()
	if !mayBeInOwnWay {
		return
	}
	if time.Since(s.waitedAt) > recentFor {
		s.recent = 0
	}
	if s.recent <= 1 {
		s.waitedAt = time.Now()
	}
	s.recent = min(s.recent+1, maxRecent)
}

func (s *silence) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beganAt = time.Time{}
}

func (s *silence) countRelays(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.relays += n
}

// deleteVoid deletes the rows that calls could not, and refuses their signals.
func (t *table) deleteVoid(ctx context.Context) error {
	s := t.silence
	s.mu.Lock()
	rows := slices.Collect(maps.Values(s.void))
	s.mu.Unlock()
	if err := t.refuseAsVoid(ctx, rows); err != nil {
		return err
	}
	items := slices.DeleteFunc(slices.Clone(rows), func(r *row) bool { return r.version == signalVersion })
	if _, err := t.remove(ctx, items); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range rows {
		delete(s.void, r.token)
	}
	return nil
}

func (s *silence) isVoid(r *row) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.void[r.token] != nil
}

// patience returns how long a call that does not insist waits for an answer, which is not at all during a silence.
func (s *silence) patience(mayBeInOwnWay bool) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.lasts():
		return 0
	case mayBeInOwnWay && s.recent > 0 && time.Since(s.waitedAt) <= recentFor:
		return voidPatience >> (2 * (s.recent - 1))
	}
	return voidPatience
}

// restorePatience notes that a caller was not in its own way, although it might have been.
func (s *silence) restorePatience() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recent = 0
}

// Void implements relays.Table. It reads before it deletes, so it takes no lock for a group without rows, and waits for
// no open transaction. An erasure deletes the signals for the items, and a cancel refuses them.
func (t *table) Void(ctx context.Context, l line, insists bool) (keys []string, _ error) {
	toRead, toDelete := voidPatience, voidPatience
	pool := t.db.Stats()
	isPoolFull := pool.MaxOpenConnections > 0 && pool.InUse >= pool.MaxOpenConnections
	if !insists {
		toRead = t.silence.patience(isPoolFull)
		toDelete = t.silence.patience(t.dialect == SQLite)
	}
	if toRead == 0 {
		return nil, errSilent
	}
	for {
		rows, err := promptly(ctx, toRead, func(ctx context.Context) ([]*row, error) { return t.readLine(ctx, l, math.MaxInt64) })
		mayBeInOwnWay := isPoolFull
		signals := signalEnds{}.add(rows, math.MaxInt64)
		erasesSignals := l.Job == "" && len(signals) > 0
		var signalRows []*row
		if err == nil && erasesSignals { // first, because a repeat finds them only by those rows
			err = t.eraseSignals(ctx, signals)
		} else if err == nil && len(signals) > 0 { // now, because after a silence the keys may have new items and signals
			signalRows, err = promptly(ctx, toRead, func(ctx context.Context) ([]*row, error) { return t.readSignalLines(ctx, signals) })
		}
		if err == nil && len(rows) > 0 {
			mayBeInOwnWay = t.dialect == SQLite
			_, err = promptly(ctx, toDelete, func(ctx context.Context) (int64, error) {
				if _, err := t.remove(ctx, rows); err != nil || erasesSignals {
					return 0, err
				}
				return 0, t.refuseSignals(ctx, signals)
			})
		}
		if err == nil && erasesSignals { // a direct signal could add a row as long as that of its item was there
			err = t.eraseSignals(ctx, signals)
		}
		switch {
		case errors.Is(err, errSilent) && insists: // its repeat finds the rows, and until then a cancel among them counts
			t.silence.begin(nil, false)
			return keys, err
		case errors.Is(err, errSilent):
			t.silence.begin(slices.Concat(rows, signalRows), mayBeInOwnWay)
		case err != nil && errors.Is(err, errClosed()):
			return keys, relays.ErrClosed
		case err != nil:
			return keys, err
		case isPoolFull || len(rows) > 0:
			t.silence.restorePatience()
		}
		for _, r := range rows {
			request, _ := r.storedRequest() // a damaged row is no item under any key
			keys = append(keys, r.key(request))
		}
		if err != nil || len(rows) < pageRows {
			return keys, err
		}
	}
}

// promptly returns the answer of the database, or errSilent. It does not rely on the driver to obey its context.
func promptly[T any](ctx context.Context, limit time.Duration, ask func(context.Context) (T, error)) (none T, _ error) {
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
		return none, errSilent
	}
}

// endSilences ends each silence when the database takes a deletion again, until ctx ends. That deletes no row, because the
// lock of a single one is no reason to leave those of other groups.
func (r *relay) endSilences(ctx context.Context) {
	s := r.table.silence
	onSignal(ctx, s.began, func() error {
		r.problems.noteSilence(true)
		_, err := r.table.remove(ctx, []*row{{id: -1}})
		if err == nil {
			s.end()
			r.problems.noteSilence(false)
		}
		return err
	})
}

// deleteVoidRows deletes the rows that calls could not, until ctx ends, and once more then.
func (r *relay) deleteVoidRows(ctx context.Context) {
	onSignal(ctx, r.table.silence.hasVoid, func() error { return r.table.deleteVoid(ctx) })
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastDeletion)
	defer cancel()
	_ = r.table.deleteVoid(ctx)
}

// onSignal repeats work after each signal until it succeeds. If ctx ends meanwhile, it leaves the signal to another relay.
func onSignal(ctx context.Context, c chan struct{}, work func() error) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-c:
			if work() != nil {
				_ = sleep.For(ctx, defaultPoll)
				signal(c)
			}
		}
	}
}

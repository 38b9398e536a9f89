package backups

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/backup"
)

// A listing takes longer with each file in the store, and shows no progress meanwhile. So a long listing is no failure,
// and a process remembers its newest listing for a stop, which cannot wait for another.

// listingLimit is how long a listing may take in a store whose pace is unknown. At 1,000 names in 200 ms, that is enough
// for three million files.
const listingLimit = 10 * time.Minute

// A listing is what the names in a store say. Goroutines share it, so nobody changes it.
type listing struct {
	began      time.Time
	hasStalled bool // it took so much longer than usual that the store may have hung
	locks      lockFiles
	files      []File // newest first; without orderRivals, the order within a claim can be wrong
	undos      []undo

	number uint64 // orders the listings of a catalog by their beginning
	digest uint64 // of the names of all files but the locks
}

// newestBackup returns the name of the newest backup, or "" if there is none.
func (l listing) newestBackup() string {
	if len(l.files) == 0 {
		return ""
	}
	return l.files[0].Name
}

// hasAllLastBackups reports whether the listing has the last backup of each stop that it shows. A listing in
// pages can miss a backup that was written meanwhile.
func (l listing) hasAllLastBackups() bool {
	var newest backupMark
	for _, f := range l.files {
		if f.mark().isAfter(newest) {
			newest = f.mark()
		}
	}
	for h := range l.locks {
		f := l.locks.newest(h)
		if f.kind == lockUnsaved && l.began.Sub(f.time) < time.Minute { // it names no backup, and may have just written one
			return false
		}
		if f.kind == lockClosed && f.saved.isAfter(newest) {
			return false
		}
	}
	return true
}

// A catalog lists a store, and remembers the newest listing and the pace. It is safe for concurrent use.
type catalog struct {
	begun atomic.Uint64 // how many listings

	mu        sync.Mutex
	newest    listing
	usual     time.Duration // how long a listing takes; it rises at once, and falls by halves
	knowsPace bool          // a listing has succeeded, and none has reached its limit since
}

// last returns the newest listing that has succeeded.
func (c *catalog) last() listing {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.newest
}

// pace returns how long a listing usually takes, or 0 before the first.
func (c *catalog) pace() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.usual
}

// hasPace reports whether pace tells how long the next listing should take.
func (c *catalog) hasPace() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.knowsPace
}

// patience returns after how long a listing may hang.
func (c *catalog) patience() time.Duration { return max(lockRound, 2*c.pace()) }

// limit returns after how long a listing fails.
func (c *catalog) limit() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.knowsPace {
		return max(stallLimit, 4*c.usual)
	}
	return max(listingLimit, 4*c.usual)
}

// listResult is the outcome of a listing in another goroutine.
type listResult struct {
	listing
	err error
}

// list lists a store. A connection that hangs looks like a long listing, and must not cost the lock. So list sends
// further requests at doubling intervals, lets the earlier requests go on, and takes the first answer.
func (c *catalog) list(ctx context.Context, s backup.Store) (listing, error) {
	return c.listRepeating(ctx, s, c.patience())
}

// listRepeating is list with a given time until the second request.
func (c *catalog) listRepeating(ctx context.Context, s backup.Store, patience time.Duration) (listing, error) {
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first := make(chan listResult, 1)
	for n := 0; ; n++ {
		requests.Go(func() {
			l, err := c.listOnce(ctx, s)
			if err != nil && n > 0 && !c.hasPace() {
				return // the first request may be sound, in a store that allows only one at a time
			}
			select {
			case first <- listResult{l, err}:
			default:
			}
		})
		select {
		case r := <-first:
			return r.listing, r.err
		case <-time.After(patience << n):
		}
	}
}

var errListingTooLong = errors.New("the store hangs, or has too many files")

// listOnce lists a store with one request, and remembers the result.
func (c *catalog) listOnce(ctx context.Context, s backup.Store) (listing, error) {
	l := listing{began: time.Now(), number: c.begun.Add(1)}
	limit := c.limit()
	hadPace := c.hasPace()
	lateFrom := max(c.patience(), lockSilence-lockRound)
	tooLong := fmt.Errorf("no progress for %v: %w", limit, errListingTooLong)
	err := callWithin(ctx, limit, tooLong, func(ctx context.Context, _ func()) error {
		names, err := s.List(ctx)
		if err == nil {
			l.parse(names, c.last())
		}
		return err
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	if errors.Is(err, errListingTooLong) {
		c.knowsPace = false
	}
	if err != nil { // the call may go on, and write to l
		return listing{}, fmt.Errorf("listing the backups: %w", err)
	}
	took := time.Since(l.began)
	l.hasStalled = hadPace && took >= lateFrom
	c.usual = max(took, c.usual/2)
	c.knowsPace = true
	if l.number > c.newest.number {
		c.newest = l
	}
	return l, nil
}

// parse fills a listing from the names in a store. Mostly only locks have changed, and it keeps the earlier backups.
func (l *listing) parse(names []string, earlier listing) {
	l.locks = parseLockNames(names)
	for _, name := range names {
		if !strings.HasSuffix(name, ".lock") {
			l.digest += hash(name)
		}
	}
	l.files = earlier.files
	l.undos = earlier.undos
	if l.digest != earlier.digest {
		l.files = parseNames(names)
		l.undos = parseUndoNames(names)
	}
}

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
// and a process caches its newest listing for a stop, which cannot wait for another.

// listingLimit is how long a listing may take in a store whose latency is unknown. At 1,000 names in 200 ms, that is
// enough for three million files.
const listingLimit = 10 * time.Minute

// A listing has the parsed names of the files in a store. Goroutines share it, so nobody changes it.
type listing struct {
	began      time.Time
	hasStalled bool // it took so much longer than usual that the store may have hung
	locks      lockFiles
	files      []File // newest first; without breakTies, the order within a claim can be wrong
	undos      []undo

	number uint64 // orders the listings of a listCache by their beginning
	digest uint64 // of the names of all files but the locks
}

// newestBackup returns the name of the newest backup, or "" if there is none.
func (l listing) newestBackup() string {
	if len(l.files) == 0 {
		return ""
	}
	return l.files[0].Name
}

// hasAllLastBackups reports whether the listing has the last backup of each stop that it shows. A paginated listing can
// miss a backup that was written meanwhile.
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

// A listCache lists a store, and keeps the newest listing and the latency. It is safe for concurrent use.
type listCache struct {
	begun atomic.Uint64 // how many listings

	mu           sync.Mutex
	newest       listing
	usual        time.Duration // how long a listing takes; it rises at once, and falls by halves
	knowsLatency bool          // a listing has succeeded, and none has reached its limit since
}

// last returns the newest listing that has succeeded.
func (c *listCache) last() listing {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.newest
}

// latency returns how long a listing usually takes, or 0 before the first.
func (c *listCache) latency() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.usual
}

// hasLatency reports whether latency tells how long the next listing should take.
func (c *listCache) hasLatency() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.knowsLatency
}

// hedgeDelay returns after how long a listing is suspected to hang, so that a second request is sent.
func (c *listCache) hedgeDelay() time.Duration { return max(lockRound, 2*c.latency()) }

// limit returns after how long a listing fails.
func (c *listCache) limit() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.knowsLatency {
		return max(stallLimit, 4*c.usual)
	}
	return max(listingLimit, 4*c.usual)
}

// listResult is the outcome of a listing in another goroutine.
type listResult struct {
	listing
	err error
}

// list lists a store. A connection that hangs looks like a long listing, and must not cost the lock. So list hedges: it
// sends further requests at doubling intervals, lets the earlier requests go on, and takes the first answer.
func (c *listCache) list(ctx context.Context, s backup.Store) (listing, error) {
	return c.listHedged(ctx, s, c.hedgeDelay())
}

// listHedged is list with a given time until the second request.
func (c *listCache) listHedged(ctx context.Context, s backup.Store, delay time.Duration) (listing, error) {
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first := make(chan listResult, 1)
	for n := 0; ; n++ {
		requests.Go(func() {
			l, err := c.listOnce(ctx, s)
			if err != nil && n > 0 && !c.hasLatency() {
				return // the first request may still succeed, in a store that allows only one at a time
			}
			select {
			case first <- listResult{l, err}:
			default:
			}
		})
		select {
		case r := <-first:
			return r.listing, r.err
		case <-time.After(delay << n):
		}
	}
}

var errListingTooLong = errors.New("the store hangs, or has too many files")

// listOnce lists a store with one request, and remembers the result.
func (c *listCache) listOnce(ctx context.Context, s backup.Store) (listing, error) {
	l := listing{began: time.Now(), number: c.begun.Add(1)}
	limit := c.limit()
	hadLatency := c.hasLatency()
	lateFrom := max(c.hedgeDelay(), lockSilence-lockRound)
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
		c.knowsLatency = false
	}
	if err != nil { // the call may go on, and write to l
		return listing{}, fmt.Errorf("listing the backups: %w", err)
	}
	took := time.Since(l.began)
	l.hasStalled = hadLatency && took >= lateFrom
	c.usual = max(took, c.usual/2)
	c.knowsLatency = true
	if l.number > c.newest.number {
		c.newest = l
	}
	return l, nil
}

// parse fills a listing from the names in a store. Usually only lock files have changed, and it then reuses the parsed
// backups of the earlier listing.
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

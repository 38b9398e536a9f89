package backups

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
)

// hookedLists is a store that calls after at the end of each listing, when it has read the names.
type hookedLists struct {
	*site
	after func(context.Context) error
}

func (h hookedLists) List(ctx context.Context) ([]string, error) {
	names, err := h.site.List(ctx)
	if err != nil {
		return nil, err
	}
	return names, h.after(ctx)
}

func TestStartGivesUpAListingThatNeverEnds(t *testing.T) {
	withLocks(t, func(s *site) {
		l := s.newLock("new/a")
		l.Store = hookedLists{s, func(ctx context.Context) error { return sleep.For(ctx, day) }}
		if _, took, err := s.awaitWith(l, time.Minute); !errors.Is(err, errListingTooLong) || took != listingLimit {
			t.Errorf("after %v: %v", took, err)
		}
		synctest.Wait()
		s.wantLogged("takes long to list", 1)
	})
}

// The listing with which a process takes the lock shows the end of another scheduler, but not its last backup.
func TestChoiceListsAgainIfAnotherSchedulerHasJustClosed(t *testing.T) {
	withLocks(t, func(s *site) {
		steps := make(chan func(), 2)
		steps <- func() {
			s.locked(func() { s.files[nextLockFile(nil, holder{1, 1}, lockClosed).name] = nil })
		}
		steps <- func() { s.otherWrites(time.Now()) }
		close(steps)
		l := s.newLock("new/a")
		l.Store = hookedLists{s, func(context.Context) error {
			if step, ok := <-steps; ok {
				step()
			}
			return nil
		}}
		w, _, err := s.awaitWith(l, time.Minute)
		if err != nil {
			s.t.Fatal(err)
		}
		if c, err := w.Choose(s.t.Context()); err != nil || len(c.All) != 1 {
			t.Errorf("%+v, %v", c, err)
		}
	})
}

func TestLockIsNotCertainAroundAnOutage(t *testing.T) {
	const listingTakes = 30 * time.Second
	withLocks(t, func(s *site) {
		l := s.newLock("old/a")
		l.Store = hookedLists{s, func(ctx context.Context) error { return sleep.For(ctx, listingTakes) }}
		l.Hold()
		wantAfter := func(d time.Duration, when string, want bool) {
			time.Sleep(d)
			if l.isCertainlyHeld() != want {
				t.Errorf("%s: isCertainlyHeld is %t", when, !want)
			}
		}
		wantAfter(time.Second, "before the first round", false)
		wantAfter(2*listingTakes-2*time.Second, "just before the second", true)
		s.leave("new/a", lockAsking, 0)
		s.set(circumstances{listErr: errBoom})
		wantAfter(4*listingTakes, "in the outage", false)
		s.set(circumstances{})
		wantAfter(listingTakes+2*lockRetry, "after a late answer", false)
		wantAfter(listingTakes, "a round later", true)
	})
}

func TestRememberedListingGetsOwnChanges(t *testing.T) {
	var f []File
	for number := range uint64(3) {
		f = append(f, File{number: number}.named())
	}
	cached := listing{files: []File{f[1], f[0]}}
	got := ownChanges{stored: f[1:], removed: f[:1]}.applyTo(cached)
	if !slices.Equal(got.files, []File{f[2], f[1]}) || !slices.Equal(cached.files, []File{f[1], f[0]}) {
		t.Errorf("got %v from %v", got.files, cached.files)
	}
}

// A listing that has stalled shows the store as it was before another scheduler may have taken over.
func TestLockIsNotCertainAfterAStalledListing(t *testing.T) {
	withLocks(t, func(s *site) {
		var takes atomic.Int64
		l := s.newLock("old/a")
		l.Store = hookedLists{s, func(ctx context.Context) error { return sleep.For(ctx, time.Duration(takes.Load())) }}
		l.Hold()
		time.Sleep(time.Second)
		takes.Store(int64(45 * time.Second))
		time.Sleep(lockRound + 45*time.Second)
		if l.isCertainlyHeld() {
			t.Error("the lock is certain right after the stall")
		}
		time.Sleep(45 * time.Second)
		if !l.isCertainlyHeld() {
			t.Error("the lock is not certain after a second listing of that length")
		}
	})
}

func TestLongListingOutlastsTheRefusalOfASecondRequest(t *testing.T) {
	withLocks(t, func(s *site) {
		var listing sync.Mutex
		oneAtATime := hookedLists{s, func(ctx context.Context) error {
			if !listing.TryLock() {
				return errBoom
			}
			defer listing.Unlock()
			return sleep.For(ctx, 21*time.Second)
		}}
		if _, err := Choose(s.t.Context(), oneAtATime); err != nil {
			t.Error(err)
		}
	})
}

// A program that gives its start a deadline starts as long as one listing fits into it.
func TestStartWithTimeForOneListing(t *testing.T) {
	for name, c := range map[string]struct {
		limit, takes time.Duration
		lacksLast    bool // the listing shows a clean stop, but not its last backup
		unsaved      bool // the holder has just ended, and its file names no backup
	}{
		"it may be incomplete":    {limit: 50 * time.Second, takes: 42 * time.Second, unsaved: true},
		"one listing fits":        {limit: 30 * time.Second, takes: 21 * time.Second},
		"three fit":               {limit: 70 * time.Second, takes: 42 * time.Second},
		"the first is incomplete": {limit: 50 * time.Second, takes: 42 * time.Second, lacksLast: true},
	} {
		withLocks(t, func(s *site) {
			closed := nextLockFile(nil, holder{1, 1}, lockClosed)
			closed.saved = s.otherWrites(time.Now()).mark()
			if c.unsaved {
				closed.kind = lockUnsaved
			}
			if c.lacksLast {
				closed.saved.index++
			}
			s.locked(func() { s.files[closed.named().name] = nil })
			began := time.Now()
			l := shortStart{limit: c.limit, listing: 21 * time.Second}.try(s, 0)
			if took := time.Since(began); l == nil || took != c.takes {
				t.Errorf("%s: after %v, the start has the lock: %t", name, took, l != nil)
			}
		})
	}
}

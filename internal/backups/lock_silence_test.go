package backups

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
)

// A shortStart is a process that gives up its wait for the lock after a limit.
type shortStart struct {
	limit    time.Duration
	isKilled bool          // it does not know its limit, and does not release the lock
	listing  time.Duration // how long a listing takes
	restore  time.Duration // how long the start needs once it has the lock
	sameDir  bool          // all starts have the same directory
}

// try makes the n-th start, and returns its lock if the start has succeeded.
func (c shortStart) try(s *site, n int) *Lock {
	ctx, cancel := context.WithTimeout(s.t.Context(), c.limit)
	defer cancel()
	if c.isKilled {
		ctx, cancel = context.WithCancel(s.t.Context())
		defer time.AfterFunc(c.limit, cancel).Stop()
	}
	if c.sameDir {
		n = 0
	}
	l := s.newLock(fmt.Sprintf("new%d/a", n))
	l.Store = hookedLists{s, func(ctx context.Context) error { return sleep.For(ctx, c.listing) }}
	w := l.Wait(time.Minute)
	for {
		taken, err := w.Try(ctx)
		if taken && sleep.For(ctx, c.restore) == nil {
			return l
		}
		if taken || err != nil || sleep.For(ctx, 100*time.Millisecond) != nil {
			break
		}
	}
	if !c.isKilled {
		l.Release(time.Second, Left)
	} else if l.interrupt != nil {
		l.interrupt()
	}
	return nil
}

// shortStarts has for each kind of start how many of them, ten seconds apart, may fail after a crash.
var shortStarts = map[shortStart]int{
	{limit: 20 * time.Second}:                                                          1,
	{limit: 5 * time.Second}:                                                           5,
	{limit: 20 * time.Second, isKilled: true}:                                          2,
	{limit: 5 * time.Second, isKilled: true}:                                           10,
	{limit: 20 * time.Second, listing: 7 * time.Second}:                                7,
	{limit: 30 * time.Second, restore: 8 * time.Second}:                                1,
	{limit: 30 * time.Second, restore: 8 * time.Second, isKilled: true}:                4,
	{limit: 30 * time.Second, restore: 8 * time.Second, isKilled: true, sameDir: true}: 1,
}

func TestShortStartsAddUpTheSilenceOfACrashedCluster(t *testing.T) {
	for start, mayFail := range shortStarts {
		for _, skew := range []time.Duration{-5 * time.Minute, 5 * time.Minute} {
			withLocks(t, func(s *site) {
				s.leave("old/a", lockRenewed, skew)
				s.leave("old/b", lockHeld, skew)
				crashed := time.Now()
				for n := 0; start.try(s, n) == nil; n++ {
					if n == mayFail {
						t.Errorf("%+v with a skew of %v: %d starts have failed", start, skew, n+1)
						return
					}
					time.Sleep(10 * time.Second)
				}
				if took := time.Since(crashed); took < lockSilence {
					t.Errorf("%+v with a skew of %v: the holders had only %v to answer", start, skew, took)
				}
			})
		}
	}
}

func TestShortStartsLeaveALiveHolderItsLock(t *testing.T) {
	for start := range shortStarts {
		withLocks(t, func(s *site) {
			s.set(circumstances{follows: true}) // so it renews its file only when it is asked
			s.hold("old/a")
			for n := range 8 {
				time.Sleep(time.Duration(n) * 7 * time.Second)
				if start.try(s, n) != nil {
					s.t.Fatalf("%+v: start %d has taken the lock", start, n)
				}
			}
		})
	}
}

// The holder has had no round since the first probe, which looks five minutes old.
func TestShortStartDistrustsTheAgeOfAProbe(t *testing.T) {
	for _, second := range []shortStart{{limit: 5 * time.Second}, {limit: 20 * time.Second}} {
		withLocks(t, func(s *site) {
			s.hold("old/a")
			shortStart{limit: time.Second}.try(s, 0)
			for _, q := range s.lockFiles().probes() {
				q.time = q.time.Add(-5 * time.Minute)
				s.locked(func() { s.files[q.named().name] = nil })
			}
			if second.try(s, 1) != nil {
				t.Errorf("%+v has taken the lock", second)
			}
		})
	}
}

// The wait has left the first start too little time for its restore.
func TestStartThatFailsWithTheLockPassesOnTheSilence(t *testing.T) {
	withLocks(t, func(s *site) {
		s.leave("old/a", lockRenewed, 0)
		l := shortStart{limit: 30 * time.Second}.try(s, 0)
		time.Sleep(4 * time.Second)
		l.Release(time.Second, Left)
		if w, took, err := s.await("next/a", time.Minute); err != nil || took > 0 || !w.Crashed() {
			t.Errorf("after %v: %v, and Crashed is %t", took, err, w.Crashed())
		}
	})
}

// The holder cannot answer between two starts, and its listing still hangs when the store works again.
func TestPauseBetweenStartsIsNoSilence(t *testing.T) {
	withLocks(t, func(s *site) {
		var hangs atomic.Bool
		old := s.newLock("old/a")
		old.Store = hookedLists{s, func(ctx context.Context) error {
			if hangs.Load() {
				return sleep.For(ctx, day)
			}
			return nil
		}}
		old.Hold()
		time.Sleep(time.Second)
		start := shortStart{limit: 5 * time.Second}
		start.try(s, 0)
		hangs.Store(true)
		time.Sleep(22 * time.Second)
		hangs.Store(false)
		if start.try(s, 1) != nil {
			t.Error("the second start has taken the lock of a live holder")
		}
	})
}

// The platform allows the usual wait and the restore, but kills a start with an extended wait after it has taken the
// lock.
func TestExtendedWaitKeepsNoServiceDown(t *testing.T) {
	withLocks(t, func(s *site) {
		for _, dead := range []string{"first/a", "second/a", "third/a"} {
			s.leave(dead, lockRenewed, 0)
		}
		start := shortStart{limit: 90 * time.Second, restore: 45 * time.Second, isKilled: true}
		if start.try(s, 0) == nil && start.try(s, 1) == nil {
			t.Error("two starts in a row have failed")
		}
	})
}

func TestShortStartNamesTheLock(t *testing.T) {
	withLocks(t, func(s *site) {
		s.leave("first/a", lockRenewed, 0)
		ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
		defer cancel()
		w := s.newLock("second/a").Wait(time.Minute)
		taken, err := w.Try(ctx)
		for !taken && err == nil {
			taken, err = w.Try(ctx)
		}
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "holds the lock") {
			t.Error(err)
		}
	})
}

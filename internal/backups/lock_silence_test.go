package backups

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// A shortStart is a process that gives up its wait for the lock after a limit.
type shortStart struct {
	limit    time.Duration
	isKilled bool // it does not know its limit, and does not release the lock
	newHosts bool // each start is on another machine
}

// try makes the n-th start, and returns its lock if it has taken that.
func (c shortStart) try(s *site, n int) *Lock {
	ctx, cancel := context.WithTimeout(s.t.Context(), c.limit)
	defer cancel()
	if c.isKilled {
		ctx, cancel = context.WithCancel(s.t.Context())
		defer time.AfterFunc(c.limit, cancel).Stop()
	}
	l := s.newLock(fmt.Sprintf("new%d/a", n))
	w := l.Wait(time.Minute)
	w.host = 1
	if c.newHosts {
		w.host = uint32(100 + n)
	}
	for {
		taken, err := w.Try(ctx)
		if taken {
			return l
		}
		if err != nil || sleep(ctx, 100*time.Millisecond) != nil {
			break
		}
	}
	if !c.isKilled {
		l.Release(time.Second, Left)
	}
	return nil
}

// shortStarts has for each kind of start how many of them, ten seconds apart, may fail after a crash.
var shortStarts = map[shortStart]int{
	{limit: 20 * time.Second}:                 1,
	{limit: 5 * time.Second}:                  2,
	{limit: time.Second}:                      5,
	{limit: 20 * time.Second, newHosts: true}: 1,
	{limit: 5 * time.Second, newHosts: true}:  5,
	{limit: 20 * time.Second, isKilled: true}: 2,
	{limit: 5 * time.Second, isKilled: true}:  10,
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
						s.t.Fatalf("%+v with a skew of %v: %d starts have failed", start, skew, n+1)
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

// The holder has had no round since the first question, which looks five minutes old.
func TestShortStartDoubtsTheAgeOfAQuestion(t *testing.T) {
	for _, second := range []shortStart{{limit: 5 * time.Second, newHosts: true}, {limit: 20 * time.Second}} {
		withLocks(t, func(s *site) {
			s.hold("old/a")
			shortStart{limit: time.Second}.try(s, 0)
			for _, q := range s.lockFiles().questions() {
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

package backups

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"
)

// billedStore counts the requests for which S3 charges.
type billedStore struct {
	*site
	requests atomic.Int64
	hangs    atomic.Bool // the next request
	putHangs atomic.Bool // the request after the next listing
}

func (b *billedStore) bill(ctx context.Context) error {
	b.requests.Add(1)
	if b.hangs.Swap(false) {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (b *billedStore) Put(ctx context.Context, name string, r io.Reader) error {
	if err := b.bill(ctx); err != nil {
		return err
	}
	return b.site.Put(ctx, name, r)
}

func (b *billedStore) List(ctx context.Context) ([]string, error) {
	if err := b.bill(ctx); err != nil {
		return nil, err
	}
	if b.putHangs.Swap(false) {
		b.hangs.Store(true)
	}
	return b.site.List(ctx)
}

// whenIdle runs a test with a leader that holds the lock, and has saved its only change minutes ago.
func whenIdle(t *testing.T, test func(s *billedStore)) {
	atSite(t, func(s *site) {
		s.Stop()
		s.change()
		billed := &billedStore{site: s}
		cfg := s.Config
		cfg.Store = billed
		cfg.Lock = s.newLock("own/a")
		cfg.Lock.Store = billed
		cfg.Lock.Hold()
		s.Keeper = Start(cfg)
		time.Sleep(2*idleAfter + time.Second)
		test(billed)
	})
}

func TestRequestsOfAnIdleNode(t *testing.T) {
	whenIdle(t, func(s *billedStore) {
		for follows, want := range map[bool]int64{false: 138_240, true: 133_920} {
			s.set(circumstances{follows: follows})
			time.Sleep(time.Minute)
			s.requests.Store(0)
			time.Sleep(time.Hour)
			if month := s.requests.Load() * 24 * 30; month != want {
				t.Errorf("follows %v: %d requests a month", follows, month)
			}
		}
		if st := s.Status(); st.Overdue || st.Err != nil {
			t.Errorf("%+v", st)
		}
	})
}

// Starting schedulers of all releases presume a holder dead after 25 s, whenever they probe.
func TestIdleHolderAnswersInTime(t *testing.T) {
	for phase := time.Duration(0); phase < 20*time.Second; phase += 3 * time.Second {
		whenIdle(t, func(s *billedStore) {
			s.set(circumstances{follows: phase%(2*time.Second) != 0})
			time.Sleep(time.Minute + phase)
			s.hangs.Store(true)
			for _, limit := range []time.Duration{-1, time.Minute} {
				if _, took, err := s.await("new/a", limit); !errors.Is(err, ErrLocked) {
					t.Errorf("asked at %v: %v after %v", phase, err, took)
				}
			}
		})
	}
}

func TestIdleHolderRepeatsAnAnswerThatHangs(t *testing.T) {
	for follows, listsEvery := range map[bool]time.Duration{false: idleListing, true: idleRound} {
		whenIdle(t, func(s *billedStore) {
			s.set(circumstances{follows: follows})
			time.Sleep(time.Minute)
			listsAt := s.Lock.listCache.last().began.Add(2 * listsEvery)
			time.Sleep(time.Until(listsAt) - idleRound + time.Second) // just after the round before
			s.putHangs.Store(true)
			if _, took, err := s.await("new/a", time.Minute); !errors.Is(err, ErrLocked) {
				t.Errorf("follows %v: %v after %v", follows, err, took)
			}
		})
	}
}

func TestIdleNodeWakesUp(t *testing.T) {
	for name, event := range map[string]func(*site){
		"a change":         (*site).change,
		"an emptied store": func(s *site) { s.locked(func() { clear(s.files) }) },
	} {
		whenIdle(t, func(s *billedStore) {
			before := s.Status().Newest.Name
			event(s.site)
			time.Sleep(idleListing + pollIntervalMax)
			if newest := s.Status().Newest.Name; newest == before || newest == "" {
				t.Errorf("no backup after %s", name)
			}
		})
	}
}

func TestIdleNodeReportsAFailingStore(t *testing.T) {
	whenIdle(t, func(s *billedStore) {
		s.set(circumstances{listErr: errBoom, putErr: errBoom})
		time.Sleep(pollIntervalMax + lockSilence)
		if err := s.Status().Err; !errors.Is(err, errBoom) {
			t.Error(err)
		}
	})
}

func TestIdleLeaderNoticesASuccessorAfterAnOutage(t *testing.T) {
	whenIdle(t, func(s *billedStore) {
		s.set(circumstances{listErr: errBoom, putErr: errBoom})
		time.Sleep(40 * time.Second)
		s.set(circumstances{})
		s.hold("new/a")
		time.Sleep(pollIntervalMax)
		if st := s.Status(); !st.Displaced {
			t.Errorf("%+v", st)
		}
	})
}

func TestIdleLeaderListsAfterAFreeze(t *testing.T) {
	whenIdle(t, func(s *billedStore) {
		s.Stop() // the Keeper would list, too
		thawed := time.Now()
		s.Lock.mu.Lock()
		s.Lock.confirmed = thawed.Add(-lockSilence)
		s.Lock.mu.Unlock()
		time.Sleep(idleRound + time.Second)
		if s.Lock.listCache.last().began.Before(thawed) {
			t.Error("it has renewed its lock without looking for a successor")
		}
	})
}

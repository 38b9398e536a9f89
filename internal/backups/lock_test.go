package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// withLocks runs a test with an empty store.
func withLocks(t *testing.T, test func(s *site)) {
	synctest.Test(t, func(t *testing.T) { test(&site{t: t, files: map[string][]byte{}}) })
}

// newLock returns the lock of a node with a name such as "old/a", which leads unless the site says that it follows.
func (s *site) newLock(name string) *Lock {
	scheduler, node, _ := strings.Cut(name, "/")
	l := NewLock(LockConfig{
		Store: s, Logger: slog.New(slog.NewTextHandler(&s.log, nil)), Node: node,
		Scheduler: func() string { return scheduler }, Leads: func() bool { return !s.call(new(int)).follows },
	})
	s.t.Cleanup(func() { l.Release(time.Second, Left) })
	return l
}

// hold returns a lock a second after its first round.
func (s *site) hold(name string) *Lock {
	l := s.newLock(name)
	l.Hold()
	time.Sleep(time.Second)
	return l
}

// leave puts the file of a process that does nothing more.
func (s *site) leave(name string, kind lockKind, age time.Duration) {
	scheduler, node, _ := strings.Cut(name, "/")
	h := holder{hash(scheduler), hash(node)}
	f := nextLockFile(s.lockFiles()[h], h, kind)
	f.time = f.time.Add(-age)
	s.locked(func() { s.files[f.named().name] = nil })
}

func (s *site) lockFiles() lockFiles {
	synctest.Wait()
	names, _ := s.List(s.t.Context())
	return parseLockNames(names)
}

// wantLocks compares the numbers and kinds of the files of a node.
func (s *site) wantLocks(when, name, want string) {
	s.t.Helper()
	scheduler, node, _ := strings.Cut(name, "/")
	var got []string
	for _, f := range s.lockFiles()[holder{hash(scheduler), hash(node)}] {
		got = append(got, fmt.Sprint(f.number, f.kind))
	}
	if text := strings.Join(got, " "); text != want {
		s.t.Errorf("%s: %s has %q, want %q", when, name, text, want)
	}
}

// await returns the wait of a new scheduler when it has ended, and how long it took.
func (s *site) await(name string, limit time.Duration) (w *Wait, took time.Duration, err error) {
	return s.awaitWith(s.newLock(name), limit)
}

func (s *site) awaitWith(l *Lock, limit time.Duration) (w *Wait, took time.Duration, err error) {
	began := time.Now()
	w = l.Wait(limit)
	for taken := false; !taken && err == nil; {
		taken, err = w.Try(s.t.Context())
	}
	return w, time.Since(began), err
}

func TestLockIsRenewedByTheLeaderAndOnRequest(t *testing.T) {
	withLocks(t, func(s *site) {
		s.leave("old/a", lockRenewed, time.Minute)
		s.hold("old/a")
		s.wantLocks("after a restart", "old/a", "2renewed")
		time.Sleep(2 * lockRound)
		s.wantLocks("as the leader", "old/a", "4renewed")
		s.set(circumstances{follows: true})
		time.Sleep(9 * time.Minute)
		s.wantLocks("as a follower", "old/a", "5held")
		s.leave("new/a", lockAsking, 0)
		time.Sleep(3 * lockRound)
		s.wantLocks("after a probe", "old/a", "6held")
		time.Sleep(lockRefresh)
		s.wantLocks("after a long time", "old/a", "7held")
		s.locked(func() { clear(s.files) })
		time.Sleep(lockRound)
		s.wantLocks("after somebody has deleted it", "old/a", "8held")
	})
}

func TestLockInAStoreWithoutDeletes(t *testing.T) {
	withLocks(t, func(s *site) {
		s.set(circumstances{deleteErr: errBoom})
		l := s.hold("old/a")
		time.Sleep(5 * time.Minute)
		s.wantLocks("once it has noticed", "old/a", "1renewed 2renewed 3held")
		l.setOwnership(displaced)
		time.Sleep(time.Minute)
		s.wantLocks("while it is displaced", "old/a", "1renewed 2renewed 3held 4free")
		s.set(circumstances{})
		l.setOwnership(owner)
		time.Sleep(2 * lockRound)
		s.wantLocks("when both have ended", "old/a", "6renewed")
	})
}

func TestLockOutlastsFailures(t *testing.T) {
	withLocks(t, func(s *site) {
		l := s.hold("old/a")
		began := time.Now()
		s.set(circumstances{putErr: errBoom})
		time.Sleep(20 * time.Second)
		s.set(circumstances{})
		time.Sleep(lockRetry)
		s.wantLocks("after a short failure", "old/a", "2renewed")
		if _, lapsed := l.lapsedSince(began); lapsed {
			t.Error("the lock has lapsed after a short failure")
		}
		s.set(circumstances{listErr: errBoom})
		time.Sleep(time.Minute)
		during, _ := l.lapsedSince(time.Now())
		s.set(circumstances{})
		time.Sleep(time.Minute)
		if from, lapsed := l.lapsedSince(began); !lapsed || from != during || from.Sub(began) > 25*time.Second {
			t.Errorf("after a long failure: lapsed is %t, from %v", lapsed, from)
		}
		if _, lapsed := l.lapsedSince(time.Now()); lapsed {
			t.Error("the lock stays lapsed")
		}
		s.wantLogged("cannot renew the lock", 1)
	})
}

func TestReleaseSaysHowAProcessHasEnded(t *testing.T) {
	for _, c := range []struct {
		end             End
		is              circumstances
		want            string
		isLast, crashed bool
	}{
		{end: Left},
		{end: Left, is: circumstances{deleteErr: errBoom}, want: "1renewed 2free"},
		{end: Saved, want: "2closed", isLast: true},
		{end: Saved, is: circumstances{putErr: errBoom}},
		{end: Unsaved, want: "1renewed 2unsaved", crashed: true},
		{end: Unsaved, is: circumstances{putErr: errBoom}, want: "1renewed", crashed: true},
	} {
		withLocks(t, func(s *site) {
			newest := File{Time: time.Now()}
			l := s.hold("old/a")
			s.set(c.is)
			l.Release(time.Second, c.end)
			s.set(circumstances{})
			s.wantLocks(fmt.Sprintf("%+v", c), "old/a", c.want)
			s.wantLogged("cannot release", map[string]int{"1renewed": 1}[c.want])
			w, _, err := s.await("new/a", time.Minute)
			if err != nil || w.StoppedAfter(newest).IsZero() == c.isLast || w.Crashed() != c.crashed {
				t.Errorf("%+v: %v, and the wait is %+v", c, err, w)
			}
		})
	}
}

// slowPuts is a store that takes a time for each Put, and does not heed its context.
type slowPuts struct {
	*site
	takes time.Duration
}

func (s slowPuts) Put(ctx context.Context, name string, r io.Reader) error {
	time.Sleep(s.takes)
	return s.site.Put(ctx, name, r)
}

func TestReleaseDuringARenewal(t *testing.T) {
	for takes, want := range map[time.Duration]string{time.Second: "", time.Minute: "1renewed"} {
		withLocks(t, func(s *site) {
			l := s.newLock("old/a")
			l.Store = slowPuts{s, takes}
			l.Hold()
			synctest.Wait()
			began := time.Now()
			if l.Release(4*time.Second, Left); time.Since(began) > 3*time.Second {
				t.Errorf("Release took %v", time.Since(began))
			}
			time.Sleep(time.Minute)
			s.wantLocks(fmt.Sprint("with a Put of ", takes), "old/a", want)
		})
	}
}

// The files of processes that have ended stay until this scheduler has written a backup.
func TestLockClearsTheFilesOfOthers(t *testing.T) {
	for deleteErr, want := range map[error][]string{nil: {"", "", ""}, errBoom: {"1held 2free", "1unsaved 2free", "1closed"}} {
		withLocks(t, func(s *site) {
			names := []string{"old/a", "old/b", "old/c"}
			for i, kind := range []lockKind{lockHeld, lockUnsaved, lockClosed} {
				s.leave(names[i], kind, 0)
			}
			s.leave("new/b", lockHeld, 0)
			s.leave("new/c", lockHeld, lockAbandoned-2*time.Minute)
			s.set(circumstances{deleteErr: deleteErr})
			w, took, err := s.await("new/a", time.Minute)
			if err != nil || took < lockSilence || took > lockSilence+time.Second || !w.StoppedAfter(File{}).IsZero() {
				t.Errorf("after %v: %v, and the wait is %+v", took, err, w)
			}
			time.Sleep(time.Minute)
			s.wantLocks("before the first backup", "old/a", "1held")
			w.lock.setOwnership(owner)
			time.Sleep(time.Minute)
			for i, name := range names {
				s.wantLocks("after it", name, want[i])
			}
			s.wantLocks("a quiet node", "new/b", "1held")
			s.wantLocks("a node that was killed long ago", "new/c", want[0])
		})
	}
}

func TestLiveLocksOfOtherSchedulers(t *testing.T) {
	for _, c := range []struct {
		name string
		kind lockKind
		age  time.Duration
		want bool
	}{
		{"other/a", lockRenewed, 24 * time.Second, true}, {"other/a", lockRenewed, 25 * time.Second, false},
		{"other/a", lockHeld, 19 * time.Minute, true}, {"other/a", lockHeld, 21 * time.Minute, false},
		{"other/a", lockAsking, 0, false}, {"own/b", lockRenewed, 0, false},
	} {
		withLocks(t, func(s *site) {
			s.leave(c.name, c.kind, c.age)
			listed, err := new(listCache).list(s.t.Context(), s)
			name := s.newLock("own/a").takenSince(listed, time.Now().Add(-20*time.Minute))
			if err != nil || (name != "") != c.want {
				t.Errorf("%+v: %q, %v", c, name, err)
			}
		})
	}
	withLocks(t, func(s *site) {
		s.leave("other/a", lockHeld, lockAbandoned-5*time.Second)
		l := s.hold("own/a")
		had := l.HasOtherHolder()
		if time.Sleep(lockRound); !had || l.HasOtherHolder() {
			t.Errorf("HasOtherHolder is %t, and then %t", had, l.HasOtherHolder())
		}
	})
}

// The clock of the holder is five minutes behind, so each of its files looks old.
func TestWaitBelievesARenewalRatherThanAClock(t *testing.T) {
	withLocks(t, func(s *site) {
		s.leave("old/a", lockRenewed, 5*time.Minute)
		for i := range 6 {
			time.AfterFunc(time.Duration(i)*lockRound+time.Second, func() {
				f := lockFile{holder: holder{hash("old"), hash("a")}, number: uint64(i + 2), time: time.Now().Add(-5 * time.Minute), kind: lockRenewed}
				s.locked(func() { s.files[f.named().name] = nil })
			})
		}
		if _, took, err := s.await("new/a", time.Minute); err == nil || took != time.Minute {
			t.Errorf("after %v: %v", took, err)
		}
		probes := s.lockFiles().probes()
		if len(probes) != 2 || !slices.ContainsFunc(probes, func(q lockFile) bool { return q.number == 1 }) {
			t.Errorf("it leaves %v, want its first probe and its last", probes)
		}
	})
}

// Each finds the store free, and then puts its file.
func TestOneOfTwoThatComeAtOnceGetsTheLock(t *testing.T) {
	withLocks(t, func(s *site) {
		results := make(chan error)
		for _, name := range []string{"one/a", "other/a"} {
			l := s.newLock(name)
			l.Store = slowPuts{s, 100 * time.Millisecond}
			go func() {
				_, _, err := s.awaitWith(l, time.Minute)
				results <- err
			}()
		}
		if first, second := <-results, <-results; first != nil || !errors.Is(second, ErrLocked) {
			t.Errorf("the results are %v and %v", first, second)
		}
	})
}

// The store fails for most of the time in which a holder has to answer.
func TestWaitBeginsAgainAfterAFailure(t *testing.T) {
	for _, failure := range []circumstances{{putErr: errBoom}, {listErr: errBoom}} {
		withLocks(t, func(s *site) {
			s.leave("old/a", lockHeld, 0)
			time.AfterFunc(5*time.Second, func() { s.set(failure) })
			time.AfterFunc(20*time.Second, func() { s.set(circumstances{}) })
			if _, took, err := s.await("new/a", time.Minute); err != nil || took < 20*time.Second+lockSilence {
				t.Errorf("with %+v, after %v: %v", failure, took, err)
			}
		})
	}
}

// hangingLists is a store of which some listings get no answer.
type hangingLists struct {
	*site
	count atomic.Int32
}

func (h *hangingLists) List(ctx context.Context) ([]string, error) {
	if h.count.Add(-1) >= 0 {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return h.site.List(ctx)
}

func TestLockShortensItsTimeoutWhenTheStoreAnswers(t *testing.T) {
	withLocks(t, func(s *site) {
		hangs, l := &hangingLists{site: s}, s.newLock("old/a")
		l.Store = hangs
		hangs.count.Store(3)
		l.Hold()
		time.Sleep(10*time.Minute + time.Second)
		hangs.count.Store(1)
		if _, took, err := s.await("new/a", time.Minute); !errors.Is(err, ErrLocked) {
			t.Errorf("one request that hangs has cost a live holder its lock after %v: %v", took, err)
		}
	})
}

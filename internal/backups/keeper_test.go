package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/store"
)

var errBoom = errors.New("boom")

// A site is a state, a store for its backups, and a Keeper that writes every five minutes and keeps two. It
// plays the scheduler and the store for that Keeper. A test acts between two polls, which come each minute.
type site struct {
	*Keeper
	t     *testing.T
	state *store.Store
	log   sharedLog

	mu    sync.Mutex
	files map[string][]byte
	is    circumstances
	calls struct{ claims, puts, opens int }
}

// A sharedLog takes the lines of several nodes, each of which has its own logger.
type sharedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *sharedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

type circumstances struct {
	follows, busy, cutsPuts                       bool
	claimErr, listErr, putErr, openErr, deleteErr error
	duringOpen                                    func()
}

func atSite(t *testing.T, test func(s *site)) {
	synctest.Test(t, func(t *testing.T) {
		state, err := store.Open(store.Options{InMemory: true, NoCompaction: true, Temporary: true, SmallCache: true})
		if err != nil {
			t.Fatal(err)
		}
		defer state.Close()
		s := &site{t: t, state: state, files: map[string][]byte{}}
		s.start()
		defer func() { s.Stop() }()
		test(s)
	})
}

// newKeeper starts a further node with the same state.
func (s *site) newKeeper(leads func() bool) *Keeper {
	return Start(Config{
		Store: s, Interval: 5 * time.Minute, Keep: 2, Logger: slog.New(slog.NewTextHandler(&s.log, nil)), State: s.state, Leads: leads,
		Lock: NewLock(LockConfig{Store: s, Scheduler: func() string { return "own" }}), CatchUp: func(context.Context) error { return nil },
		Claim: func(_ context.Context, number, ticket uint64) error {
			if err := s.call(&s.calls.claims).claimErr; err != nil {
				return err
			}
			s.commit(func(tx *store.Tx) error { return tx.ClaimBackup(number, ticket) })
			return nil
		},
		WholeLog: func(context.Context) *store.Snapshot { return s.state.Snapshot() },
		Write: func(_ context.Context, content *store.Snapshot, head *store.Backup, w io.Writer) error {
			return content.WriteBackup(w, head)
		},
		Busy: func(time.Duration) bool { return s.call(new(int)).busy },
	})
}

// start starts the Keeper, and returns a second after its first poll.
func (s *site) start() {
	s.Keeper = s.newKeeper(func() bool { return !s.call(new(int)).follows })
	time.Sleep(time.Second)
	synctest.Wait()
}

func (s *site) restart() {
	s.Stop()
	s.start()
}

func (s *site) commit(fn func(*store.Tx) error) {
	tx := s.state.Begin()
	defer tx.Discard()
	tx.Applied().Index++
	if err := errors.Join(fn(tx), tx.Commit()); err != nil {
		s.t.Error(err)
	}
}

// change gives the state something that no backup has.
func (s *site) change() {
	s.commit(func(tx *store.Tx) error {
		tx.Applied().Sequence++
		return tx.PutJob("job", &store.Job{Version: tx.Applied().Sequence})
	})
}

// restore marks the state as one that has just come from its newest backup.
func (s *site) restore() {
	s.commit(func(tx *store.Tx) error { return tx.InheritBackupClaims(time.Now().UnixNano()) })
}

// wait lets minutes pass, and work does so with a change in each.
func (s *site) wait(minutes int) {
	time.Sleep(time.Duration(minutes) * time.Minute)
	synctest.Wait()
}

func (s *site) work(minutes int) {
	for range minutes {
		s.change()
		s.wait(1)
	}
}

func (s *site) locked(fn func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn()
}

func (s *site) set(is circumstances) { s.locked(func() { s.is = is }) }

// call counts a call, and returns the circumstances that apply to it.
func (s *site) call(count *int) (is circumstances) {
	s.locked(func() { is, *count = s.is, *count+1 })
	return is
}

func (s *site) List(context.Context) (names []string, err error) {
	s.locked(func() { names, err = slices.Collect(maps.Keys(s.files)), s.is.listErr })
	return names, err
}

func (s *site) Put(_ context.Context, name string, r io.Reader) error {
	is := s.call(new(int))
	content, err := io.ReadAll(r)
	if err = errors.Join(err, is.putErr); err != nil {
		return err
	}
	if is.cutsPuts {
		content = content[:len(content)/2]
	}
	s.locked(func() { s.files[name], s.calls.puts = content, s.calls.puts+1 })
	return nil
}

func (s *site) Open(_ context.Context, name string) (file io.ReadCloser, _ error) {
	is := s.call(&s.calls.opens)
	s.locked(func() { file = io.NopCloser(bytes.NewReader(s.files[name])) })
	if is.duringOpen != nil {
		is.duringOpen()
	}
	return file, is.openErr
}

func (s *site) Delete(_ context.Context, name string) (err error) {
	s.locked(func() {
		if err = s.is.deleteErr; err == nil {
			delete(s.files, name)
		}
	})
	return err
}

// stored lists the backups, newest first.
func (s *site) stored() []File {
	names, _ := s.List(s.t.Context())
	return parseNames(names)
}

// otherWrites adds the newest backup, of another state whose writer has had the store since a time.
func (s *site) otherWrites(since time.Time) File {
	f := File{Time: time.Now(), number: 1, ticket: 7, since: since.UnixMilli()}
	if files := s.stored(); len(files) > 0 {
		f.number += files[0].number
	}
	f = f.named()
	s.locked(func() { s.files[f.Name] = nil })
	return f
}

// want compares the numbers of the stored backups, oldest first. A star marks the one that the status names.
func (s *site) want(when, want string) {
	s.t.Helper()
	var got []string
	for _, f := range slices.Backward(s.stored()) {
		got = append(got, fmt.Sprint(f.number, map[bool]string{true: "*"}[f.Name == s.Status().Newest.Name]))
	}
	if text := strings.Join(got, " "); text != want {
		s.t.Errorf("%s: the store has %q, want %q; the status is %+v", when, text, want, s.Status())
	}
}

func (s *site) wantErr(when string, want error) {
	s.t.Helper()
	if err := s.Status().Err; !errors.Is(err, want) {
		s.t.Errorf("%s: the status has the error %v, want %v", when, err, want)
	}
}

func (s *site) wantLogged(message string, want int) {
	s.t.Helper()
	if n := strings.Count(s.log.String(), message); n != want {
		s.t.Errorf("the log says %q %d times, want %d:\n%s", message, n, want, &s.log)
	}
}

func TestKeeperWritesOnceAnInterval(t *testing.T) {
	atSite(t, func(s *site) {
		s.wait(15)
		if st := s.Status(); st != (Status{}) || s.HasAll() {
			t.Errorf("with nothing to save: %+v, and HasAll is %t", st, s.HasAll())
		}
		s.work(1)
		s.want("the first does not wait", "1*")
		if !s.HasAll() {
			t.Error("the backup lacks something")
		}
		s.work(4)
		s.want("within the interval", "1*")
		if s.HasAll() {
			t.Error("the backup has later changes")
		}
		s.wait(1)
		s.want("after the interval", "1 2*")
		s.wait(15)
		s.want("without a change", "1 2*")
		if s.Status().Overdue || s.calls.opens != 2 {
			t.Errorf("without a change: %+v, after %d reads", s.Status(), s.calls.opens)
		}

		s.Stop()
		s.restore()
		s.change()
		s.start()
		s.restore()
		s.wait(1)
		s.want("the first after a restore waits neither for the interval nor for a change", "1 2 3 4*")

		s.set(circumstances{follows: true})
		s.locked(func() { clear(s.files) })
		s.wait(1)
		if newest := s.Status().Newest; newest != (File{}) || len(s.stored()) > 0 {
			t.Errorf("the store was emptied, and a follower knows %q and has written %v", newest.Name, s.stored())
		}
	})
}

// A follower judges by the files that it sees, because a busy state is never the same as a backup.
func TestKeeperReportsOverdueBackups(t *testing.T) {
	atSite(t, func(s *site) {
		follower := s.newKeeper(func() bool { return false })
		defer follower.Stop()
		time.Sleep(time.Second)
		wantOverdue := func(when string, want bool) {
			t.Helper()
			if leader, follower := s.Status(), follower.Status(); leader.Overdue != want || follower.Overdue != want {
				t.Errorf("%s: the leader has %+v, and the follower %+v", when, leader, follower)
			}
		}
		for range 16 {
			s.change()
			time.Sleep(58*time.Second + time.Second/2)
			s.change() // between the polls of the two
			time.Sleep(time.Second + time.Second/2)
			wantOverdue("while backups work", false)
		}
		s.set(circumstances{putErr: errBoom})
		s.work(11)
		wantOverdue("after 11 minutes", false)
		s.work(1)
		wantOverdue("after 12 minutes", true)
	})
}

// A file from a clock that was ahead neither delays the next backup nor hides that it is overdue.
func TestKeeperAfterTheClockWasSetBack(t *testing.T) {
	atSite(t, func(s *site) {
		s.work(1)
		f := s.stored()[0]
		f.Time = f.Time.Add(24 * time.Hour)
		s.locked(func() { s.files = map[string][]byte{f.named().Name: s.files[f.Name]} })
		s.set(circumstances{putErr: errBoom})
		s.work(13)
		if !s.Status().Overdue {
			t.Errorf("%+v", s.Status())
		}
		s.set(circumstances{})
		s.wait(1)
		s.want("once the store works", "1 2*")
	})
}

// A state remembers few claims. If each failed upload took one, it would soon disown its newest backup.
func TestKeeperOutlastsALongFailure(t *testing.T) {
	atSite(t, func(s *site) {
		s.work(1)
		s.set(circumstances{putErr: errBoom})
		s.change()
		s.wait(80)
		s.wantErr("while uploads fail", errBoom)
		s.set(circumstances{})
		s.wait(1)
		s.want("afterwards", "1 2*")
	})
}

func TestKeeperTrustsOnlyWhatItHasReadBack(t *testing.T) {
	atSite(t, func(s *site) {
		s.work(6)
		s.set(circumstances{openErr: errBoom})
		s.change()
		s.wait(13)
		s.want("while reads fail", "1 2* 3")
		if !s.Status().Overdue {
			t.Errorf("while reads fail: %+v", s.Status())
		}
		s.set(circumstances{})
		s.wait(2)
		s.want("when reads work again", "2 3*")

		s.set(circumstances{openErr: errBoom})
		s.work(1)
		s.set(circumstances{})
		s.work(5)
		s.want("one that was never read does not count", "3 4 5*")

		s.set(circumstances{cutsPuts: true})
		s.work(5)
		s.want("a damaged upload is removed", "3 4 5*")
		s.wantErr("after a damaged upload", store.ErrCorrupt)
		s.set(circumstances{cutsPuts: true, deleteErr: errBoom})
		s.wait(1)
		s.want("a damaged upload cannot be removed", "3 4 5* 6")
		s.set(circumstances{})
		s.wait(1)
		s.want("its successor does not wait", "5 6 7*")
	})
}

// The process before may have died between its upload and the check.
func TestKeeperReplacesABadFileOfItsPredecessor(t *testing.T) {
	atSite(t, func(s *site) {
		s.work(6)
		files := s.stored()
		s.locked(func() { s.files[files[0].Name] = s.files[files[1].Name] }) // whole, but not what its name says
		s.restart()
		if err := s.Status().Err; !IsDamage(err) {
			t.Errorf("the status has the error %v", err)
		}
		s.wait(1)
		s.want("at the next poll", "1 2 3*")
	})
}

// A full disk refuses claims. A backup is written all the same, if it is then the newest in the store.
func TestKeeperOnAFullDisk(t *testing.T) {
	atSite(t, func(s *site) {
		whileFull := func(when string, wantErr error, wantPuts int) {
			t.Helper()
			s.set(circumstances{claimErr: store.ErrDiskFull})
			before := s.calls.puts
			s.work(5)
			if s.wantErr(when, wantErr); s.calls.puts-before != wantPuts {
				t.Errorf("%s: %d backups, want %d", when, s.calls.puts-before, wantPuts)
			}
			s.set(circumstances{})
			s.wait(1)
		}
		whileFull("without a claim", store.ErrDiskFull, 0)
		whileFull("with a claim", nil, 1)
		s.locked(func() { clear(s.files) })
		whileFull("in an empty store", nil, 1)
		s.restore()
		whileFull("with the claim of the original", store.ErrDiskFull, 0)
		s.commit(func(tx *store.Tx) error { return tx.ClaimBackup(1, 99) })
		whileFull("with a claim below the newest file", store.ErrDiskFull, 0)
		s.otherWrites(time.Now())
		whileFull("after a file of a copy", store.ErrDiskFull, 0)
	})
}

func TestKeeperWritesALastBackup(t *testing.T) {
	atSite(t, func(s *site) {
		s.Stop()
		last := func(when string, canCommit bool, want string, wantClaims int) {
			t.Helper()
			s.WriteLast(s.t.Context(), canCommit)
			if s.want(when, want); s.calls.claims != wantClaims {
				t.Errorf("%s: %d claims, want %d", when, s.calls.claims, wantClaims)
			}
		}
		last("with nothing to save", true, "", 0)
		s.change()
		last("the first needs a claim", false, "1*", 1)
		last("without a change", true, "1*", 1)
		s.change()
		last("with a leader", true, "1 2*", 2)
		s.change()
		last("without a leader", false, "2 2*", 2)
		s.wantLogged("last backup", 0)

		s.otherWrites(time.Now().Add(-time.Hour))
		last("after another writer", true, "2 2* 3", 2)
		s.wantLogged("cannot complete a last backup", 1)
		s.start()
		s.Stop()
		last("when the log has named the other writer", true, "2 2* 3", 2)
		s.wantLogged("cannot complete a last backup", 1)
	})
}

// Only a writer that has had the store without a break treats another writer as its copy.
func TestKeeperYieldsTheStoreAfterABreak(t *testing.T) {
	for name, interrupt := range map[string]func(s *site){
		"it could not list the store": func(s *site) {
			s.set(circumstances{listErr: errBoom})
			s.wait(1)
			s.set(circumstances{})
		},
		"its machine has slept": func(s *site) {
			s.Stop()
			s.wait(3)
		},
		"it has seen an older writer": func(s *site) {
			s.otherWrites(time.Now().Add(-time.Hour))
			s.wait(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				s.work(1)
				interrupt(s)
				other := s.otherWrites(time.Now())
				s.change()
				s.Stop()
				if s.WriteLast(s.t.Context(), true); s.stored()[0] != other {
					t.Errorf("it has written %s", s.stored()[0].Name)
				}
			})
		})
	}
}

// No writer can be the copy of a scheduler that has never written a backup.
func TestKeeperWithoutBackupsYieldsTheStore(t *testing.T) {
	atSite(t, func(s *site) {
		s.otherWrites(time.Now())
		s.work(1)
		s.want("after a change", "1")
		s.wantErr("after a change", ErrOtherWriter)
	})
}

func TestKeeperRemovesTheFilesOfACopyAfterAnHour(t *testing.T) {
	atSite(t, func(s *site) {
		s.work(1)
		s.wait(70)
		s.otherWrites(time.Now())
		s.work(60)
		s.want("while the copy may object", "2 13 14*")
		s.work(10)
		s.want("after that", "15 16*")
		s.otherWrites(time.Now())
		s.wait(2)
		s.wantLogged("a copy of this scheduler", 2)
	})
}

// A restored scheduler may be a copy whose original is down for a moment.
func TestKeeperRemovesNothingOfOthersSoonAfterARestore(t *testing.T) {
	atSite(t, func(s *site) {
		s.work(1)
		s.restart()
		s.work(5)
		s.Stop()
		s.wait(61)
		s.restore()
		s.start()
		s.work(59)
		s.want("within the hour", "1 2 13 14*")
		s.work(6)
		s.want("after it", "15 16*")
	})
}

// Each process ends between its upload and the removal of older backups, and the next has nothing to write.
func TestKeeperRemovesLeftoversAtItsStart(t *testing.T) {
	const kept = 2
	for lives, want := range map[int]int{surplusMax + kept - 1: surplusMax + kept - 1, surplusMax + kept: kept} {
		atSite(t, func(s *site) {
			s.set(circumstances{deleteErr: errBoom})
			for range lives {
				s.Stop()
				s.wait(61)
				s.change()
				s.start()
			}
			s.set(circumstances{})
			s.restart()
			if n := len(s.stored()); n != want {
				s.t.Errorf("%d files are left after %d lives, want %d", n, lives, want)
			}
		})
	}
}

// While a backup is read back, another writer may take the store, or a person may empty it.
func TestKeeperRemovesNothingUnlessItsFileIsTheNewest(t *testing.T) {
	atSite(t, func(s *site) {
		s.work(6)
		s.set(circumstances{duringOpen: func() { s.otherWrites(time.Now()) }})
		s.work(5)
		s.want("after another writer", "1 2 3* 4")
		s.set(circumstances{duringOpen: func() { s.locked(func() { clear(s.files) }) }})
		s.work(1)
		s.wantErr("in an empty store", nil)
	})
}

// A backup pauses for attempts that are about to start, but not for ever.
func TestKeeperOfABusyScheduler(t *testing.T) {
	atSite(t, func(s *site) {
		s.Stop()
		s.change()
		s.set(circumstances{busy: true})
		s.Keeper = s.newKeeper(func() bool { return true })
		synctest.Wait()
		s.want("at once", "")
		time.Sleep(5 * time.Second)
		s.want("a little later", "1*")

		s.change()
		s.restore() // so that the next one is due
		s.Stop()
		s.Keeper = s.newKeeper(func() bool { return true })
		synctest.Wait()
		began := time.Now()
		if s.Stop(); time.Since(began) == 0 {
			t.Error("Stop has not waited for the backup, which reads the state")
		}
	})
}

package operation

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// The new instance starts before the old one stops.
func TestOverlappingDeploymentsLoseNothing(t *testing.T) {
	eachStore(t, func(s *site) {
		live := s.start()
		for _, overlap := range []time.Duration{0, 2 * time.Second, 27 * time.Second, 55 * time.Second} {
			next := s.deploy()
			time.Sleep(overlap)
			s.book(live)
			s.must(live.Close())
			closed := time.Now()
			live = <-next
			s.must(live.err)
			wantAfter(s.t, "the next has started", closed, live.at, 0, time.Second)
			s.wantBooked(live, s.booked)
			s.wantComplete(live, true)
			s.backedUp(live)
			if st := live.Status(); !st.Ready || st.Backup.Err != nil {
				s.t.Errorf("%+v", st.Backup)
			}
		}
		wantLines(s.t, slices.Concat(s.log.about("the newest backup is of"), s.log.about("a copy"), s.log.about("backups fail"), s.log.about("cannot release")))
	})
}

func TestNewGivesUpBesideALiveWriter(t *testing.T) {
	eachStore(t, func(s *site) {
		live := s.start()
		s.backedUp(live)
		for limit, want := range map[time.Duration]time.Duration{0: time.Minute, -1: 0, 3 * time.Second: 3 * time.Second, 2 * time.Minute: 2 * time.Minute} {
			began := time.Now()
			next := s.try(lockTimeout(limit))
			if !errors.Is(next.err, chronos.ErrLocked) || !strings.Contains(next.err.Error(), "Ephemeral") || !strings.Contains(next.err.Error(), "ReadOnly") {
				s.t.Errorf("with LockTimeout %v: %v", limit, next.err)
			}
			wantAfter(s.t, "New has failed", began, next.at, want, want+time.Second)
			time.Sleep(time.Minute)
		}
		wantCount(s.t, "lines about the wait", len(s.log.about("waiting until another scheduler")), 3)

		ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
		defer cancel()
		_, err := chronos.NewContext(ctx, chronos.Options{InMemory: true, Logger: rig.Quiet, Backups: &chronos.Backups{Store: s.shelf, Restore: &carryOn}})
		rig.WantError(s.t, err, context.DeadlineExceeded)

		began := time.Now()
		copied := s.start(readOnly)
		wantAfter(s.t, "a copy has started", began, copied.at, 0, time.Second)
		s.wantBooked(copied, 1)
		s.wantComplete(copied, false)

		s.must(live.Close())
		s.wantBooked(s.start(lockTimeout(-1)), 1) // those that have given up hold nobody up
	})
}

func TestNewGoesOnAfterACrash(t *testing.T) {
	eachStore(t, func(s *site) {
		live := s.start()
		for name, c := range map[string]struct{ startsAt, crashAt, least, most time.Duration }{
			"before the start":   {startsAt: time.Minute, least: 85 * time.Second, most: 87 * time.Second},
			"during the wait":    {crashAt: 22 * time.Second, least: 37 * time.Second, most: 49 * time.Second},
			"long ago, at night": {startsAt: time.Hour, least: time.Hour, most: time.Hour + time.Second},
		} {
			s.backedUp(live)
			began := time.Now()
			time.AfterFunc(c.crashAt, live.crash)
			time.Sleep(c.startsAt)
			live = s.start()
			wantAfter(s.t, name+": the next has started", began, live.at, c.least, c.most)
			s.wantBooked(live, s.booked)
			s.wantComplete(live, false)
		}
		s.must(live.Close()) // before its second look at the locks
		if !s.shelf.faults.keepsAll {
			wantCount(s.t, "lock files", len(s.locks()), 1)
		}
		began := time.Now()
		live = s.start()
		wantAfter(s.t, "after a clean stop, the next has started", began, live.at, 0, time.Second)
		time.Sleep(10*time.Minute + time.Second) // to repeat the calls that the crashes have lost
		s.must(live.Close())
		s.wantComplete(s.start(), true)
	})
}

// A start that fails after it has taken the lock does not hide the crash before it.
func TestCrashIsKnownUntilTheNextBackup(t *testing.T) {
	atSite(t, func(s *site) {
		live := s.start()
		s.backedUp(live)
		live.crash()
		s.shelf.fail(shelfFaults{cutsReads: true})
		if s.try().err == nil {
			s.t.Fatal("New has succeeded")
		}
		s.shelf.fail(shelfFaults{})
		s.wantComplete(s.start(), false)
	})
}

// Only the lock files tell of a crash, and they may be missing: somebody has deleted them, or an older release has
// written the backups.
func TestBackupIsCompleteOnlyAfterACleanStop(t *testing.T) {
	atSite(t, func(s *site) {
		live := s.start()
		s.book(live)
		s.must(live.Close())
		closed := s.locks()
		time.Sleep(time.Second)
		live = s.start()
		s.wantComplete(live, true)
		s.backedUp(live)
		live.crash()
		for _, name := range s.locks() {
			delete(s.shelf.files, name)
		}
		s.shelf.files[closed[0]] = nil
		s.wantComplete(s.start(), false)
	})
}

// On a full volume, an instance leaves neither a backup nor a lock.
func TestInstanceThatCouldWriteNothingIsNoCleanStop(t *testing.T) {
	atSite(t, func(s *site) {
		live := s.start()
		s.book(live)
		s.must(live.Close())
		s.shelf.fail(shelfFaults{refusesPuts: true})
		live = s.start()
		s.book(live)
		rig.WantError(s.t, live.Close(), rig.ErrBoom)
		s.shelf.fail(shelfFaults{})
		s.wantComplete(s.start(), false)
	})
}

func TestLockInASlowStore(t *testing.T) {
	for name, faults := range map[string]shelfFaults{
		"3 s": {latency: 3 * time.Second}, "without deletes": {latency: 4 * time.Second, keepsAll: true}, "11 s": {latency: 11 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				s.shelf.fail(faults)
				patient := func(o *chronos.Options) { o.Backups.CloseTimeout = 4 * time.Minute }
				live := s.start(patient)
				s.backedUp(live)
				next := s.deploy(patient)
				time.Sleep(3 * time.Minute) // CloseTimeout adds to the default of LockTimeout
				s.book(live)
				s.must(live.Close())
				live = <-next
				s.must(live.err)
				s.wantBooked(live, 2)
				s.wantComplete(live, true)

				s.backedUp(live)
				live.crash()
				if live = s.try(lockTimeout(26 * time.Second)); live.err != nil { // too short to watch the lock
					time.Sleep(time.Minute)
					live = s.start(lockTimeout(26 * time.Second))
				}
				s.wantBooked(live, 3)
			})
		})
	}
}

// The first backup of the new one and the last of the old one would have the same number, and one would be lost.
func TestWriterThatIsBackBeforeItsSuccessorHasWritten(t *testing.T) {
	for name, successorDies := range map[string]bool{"the successor goes on": false, "it dies": true} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				old := s.start()
				s.backedUp(old)
				old.way.cut.Store(true)
				s.shelf.fail(shelfFaults{upload: 3 * time.Minute / 2})
				next := s.start()
				time.Sleep(time.Second)
				s.shelf.fail(shelfFaults{})
				old.way.cut.Store(false)
				s.book(old)
				time.Sleep(time.Minute)
				if old.Status().Ready {
					t.Error("the old one is ready")
				}
				if successorDies {
					next.crash()
					time.Sleep(2 * time.Minute)
					s.must(old.Close())
					s.wantBooked(s.start(), 2)
					return
				}
				rig.WantError(t, old.Close(), chronos.ErrConflict)
				if s.backedUp(next); !next.Status().Ready {
					t.Errorf("the new one: %+v", next.Status().Backup)
				}
			})
		})
	}
}

// The old container restarts with its directory, after its successor has taken the lock.
func TestWriterThatRestartsBeforeItsSuccessorHasWritten(t *testing.T) {
	for name, faults := range map[string]shelfFaults{
		"during the restore": {download: 3 * time.Minute / 2}, "during the first upload": {upload: 3 * time.Minute / 2},
		"without deletes, so that the lock is not renewed": {download: 3 * time.Minute / 2, keepsAll: true},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				dir := s.t.TempDir()
				onDisk := func(o *chronos.Options) { o.InMemory, o.Dir = false, dir }
				old := s.start(onDisk)
				s.backedUp(old)
				old.crash()
				s.shelf.fail(faults)
				coming := s.deploy()
				time.Sleep(50 * time.Second)
				s.shelf.fail(shelfFaults{keepsAll: faults.keepsAll})
				old = s.start(onDisk)
				for range 2 {
					if old.Status().Ready {
						t.Error("the old one is ready")
					}
					time.Sleep(31 * time.Second)
				}
				_, err := old.Put(s.t.Context(), chronos.Job{ID: "lost", Handler: "h"})
				s.must(err)
				rig.WantError(t, old.Close(), chronos.ErrConflict)
				next := <-coming
				s.must(next.err)
				s.backedUp(next)
				s.must(next.Close())
				wantJobs(s.t, s.start().Scheduler, "job1", "job2")
			})
		})
	}
}

// A follower's lock counts as alive for half an hour. One from before the restore is not that of a successor.
func TestRestartIgnoresTheLockOfAPredecessor(t *testing.T) {
	atSite(t, func(s *site) {
		s.shelf.fail(shelfFaults{keepsAll: true}) // so that a leader's lock is like that of a follower
		old := s.start()
		s.backedUp(old)
		time.Sleep(10 * time.Minute)
		old.crash()
		dir := s.t.TempDir()
		onDisk := func(o *chronos.Options) { o.InMemory, o.Dir = false, dir }
		s.shelf.fail(shelfFaults{keepsAll: true, upload: time.Minute})
		s.start(onDisk).crash()
		if st := s.start(onDisk).Status(); !st.Ready {
			t.Errorf("%+v", st.Backup)
		}
	})
}

// Only a start looks for a successor. A second scheduler that comes later is the one that stops writing.
func TestRestartedWriterKeepsTheStore(t *testing.T) {
	atSite(t, func(s *site) {
		dir := s.t.TempDir()
		onDisk := func(o *chronos.Options) { o.InMemory, o.Dir = false, dir }
		live := s.start(onDisk)
		s.backedUp(live)
		s.must(live.Close())
		live = s.start(onDisk)
		s.shelf.mu.Lock()
		s.shelf.files["chronos-lock-1-1-0000000001-"+time.Now().Add(time.Minute).UTC().Format("20060102T150405Z")+"-1-0-0-held.lock"] = nil
		s.shelf.mu.Unlock()
		s.backedUp(live)
		if st := live.Status(); !st.Ready || st.Backup.Err != nil {
			t.Errorf("%+v", st.Backup)
		}
	})
}

// A scheduler that has waited for the lock knows that the others are dead, whatever times their files have.
func TestPredecessorWithAFastClock(t *testing.T) {
	atSite(t, func(s *site) {
		old := s.start()
		s.backedUp(old)
		old.crash()
		name := s.locks()[0]
		words := strings.Split(name, "-")
		words[5] = time.Now().Add(2 * time.Minute).UTC().Format("20060102T150405Z")
		delete(s.shelf.files, name)
		s.shelf.files[strings.Join(words, "-")] = nil
		began := time.Now()
		live := s.start()
		wantAfter(t, "it has started", began, live.at, 25*time.Second, 27*time.Second)
		if st := live.Status(); !st.Ready {
			t.Errorf("%+v", st.Backup)
		}
	})
}

// Somebody has moved the last backup away, or it has not reached this replica of the bucket.
func TestBackupBeforeTheLastIsNotComplete(t *testing.T) {
	atSite(t, func(s *site) {
		s.withAMistake()
		s.must(s.shelf.Delete(s.t.Context(), s.shelf.names()[2]))
		live := s.start()
		s.wantBooked(live, 2)
		s.wantComplete(live, false)
	})
}

// Without Restore, a scheduler that has lost its directory finds the backups of the one before.
func TestSchedulerWithoutRestoreIsReadyWhenItIsAlone(t *testing.T) {
	atSite(t, func(s *site) {
		first := s.start()
		s.backedUp(first)
		second := s.start(func(o *chronos.Options) { o.Backups.Restore = nil })
		time.Sleep(time.Second)
		beside := second.Status().Ready
		first.crash()
		time.Sleep(40 * time.Second)
		if st := second.Status(); beside || !st.Ready || !errors.Is(st.Backup.Err, chronos.ErrConflict) {
			s.t.Errorf("ready beside the first: %t; after its end: %t, with %+v", beside, st.Ready, st.Backup)
		}
	})
}

// A LockTimeout that is too short to watch the lock must not lock a service out for good.
func TestImpatientStartAfterACrash(t *testing.T) {
	eachStore(t, func(s *site) {
		live := s.start()
		s.backedUp(live)
		live.crash()
		time.Sleep(2 * time.Second)
		rig.WantError(s.t, s.try(lockTimeout(-1)).err, chronos.ErrLocked)
		time.Sleep(10 * time.Second)
		rig.WantError(s.t, s.try(lockTimeout(-1)).err, chronos.ErrLocked)
		time.Sleep(17 * time.Second)
		s.wantBooked(s.start(lockTimeout(-1)), 1)
	})
	t.Run("at the first try", func(t *testing.T) {
		atSite(t, func(s *site) {
			live := s.start()
			s.backedUp(live)
			live.crash()
			time.Sleep(30 * time.Second)
			s.wantBooked(s.start(lockTimeout(-1)), 1)
		})
	})
}

// The holder cannot answer while the store fails, so that time proves nothing.
func TestOutageOfTheStoreEndsNoLock(t *testing.T) {
	for name, c := range map[string]struct {
		faults      shelfFaults
		from, until time.Duration
	}{
		"down":                        {shelfFaults{down: true}, 8 * time.Second, 27 * time.Second},
		"refuses writes for a while":  {shelfFaults{refusesPuts: true}, 3 * time.Second, 27 * time.Second},
		"refuses writes till the end": {shelfFaults{refusesPuts: true}, 0, 59 * time.Second},
		"refuses writes":              {shelfFaults{refusesPuts: true}, 0, 2 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				s.backedUp(s.start())
				time.AfterFunc(c.from, func() { s.shelf.fail(c.faults) })
				time.AfterFunc(c.until, func() { s.shelf.fail(shelfFaults{}) })
				err := s.try().err
				if rig.WantError(t, err, chronos.ErrLocked); c.until > time.Minute {
					rig.WantError(t, err, rig.ErrBoom)
					wantCount(t, "warnings of the holder", len(s.log.about("cannot renew the lock")), 1)
				}
			})
		})
	}
}

// A store that refuses writes never stops jobs.
func TestNewNeedsNoLockOfItsOwn(t *testing.T) {
	atSite(t, func(s *site) {
		live := s.start()
		s.book(live)
		s.must(live.Close())
		s.shelf.fail(shelfFaults{refusesPuts: true})
		s.wantBooked(s.start(), 1)
		s.shelf.fail(shelfFaults{})
		time.Sleep(3 * time.Second)
		rig.WantError(s.t, s.try().err, chronos.ErrLocked)
	})
}

func TestOnlyOneOfSeveralNewSchedulersStarts(t *testing.T) {
	eachStore(t, func(s *site) {
		s.shelf.fail(shelfFaults{slow: true, keepsAll: s.shelf.faults.keepsAll}) // so that each finds the store free
		started := 0
		for _, next := range []<-chan *instance{s.deploy(), s.deploy(), s.deploy()} {
			if err := (<-next).err; err == nil {
				started++
			} else {
				rig.WantError(s.t, err, chronos.ErrLocked)
			}
		}
		wantCount(s.t, "schedulers that have started", started, 1)
	})
}

// A writer that could not reach the store is taken for dead. When it is back, it steps aside, however short the break was.
func TestWriterThatWasTakenForDead(t *testing.T) {
	atSite(t, func(s *site) {
		var probes chronos.Probes
		old := s.start(func(o *chronos.Options) { o.Probes = &probes })
		defer s.run(old)()
		s.backedUp(old)
		old.way.cut.Store(true)
		next := s.start()
		old.way.cut.Store(false)
		s.book(next)
		time.Sleep(11 * time.Second)
		ready := httptest.NewRecorder()
		probes.Ready(ready, nil)
		if st := old.Status(); st.Ready || !errors.Is(st.Backup.Err, chronos.ErrConflict) || ready.Code != http.StatusServiceUnavailable ||
			!strings.Contains(ready.Body.String(), "store of backups") {
			s.t.Errorf("the old one: %+v; its probe says %s", st.Backup, ready.Body)
		}
		wantCount(s.t, "errors", len(s.log.about("the newest backup is of another")), 1)
		s.shelf.fail(shelfFaults{down: true})
		time.Sleep(2 * time.Minute)
		if s.shelf.fail(shelfFaults{}); old.Status().Ready || !next.Status().Ready {
			s.t.Errorf("while the store is down, the old one is ready: %t; the new one: %t", old.Status().Ready, next.Status().Ready)
		}
		time.Sleep(11 * time.Second)
		s.must(next.Close())
		last := s.start(lockTimeout(-1)) // the old one holds nobody up
		s.wantBooked(last, s.booked)

		s.must(last.Close())
		for _, name := range s.shelf.names() { // as the error advises, if the old one is the right one
			if name > old.Status().Backup.Name {
				s.must(s.shelf.Delete(s.t.Context(), name))
			}
		}
		time.Sleep(21 * time.Second)
		if !old.Status().Ready {
			s.t.Errorf("after the repair: %+v", old.Status().Backup)
		}
		rig.WantError(s.t, s.try().err, chronos.ErrLocked)
	})
}

func TestLockLeavesFewFiles(t *testing.T) {
	eachStore(t, func(s *site) {
		keepsAll := s.shelf.faults.keepsAll
		crashed := s.start()
		s.backedUp(crashed)
		rig.WantError(s.t, s.try().err, chronos.ErrLocked)
		crashed.crash()
		live := s.start()
		before := len(s.locks())
		time.Sleep(time.Hour)
		if n := len(s.locks()); keepsAll && n > before+12 || !keepsAll && n != 1 {
			s.t.Errorf("%d lock files after an hour, and %d before", n, before)
		}
		s.must(live.Close())
		if left := s.locks(); !keepsAll && (len(left) != 1 || !strings.HasSuffix(left[0], "closed.lock")) {
			s.t.Errorf("after Close: %v", left)
		}
	})
}

// A process that restarts with its directory has state, or finds only its own lock.
func TestRestartDoesNotWaitForItself(t *testing.T) {
	atSite(t, func(s *site) {
		dir := s.t.TempDir()
		onDisk := func(o *chronos.Options) { o.InMemory, o.Dir = false, dir }
		s.start(onDisk).crash()
		began := time.Now()
		live := s.start(onDisk)
		s.book(live)
		live.crash()
		live = s.start(onDisk)
		wantAfter(s.t, "two restarts have ended", began, live.at, 0, 10*time.Second)
		wantCount(s.t, "lock files", len(s.locks()), 1)
		wantLines(s.t, s.log.about("Backups.RestoreBefore"))
	})
}

// The new cluster waits for the last node of the old one, which may not be its leader.
func TestSwitchBetweenClusters(t *testing.T) {
	atNight(t, func(n *night) {
		n.backedUp("early")
		old := n.Cluster
		time.Sleep(15 * time.Second)
		puts := n.shelf.count(&n.shelf.otherPuts)
		time.Sleep(time.Minute)
		wantCount(n.T, "renewals of three nodes in a minute", n.shelf.count(&n.shelf.otherPuts)-puts, 6)

		next := &night{shelf: n.shelf, log: n.log, Cluster: old}
		var starting sync.WaitGroup
		starting.Go(func() { next.start("x", "y", "z") })
		time.Sleep(5 * time.Second)
		old.Close(old.Leader())
		time.Sleep(40 * time.Second)
		n.put(old.Leader(), "late")
		old.CloseAll()
		closed := time.Now()
		starting.Wait()
		defer next.CloseAll()
		wantAfter(n.T, "the new cluster has started", closed, time.Now(), 0, 3*time.Second)
		wantJobs(n.T, next.Nodes["z"], "early", "late")
		next.backedUp("new")
		n.wantRestored("early", "late", "new")
		wantLines(n.T, slices.Concat(n.log.about("the newest backup is of"), n.log.about("a copy of"), n.log.about("backups fail")))
	})
}

// A follower that is behind sees a backup whose claim it does not know.
func TestFollowerIsNotDisplacedByItsLeader(t *testing.T) {
	atNight(t, func(n *night) {
		follower, leader := n.Follower(), n.Leader()
		n.Net.Isolate("addr-" + follower)
		n.put(leader, "job")
		time.Sleep(3 * nightInterval)
		synctest.Wait()
		if !slices.ContainsFunc(n.shelf.allNames(), isBackup) {
			n.T.Fatal("there is no backup")
		}
		locks := slices.DeleteFunc(n.shelf.allNames(), isBackup)
		wantCount(n.T, "nodes that hold the lock", len(locks), 3)
		n.Net.Join("addr-" + follower)
		time.Sleep(10 * time.Second)
	})
}

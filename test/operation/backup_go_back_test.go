package operation

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

func before(t time.Time) func(*chronos.Options) {
	return func(o *chronos.Options) { o.Backups.RestoreBefore = t }
}

func keepTwo(o *chronos.Options) {
	o.Backups.Keep, o.Backups.KeepDays, o.Backups.Interval = 2, -1, time.Minute
}

// withAMistake leaves a store whose backups have 1, 2 and 3 jobs. It returns the times before the second and the third.
func (s *site) withAMistake() (second, third time.Time) {
	live := s.start()
	s.backedUp(live)
	second = time.Now()
	s.backedUp(live)
	third = time.Now()
	s.book(live)
	s.must(live.Close())
	time.Sleep(time.Second)
	return second, third
}

func TestGoBack(t *testing.T) {
	rig.PassesDays(t)
	atSite(t, func(s *site) {
		mistake, _ := s.withAMistake()
		all := s.shelf.names()
		live := s.start(before(mistake), keepTwo)
		s.wantBooked(live, 1)
		s.wantComplete(live, false)
		s.book(live)
		s.must(live.Close())

		live = s.start(before(mistake), keepTwo) // somebody has forgotten to remove it
		s.wantBooked(live, 2)
		wantCount(s.t, "warnings about the option", len(s.log.about("Backups.RestoreBefore has been applied")), 1)
		s.wantBooked(s.start(before(mistake), readOnly), 1)
		s.must(live.Close())

		live = s.start(keepTwo)
		wantJobs(s.t, live.Scheduler, "job1", "job4")
		isThere := func(name string) bool { return slices.Contains(s.shelf.names(), name) }
		time.Sleep(23 * time.Hour)
		if !isThere(all[1]) || !isThere(all[2]) || isThere(all[0]) {
			s.t.Errorf("within a day, the store has %v of %v", s.shelf.names(), all)
		}
		time.Sleep(62 * time.Minute)
		if isThere(all[1]) || isThere(all[2]) {
			s.t.Errorf("after a day, the store has %v of %v", s.shelf.names(), all)
		}
	})
}

// The newer backups lose even if the scheduler that has gone back leaves no good one of its own.
func TestGoingBackOutlastsACrashAndDamage(t *testing.T) {
	atSite(t, func(s *site) {
		mistake, _ := s.withAMistake()
		s.shelf.fail(shelfFaults{upload: time.Minute})
		live := s.start(before(mistake))
		time.Sleep(time.Second)
		if st := live.Status().Backup; st.Name != s.shelf.names()[0] {
			s.t.Errorf("the status names a backup that is set aside: %+v", st)
		}
		live.crash()
		s.shelf.fail(shelfFaults{})
		live = s.start()
		s.wantBooked(live, 1)
		s.must(live.Close())
		s.shelf.damage(live.Status().Backup.Name)
		s.wantBooked(s.start(), 1)
	})
}

func TestGoingBackTooFarCanBeCorrected(t *testing.T) {
	atSite(t, func(s *site) {
		tooEarly, mistake := s.withAMistake()
		s.must(s.start(before(tooEarly)).Close())
		s.shelf.fail(shelfFaults{upload: time.Minute})
		live := s.start(before(mistake))
		s.wantBooked(live, 2)
		live.crash()
		s.wantBooked(s.start(readOnly), 2)
		s.shelf.fail(shelfFaults{})
		live = s.start(before(tooEarly)) // a rollback has brought an old manifest
		s.wantBooked(live, 2)
		s.must(live.Close())
		s.wantBooked(s.start(before(time.Now().Add(time.Hour))), 2)
		wantCount(s.t, "warnings about a late time", len(s.log.about("Backups.RestoreBefore is after the newest")), 1)
	})
}

// By then, the backups after the first way back are removed, and those that it has set aside are still there.
func TestGoingBackAgainPassesOverTheFirstMistake(t *testing.T) {
	atSite(t, func(s *site) {
		days := func(o *chronos.Options) { o.Backups.Keep, o.Backups.KeepDays = 2, 7 }
		live := s.start(days)
		s.book(live)
		time.Sleep(65 * time.Minute) // so that KeepDays keeps this backup
		first := time.Now()
		s.must(live.Delete(s.t.Context(), "job1"))
		s.must(live.Close())
		time.Sleep(time.Minute)
		live = s.start(days, before(first))
		s.backedUp(live)
		second := time.Now()
		for range 4 {
			s.backedUp(live)
		}
		s.must(live.Close())
		wantJobs(s.t, s.start(days, before(second)).Scheduler, "job1")
	})
}

func TestGoBackToADamagedBackup(t *testing.T) {
	atSite(t, func(s *site) {
		mistake, _ := s.withAMistake()
		s.shelf.damage(s.shelf.names()[0])
		if err := s.try(before(mistake)).err; !errors.Is(err, chronos.ErrCorrupt) || !strings.Contains(err.Error(), "choose a later") {
			t.Errorf("New: %v", err)
		}
	})
}

// The name of a backup has whole seconds.
func TestGoBackToJustBeforeABackup(t *testing.T) {
	atSite(t, func(s *site) {
		live := s.start()
		s.backedUp(live)
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1200 * time.Millisecond)))
		mistake := time.Now()
		time.Sleep(time.Millisecond)
		s.book(live)
		s.must(live.Close())
		s.wantBooked(s.start(before(mistake), readOnly), 1)
		time.Sleep(time.Millisecond)
		s.wantBooked(s.start(before(time.Now()), readOnly), 2)
		s.shelf.files[s.shelf.names()[1]] = nil
		s.wantBooked(s.start(before(time.Now()), readOnly), 1)
	})
}

func TestGoBackInVain(t *testing.T) {
	atSite(t, func(s *site) {
		began := time.Now()
		rig.WantError(s.t, s.try(before(began)).err, chronos.ErrNotFound)
		mistake, _ := s.withAMistake()
		if err := s.try(before(began)).err; !errors.Is(err, chronos.ErrNotFound) || !strings.Contains(err.Error(), "the oldest is of 2000-01-01T00:01:00Z") {
			s.t.Errorf("before the oldest backup: %v", err)
		}
		s.shelf.fail(shelfFaults{refusesPuts: true})
		rig.WantError(s.t, s.try(before(mistake)).err, rig.ErrBoom)
		s.shelf.fail(shelfFaults{})

		dir := s.t.TempDir()
		onDisk := func(o *chronos.Options) { o.InMemory, o.Dir = false, dir }
		live := s.start(onDisk)
		rig.WantError(s.t, s.try(before(mistake)).err, chronos.ErrLocked)
		s.must(live.Close())
		live = s.start(onDisk, before(mistake))
		s.wantBooked(live, 3)
		wantCount(s.t, "warnings", len(s.log.about("Backups.RestoreBefore has no effect")), 1)
		s.must(live.Close())

		// Somebody goes back, and then thinks better of it and starts the old directory.
		s.shelf.fail(shelfFaults{upload: time.Minute})
		s.start(before(mistake)).crash()
		s.shelf.fail(shelfFaults{})
		s.must(s.shelf.Delete(s.t.Context(), s.shelf.names()[0]))
		rig.WantError(s.t, s.try(readOnly).err, chronos.ErrNotFound)
		time.Sleep(25 * time.Second) // until then, the lock may be that of a live successor
		s.must(s.start(onDisk).Close())
		s.wantBooked(s.start(readOnly), 3)
	})
}

// Right after going back, the option is what the operator has meant. Later, it is one that somebody has forgotten, or set anew.
func TestRestartWithRestoreBefore(t *testing.T) {
	atSite(t, func(s *site) {
		mistake, _ := s.withAMistake()
		dir := s.t.TempDir()
		onDisk := func(o *chronos.Options) { o.InMemory, o.Dir = false, dir }
		for _, warnings := range []int{0, 0, 1} {
			s.must(s.start(onDisk, before(mistake)).Close())
			wantCount(s.t, "warnings", len(s.log.about("Backups.RestoreBefore has no effect")), warnings)
			time.Sleep(40 * time.Minute)
		}
	})
}

// Somebody sets the option, leaves the directory as it is, and forgets both. Later the directory is lost.
func TestUnusedRestoreBeforeExpires(t *testing.T) {
	for name, c := range map[string]struct {
		isDown  bool // the store, at the start
		newJobs int
		later   time.Duration
		want    int
	}{
		"the service has gone on": {newJobs: 1, want: 4},
		"the store was down":      {isDown: true, newJobs: 1, want: 4},
		"nothing has changed":     {later: 2 * time.Hour, want: 3},
		"corrected at once":       {want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				mistake, _ := s.withAMistake()
				dir := s.t.TempDir()
				onDisk := func(o *chronos.Options) { o.InMemory, o.Dir = false, dir }
				s.must(s.start(onDisk).Close())
				s.shelf.fail(shelfFaults{refusesPuts: c.isDown})
				live := s.start(onDisk, before(mistake))
				time.Sleep(time.Second)
				s.shelf.fail(shelfFaults{})
				for range c.newJobs {
					s.book(live)
				}
				s.must(live.Close())
				time.Sleep(c.later)

				live = s.start(before(mistake))
				s.wantBooked(live, c.want)
				s.must(live.Close())
				s.wantBooked(s.start(before(mistake.Add(time.Millisecond))), 1)
			})
		})
	}
}

func TestClusterGoesBack(t *testing.T) {
	atNight(t, func(n *night) {
		n.put("a", "good")
		n.CloseAll()
		time.Sleep(time.Second)
		n.start("a", "b", "c")
		time.Sleep(time.Second)
		mistake := time.Now()
		n.put("a", "bad")
		n.CloseAll()
		n.before = mistake
		n.start("x", "y", "z")
		wantJobs(n.T, n.Nodes["y"], "good")
		n.put("x", "new")
		n.CloseAll()
		n.wantRestored("good", "new")
		wantCount(n.T, "lines", len(n.log.about("going back to an older backup")), 1)
		wantLines(n.T, n.log.about("Backups.RestoreBefore has"))
	})
}

// The service is deployed twice a day, and each instance leaves the backups that later ones need.
func TestKeepDaysAcrossDeployments(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	atSite(t, func(s *site) {
		options := func(o *chronos.Options) { o.Backups.Keep, o.Backups.KeepDays, o.Backups.Interval = 2, 1, time.Minute }
		var times []time.Time
		for range 3 {
			live := s.start(options)
			for range 20 {
				time.Sleep(time.Minute)
				s.book(live)
				time.Sleep(30 * time.Minute)
				times = append(times, time.Now())
			}
			s.must(live.Close())
		}
		if n := len(s.shelf.names()); n < 24 || n > 2+25+1 {
			s.t.Errorf("the store has %d backups", n)
		}
		for _, i := range []int{14, 40} { // 23 and 10 hours ago
			copied, n := s.start(before(times[i]), readOnly), 0
			for range copied.Jobs(s.t.Context(), nil) {
				n++
			}
			if n > i+1 || n < i-1 {
				s.t.Errorf("the backup before %v has %d jobs, and there were %d", times[i], n, i+1)
			}
		}
	})
}

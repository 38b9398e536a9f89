package operation

import (
	"context"
	"io"
	"io/fs"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestRequiredBackups(t *testing.T) {
	atSite(t, func(s *site) {
		required := func(o *chronos.Options) { o.Backups.Required = true }
		rig.WantError(s.t, s.try(required).err, chronos.ErrNotFound)
		rig.WantError(s.t, s.try(required, readOnly).err, chronos.ErrNotFound)
		rig.WantSame(s.t, "files", s.shelf.allNames(), nil)

		s.wantBooked(s.start(readOnly), 0)
		live := s.start()
		s.book(live)
		next := s.deploy(required) // the first backup is the last one of the old instance
		time.Sleep(2 * time.Second)
		s.must(live.Close())
		live = <-next
		s.must(live.err)
		s.wantBooked(live, 1)
	})
}

func TestCrashBeforeTheFirstBackupIsReported(t *testing.T) {
	atSite(t, func(s *site) {
		live := s.start()
		s.book(live)
		wantLines(s.t, s.log.about("an earlier scheduler has ended"))
		live.crash()
		s.wantBooked(s.start(), 0)
		wantCount(s.t, "warnings", len(s.log.about("an earlier scheduler has ended")), 1)
	})
}

// failsOnce is a shelf whose n-th call of List or Open fails.
type failsOnce struct {
	*shelf
	n int
}

func (f *failsOnce) List(ctx context.Context) ([]string, error) {
	if f.n--; f.n == 0 {
		return nil, rig.ErrBoom
	}
	return f.shelf.List(ctx)
}

func (f *failsOnce) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	if f.n--; f.n == 0 {
		return nil, rig.ErrBoom
	}
	return f.shelf.Open(ctx, name)
}

func TestStartOutlastsAShortFailure(t *testing.T) {
	atSite(t, func(s *site) {
		mistake, _ := s.withAMistake()
		for n := 1; n <= 3; n++ { // the list, the head, and the backup
			s.wantBooked(s.start(readOnly, before(mistake), func(o *chronos.Options) { o.Backups.Store = &failsOnce{s.shelf, n} }), 1)
		}
		wantCount(s.t, "warnings", len(s.log.about("the store of backups fails")), 3)
		for _, faults := range []shelfFaults{{down: true}, {cutsReads: true}} {
			s.shelf.fail(faults)
			time.AfterFunc(10*time.Second, func() { s.shelf.fail(shelfFaults{}) })
			live := s.start()
			s.wantBooked(live, 3)
			s.must(live.Close())

			s.shelf.fail(faults)
			began := time.Now()
			if live = s.try(); live.err == nil {
				s.t.Errorf("New has succeeded with %+v", faults)
			}
			wantAfter(s.t, "New has failed", began, live.at, 20*time.Second, 21*time.Second)
		}
		began := time.Now()
		missing := s.try(func(o *chronos.Options) { o.Backups.Store = backup.Dir(s.t.TempDir() + "/missing") })
		rig.WantError(s.t, missing.err, fs.ErrNotExist)
		wantAfter(s.t, "without its directory, New has failed", began, missing.at, 0, time.Second)
	})
}

func TestRefusedDeletesFailNoBackup(t *testing.T) {
	atSite(t, func(s *site) {
		s.shelf.fail(shelfFaults{keepsAll: true})
		live := s.start(keepTwo)
		for range 4 {
			s.backedUp(live)
			if st := live.Status().Backup; st.Err != nil || st.Overdue {
				s.t.Errorf("%+v", st)
			}
		}
		wantCount(s.t, "warnings", len(s.log.about("cannot remove old backups")), 1)
		s.shelf.fail(shelfFaults{})
		time.Sleep(11 * time.Minute)
		wantCount(s.t, "files when deletes work", len(s.shelf.allNames()), 3)
		wantCount(s.t, "lines about that", len(s.log.about("old backups can be removed")), 1)
		s.shelf.fail(shelfFaults{keepsAll: true})
		s.book(live)
		s.must(live.Close())
		wantLines(s.t, s.log.about("backups fail"))
	})
}

func TestCopyWithoutHoldWarns(t *testing.T) {
	atSite(t, func(s *site) {
		s.withAMistake()
		s.start(readOnly)
		s.start()
		wantLines(s.t, s.log.about("this copy runs"))
		wantCount(s.t, "warnings about Hold", len(s.log.about("RestoreOptions.Hold has paused")), 1)
		wantLines(s.t, s.log.about("raised the feature level"))
		s.start(func(o *chronos.Options) { o.Backups.ReadOnly = true })
		wantCount(s.t, "warnings", len(s.log.about("this copy runs")), 1)
	})
}

package operation

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// longListing is a store with many old files. A listing lacks what is stored while it runs.
type longListing struct {
	backup.Store
	takes time.Duration
}

func (l longListing) List(ctx context.Context) ([]string, error) {
	names, err := l.Store.List(ctx)
	if err != nil {
		return nil, err
	}
	return names, pass(ctx, l.takes)
}

func listingTakes(d time.Duration) func(*chronos.Options) {
	return func(o *chronos.Options) { o.Backups.Store = longListing{o.Backups.Store, d} }
}

func TestDeploymentsWithALongListingLoseNothing(t *testing.T) {
	for _, takes := range []time.Duration{2 * time.Second, 21 * time.Second, 130 * time.Second} {
		t.Run(takes.String(), func(t *testing.T) {
			atSite(t, func(s *site) {
				s.shelf.fail(shelfFaults{keepsAll: true})
				live := s.start(listingTakes(takes))
				s.book(live)
				s.must(live.Close()) // before it has listed the store again
				began := time.Now()
				live = s.start(listingTakes(takes))
				wantAfter(s.t, "the second has started", began, live.at, 0, 2*takes+time.Second)

				stop := s.run(live)
				next := s.deploy(listingTakes(takes))
				time.Sleep(2 * takes)
				began = time.Now()
				stop()
				s.book(live)
				s.must(live.Close())
				wantAfter(s.t, "the stop has ended", began, time.Now(), 0, 8*time.Second)
				live = <-next
				s.must(live.err)
				s.wantBooked(live, s.booked)
				s.wantComplete(live, true)
			})
		})
	}
}

// The drain begins during a listing, and the process is killed before Close.
func TestCrashAfterADrainWithALongListing(t *testing.T) {
	eachStore(t, func(s *site) {
		slow := listingTakes(21 * time.Second)
		live := s.start(slow)
		s.run(live)()
		live.crash()
		s.wantBooked(s.start(slow), s.booked)
	})
}

func TestLongListingLetsInNoSecondWriter(t *testing.T) {
	atSite(t, func(s *site) {
		slow := listingTakes(21 * time.Second)
		old := s.start(slow)
		s.book(old)
		rig.WantError(s.t, s.try(slow).err, chronos.ErrLocked)

		old.way.cut.Store(true)
		s.start(slow)
		old.way.cut.Store(false)
		s.book(old)
		stored := len(s.shelf.names())
		if old.Close() == nil {
			s.t.Error("the old writer has relied on a listing from before its successor")
		}
		wantCount(s.t, "backups", len(s.shelf.names()), stored)
	})
}

func TestClusterStopsWithALongListing(t *testing.T) {
	atNight(t, func(n *night) {
		n.backedUp("early")
		n.shelf.fail(shelfFaults{listing: 21 * time.Second})
		time.Sleep(time.Minute) // the first long listing could be a stall; the second shows the pace
		n.put(n.Leader(), "late")
		n.CloseAll()
		n.shelf.fail(shelfFaults{})
		n.wantRestored("early", "late")
	})
}

package operation

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestLastBackupAfterALongDrain(t *testing.T) {
	for name, c := range map[string]struct {
		upload, closeTimeout time.Duration
		lost                 int
	}{
		"the last one is cut off":          {upload: 3 * time.Second, lost: 1},
		"that of the drain ends in Close":  {upload: 7500 * time.Millisecond, lost: 1},
		"CloseTimeout gives it the time":   {upload: 3 * time.Second, closeTimeout: 4 * time.Second},
		"the lock outlasts a long upload":  {upload: 40 * time.Second, closeTimeout: time.Minute},
		"CloseTimeout is shorter, as told": {upload: time.Second, closeTimeout: 500 * time.Millisecond, lost: 1},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				live := s.start(closeTimeout(c.closeTimeout))
				stop := s.run(live)
				time.Sleep(2 * time.Minute)
				s.book(live)
				s.shelf.fail(shelfFaults{upload: c.upload})
				next := s.deploy()
				began := time.Now()
				stop()
				s.book(live)
				err := live.Close()
				if c.lost == 0 {
					s.must(err)
				} else if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "Backups.CloseTimeout") || live.Close() == nil {
					s.t.Errorf("Close: %v", err)
				}
				closed := time.Now()
				if c.closeTimeout == 0 {
					wantAfter(s.t, "the stop has ended", began, closed, 7*time.Second, 10*time.Second)
				}
				live = <-next
				s.must(live.err)
				wantAfter(s.t, "the next has started", closed, live.at, 0, time.Second)
				s.wantBooked(live, s.booked-c.lost)
				s.wantComplete(live, c.lost == 0)
			})
		})
	}
}

// Close finds an upload under way, and has 7 s.
func TestCloseDuringAnUpload(t *testing.T) {
	for name, c := range map[string]struct {
		upload, elapsed time.Duration
		changed, fails  bool
	}{
		"it has all changes":                {upload: 6 * time.Second, elapsed: 2 * time.Second},
		"a new one is complete in time":     {upload: 6 * time.Second, elapsed: 2 * time.Second, changed: true},
		"the last has shown that it is not": {upload: 8 * time.Second, elapsed: 2 * time.Second, changed: true, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				s.shelf.fail(shelfFaults{upload: c.upload})
				live := s.start()
				s.book(live)
				time.Sleep(2 * time.Minute)
				s.book(live)
				for puts := s.shelf.count(&s.shelf.puts); s.shelf.count(&s.shelf.puts) == puts; {
					time.Sleep(100 * time.Millisecond)
				}
				time.Sleep(c.elapsed)
				want := s.booked
				if c.changed {
					s.book(live)
				}
				if !c.fails {
					want = s.booked
				}
				began := time.Now()
				if err := live.Close(); (err != nil) != c.fails {
					s.t.Errorf("Close: %v", err)
				}
				if !c.changed {
					wantAfter(s.t, "Close has returned", began, time.Now(), 0, c.upload-c.elapsed)
				}
				s.wantBooked(s.start(), want)
			})
		})
	}
}

// The upload of the drain has all changes, so Close takes it for the last backup. The store has cut it off.
func TestCloseChecksTheBackupOfTheDrain(t *testing.T) {
	atSite(t, func(s *site) {
		live := s.start()
		ctx, cancel := context.WithCancel(s.t.Context())
		go func() { _ = live.Run(ctx) }()
		s.backedUp(live)
		s.book(live)
		s.shelf.fail(shelfFaults{cutsPuts: true, upload: 2 * time.Second, slow: true})
		cancel()
		time.Sleep(2 * time.Second)
		s.shelf.fail(shelfFaults{slow: true})
		s.must(live.Close())
		s.wantBooked(s.start(), 2)
	})
}

func closeTimeout(d time.Duration) func(*chronos.Options) {
	return func(o *chronos.Options) { o.Backups.CloseTimeout = d }
}

func TestLastBackupOutlastsAFailure(t *testing.T) {
	for name, c := range map[string]struct {
		faults       shelfFaults
		lasts, limit time.Duration
	}{
		"writes are refused":   {faults: shelfFaults{refusesPuts: true}, lasts: 5500 * time.Millisecond},
		"the store is down":    {faults: shelfFaults{down: true}, lasts: 50 * time.Second, limit: time.Minute},
		"an upload is damaged": {faults: shelfFaults{cutsPuts: true}, lasts: 500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				live := s.start(closeTimeout(c.limit))
				s.backedUp(live)
				s.book(live)
				s.shelf.fail(c.faults)
				time.AfterFunc(c.lasts, func() { s.shelf.fail(shelfFaults{}) })
				s.must(live.Close())
				s.wantBooked(s.start(), 2)
			})
		})
	}
}

// The time ends during a try. The error also has the failure that has used it up.
func TestCloseNamesTheFirstFailure(t *testing.T) {
	atSite(t, func(s *site) {
		live := s.start()
		s.book(live)
		s.shelf.fail(shelfFaults{down: true})
		time.AfterFunc(5500*time.Millisecond, func() { s.shelf.fail(shelfFaults{upload: 3 * time.Second}) })
		err := live.Close()
		rig.WantError(s.t, err, context.DeadlineExceeded)
		rig.WantError(s.t, err, rig.ErrBoom)
	})
}

func TestUploadOfTheDrainLeavesTimeForTheLastBackup(t *testing.T) {
	for name, c := range map[string]struct{ usual, inDrain, limit time.Duration }{
		"it hangs":                     {inDrain: time.Hour},
		"it hangs, with CloseTimeout":  {usual: time.Second, inDrain: time.Hour, limit: 10 * time.Second},
		"CloseTimeout is just as long": {usual: 11 * time.Second, inDrain: 11 * time.Second, limit: 12 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				s.shelf.fail(shelfFaults{upload: c.usual})
				live := s.start(closeTimeout(c.limit))
				stop := s.run(live)
				time.Sleep(2 * time.Minute)
				s.book(live)
				s.shelf.fail(shelfFaults{upload: c.inDrain})
				stop()
				s.shelf.fail(shelfFaults{upload: c.usual})
				s.book(live)
				s.must(live.Close())
				s.wantBooked(s.start(), s.booked)
			})
		})
	}
}

// The manual's way to give a file to nodes that restore from their store.
func TestFileGetsIntoAStore(t *testing.T) {
	atSite(t, func(s *site) {
		var file bytes.Buffer
		source := s.start(func(o *chronos.Options) { o.Backups = nil })
		s.book(source)
		written := time.Now()
		s.must(source.Backup(s.t.Context(), &file))
		s.must(source.Close())
		time.Sleep(72 * time.Hour)
		s.shelf.fail(shelfFaults{upload: 22 * time.Second})
		small := s.start(closeTimeout(5 * time.Minute))
		s.must(small.RestoreWith(s.t.Context(), &file, carryOn))
		s.must(small.Close())
		live := s.start()
		s.wantBooked(live, 1)
		if r := live.Status().Restored; r.Complete || !r.RepeatFrom.Equal(written) {
			t.Errorf("the file is of %v: %+v", written, r)
		}
	})
}

func TestCloseFailsOnlyIfTheNextStartLacksSomething(t *testing.T) {
	noRestore := func(o *chronos.Options) { o.Backups.Restore = nil }
	ephemeral := func(o *chronos.Options) {
		net := rig.NewCluster(t, "local").Options("local")
		o.Backups.Restore, o.Node, o.Cluster = nil, "local", net.Cluster
		o.Cluster.Ephemeral = true
	}
	for name, c := range map[string]struct {
		change          func(*chronos.Options)
		saved, unsaved  bool
		wantErrContains string
	}{
		"with Restore":              {saved: true, unsaved: true, wantErrContains: "the changes since 2000-01-01T00:01:00Z"},
		"before any backup":         {unsaved: true, wantErrContains: "lack all changes"},
		"with Ephemeral":            {change: ephemeral, unsaved: true, wantErrContains: "the last backup has failed"},
		"with neither":              {change: noRestore, saved: true, unsaved: true},
		"in a cluster with volumes": {change: func(o *chronos.Options) { ephemeral(o); o.Cluster.Ephemeral = false }, unsaved: true},
		"the newest has all":        {saved: true},
		"there is nothing to do":    {},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				live := s.start(func(o *chronos.Options) {
					if c.change != nil {
						c.change(o)
					}
				})
				if c.saved {
					s.backedUp(live)
				}
				if c.unsaved {
					s.book(live)
				}
				s.shelf.fail(shelfFaults{down: true})
				began := time.Now()
				err := live.Close()
				if c.wantErrContains == "" {
					s.must(err)
					wantAfter(s.t, "Close has returned", began, time.Now(), 0, time.Second)
				} else if !errors.Is(err, rig.ErrBoom) || !strings.Contains(err.Error(), c.wantErrContains) {
					s.t.Errorf("Close: %v", err)
				}
			})
		})
	}
}

// A call that has begun before Close may be committed after the last backup has taken the state.
func TestNoCallIsAcknowledgedAfterTheLastBackup(t *testing.T) {
	atSite(t, func(s *site) {
		s.shelf.fail(shelfFaults{upload: 3 * time.Second})
		live := s.start()
		s.book(live)
		result := make(chan error, 1)
		go func() {
			_, err := live.Put(&lateContext{Context: s.t.Context()}, chronos.Job{ID: "late", Handler: "h"})
			result <- err
		}()
		time.Sleep(time.Second)
		s.must(live.Close())
		err := <-result
		rig.WantError(s.t, err, chronos.ErrClosed)
		rig.WantError(s.t, err, chronos.ErrUncertain)
		s.wantBooked(s.start(), 1)
	})
}

// lateContext holds its call up for two seconds, just after the call has found the scheduler open.
type lateContext struct {
	context.Context
	slept bool
}

func (c *lateContext) Err() error {
	if !c.slept {
		c.slept = true
		time.Sleep(2 * time.Second)
	}
	return c.Context.Err()
}

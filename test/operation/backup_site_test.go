package operation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A site is a service of one replica without a volume, with the default options.
type site struct {
	t      *testing.T
	shelf  *shelf
	log    *logbook
	booked int
}

// An instance is one process of a site.
type instance struct {
	*chronos.Scheduler
	way *cutOffShelf
	err error     // of New
	at  time.Time // when New returned
}

func atSite(t *testing.T, test func(s *site)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(&site{t: t, shelf: newShelf(), log: &logbook{}}) })
}

// try calls New. The instance is closed at the end of the test.
func (s *site) try(changes ...func(*chronos.Options)) *instance {
	i := &instance{way: &cutOffShelf{shelf: s.shelf}}
	o := chronos.Options{InMemory: true, Logger: s.log.logger("local"), Backups: &chronos.Backups{Store: i.way, Restore: &carryOn}}
	for _, change := range changes {
		change(&o)
	}
	if i.Scheduler, i.err = rig.New(s.t, o); i.err == nil {
		s.t.Cleanup(func() { _ = i.Close() })
	}
	i.at = time.Now()
	return i
}

// start is try for a New that must succeed.
func (s *site) start(changes ...func(*chronos.Options)) *instance {
	s.t.Helper()
	i := s.try(changes...)
	s.must(i.err)
	synctest.Wait() // for its first look at the store
	return i
}

// deploy calls New in the background.
func (s *site) deploy(changes ...func(*chronos.Options)) <-chan *instance {
	next := make(chan *instance, 1)
	go func() { next <- s.try(changes...) }()
	return next
}

func lockTimeout(d time.Duration) func(*chronos.Options) {
	return func(o *chronos.Options) { o.LockTimeout = d }
}

func readOnly(o *chronos.Options) {
	o.Backups.ReadOnly, o.Backups.Restore = true, &chronos.RestoreOptions{CarryOn: true, Hold: true}
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// book adds a job that has not been there before.
func (s *site) book(i *instance) {
	s.t.Helper()
	s.booked++
	_, err := i.Put(s.t.Context(), chronos.Job{ID: fmt.Sprint("job", s.booked), Handler: "h"})
	s.must(err)
}

// backedUp is book, and waits for the backup.
func (s *site) backedUp(i *instance) {
	s.t.Helper()
	s.book(i)
	time.Sleep(5*time.Minute + time.Second)
}

func (s *site) wantBooked(i *instance, want int) {
	s.t.Helper()
	n := 0
	for _, err := range i.Jobs(s.t.Context(), nil) {
		s.must(err)
		n++
	}
	wantCount(s.t, "jobs", n, want)
}

func (s *site) wantComplete(i *instance, want bool) {
	s.t.Helper()
	if restored := i.Status().Restored; restored == nil || restored.Complete != want {
		s.t.Errorf("the restore is %+v, and Complete should be %t", restored, want)
	}
}

// crash ends an instance without a word to the store.
func (i *instance) crash() {
	i.way.cut.Store(true)
	_ = i.Close()
}

// run calls Run with an attempt that lasts through the drain, and returns the function that stops it.
func (s *site) run(i *instance) (stop func()) {
	s.t.Helper()
	s.must(i.Handle("long", func(ctx context.Context, _ chronos.Execution) error {
		<-ctx.Done()
		return ctx.Err()
	}))
	_, err := i.Put(s.t.Context(), chronos.Job{ID: "long", Handler: "long"})
	s.must(err)
	s.booked++
	_, err = i.Trigger(s.t.Context(), "long", chronos.TriggerRequest{})
	s.must(err)
	ctx, cancel := context.WithCancel(s.t.Context())
	done := make(chan error, 1)
	go func() { done <- i.Run(ctx) }()
	time.Sleep(time.Second)
	return func() {
		cancel()
		s.must(<-done)
	}
}

// locks lists the lock files.
func (s *site) locks() []string {
	return slices.DeleteFunc(s.shelf.allNames(), func(name string) bool { return !strings.HasSuffix(name, ".lock") })
}

// wantAfter checks the simulated time between two moments.
func wantAfter(t *testing.T, what string, from, to time.Time, least, most time.Duration) {
	t.Helper()
	if took := to.Sub(from); took < least || took > most {
		t.Errorf("%s after %v, want %v to %v", what, took, least, most)
	}
}

// eachStore runs a test with an ordinary store, and with one that refuses deletes.
func eachStore(t *testing.T, test func(s *site)) {
	for name, keepsAll := range map[string]bool{"ordinary": false, "without deletes": true} {
		t.Run(name, func(t *testing.T) {
			atSite(t, func(s *site) {
				s.shelf.fail(shelfFaults{keepsAll: keepsAll})
				test(s)
			})
		})
	}
}

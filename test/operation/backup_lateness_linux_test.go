package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/backup"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// TestBackupLateness measures how late 1,000 jobs start that are due each second, beside a long history: first
// without backups, then with one each second. It asserts no time.
func TestBackupLateness(t *testing.T) {
	file := historyFile(t)
	o := chronos.Options{Dir: t.TempDir(), Logger: rig.Quiet, Retention: chronos.Retention{Age: -1, Count: -1}}
	s, err := chronos.New(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.Restore(t.Context(), file), runUntilIdle(t, s), s.Close()); err != nil {
		t.Fatal(err)
	}
	t.Log("without backups:", measureLateness(t, o))
	o.Backups = &chronos.Backups{Store: backup.Dir(t.TempDir()), Interval: time.Second}
	result := measureLateness(t, o)
	written, err := o.Backups.Store.List(t.Context())
	if err != nil || len(written) < 2 { // one is written at the stop
		t.Errorf("no backup was written while jobs ran: %v", err)
	}
	t.Logf("with %d backups: %s", len(written)-1, result)
}

// runUntilIdle runs a scheduler until it has written nothing for a second. It builds its query index meanwhile.
func runUntilIdle(t *testing.T, s *chronos.Scheduler) error {
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		for last := uint64(0); last != s.Status().AppliedIndex; time.Sleep(time.Second) {
			last = s.Status().AppliedIndex
		}
	}()
	return s.Run(ctx)
}

// measureLateness runs the jobs for ten seconds, after three to warm up.
func measureLateness(t *testing.T, o chronos.Options) string {
	s, err := chronos.New(o)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	jobs := make([]chronos.Job, 1_000)
	for i := range jobs {
		jobs[i] = chronos.Job{ID: fmt.Sprint("tick-", i), Handler: "h", Schedule: chronos.Every(time.Second)}
	}
	if _, err := s.PutAll(t.Context(), jobs); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var late []time.Duration
	from := time.Now().Add(3 * time.Second)
	err = s.Handle("h", func(_ context.Context, x chronos.Execution) error {
		if by := time.Since(x.Due); x.Due.After(from) {
			mu.Lock()
			defer mu.Unlock()
			late = append(late, by.Round(10*time.Microsecond))
		}
		return nil
	})
	ctx, cancel := context.WithDeadline(t.Context(), from.Add(10*time.Second))
	defer cancel()
	if err := errors.Join(err, s.Run(ctx)); err != nil || len(late) == 0 {
		t.Fatalf("%d starts: %v", len(late), err)
	}
	slices.Sort(late)
	n := len(late)
	return fmt.Sprintf("%d starts, late by %v (median), %v (99 %%), %v (most)", n, late[n/2], late[n*99/100], late[n-1])
}

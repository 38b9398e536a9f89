package raftfsm

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/store"
)

// duringShortage runs work, during which the process is without descriptors for a moment.
func duringShortage(t *testing.T, after time.Duration, work func()) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	var short sync.WaitGroup
	defer short.Wait()
	short.Go(func() {
		time.Sleep(after)
		_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max})
		time.Sleep(10 * time.Millisecond)
		_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	})
	work()
}

// A rewrite of the log may fail for lack of descriptors, at any of its steps. The node goes on, and its files have every write.
func TestShortageDuringRewriteOfLog(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	n := mustOpen(t, cfg)
	rng := rand.New(rand.NewPCG(testseed.Seed(t), 0))
	written := 0
	rewrite := func() error {
		return n.rewriter.Alone(t.Context(), func() error { return n.rewriter.ShortenLog(t.Context()) })
	}
	var takes time.Duration
	for round := range testlong.Size(100, 600) {
		put := &Put{Job: fmt.Sprint(written), Definition: &store.Definition{Handler: "h"}}
		if _, err := n.Propose(t.Context(), []*Command{{Now: 1, Body: &Command_Put{Put: put}}}); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		written++
		if round%10 > 0 {
			duringShortage(t, time.Duration(rng.Int64N(int64(takes))), func() { _ = rewrite() })
			continue
		}
		began := time.Now()
		if err := rewrite(); err != nil {
			t.Fatalf("round %d, with descriptors: %v", round, err)
		}
		takes = time.Since(began)
		if left, _ := filepath.Glob(filepath.Join(cfg.Dir, "snapshots", "*")); len(left) != 1 {
			t.Fatalf("round %d leaves %q", round, left)
		}
	}
	if err := errors.Join(n.Err(), n.Close()); err != nil {
		t.Fatal(err)
	}
	for _, lost := range []string{"nothing", "state"} {
		if err := os.RemoveAll(filepath.Join(cfg.Dir, lost)); err != nil {
			t.Fatal(err)
		}
		n = mustOpen(t, cfg)
		err := n.st.View(func(r *store.Reader) error {
			for i := range written {
				if job, err := r.Job(fmt.Sprint(i)); job == nil {
					return errors.Join(fmt.Errorf("job %d of %d is lost", i, written), err)
				}
			}
			return nil
		})
		if repaired := n.Status().Recovered; errors.Join(err, n.Close()) != nil || (lost == "nothing" && repaired != "") {
			t.Errorf("without %s: %v; repaired %q", lost, err, repaired)
		}
	}
}

// Damage that is found while no file can be created still takes only one start to repair.
func TestRebuildIsMarkedAfterAShortage(t *testing.T) {
	cfg := testConfig(t, t.TempDir())
	n := mustOpen(t, cfg)
	var limit syscall.Rlimit
	if err := errors.Join(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit), syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max})); err != nil {
		t.Fatal(err)
	}
	n.stateDamaged(store.ErrCorrupt)
	time.Sleep(20 * time.Millisecond) // the node's own goroutine tries, too
	if err := errors.Join(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit), n.Close()); err != nil {
		t.Fatal(err)
	}
	if mustOpen(t, cfg).Status().Recovered == "" {
		t.Error("the state was not rebuilt")
	}
}

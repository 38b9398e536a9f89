//go:build 386 || arm

package store

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/badgerfile"
)

func rewriteNow(t *testing.T, s *Store) {
	t.Helper()
	if err := errors.Join(s.Verify(t.Context()), s.Rewrite(t.Context(), func(f func() error) error { return f() }), s.Verify(t.Context())); err != nil {
		t.Fatal(err)
	}
}

// A table must fit into the first buffer of its builder. Small records between those of just over one or two blocks take
// the most of that buffer.
func TestTablesOfWastefulRecords(t *testing.T) {
	for _, o := range []Options{{InMemory: true}, {NoSync: true}} {
		s := open(t, o)
		for batch := range 40 {
			change(t, s, func(tx *Tx) error {
				for i := range 280 {
					size := []int{0, 8450, 0, 16900}[i%4]
					if err := tx.PutJob(fmt.Sprintf("job-%03d-%03d", i/4, batch*4+i%4), &Job{Version: 1, Note: strings.Repeat("x", size)}); err != nil {
						return err
					}
				}
				return nil
			})
			flush(t, s)
		}
		if len(s.live().db.Tables()) == 0 {
			t.Error("no table")
		}
		rewriteNow(t, s)
		closeStore(t, s)
	}
}

// An open view keeps all versions of a key, and pauses leave many tables in level 0. A compaction would make one table of them.
func TestVersionsUnderAnOpenView(t *testing.T) {
	s := open(t, Options{NoSync: true})
	jobs(t, s, 0, 10)
	flush(t, s)
	view := s.Snapshot()
	for version := range uint64(300) {
		change(t, s, func(tx *Tx) error {
			return tx.PutJob("job", &Job{Version: version, Note: strings.Repeat("x", 500_000)})
		})
		flush(t, s)
		if err := s.pauseForFullDisk(s.live()); err != nil {
			t.Fatal(err)
		}
	}
	_, err := view.WriteTo(&bytes.Buffer{})
	view.Release()
	for _, table := range s.live().db.Tables() {
		if table.OnDiskSize > narrowMemtable+batchBytes {
			t.Errorf("a table has %d bytes", table.OnDiskSize)
		}
	}
	if err != nil || !s.Footprint().Unmerged {
		t.Errorf("%+v, %v", s.Footprint(), err)
	}
	rewriteNow(t, s)
	if s.Footprint().Unmerged {
		t.Error("another rewrite is due")
	}
}

func TestStateBeyondTheAddressSpace(t *testing.T) {
	s := open(t, Options{})
	table := filepath.Join(s.live().dir, "000099.sst")
	closeStore(t, s)
	if err := errors.Join(os.WriteFile(table, nil, 0o600), os.Truncate(table, 3<<30)); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(s.opts); !errors.As(err, new(*disk.UnfitError)) {
		t.Error(err)
	}
}

// An untested Badger opens if its builder passes the trial. Half the buffer stands for a builder that has changed.
func TestTrialOfAnUntestedBuilder(t *testing.T) {
	s := open(t, Options{NoSync: true, untested: "badger v4.99.0"})
	o := s.live().db.Opts()
	o.BaseTableSize /= 2
	if badgerfile.BuildsWholeTable(o, narrowMemtable+batchBytes) {
		t.Error("a table that has outgrown its buffer counts as whole")
	}
}

// The result of a trial holds for the process, and a start that it refuses does not count as a crash.
func TestRefusedBuilderLeavesACleanStop(t *testing.T) {
	const faulty = "badger v4.98.0"
	dir := t.TempDir()
	s := open(t, Options{Dir: dir, NoSync: true})
	builderTrials.Lock()
	builderTrials.passed[builderTrial{faulty, s.live().db.Opts().BaseTableSize}] = false
	builderTrials.Unlock()
	closeStore(t, s)

	for _, dir := range []string{dir, t.TempDir()} {
		if _, err := Open(Options{Dir: dir, NoSync: true, untested: faulty}); !errors.Is(err, errUnboundedTables) {
			t.Fatalf("got %v", err)
		}
		if open(t, Options{Dir: dir, NoSync: true}).Unclean() {
			t.Error("the refusal has removed the mark of a clean stop")
		}
	}
}

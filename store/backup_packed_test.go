package store

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/chronos-go/chronos/store/internal/codec"
)

// stateAt returns a state of a feature level, with count jobs that differ as real ones do.
func stateAt(t testing.TB, level uint32, count int) *Store {
	s, random := open(t, Options{InMemory: true}), rand.New(rand.NewPCG(1, 2))
	change(t, s, func(tx *Tx) (err error) {
		tx.Applied().Level = level
		for i := range count {
			job := &Job{Version: uint64(i), Note: fmt.Sprintf(`{"booking":"%x","language":"de"}`, random.Uint32())}
			err = errors.Join(err, tx.PutJob(fmt.Sprintf("customer-%06d", i), job))
		}
		return err
	})
	return s
}

// addOmitted adds records of the kinds that a packed backup leaves out, with about size bytes of events.
func addOmitted(t testing.TB, s *Store, size int) *Store {
	change(t, s, func(tx *Tx) (err error) {
		for i := range 1 + size/10_000 {
			tx.Applied().EventRecords++
			err = errors.Join(err, tx.PutEvents(uint64(i), &Events{Count: 1, List: make([]byte, min(size, 10_000))}))
		}
		return errors.Join(err, tx.PutFailure(Failure{Status_STATUS_FAILED, 1, "job", "exec"}), tx.PutFailureIndex(&FailureIndex{}))
	})
	return s
}

// addNothing advances the log as addOmitted does.
func addNothing(t testing.TB, s *Store) *Store {
	change(t, s, func(*Tx) error { return nil })
	return s
}

func writeBackupTo(s *Store, w io.Writer) error {
	sn := s.Snapshot()
	defer sn.Release()
	return sn.WriteBackup(w, &Backup{LogId: "log", Cluster: "c", Node: "n", At: 5})
}

func backupOf(t testing.TB, s *Store) []byte {
	t.Helper()
	var file bytes.Buffer
	if err := writeBackupTo(s, &file); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// restored returns the state in a backup. Restore compares it with its digest.
func restored(t *testing.T, file []byte) *Store {
	t.Helper()
	s, r := open(t, Options{InMemory: true}), bytes.NewReader(file)
	if _, err := ReadBackup(r); err != nil {
		t.Fatal(err)
	}
	if err := s.Restore(r); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestGoldenBackups: the files of both formats stay readable. Only the packed one lacks events and indexes.
func TestGoldenBackups(t *testing.T) {
	for level, want := range map[uint32]*Store{5: addOmitted(t, stateAt(t, 5, 20), 10), 6: addNothing(t, stateAt(t, 6, 20))} {
		path, written := filepath.Join("testdata", fmt.Sprintf("backup-%d.golden", level)), backupOf(t, addOmitted(t, stateAt(t, level, 20), 10))
		if *update {
			if err := os.WriteFile(path, written, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		golden, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range [][]byte{golden, written} {
			if got := restored(t, file); dump(t, got) != dump(t, want) || got.Applied().EventRecords != want.Applied().EventRecords {
				t.Errorf("a backup of level %d restores to another state", level)
			}
		}
	}
}

// TestBackupBelowLevel6IsASnapshot: older releases read nothing else.
func TestBackupBelowLevel6IsASnapshot(t *testing.T) {
	s := addOmitted(t, stateAt(t, 5, 20), 10)
	if !bytes.HasSuffix(backupOf(t, s), snapshotOf(t, s)) {
		t.Error("the backup does not end with the snapshot of its state")
	}
}

func TestPackedBackupHasHalfTheSize(t *testing.T) {
	s := stateAt(t, 6, 10_000)
	file := backupOf(t, s)
	if packed, plain := len(file), len(snapshotOf(t, s)); packed > plain/2 {
		t.Errorf("%d bytes, and %d in a snapshot", packed, plain)
	}
	if dump(t, restored(t, file)) != dump(t, s) {
		t.Error("it restores to another state")
	}
}

// TestPackedBackupOfLargestRecord: random bytes grow when they are compressed.
func TestPackedBackupOfLargestRecord(t *testing.T) {
	s, noise := stateAt(t, 6, 1), make([]byte, codec.MaxKey+MaxRecord-5)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	key := append([]byte(prefixPayloads), noise[len(prefixPayloads):codec.MaxKey]...)
	change(t, s, func(tx *Tx) error { return tx.Load(key, noise[codec.MaxKey:]) })
	if _, _, err := VerifyBackup(bytes.NewReader(backupOf(t, s))); err != nil {
		t.Error(err)
	}
}

func TestPackedBackupDamage(t *testing.T) {
	file, errStore := backupOf(t, addOmitted(t, stateAt(t, 6, 3), 10)), errors.New("the store fails")
	verify := func(parts ...io.Reader) error {
		_, _, err := VerifyBackup(io.MultiReader(parts...))
		return err
	}
	for i := range len(file) + 1 {
		if err := verify(bytes.NewReader(file[:i]), failing{errStore}); !errors.Is(err, errStore) || errors.Is(err, ErrCorrupt) {
			t.Fatalf("a transfer that fails after %d bytes: %v", i, err)
		}
	}
	for i := range file {
		if err := verify(bytes.NewReader(file[:i])); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("cut at %d: %v", i, err)
		}
		bad := bytes.Clone(file)
		bad[i] ^= 1 << (i % 8)
		afterMagic := i - bytes.LastIndex(file[:min(i+4, len(file))], []byte("chr")) - len(backupMagic)
		isVersion := afterMagic >= 0 && afterMagic < 4
		if err := verify(bytes.NewReader(bad)); !errors.Is(err, ErrCorrupt) && !(isVersion && errors.Is(err, ErrFormat)) {
			t.Fatalf("a flipped bit in byte %d: %v", i, err)
		}
	}
	if err := verify(bytes.NewReader(file), strings.NewReader("\x00")); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a trailing byte: %v", err)
	}
}

// limitedWrites fails when it has taken a number of writes.
type limitedWrites struct{ left int }

func (w *limitedWrites) Write(b []byte) (int, error) {
	if w.left--; w.left < 0 {
		return 0, io.ErrClosedPipe
	}
	return len(b), nil
}

// TestBackupWritesWhileItOmits: the writer paces a backup and ends it, so it must hear of it regularly.
func TestBackupWritesWhileItOmits(t *testing.T) {
	s := addOmitted(t, stateAt(t, 6, 1), 1<<20)
	for writes := range 6 {
		if err := writeBackupTo(s, &limitedWrites{writes}); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("with a writer that fails after %d writes: %v", writes, err)
		}
	}
	if got := restored(t, backupOf(t, s)); dump(t, got) != dump(t, addNothing(t, stateAt(t, 6, 1))) {
		t.Error("it restores to another state")
	}
}

// TestSnapshotWithAnotherHead: the records must match the head as well as the end.
func TestSnapshotWithAnotherHead(t *testing.T) {
	var other []byte
	reframe(t, snapshotOf(t, stateAt(t, 6, 2)), func(_ int, kind byte, content []byte) (byte, []byte) {
		if kind == codec.FrameHead {
			other = content
		}
		return kind, content
	})
	stream := reframe(t, snapshotOf(t, stateAt(t, 6, 3)), func(_ int, kind byte, content []byte) (byte, []byte) {
		if kind == codec.FrameHead {
			return kind, other
		}
		return kind, content
	})
	if _, err := VerifySnapshot(bytes.NewReader(stream)); !errors.Is(err, ErrCorrupt) {
		t.Error(err)
	}
}

// A restore passes over a file that ends in its head, but not over one whose download has failed there.
func TestHeadEndsEarly(t *testing.T) {
	t.Parallel()
	file, failure := backupOf(t, stateAt(t, 6, 1)), errors.New("connection reset")
	rest := bytes.NewReader(file)
	if _, err := ReadBackup(rest); err != nil {
		t.Fatal(err)
	}
	for size := range len(file) - rest.Len() {
		if _, err := ReadBackup(bytes.NewReader(file[:size])); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "the backup is cut off") {
			t.Errorf("a file of %d bytes: %v", size, err)
		}
		if _, err := ReadBackup(io.MultiReader(bytes.NewReader(file[:size]), iotest.ErrReader(failure))); !errors.Is(err, failure) || errors.Is(err, ErrCorrupt) {
			t.Errorf("a failure after %d bytes: %v", size, err)
		}
	}
}

// A backup is a whole state, also if its due times are in pages.
func TestBackupHasPackedDueTimes(t *testing.T) {
	s := stateAt(t, 6, 1)
	change(t, s, func(tx *Tx) error { return tx.PutSchedule("j", &Schedule{NextDue: 1, NextDueIsPacked: true}) })
	if got := restored(t, backupOf(t, s)); dump(t, got) != dump(t, s) {
		t.Error("the backup restores to another state")
	}
}

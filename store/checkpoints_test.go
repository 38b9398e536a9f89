package store

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

// appendPieces writes a checkpoint of the execution job:x in pieces of 100 bytes, and returns its data.
func appendPieces(t *testing.T, tx *Tx, pieces int) (all []byte) {
	t.Helper()
	head := &Checkpoint{}
	for i := range pieces {
		piece := bytes.Repeat([]byte{byte(i)}, 100)
		all = append(all, piece...)
		next := &Checkpoint{Data: piece, Number: uint64(i), Format: FormatSteps}
		if err := tx.AppendCheckpoint("job", "x", head, next); err != nil {
			t.Fatal(err)
		}
		if head = next; len(head.Data) >= CheckpointPartSize || CheckpointSize(head) != len(all) {
			t.Fatalf("after %d bytes, the head has %d, and counts %d", len(all), len(head.Data), CheckpointSize(head))
		}
	}
	return all
}

func TestCheckpointInParts(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Tx) error
		want   string // of the check of a backup
	}{
		"whole":          {func(*Tx) error { return nil }, ""},
		"a missing part": {func(tx *Tx) error { return tx.Delete(checkpointPartKey("job", "x", 1)) }, "lacks part 1"},
		"a short part":   {func(tx *Tx) error { return tx.Put(checkpointPartKey("job", "x", 1), &Checkpoint{}) }, "instead of 10000"},
		"a further part": {func(tx *Tx) error { return tx.Put(checkpointPartKey("job", "x", 2), &Checkpoint{}) }, "does not have it"},
	} {
		s, err := Open(Options{InMemory: true, NoCompaction: true})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		tx := s.Begin()
		all := appendPieces(t, tx, 100)
		if got, err := tx.Checkpoint("job", "x"); err != nil || !bytes.Equal(got.Data, all) || got.Number != 99 || got.Format != FormatSteps {
			t.Errorf("read %d bytes of %d, with number %d (%v)", len(got.GetData()), len(all), got.GetNumber(), err)
		}
		tx.Applied().Index = 1
		if err := errors.Join(c.change(tx), tx.PutExecution("job", "x", &Execution{HasCheckpoint: true}), tx.Commit()); err != nil {
			t.Fatal(err)
		}
		err = s.View(func(r *Reader) error {
			check := &backupCheck{r: r}
			return r.eachWithPrefix([]byte(prefixCheckpoints), func(key, _ []byte) error {
				saved, err := read[Checkpoint](r.src, key)
				return errors.Join(err, check.checkReferences(key, saved))
			})
		})
		if (err == nil) != (c.want == "") || err != nil && (!errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

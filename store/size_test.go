package store

import (
	"bytes"
	"errors"
	"testing"
)

func TestLiveBytesFollowTheRecords(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	o := Options{Dir: dir, Guard: noReserve(t, dir), NoCompaction: true}
	s := open(t, o)
	check := func(after string, err error) {
		t.Helper()
		var want int64
		err = errors.Join(err, s.View(func(r *Reader) error {
			return r.eachRecord(func(key, value []byte) error {
				want += sizeOfRecord(key, len(value))
				return nil
			})
		}))
		if got, known := s.LiveBytes(); err != nil || !known || got != want {
			t.Fatalf("after %s: %d bytes (known: %v), want %d; %v", after, got, known, want, err)
		}
	}
	put := func(exec string, size int) {
		change(t, s, func(tx *Tx) error { return tx.PutPayload("j", exec, make([]byte, size)) })
	}
	put("a", 50_000)
	put("b", 20_000)
	check("the verification", s.Verify(t.Context()))
	earlier := snapshotOf(t, s)
	put("a", 100)
	check("a replacement", nil)
	check("a rewrite", s.Rewrite(t.Context(), func(switchOver func() error) error {
		put("c", 3_000)
		return switchOver()
	}))
	closeStore(t, s)
	s = open(t, o)
	check("a start", s.Verify(t.Context()))
	if records, copies, _ := s.FileBytes(); records < 23_000 || copies != 0 {
		t.Errorf("the files have %d bytes of records, and %d of copies", records, copies)
	}
	change(t, s, func(tx *Tx) error { return tx.DeletePayload("j", "b") })
	check("a deletion", nil)
	check("a restore", s.Restore(bytes.NewReader(earlier)))
}

// A write that began before Close still asks for the sizes.
func TestSizesAfterClose(t *testing.T) {
	s := open(t, Options{InMemory: true})
	closeStore(t, s)
	_, known := s.LiveBytes()
	if records, _, _ := s.FileBytes(); known || records != 0 {
		t.Errorf("known: %v, %d bytes", known, records)
	}
}

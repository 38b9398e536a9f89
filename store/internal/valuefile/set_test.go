package valuefile

import (
	"bytes"
	"errors"
	"testing"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
)

func TestPointerBytesAreFrozen(t *testing.T) {
	const want = "p\x00\x00\x00\x01\x00\x00\x00\x02\x00\x00\x03\x00\x00\x00\x00\x04"
	if got := (Pointer{File: 1, Offset: 2, Size: 3 << 8, Checksum: 4}).Encode(); string(got) != want {
		t.Errorf("got %q", got)
	}
}

// FuzzPointer checks that a pointer with one value's checksum yields that value or ErrCorrupt, even if it leads to
// an earlier value of the same record.
func FuzzPointer(f *testing.F) {
	s, err := Open(f.TempDir(), false)
	if err != nil {
		f.Fatal(err)
	}
	defer s.Close()
	key := []byte("payloads/x")
	old, errOld := s.Append(codec.SealPayload(key, []byte("old")))
	good, err := s.Append(codec.SealPayload(key, []byte("new")))
	if err := errors.Join(errOld, err); err != nil {
		f.Fatal(err)
	}
	for _, p := range []Pointer{good, old, {File: 9, Size: 8}, {File: 1, Offset: 99, Size: 8}, {File: 1, Size: 1}, {File: 1, Size: 1 << 31}} {
		p.Checksum = good.Checksum
		f.Add(p.Encode())
	}
	f.Fuzz(func(t *testing.T, stored []byte) {
		p, ok := ParsePointer(stored)
		if !ok {
			return
		}
		if !bytes.Equal(p.Encode(), stored) || p.Size > codec.MaxRecord {
			t.Fatalf("%x is read as %+v", stored, p)
		}
		value, err := s.Read(p, nil)
		if err == nil {
			value, err = codec.Unseal(key, value)
		}
		if err != nil && (p == good || !errors.Is(err, damage.ErrCorrupt)) {
			t.Fatal(p, err)
		}
		if err == nil && p.Checksum == good.Checksum && string(value) != "new" {
			t.Fatalf("%+v leads to %q", p, value)
		}
	})
}

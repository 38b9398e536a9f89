package codec

import (
	"errors"
	"testing"

	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/record"
)

// FuzzEnvelope: only values of Seal are accepted, and only under their key.
func FuzzEnvelope(f *testing.F) {
	value, err := Seal([]byte("jobs/a"), &record.Job{Version: 3, Note: "n"})
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte("jobs/a"), value)
	f.Add([]byte("jobs/b"), value)
	f.Add([]byte(""), []byte{1, 0, 0, 0, 0})
	f.Add([]byte("k"), []byte{})
	f.Fuzz(func(t *testing.T, key, value []byte) {
		payload, err := Unseal(key, value)
		if err != nil {
			if !errors.Is(err, damage.ErrCorrupt) {
				t.Fatal(err)
			}
			return
		}
		j := &record.Job{}
		if err := Decode(key, payload, j); err != nil {
			if !errors.Is(err, damage.ErrCorrupt) {
				t.Fatal(err)
			}
			return
		}
		again, err := Seal(key, j)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Unseal(key, again); err != nil {
			t.Fatal(err)
		}
		again[len(again)-1] ^= 1
		if _, err := Unseal(key, again); !errors.Is(err, damage.ErrCorrupt) {
			t.Fatal("a flipped bit was not noticed")
		}
	})
}

package command

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/klauspost/compress/zstd"
)

func entryWith(t testing.TB, payload []byte) []byte {
	t.Helper()
	data, err := Encode(&Batch{Commands: []*Command{{Body: &Command_Trigger{Trigger: &Trigger{Job: "j", Payload: payload}}}}})
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestOnlyEntriesThatGainAreCompressed(t *testing.T) {
	random := make([]byte, 100_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	var c Compressor
	var e Expander
	for name, one := range map[string]struct {
		payload []byte
		want    bool
	}{
		"within a page": {make([]byte, 4_000), false}, "over a page": {make([]byte, 4_100), true}, "the largest": {make([]byte, 1_000_000), true},
		"nearly random": {append(random, make([]byte, 10_000)...), false}, "partly random": {append(random, make([]byte, 20_000)...), true},
	} {
		data := entryWith(t, one.payload)
		stored := c.Compress(data)
		if got := len(stored) < len(data); got != one.want || ExpandedSize(stored) != len(data) {
			t.Errorf("%s: %d bytes are stored in %d, which claim %d", name, len(data), len(stored), ExpandedSize(stored))
		}
		if again, err := e.Expand(stored); err != nil || !bytes.Equal(again, data) {
			t.Errorf("%s: the entry has changed (%v)", name, err)
		}
	}
}

func TestExpandRefusesAnOversizedEntry(t *testing.T) {
	encoder, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	stored := encoder.EncodeAll(make([]byte, expandedMax+1), []byte{compressedVersion, 0, 0, 0, 0})
	if _, err := new(Expander).Expand(stored); !errors.Is(err, errEnvelope) || ExpandedSize(stored) != len(stored) {
		t.Errorf("it claims %d bytes: %v", ExpandedSize(stored), err)
	}
}

// A changed entry is refused, unless it still has the same commands.
func FuzzExpand(f *testing.F) {
	data := entryWith(f, bytes.Repeat([]byte("a payload "), 500))
	stored := new(Compressor).Compress(data)
	for i := range stored {
		flipped := bytes.Clone(stored)
		flipped[i] ^= 1 << (i % 8)
		f.Add(flipped)
		f.Add(stored[:i])
	}
	var e Expander
	f.Fuzz(func(t *testing.T, stored []byte) {
		got, err := e.Expand(stored)
		if err == nil {
			_, err = Decode(got)
		}
		if err == nil && (len(got) > expandedMax+envelopeHeader || Checksum(got) == Checksum(data) && !bytes.Equal(got, data)) {
			t.Errorf("an entry of %d bytes was accepted", len(got))
		}
	})
}

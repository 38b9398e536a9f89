package codec

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"runtime"
	"testing"
	"testing/iotest"

	"github.com/chronos-go/chronos/store/internal/damage"
)

func newPacker(t testing.TB) *Packer {
	p, err := NewPacker()
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// readForged reads a packed frame with a valid checksum.
func readForged(t testing.TB, stored []byte, size int) ([]byte, error) {
	var frame bytes.Buffer
	if err := NewFrameWriter(&frame).writeStored(FramePacked, size, stored); err != nil {
		t.Fatal(err)
	}
	_, content, err := NewFrameReader(&frame).Next()
	return content, err
}

// twoRecords are the parts of a packed frame with the records ab=x and ac=y, whose content has 20 bytes.
const twoRecords = "\x07\x00\x02ab\x01\x01c" + "\x01x\x01y"

func TestForgedPackedFrames(t *testing.T) {
	encoder := newPacker(t).encoder
	var want []byte
	for _, r := range []string{"abx", "acy"} {
		want = AppendBytes(AppendBytes(want, []byte(r[:2])), SealPayload([]byte(r[:2]), []byte(r[2:])))
	}
	if got, err := readForged(t, encoder.EncodeAll([]byte(twoRecords), nil), 20); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("%q, %v", got, err)
	}
	for name, c := range map[string]struct {
		parts string
		size  int
	}{
		"a larger size":           {twoRecords, 21},
		"a smaller size":          {twoRecords, 19},
		"a payload too many":      {twoRecords + "\x00", 20},
		"a key too many":          {"\x09\x00\x02ab\x01\x01c\x00\x00\x01x\x01y", 20},
		"a missing payload":       {twoRecords[:10], 19},
		"a cut key":               {"\x07\x00\x02ab\x01\x02c\x01x", 18},
		"a cut number":            {"\x05\x00\x02ab\x80\x01x", 19},
		"a prefix beyond the key": {"\x07\x00\x02ab\x03\x01c\x01x\x01y", 22},
		"a cut list of keys":      {"\x07\x00", 20},
	} {
		if _, err := readForged(t, encoder.EncodeAll([]byte(c.parts), nil), c.size); !errors.Is(err, damage.ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestForgedPackedFrameNeedsLittleMemory: a few bytes can stand for any amount, in Zstandard and in the list of keys.
func TestForgedPackedFrameNeedsLittleMemory(t *testing.T) {
	encoder := newPacker(t).encoder
	const repeats = 20_000
	keys := append(AppendBytes([]byte{0}, make([]byte, 4096)), bytes.Repeat([]byte("\x80\x20\x00"), repeats)...)
	for name, stored := range map[string][]byte{
		"many streams":   bytes.Repeat(encoder.EncodeAll(make([]byte, 1<<20), nil), 100),
		"unknown length": append([]byte("\x28\xb5\x2f\xfd\x00\x50"), bytes.Repeat([]byte("\x02\x00\x10x"), 1000)...),
		"long keys":      encoder.EncodeAll(append(AppendBytes(nil, keys), make([]byte, repeats+1)...), nil),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := readForged(t, stored, frameMax)
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, damage.ErrCorrupt) || used > 10<<20 {
			t.Errorf("%s: %v, with %d bytes", name, err, used)
		}
	}
}

func TestPackerRefusesAWrongEnvelope(t *testing.T) {
	if err := newPacker(t).Add([]byte("a"), SealPayload([]byte("b"))); !errors.Is(err, damage.ErrCorrupt) {
		t.Error(err)
	}
}

// FuzzPackedFrame: a frame with a valid checksum is refused, or has records of the size that it claims.
func FuzzPackedFrame(f *testing.F) {
	encoder := newPacker(f).encoder
	f.Add([]byte(twoRecords), uint16(20))
	f.Add(encoder.EncodeAll([]byte(twoRecords), nil), uint16(20))
	f.Fuzz(func(t *testing.T, b []byte, size uint16) {
		for _, stored := range [][]byte{b, encoder.EncodeAll(b, nil)} {
			content, err := readForged(t, stored, int(size))
			if err != nil && !errors.Is(err, damage.ErrCorrupt) || err == nil && len(content) != int(size) {
				t.Fatalf("%d bytes: %v", len(content), err)
			}
			for len(content) > 0 {
				var key, value []byte
				key, content, _ = CutBytes(content)
				value, content, _ = CutBytes(content)
				if _, err := Unseal(key, value); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

// TestPackedLayout freezes the parts of a frame. Each frame stands alone, so its first key shares nothing.
func TestPackedLayout(t *testing.T) {
	var stream bytes.Buffer
	p, w := newPacker(t), NewFrameWriter(&stream)
	for range 2 {
		err := errors.Join(p.Add([]byte("ab"), SealPayload([]byte("ab"), []byte("x"))), p.Add([]byte("ac"), SealPayload([]byte("ac"), []byte("y"))))
		if err = errors.Join(err, w.WritePacked(p)); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.writeStored(FramePacked, 10, p.encoder.EncodeAll([]byte("\x03\x01\x01d\x01z"), nil)); err != nil {
		t.Fatal(err)
	}
	r := NewFrameReader(&stream)
	for range 2 {
		if _, _, err := r.Next(); err != nil || string(r.packed.parts) != twoRecords {
			t.Errorf("%q, %v", r.packed.parts, err)
		}
	}
	if _, _, err := r.Next(); !errors.Is(err, damage.ErrCorrupt) {
		t.Errorf("a key that continues one of the frame before: %v", err)
	}
}

// TestFrameClaimsTooMuch: the reader refuses a length before it reads or allocates that much.
func TestFrameClaimsTooMuch(t *testing.T) {
	for _, lengths := range [][2]uint32{{frameMax + 1, 1}, {1, storedMax + 1}} {
		head := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32([]byte{FramePacked}, lengths[0]), lengths[1])
		r := io.MultiReader(bytes.NewReader(append(head, "crc."...)), iotest.ErrReader(errors.New("it reads on")))
		if _, _, err := NewFrameReader(r).Next(); !errors.Is(err, damage.ErrCorrupt) {
			t.Errorf("%v: %v", lengths, err)
		}
	}
}

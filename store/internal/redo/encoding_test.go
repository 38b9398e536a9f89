package redo

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/memory"
	"github.com/chronos-go/chronos/store/internal/record"
)

var update = flag.Bool("update", false, "write the golden file")

func goldenLayer() (*memory.Layer, *record.Format) {
	return memory.NewLayer([]memory.Change{
		{Key: []byte("due/a"), Value: []byte{1, 2}},
		{Key: []byte("due/b"), Existed: true},
		{Key: []byte("jobs/c"), Value: []byte{}},
		{Key: []byte("jobs/d"), Value: bytes.Repeat([]byte("d"), 300_000)},
	}, &record.Applied{Index: 7, Term: 2, LogTime: 77, Sequence: 88, Records: 3, Digest: 99, Level: 2}), &record.Format{Version: 2, LogId: "golden"}
}

func sameLayer(a, b *memory.Layer) bool {
	return proto.Equal(a.Applied, b.Applied) && slices.EqualFunc(a.Changes, b.Changes, func(a, b memory.Change) bool {
		return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) && (a.Value == nil) == (b.Value == nil)
	})
}

// TestGoldenRedo: a file that an earlier build has left is read. The compressor may come to
// choose other bytes, so only reading is compared.
func TestGoldenRedo(t *testing.T) {
	want, format := goldenLayer()
	path := filepath.Join("testdata", "redo-1.golden")
	if *update {
		var b bytes.Buffer
		if err := Encode(&b, want, format); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, b.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	got, as, err := decode(bytes.NewReader(file))
	if err != nil || !sameLayer(got, want) || !proto.Equal(as, format) {
		t.Errorf("the golden file holds %v of %v: %v", got, as, err)
	}
}

// FuzzRedo: whatever the file, it is refused, or is what was written of what it holds.
func FuzzRedo(f *testing.F) {
	var b bytes.Buffer
	l, format := goldenLayer()
	l.Changes = l.Changes[:3]
	if err := Encode(&b, l, format); err != nil {
		f.Fatal(err)
	}
	f.Add(b.Bytes())
	f.Add(b.Bytes()[:b.Len()/2])
	f.Add([]byte(versionLine))
	f.Fuzz(func(t *testing.T, file []byte) {
		l, format, err := decode(bytes.NewReader(file))
		if err != nil {
			if !errors.Is(err, damage.ErrCorrupt) {
				t.Fatal(err)
			}
			return
		}
		var b bytes.Buffer
		if err := Encode(&b, l, format); err != nil {
			t.Fatal(err)
		}
		again, as, err := decode(&b)
		if err != nil || !sameLayer(l, again) || !proto.Equal(as, format) {
			t.Fatalf("%v of %v became %v of %v: %v", l, format, again, as, err)
		}
	})
}

// FuzzChange: a change is taken apart without panic, and put together again.
func FuzzChange(f *testing.F) {
	for _, c := range []memory.Change{{Key: []byte("k")}, {Key: []byte("k"), Value: []byte{}}, {Key: []byte("k"), Value: []byte("value")}} {
		f.Add(appendChange(nil, &c))
	}
	f.Add([]byte{1, 'k', 255, 255, 255, 255, 255, 255, 255, 255, 255, 1})
	f.Fuzz(func(t *testing.T, from []byte) {
		c, rest, ok := cutChange(from)
		if !ok {
			return
		}
		again, none, ok := cutChange(appendChange(nil, &c))
		if !ok || len(none) > 0 || len(rest) > len(from) || !bytes.Equal(c.Key, again.Key) || !bytes.Equal(c.Value, again.Value) || (c.Value == nil) != (again.Value == nil) {
			t.Fatalf("%v became %v", c, again)
		}
	})
}

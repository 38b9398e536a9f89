package stored

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

// An archive is an unpacked file of testdata, with what its writer has seen last.
type archive struct {
	folder string

	At    time.Time
	Level int
	// Jobs and Executions stay JSON, so that a field which is gone makes a difference.
	Jobs, Executions map[string]fields
	Payloads         map[string]string // of items, by execution
}

type fields = map[string]any

func (a *archive) path(names ...string) string {
	return filepath.Join(a.folder, filepath.Join(names...))
}

func unpack(t *testing.T, name string) *archive {
	t.Helper()
	a := &archive{folder: t.TempDir()}
	file, err := os.Open(filepath.Join("testdata", name+".tar.zst"))
	must(t, err)
	defer file.Close()
	plain, err := zstd.NewReader(file, zstd.WithDecoderConcurrency(1))
	must(t, err)
	defer plain.Close()
	for entries := tar.NewReader(plain); ; {
		entry, err := entries.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		must(t, err)
		if entry.Typeflag == tar.TypeDir {
			must(t, os.Mkdir(a.path(entry.Name), 0o700))
		} else {
			writeWithHoles(t, a.path(entry.Name), entries)
		}
	}
	recorded, err := os.ReadFile(a.path("recorded.json"))
	must(t, err)
	must(t, json.Unmarshal(recorded, a))
	return a
}

// writeWithHoles writes no zeros, of which a killed process leaves many megabytes.
func writeWithHoles(t *testing.T, path string, content io.Reader) {
	file, err := os.Create(path)
	must(t, err)
	var size int64
	var block, zeros [64 << 10]byte
	for err == nil {
		var n int
		if n, err = io.ReadFull(content, block[:]); string(block[:n]) != string(zeros[:n]) {
			_, err := file.WriteAt(block[:n], size)
			must(t, err)
		}
		size += int64(n)
	}
	if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Fatal(err)
	}
	must(t, errors.Join(file.Truncate(size), file.Close()))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

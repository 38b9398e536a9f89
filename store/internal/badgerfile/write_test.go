package badgerfile

import (
	"path/filepath"
	"runtime"
	"testing"
	"testing/synctest"
	"weak"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
)

// The bubble also fails if a goroutine of the builder is left.
func TestTableWriterFreesItsBuilder(t *testing.T) {
	for name, end := range map[string]func(*TableWriter) error{
		"abandoned":   func(*TableWriter) error { return nil },
		"finished":    (*TableWriter).Finish,
		"next method": func(w *TableWriter) error { return w.Compress(options.None) },
		"failed write": func(w *TableWriter) error {
			w.options.Dir = filepath.Join(w.options.Dir, "missing")
			if w.Finish() == nil {
				t.Error("wrote into a missing directory")
			}
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := NewTableWriter(badger.DefaultOptions(t.TempDir()).WithCompression(options.Snappy))
				if err := w.Add([]byte("key"), []byte("value")); err != nil {
					t.Fatal(err)
				}
				builder := weak.Make(w.builder)
				if err := end(w); err != nil {
					t.Fatal(err)
				}
				w.Close()
				w.Close()
				synctest.Wait()
				runtime.GC()
				if builder.Value() != nil {
					t.Error("the builder is still in memory")
				}
				runtime.KeepAlive(w)
			})
		})
	}
}

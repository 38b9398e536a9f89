package badgerfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

const (
	tableSize = 4 << 20
	// BufferPerByte is the most that Badger's builder takes of its buffer for a byte of records, with their framing. A record
	// of just over one block takes three, and the small record before it takes the fourth.
	BufferPerByte = 4
	recordFraming = 32
	// narrowTableSize is how many bytes of records fit into the builder's first buffer, beside its first and last block.
	narrowTableSize = 2*tableSize/BufferPerByte - 64<<10
	// firstVersion is Badger's version of all written records. It continues after the highest one in its tables.
	firstVersion = 1
)

// TableWriter fills an empty directory with sorted records, as the tables of Badger's lowest level. That takes a
// tenth of the time of transactions, which pass a log, a memtable and compactions. Badger's own StreamWriter
// writes through memory maps, and so ends the process on a full disk.
type TableWriter struct {
	options badger.Options
	builder *table.Builder // nil between two tables
	size    int            // of the builder's records
	tables  []*pb.ManifestChange

	key, file []byte // buffers
}

// NewTableWriter returns a writer for the Badger that will open with these options.
func NewTableWriter(o badger.Options) *TableWriter { return &TableWriter{options: o} }

// Compress compresses the records that are added from now on.
func (w *TableWriter) Compress(how options.CompressionType) error {
	err := w.endTable()
	w.options.Compression = how
	return err
}

// Add adds a record, whose key must be above all before. It keeps neither slice.
func (w *TableWriter) Add(key, value []byte) error {
	size := len(key) + len(value) + recordFraming
	if bits.UintSize < 64 && w.size+size > narrowTableSize { // see store.Narrow
		if err := w.endTable(); err != nil {
			return err
		}
	}
	w.size += size
	if w.builder == nil {
		w.builder = table.NewTableBuilder(table.Options{
			TableSize: tableSize, BlockSize: w.options.BlockSize, BloomFalsePositive: w.options.BloomFalsePositive,
			Compression: w.options.Compression,
		})
	}
	w.key = binary.BigEndian.AppendUint64(append(w.key[:0], key...), math.MaxUint64-firstVersion) // as y.KeyWithTs
	w.builder.Add(w.key, y.ValueStruct{Value: value}, 0)
	if w.builder.ReachedCapacity() {
		return w.endTable()
	}
	return nil
}

// endTable writes the records since the last table as the next one.
func (w *TableWriter) endTable() error {
	if w.builder == nil {
		return nil
	}
	built := w.builder.Done()
	w.file = slices.Grow(w.file[:0], built.Size)[:built.Size]
	built.Copy(w.file)
	w.dropBuilder()
	id := uint64(len(w.tables) + 1)
	w.tables = append(w.tables, &pb.ManifestChange{
		Id: id, Op: pb.ManifestChange_CREATE, Level: uint32(w.options.MaxLevels - 1), Compression: uint32(w.options.Compression),
	})
	return w.writeFile(tableName(id), w.file)
}

// Finish writes the last table, and the manifest that lists them all. The caller syncs the directory.
func (w *TableWriter) Finish() error {
	if err := w.endTable(); err != nil {
		return err
	}
	manifest, err := encodeManifest(w.tables)
	if err != nil {
		return err
	}
	return w.writeFile(badger.ManifestFilename, manifest)
}

// Close drops the records that are in no file yet.
func (w *TableWriter) Close() {
	if w.builder != nil {
		w.builder.Done() // only this ends the goroutines that compress, which keep the builder in memory
		w.dropBuilder()
	}
}

// dropBuilder frees a builder that is done.
func (w *TableWriter) dropBuilder() {
	w.builder.Close()
	w.builder = nil
	w.size = 0
}

func (w *TableWriter) writeFile(name string, content []byte) error {
	return createFile(filepath.Join(w.options.Dir, name), content, w.options.SyncWrites)
}

func createFile(path string, content []byte, sync bool) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(content); err == nil && sync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

func tableName(id uint64) string { return fmt.Sprintf("%06d.sst", id) }

package store

import (
	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/codec"
	"github.com/chronos-go/chronos/store/internal/damage"
	"github.com/chronos-go/chronos/store/internal/memory"
)

// formatOf returns the format of a state. It follows the feature level of the log, so that builds
// which do not know that level refuse the directory and its snapshots.
func formatOf(a *Applied) uint32 { return max(a.GetLevel(), codec.FirstFormat) }

var (
	keyApplied = []byte(prefixMeta + "applied")
	keyFormat  = []byte(prefixMeta + "format")
)

// readMeta reads one of the store's own records, which every state has.
func readMeta(tables *memory.Tables, key []byte, into Message) error {
	value, err := tables.Read(key)
	if err != nil {
		return err
	}
	if value == nil {
		return damage.Errorf("record %q is missing", key)
	}
	return codec.Decode(key, value[codec.EnvelopeSize:], into)
}

// readApplied reads meta/applied: the position in the log that the data in Badger has reached.
func readApplied(tables *memory.Tables) (*Applied, error) {
	a := &Applied{}
	return a, readMeta(tables, keyApplied, a)
}

// addMetaRecords adds the record meta/format to a Badger transaction, and meta/applied unless that is nil.
func addMetaRecords(w *badger.Txn, format *Format, applied *Applied) error {
	if err := addRecord(w, keyFormat, format); err != nil || applied == nil {
		return err
	}
	return addRecord(w, keyApplied, applied)
}

// addRecord encodes a record with its checksum, and adds it to a Badger transaction.
func addRecord(w *badger.Txn, key []byte, m Message) error {
	value, err := codec.Seal(key, m)
	if err != nil {
		return err
	}
	return w.Set(key, value)
}

// writeMeta writes the store's own records in one transaction.
func writeMeta(db *badger.DB, format *Format, applied *Applied) error {
	w := db.NewTransaction(true)
	defer w.Discard()
	if err := addMetaRecords(w, format, applied); err != nil {
		return err
	}
	pacerOf(db).spareCommit()
	return w.Commit()
}

// loadMetaRecords reads the log ID and the applied index from Badger, after it has completed a write
// that a crash has interrupted.
func (s *Store) loadMetaRecords() error {
	if err := s.checkStoredFormat(); err != nil {
		return err
	}
	if err := s.completeFromRedo(s.gen); err != nil {
		return err
	}
	tables := s.gen.openTables()
	defer tables.Close()
	format := &Format{}
	if err := readMeta(tables, keyFormat, format); err != nil {
		return err
	}
	applied, err := readApplied(tables)
	if err != nil {
		return err
	}
	s.logID.Store(&format.LogId)
	s.applied.Store(applied)
	return nil
}

// checkStoredFormat returns ErrFormat if a newer build wrote the state, before anything is changed.
func (s *Store) checkStoredFormat() error {
	tables := s.gen.openTables()
	defer tables.Close()
	format := &Format{}
	if err := readMeta(tables, keyFormat, format); err != nil {
		return err
	}
	return codec.CheckFormat(format.Version, s.layout.Path)
}

// format returns the current content of the record meta/format: the format version and the log ID.
func (s *Store) format() *Format {
	return &Format{Version: formatOf(s.applied.Load()), LogId: s.LogID()}
}

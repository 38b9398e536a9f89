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
func readMeta(txn *badger.Txn, key []byte, into Message) error {
	value, err := memory.Read(txn, key)
	if err != nil {
		return err
	}
	if value == nil {
		return damage.Errorf("record %q is missing", key)
	}
	return codec.Decode(key, value[codec.EnvelopeSize:], into)
}

// readApplied reads meta/applied: the position in the log that the data in Badger has reached.
func readApplied(txn *badger.Txn) (*Applied, error) {
	a := &Applied{}
	return a, readMeta(txn, keyApplied, a)
}

// writeMeta writes the store's own records in one transaction.
func writeMeta(db *badger.DB, format *Format, applied *Applied) error {
	w := db.NewTransaction(true)
	defer w.Discard()
	if err := addMetaRecords(w, format, applied); err != nil {
		return err
	}
	return w.Commit()
}

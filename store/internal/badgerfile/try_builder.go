package badgerfile

import (
	"bytes"
	"fmt"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// BuildsWholeTable reports whether a Badger with these options loses nothing in a table of so many bytes. It builds one in
// memory, of the records that take the most of a buffer; see BufferPerByte.
func BuildsWholeTable(o badger.Options, size int) (isWhole bool) {
	defer func() { _ = recover() }() // a builder that has overwritten its blocks may panic
	builder := table.NewTableBuilder(table.Options{
		TableSize: uint64(o.BaseTableSize), BlockSize: o.BlockSize, BloomFalsePositive: o.BloomFalsePositive,
	})
	defer builder.Close()
	const overBlock = 258 // a block has a padding of 256 bytes
	large := make([]byte, o.BlockSize+overBlock)
	name := func(i int) []byte { return fmt.Appendf(nil, "record %08d", i) }
	records := size / len(large) * 2
	for i := range records {
		value := name(i)
		if i%2 == 1 {
			copy(large, value)
			value = large
		}
		key := fmt.Appendf(nil, "%08d", i) // unlike the name, it is also in the table's index
		builder.Add(y.KeyWithTs(key, firstVersion), y.ValueStruct{Value: value}, 0)
	}
	rest := builder.Finish()
	for i := range records {
		var found bool
		if _, rest, found = bytes.Cut(rest, name(i)); !found {
			return false
		}
	}
	return true
}

package badgerfix

import "github.com/dgraph-io/badger/v4/options"

// Compress has Badger compress the tables that it writes from now on. Call it during a Pause.
// Open would demand a cache of blocks for that, which wakes an idle process, and warns of its hit rate.
func (c *Control) Compress(how options.CompressionType) {
	setting := field(c.private, "opt", "Compression")
	tableSize := c.tableSize()
	if c.require(setting.CanUint() && tableSize.CanInt() && SeesTables, "no further table is compressed, and only a check of the whole state finds damage in those that are") {
		setting.SetUint(uint64(how))
		tableSize.SetInt(tableSize.Int() / 2) // it limits compressed bytes, and a builder holds each block in both forms
	}
}

// HasCompressedTables reports whether any table is compressed.
func (c *Control) HasCompressedTables() (found bool) {
	for _, t := range c.HoldTables() {
		found = found || t.CompressionType() != options.None
		_ = t.DecrRef() // it can only fail to remove a file, which the next start then does
	}
	return found
}

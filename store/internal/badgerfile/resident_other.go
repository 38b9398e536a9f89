//go:build !linux

package badgerfile

// Mapping is the address range of a mapped table.
type Mapping struct{}

// MappedTables finds no tables, because it does not ask this system.
func MappedTables(string) []Mapping { return nil }

// Release does nothing.
func (Mapping) Release() {}

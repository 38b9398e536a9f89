package badgerfix

import "reflect"

func (c *Control) tableSize() reflect.Value { return field(c.private, "opt", "BaseTableSize") }

// SetTableSize changes the size of the tables that Badger's compactions write from now on, and reports whether it could.
// Call it during a Pause.
func (c *Control) SetTableSize(size int64) bool {
	if !c.require(c.tableSize().CanInt(), "a huge state may have more tables than the process can open") {
		return false
	}
	c.tableSize().SetInt(size)
	return true
}

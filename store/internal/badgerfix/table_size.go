package badgerfix

import "reflect"

func (c *Control) tableSize() reflect.Value { return field(c.private, "opt", "BaseTableSize") }

// SetTableSize changes the size of the tables that Badger's compactions write from now on. Call it during a Pause.
func (c *Control) SetTableSize(size int64) {
	if c.tableSize().CanInt() {
		c.tableSize().SetInt(size)
	}
}

package disk

import "math"

// MostOpenFiles returns how many files this process may have open. Windows has no such limit.
func MostOpenFiles() uint64 { return math.MaxUint64 }

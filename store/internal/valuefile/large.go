package valuefile

import (
	"bytes"
	"iter"
	"maps"
)

// The sizes from which on a value is large. Lists read many records in a row, which is faster in a table, so the
// kinds of records that they read stay there longer.
const (
	largeAttachment = 512
	largeInLists    = 4 << 10
)

// largeFrom has the kinds of records that hold users' data. Never remove a kind: a collection would overlook its
// pointers in existing directories.
var largeFrom = map[string]int{
	"payloads/": largeAttachment, "checkpoints/": largeAttachment, "logs/": largeAttachment, "loading/": largeAttachment,
	"executions/": largeInLists, "ends/": largeInLists, "parents/": largeInLists, "jobs/": largeInLists, "versions/": largeInLists,
}

// Kinds returns the prefixes of the keys whose values can be large.
func Kinds() iter.Seq[string] { return maps.Keys(largeFrom) }

// IsLarge reports whether a value of this size belongs in a value file.
func IsLarge(key []byte, size int) bool { return size >= largeAttachment && isLargeForKind(key, size) }

func isLargeForKind(key []byte, size int) bool {
	from, ok := largeFrom[string(key[:bytes.IndexByte(key, '/')+1])]
	return ok && size >= from
}

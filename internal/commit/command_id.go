package commit

import (
	"encoding/binary"
	"sync"
	"uuid"
)

// newestID has the first 8 bytes of the newest result of CommandID: the time and the version.
var newestID struct {
	sync.Mutex
	head uint64
}

// CommandID returns an ID for a call. If the same command is sent again, it gets the answer of the first one.
//
// The ID is a UUID of version 7, whose last 62 bits are random. It sorts after all earlier IDs of this process, because
// items of the same instant run in the order of their IDs. uuid.NewV7 alone gives up that order when the clock goes
// back, as it also seems to do between tests that run in parallel under testing/synctest.
func CommandID() uuid.UUID {
	id := uuid.NewV7()
	newestID.Lock()
	defer newestID.Unlock()
	newestID.head = max(binary.BigEndian.Uint64(id[:]), nextHead(newestID.head))
	binary.BigEndian.PutUint64(id[:], newestID.head)
	return id
}

// nextHead returns the first 8 bytes of the next UUID of version 7. They have 48 bits of milliseconds, 4 bits of the
// version, and 12 bits of a millisecond's fraction.
func nextHead(head uint64) uint64 {
	const fraction, millisecond = 1<<12 - 1, 1 << 16
	if head&fraction == fraction {
		return head&^fraction + millisecond
	}
	return head + 1
}

package store

import (
	"encoding/binary"
	"encoding/hex"
	"strings"
)

// itemKey is the key of an item as numbers: its due time, and the halves of the UUID that makes it unique. The due time and
// the head grow slowly from item to item, and only the tail is random.
type itemKey struct{ due, head, tail uint64 }

// The key of an item has 13 digits of base 32, the origin, and twice 16 digits of base 16.
const (
	itemOrigin    = "-t"
	itemHeadAt    = 13 + len(itemOrigin)
	itemTailAt    = itemHeadAt + 16
	itemKeyLength = itemTailAt + 16
)

// parseItemKey returns false for a key that String would not return, such as that of a run, or of an item for one node.
// The state machine calls it three times for each item, and the decoders of encoding take several times as long.
func parseItemKey(exec string) (k itemKey, ok bool) {
	if len(exec) != itemKeyLength || !strings.HasPrefix(exec[13:], itemOrigin) {
		return k, false
	}
	high, highOK := parseDigits(exec[:12], 5)
	low, lowOK := parseDigits(exec[12:13], 5) // its last bit is padding
	head, headOK := parseDigits(exec[itemHeadAt:itemTailAt], 4)
	tail, tailOK := parseDigits(exec[itemTailAt:], 4)
	return itemKey{due: high<<4 | low>>1, head: head, tail: tail}, highOK && lowOK && headOK && tailOK && low&1 == 0
}

// digitValues has the value of each digit of timeDigits, and 255 for other bytes. The hexadecimal digits are its first half.
var digitValues = func() (values [256]byte) {
	for c := range values {
		values[c] = byte(strings.IndexByte(timeDigits, byte(c)))
	}
	return values
}()

// parseDigits parses digits of so many bits each.
func parseDigits(digits string, bits uint) (n uint64, ok bool) {
	var all byte
	for i := range len(digits) {
		value := digitValues[digits[i]]
		all |= value
		n = n<<bits | uint64(value)
	}
	return n, all>>bits == 0
}

func (k itemKey) String() string {
	var unique [16]byte
	binary.BigEndian.PutUint64(unique[:], k.head)
	binary.BigEndian.PutUint64(unique[8:], k.tail)
	return ExecutionKey(timeOfKey(k.due), Origin_ORIGIN_TRIGGER, hex.EncodeToString(unique[:]))
}

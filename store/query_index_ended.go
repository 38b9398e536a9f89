package store

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/chronos-go/chronos/store/internal/damage"
)

// An EndedScan lists the executions that ended within a period, from the query index alone. It takes one set after
// the other, each in the order of due times and jobs. Unlike a Cursor, it can continue with another Reader.
type EndedScan struct {
	ended Period
	sets  []setID // the sets that the scan has yet to finish
	from  []byte  // where it continues in sets[0]; nil: at the beginning
}

// NewEndedScan returns a scan of the executions that ended within a period.
func NewEndedScan(ended Period) *EndedScan {
	s := &EndedScan{ended: ended}
	for _, status := range slices.Sorted(maps.Keys(Status_name)) {
		if Status(status) == Status_STATUS_PENDING {
			continue
		}
		for class := range delayClasses {
			s.sets = append(s.sets, endedSet(Status(status), class))
		}
	}
	return s
}

// Done reports whether the scan has listed all its executions.
func (s *EndedScan) Done() bool { return len(s.sets) == 0 }

// Next returns the IDs of the next executions: limit of them, or fewer at the end.
func (s *EndedScan) Next(r *Reader, limit int) (ids []string, err error) {
	for !s.Done() {
		ids, err = s.appendFromSet(r, ids, limit)
		if err != nil || len(ids) == limit {
			break
		}
		s.sets = s.sets[1:]
		s.from = nil
	}
	return ids, err
}

// appendFromSet appends IDs from the scan's current set, until ids has limit of them.
func (s *EndedScan) appendFromSet(r *Reader, ids []string, limit int) ([]string, error) {
	set := s.sets[0]
	class := int(set & 0x0f) // see endedSet
	possible := possibleDue(class, Always, s.ended)
	if s.from == nil {
		s.from = binary.BigEndian.AppendUint64(nil, orderedTime(possible.From))
	}
	err := r.eachInSet(set, s.from, func(entry []byte) (more bool, _ error) {
		if len(entry) < 8 {
			return false, damage.Errorf("the query index has the entry %q", entry)
		}
		due := timeOfKey(binary.BigEndian.Uint64(entry))
		id, rest, _ := bytes.Cut(entry[8:], []byte{0})
		if delay, _ := binary.Varint(rest); s.ended.Has(due + delay) {
			p := Position(entry[:8+len(id)])
			ids = append(ids, JoinID(p.Job(), p.Exec()))
			s.from = append(s.from[:0], p.Next()...)
		}
		return due <= possible.To && len(ids) < limit, nil
	})
	return ids, err
}

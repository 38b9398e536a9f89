package store

// decodedSchedules keeps the schedule states that Tx.ReuseSchedule has been given. Nearly every command reads and
// writes one, and it is large when decoded. So the next command for the same job takes it as it is, and one for another
// job decodes into its memory.
type decodedSchedules struct {
	slots    [128]decodedSchedule // by the hash of the key
	hasLarge bool                 // one of them may be too large to outlast its transaction
}

type decodedSchedule struct {
	decodedFrom *cachedRecord // whose current value record is; nil if only its memory is of use
	record      *Schedule
}

// smallSchedule is the encoded size up to which a decoded schedule state outlasts its transaction.
const smallSchedule = 512

func (d *decodedSchedules) slotOf(c *cachedRecord) *decodedSchedule {
	return &d.slots[c.hash%uint32(len(d.slots))]
}

// keep notes that s is the current value of c.
func (d *decodedSchedules) keep(c *cachedRecord, s *Schedule) {
	*d.slotOf(c) = decodedSchedule{c, s}
	d.hasLarge = d.hasLarge || len(c.value) > smallSchedule
}

// take returns a record that belongs to the caller. Unless it is the current value of c, its content is arbitrary.
func (d *decodedSchedules) take(c *cachedRecord) (s *Schedule, isCurrent bool) {
	slot := d.slotOf(c)
	taken := *slot
	*slot = decodedSchedule{}
	if taken.record == nil {
		return &Schedule{}, false
	}
	return taken.record, taken.decodedFrom == c
}

// outdate notes that c gets another value, or leaves the cache.
func (d *decodedSchedules) outdate(c *cachedRecord) {
	if slot := d.slotOf(c); slot.decodedFrom == c {
		slot.decodedFrom = nil
	}
}

// limitMemory runs between transactions. Large records are rare, so it drops all if there is one.
func (d *decodedSchedules) limitMemory() {
	if d.hasLarge {
		*d = decodedSchedules{}
	}
}

package disk

import "time"

// The floor is the free space below which the guard refuses writes. It has room for one compaction, and for
// what other programs write meanwhile. A compaction writes less than the directory holds. So the floor is at most half of
// the share, which is the directory and the free space together: a nearly full disk counts like a small one.
//
// If Chronos has filled a volume itself, only Chronos can free space there, and must write to do so. The guard then
// lends it the part for other programs.

// floor is the floor at one time.
type floor struct {
	bytes int64
	loan  int64 // the part of it that Chronos may use
}

// leastFloor has room for the next memtable and the table of the last.
const leastFloor = 48 << 20

// floorLasts is for how long the guard relies on one measurement of the directory.
const floorLasts = time.Second

// loanOf returns how much the guard lends of a default floor.
func loanOf(floor int64) int64 { return floor / 8 * 3 }

// floorLocked returns the floor of a volume. Far above it, the loan does not matter, which saves measuring the directory.
func (g *Guard) floorLocked(free, total uint64) floor {
	if free >= uint64(floorShare*g.minFree) {
		return floor{bytes: g.minFree}
	}
	return g.measureFloorLocked(free, total)
}

func (g *Guard) measureFloorLocked(free, total uint64) floor {
	if g.hasFixedFloor {
		return floor{bytes: g.minFree}
	}
	wouldRefuse := int64(free) < g.floor.bytes-g.floor.loan && !g.full.Load()
	if time.Since(g.measuredAt) < floorLasts && !wouldRefuse {
		return g.floor
	}
	own := OwnUsage(g.dir, ".")
	g.floor = floor{bytes: min(g.minFree, max((own+int64(free))/floorShare, leastFloor))}
	if 2*own >= int64(total-free) { // Chronos itself fills the volume
		g.floor.loan = loanOf(g.floor.bytes)
	}
	g.measuredAt = time.Now()
	return g.floor
}

// Loan returns how far a copy may bring Spare below zero. Other writes may go further by the size of the reserve, so
// that the copy fails before they do.
func (g *Guard) Loan() int64 {
	free, total := g.Space()
	g.mu.Lock()
	defer g.mu.Unlock()
	return max(g.measureFloorLocked(free, total).loan-g.reserve, 0)
}

// unlimited stands for the free space of a volume that does not report it.
const unlimited = 1 << 60

// Spare returns how many bytes are free beyond the floor and the reserve. It is negative if some of these are
// missing.
func (g *Guard) Spare() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	free, total, err := g.readSpace(g.dir)
	if err != nil {
		return unlimited
	}
	spare := int64(min(free, unlimited)) - g.floorLocked(free, total).bytes
	return spare - max(g.reserve-g.reserved, 0)
}

// Capacity returns what the volume would have beyond the floor if it were empty, 0 if that is not known. It leaves
// out the reserve, and that of the log, which has the same size.
func (g *Guard) Capacity() int64 {
	_, total := g.Space()
	return max(int64(min(total, unlimited))-g.minFree-2*g.reserve, 0)
}

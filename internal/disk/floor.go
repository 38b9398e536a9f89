package disk

import "time"

// The floor is the free space below which the guard refuses writes. It has room for one compaction, and for
// what other programs write meanwhile. If Chronos has filled a volume itself, only Chronos can free space
// there, and must write to do so. The guard then lends it the part for other programs.

// loanOf returns how much the guard lends of a default floor.
func loanOf(floor int64) int64 { return floor / 8 * 3 }

// usageLasts is for how long the guard relies on one measurement of the directory.
const usageLasts = time.Second

// loanLocked returns how much of the floor may be used: nothing, unless the directory takes at least half of
// what is in use on the volume.
func (g *Guard) loanLocked(free, total uint64) int64 {
	if g.loan > 0 && time.Since(g.measuredAt) >= usageLasts {
		g.fillsVolume = 2*UsageBelow(g.dir) >= int64(total-free)
		g.measuredAt = time.Now()
	}
	if !g.fillsVolume {
		return 0
	}
	return g.loan
}

// floorLocked returns how many bytes must be free for a write.
func (g *Guard) floorLocked(free, total uint64) int64 {
	if int64(free) >= g.minFree+g.reserve { // saves measuring the directory
		return g.minFree
	}
	return g.minFree - g.loanLocked(free, total)
}

// Loan returns how far a copy may bring Spare below zero. Other writes may go further by the size of the reserve, so
// that the copy fails before they do.
func (g *Guard) Loan() int64 {
	free, total := g.Space()
	g.mu.Lock()
	defer g.mu.Unlock()
	return max(g.loanLocked(free, total)-g.reserve, 0)
}

// unlimited stands for the free space of a volume that does not report it.
const unlimited = 1 << 60

// Spare returns how many bytes are free beyond the floor and the reserve. It is negative if some of these are
// missing.
func (g *Guard) Spare() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	free, _, err := g.readSpace(g.dir)
	if err != nil {
		return unlimited
	}
	spare := int64(min(free, unlimited)) - g.minFree
	if !g.hasReserve {
		spare -= g.reserve
	}
	return spare
}

// Capacity returns what the volume would have beyond the floor if it were empty, 0 if that is not known. It leaves
// out the reserve, and that of the log, which has the same size.
func (g *Guard) Capacity() int64 {
	_, total := g.Space()
	return max(int64(min(total, unlimited))-g.minFree-2*g.reserve, 0)
}

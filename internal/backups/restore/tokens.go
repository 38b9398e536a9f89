package restore

import (
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/fakeclock"
)

// After a restore, fencing tokens must be above all earlier ones, also above those that an earlier restore of this
// backup or of a newer one has led to. Only the clock is common to all those schedulers. So a restore lets the
// sequence continue at the microseconds since 1970, which JavaScript holds exactly until 2255. A scheduler takes
// far fewer than a million numbers a second, so its sequence stays behind the clock.

// tokenGap is how far tokens jump if the clock cannot tell how many were issued.
const tokenGap = 1 << 32

// tokenFloor returns the number above which the sequence of a backup continues when it is restored now.
func tokenFloor(sequence uint64, backup, now time.Time) uint64 {
	clock := uint64(max(now.UnixMicro(), 0))
	if now.Before(backup) { // one of the clocks is wrong; the modulo still gives two such restores different floors
		return max(clock, sequence+tokenGap+clock%tokenGap)
	}
	// The second argument is higher only if a wrong clock has put the sequence ahead of the clock. A constant gap in
	// place of the elapsed time would put it ahead, too, and a later restore of an older backup would then issue lower
	// tokens.
	return max(clock, sequence+uint64(now.Sub(backup).Microseconds()))
}

// fakeClockFloor is the highest floor that this process has chosen on a fake clock.
var fakeClockFloor struct {
	sync.Mutex
	highest uint64
}

// aboveEarlierFloors corrects a floor for the clock of testing/synctest, on which any number of tokens can be issued
// in no time. All schedulers that share such a clock are in this process.
func aboveEarlierFloors(floor uint64) uint64 {
	if !fakeclock.InUse() {
		return floor
	}
	fakeClockFloor.Lock()
	defer fakeClockFloor.Unlock()
	fakeClockFloor.highest = max(floor, fakeClockFloor.highest) + tokenGap
	return fakeClockFloor.highest
}

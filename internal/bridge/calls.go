package bridge

import "time"

// Calls says how an item of a BatchQueue shares calls with others. It is zero for other executions.
type Calls struct {
	// Size is how many items the call has that it is in at present, 0 if it is in none.
	Size int
	// FillsUntil is when the call that it waits for is due at the latest. It is zero once the call is due.
	FillsUntil time.Time
	// Waiting is the chronos.Waiting of that call once it is due, "" if nothing holds it up.
	Waiting string
	// Ended has its ended attempts that were in calls, by their fencing tokens.
	Ended map[uint64]EndedCall
}

// EndedCall describes the call of an attempt that has ended.
type EndedCall struct {
	Size   int
	Spared bool // it has failed, but the attempt does not count
}

package command

// MaxRecordsPerErase bounds the work of an erasure's commands. An Erase removes at most so many former keys and so
// many parents of an execution, and a BeginErasure so many records of old erasures.
const MaxRecordsPerErase = 48

// ErasureRound is the length of a round, in nanoseconds. An erasure opens a round, and later erasures join it until
// it closes.
const ErasureRound = 20 * hour

const hour = int64(3600_000_000_000)

// IsDatedAhead reports whether a round closes too far in the future, which means that a fast clock has opened it.
func IsDatedAhead(closesAt, now int64) bool { return closesAt > now+ErasureRound+hour }

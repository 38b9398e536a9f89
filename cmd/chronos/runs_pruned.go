package main

// warnOfPruned says how far back a list of runs is complete, if retention may have removed some. Call it after the list has
// reached its end.
func (c *command) warnOfPruned(gaps listGaps, isEmpty bool) {
	switch {
	case !gaps.PrunedUpTo.IsZero():
		c.warn("The history is complete back to %s.\nRetention may have removed runs that ended by then.", c.formatTime(gaps.PrunedUpTo))
	case gaps.PrunedUnknown && isEmpty:
		c.warn("Retention may have removed older runs.")
	}
}

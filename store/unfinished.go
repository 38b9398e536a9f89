package store

// Unfinished returns how many executions of a job have not ended: those that run or may start, those
// in its buffer and its queue, and triggers that wait for their time.
func Unfinished(st *Schedule) uint64 {
	return st.GetActive() + uint64(len(st.GetBuffer())) + st.GetQueued() + st.GetTriggers()
}

// UnfinishedOf returns how many executions of a backfill have not ended.
func UnfinishedOf(c *BackfillCount) uint64 {
	return c.GetCreated() - c.GetSucceeded() - c.GetFailed() - c.GetCanceled() - c.GetSkipped()
}

package ledger

import (
	"context"

	"github.com/chronos-go/chronos/store"
)

// othersPerEntry is how many entries of other jobs a shortcut may pass for each one of its job. With more, reading the job's
// records is about as fast.
const othersPerEntry = 4

// A shortcut leads a search in the payloads of one job through the index, which passes successes unread. It ends where other
// jobs have too many entries, so its cost depends only on the job's own history.
type shortcut struct {
	own, others int    // entries that it has passed
	othersMax   int    // 0 is no limit
	lastKey     string // the job's records continue below this key
}

// takeShortcut yields rows from the index, and reports whether the list must go on with the job's records.
func (l *jobList) takeShortcut(ctx context.Context, yield func(Row, error) bool) bool {
	cut := &shortcut{own: l.read, lastKey: l.beforeKey}
	if l.Passed != nil {
		cut.othersMax = l.Passed.Max // it ends only the shortcut, because a lack of payloads must not cut a count
	}
	index := newIndexList(l.Source, l.rest())
	index.shortcut = cut
	if !yieldAll(Pages(ctx, l.Source, index.page), yield) {
		return false
	}
	l.beforeKey = cut.lastKey
	return index.incomplete || cut.isTooLong()
}

// passOwn notes an entry of the job.
func (c *shortcut) passOwn(at store.Position) {
	c.own++
	exec := at.Exec()
	if _, sortsByDue := store.KeyDue(exec); sortsByDue {
		c.lastKey = exec
	}
}

func (c *shortcut) isTooLong() bool {
	return c.others > othersPerEntry*c.own || (c.othersMax > 0 && c.others > c.othersMax)
}

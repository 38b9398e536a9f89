package lives

import (
	"context"
	"time"
)

// A Duty is work that each start begins in the background, and that may take longer than a process lives.
type Duty int

// The duties.
const (
	Files     Duty = iota // verification, purge, snapshots, rewrites and shedding
	Backup                // the first round of automatic backups
	Retention             // the round that follows a short run
	dutyCount
)

type progress struct {
	Begun  int // times since it was last done, or waited for
	DoneAt time.Time
}

const (
	// triesInBackground is how many processes in a row may cut a duty short, before one waits for it.
	triesInBackground = 3
	// patience is how long a start then waits at most.
	patience = 30 * time.Second
)

// Begin notes a try of a duty, and reports whether this process must wait for it. A try does not count if the duty was
// done less than rest ago. After a wait the count begins anew, so a platform that kills slow starts gets quick ones again.
func (b *Notebook) Begin(d Duty, rest time.Duration) (mustWait bool) {
	b.Edit(func(n *Notes) {
		p := &n.Duties[d]
		switch {
		case time.Since(p.DoneAt).Abs() < rest:
		case p.Begun >= triesInBackground:
			mustWait = true
			p.Begun = 0
		default:
			p.Begun++
		}
	})
	return mustWait
}

// Done notes that a try has had all the time that it needs. It may have failed, which waiting would not change.
func (b *Notebook) Done(d Duty) {
	b.Edit(func(n *Notes) { n.Duties[d] = progress{DoneAt: time.Now()} })
}

// Await holds up a start until done is closed. It leaves the start half of the time until its deadline.
func Await(starting context.Context, done <-chan struct{}) {
	limit := patience
	if deadline, ok := starting.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	select {
	case <-done:
	case <-time.After(limit):
	case <-starting.Done():
	}
}

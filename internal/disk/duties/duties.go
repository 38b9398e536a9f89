package duties

import (
	"context"
	"errors"
	"log/slog"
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

func (d Duty) String() string { return [dutyCount]string{"files", "backup", "retention"}[d] }

type progress struct {
	Begun  int // times since it was last done, or waited for
	InVain int // whole waits since it was last done
	DoneAt time.Time
}

const (
	// triesInBackground is how many processes in a row may cut a duty short, before one waits for it.
	triesInBackground = 3
	// patience is how long a start then waits at first. Each wait in vain doubles that, up to doublingsMax times, because
	// a duty begins anew in each process.
	patience     = 30 * time.Second
	doublingsMax = 5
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

// HalfOf returns the context for all waits of a start for one duty. It leaves the start half of the time until its deadline.
func HalfOf(starting context.Context) (waiting context.Context, cancel context.CancelFunc) {
	if deadline, ok := starting.Deadline(); ok {
		return context.WithTimeout(starting, time.Until(deadline)/2)
	}
	return context.WithCancel(starting)
}

// Await holds up a start until a duty closes done, within HalfOf its time.
func (b *Notebook) Await(starting context.Context, d Duty, done <-chan struct{}, log *slog.Logger) {
	waiting, cancel := HalfOf(starting)
	defer cancel()
	b.AwaitWithin(waiting, d, done, log)
}

// AwaitWithin is Await for a caller that has its context from HalfOf.
func (b *Notebook) AwaitWithin(waiting context.Context, d Duty, done <-chan struct{}, log *slog.Logger) {
	var limit time.Duration
	b.Edit(func(n *Notes) { limit = patience << min(max(n.Duties[d].InVain, 0), doublingsMax) })
	began := time.Now()
	select {
	case <-done:
		return
	case <-waiting.Done():
		if errors.Is(waiting.Err(), context.Canceled) {
			return
		}
	case <-time.After(limit):
		b.Edit(func(n *Notes) { n.Duties[d].InVain++ })
	}
	log.Warn("chronos: processes keep ending before their periodic work is done; going on in the background", "duty", d.String(),
		"duration", time.Since(began).Round(time.Millisecond), "advice", "let one process run for longer, or give NewContext more time")
}

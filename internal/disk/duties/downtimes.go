package duties

import (
	"slices"
	"time"
)

// Runs says when no program was running on this node, in Unix milliseconds. A job that returns to the code has missed the
// due times of these periods by an outage, and not by its absence.
type Runs struct {
	Until     int64      // the last time at which a Run is known to have gone on; 0 if there is none
	GoesOn    bool       `json:",omitempty"`
	Downtimes [][2]int64 `json:",omitempty"` // oldest first: from the end of one Run to the beginning of the next
}

// A Downtime is a period in which no program was running. It includes To, but not From.
type Downtime struct{ From, To time.Time }

const (
	// downtimesMax keeps the notes within one block.
	downtimesMax = 24
	// briefRun is the length up to which a Run is rather forgotten than the downtime before it.
	briefRun = 5 * time.Minute
)

// NotePreviousLife ends the Run of the previous process, which the state has seen until last. If the notes know of no Run,
// they assume one until assumed. ranUntil is zero unless the previous process has called Run.
func (b *Notebook) NotePreviousLife(last, assumed time.Time) (ranUntil time.Time) {
	b.Edit(func(n *Notes) {
		switch {
		case n.Runs.Until == 0:
			n.Runs.Until = assumed.UnixMilli()
		case n.Runs.GoesOn:
			n.Runs.Until = max(n.Runs.Until, last.UnixMilli())
			ranUntil = time.UnixMilli(n.Runs.Until)
		}
		n.Runs.GoesOn = false
	})
	return ranUntil
}

// BeginRunning ends a downtime. It counts only if no other node has run meanwhile.
func (b *Notebook) BeginRunning(now time.Time, othersWereDown bool) {
	b.Edit(func(n *Notes) {
		r := &n.Runs
		at := now.UnixMilli()
		r.Downtimes = slices.DeleteFunc(r.Downtimes, func(d [2]int64) bool { return d[1] > at }) // the clock was set back
		b.endedDowntime = othersWereDown && r.Until != 0 && r.Until <= at
		if b.endedDowntime {
			r.Downtimes = append(r.Downtimes, [2]int64{r.Until, at})
			r.shorten()
		}
		r.Until = at
		r.GoesOn = true
	})
}

// shorten joins the downtimes around the shortest Run if there are too many. Without a brief Run, it forgets the oldest.
func (r *Runs) shorten() {
	d := r.Downtimes
	if len(d) <= downtimesMax {
		return
	}
	runBefore := func(i int) int64 { return d[i][0] - d[i-1][1] }
	shortest := 1
	for i := 2; i < len(d); i++ {
		if runBefore(i) < runBefore(shortest) {
			shortest = i
		}
	}
	if runBefore(shortest) > briefRun.Milliseconds() {
		r.Downtimes = d[1:]
		return
	}
	d[shortest-1][1] = d[shortest][1]
	r.Downtimes = slices.Delete(d, shortest, shortest+1)
}

// NoteRunning notes that Run has gone on until now.
func (b *Notebook) NoteRunning(now time.Time) {
	b.Edit(func(n *Notes) { n.Runs.Until = now.UnixMilli() })
}

// EndRunning notes the end of Run. It writes nothing, because a disk that hangs must not hold up a stop. The next process
// finds that time in the state.
func (b *Notebook) EndRunning(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.notes.Runs.Until = now.UnixMilli()
	b.notes.Runs.GoesOn = false
}

// Downtimes returns the known downtimes up to now, oldest first. The last one lasts until now if Run has not begun, or has
// begun within grace.
func (b *Notebook) Downtimes(now time.Time, grace time.Duration, othersWereDown bool) (all []Downtime) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.notes.Runs
	for _, d := range r.Downtimes {
		all = append(all, Downtime{time.UnixMilli(d[0]), time.UnixMilli(d[1])})
	}
	switch last := len(all) - 1; {
	case !r.GoesOn && othersWereDown && r.Until != 0:
		all = append(all, Downtime{time.UnixMilli(r.Until), now})
	case r.GoesOn && b.endedDowntime && now.Sub(all[last].To) < grace:
		all[last].To = now
	}
	return all
}

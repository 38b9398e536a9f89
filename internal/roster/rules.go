package roster

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
)

// All are the rosters of an owner at one moment, as one node sees them. The zero value is that of a node without a
// cluster: nobody else has a say.
type All struct {
	own    roster
	others []roster
}

// has reports whether a node has a job in its code. If its roster does not say, a higher revision has them all.
func (a All) has(o roster, job Entry, handler string) bool {
	if o.unlisted {
		return o.revision > a.own.revision || slices.Contains(o.handlers, handler)
	}
	_, found := o.find(job)
	return found
}

// Keep reports whether another node has a job in its code, and has not gone.
func (a All) Keep(job Entry, handler string) bool {
	return slices.ContainsFunc(a.others, func(o roster) bool { return o.presence != gone && a.has(o, job, handler) })
}

// Overrule reports whether another definition of one of this node's jobs applies, or may apply. Of the live nodes that
// have the job and have called Run, that with the highest revision counts, and then that with the newest call.
func (a All) Overrule(job Entry) (overruled bool) {
	newest := a.own
	for _, o := range a.others {
		theirs, _ := o.find(job)
		if o.declares() && (o.unlisted || theirs.definition != 0) && compareRanks(o, newest) > 0 {
			newest, overruled = o, theirs != job
		}
	}
	return overruled
}

// declares reports whether a node is live, and does more than trigger.
func (o roster) declares() bool { return o.presence == live && (o.unlisted || o.Since > 0) }

func compareRanks(a, b roster) int {
	return cmp.Or(cmp.Compare(a.revision, b.revision), cmp.Compare(a.Since, b.Since), cmp.Compare(a.node, b.node))
}

// Made reports whether a stored job is as the code of another node has it, or had it. If not, a person has edited it.
func (a All) Made(stored Entry) bool {
	return slices.ContainsFunc(a.others, func(o roster) bool {
		theirs, _ := o.find(stored)
		return theirs == stored
	})
}

// Orphaning returns the locks of the rosters that have gone, and that had a job which no node keeps.
func (a All) Orphaning() (locks []string) {
	for _, o := range a.others {
		if a.leavesOrphans(o) {
			locks = append(locks, o.lock)
		}
	}
	return locks
}

func (a All) leavesOrphans(o roster) bool {
	return o.presence == gone && slices.ContainsFunc(o.Entries, func(e Entry) bool {
		_, isOwn := a.own.find(e)
		return !isOwn && !a.Keep(e, "")
	})
}

// MayReturnWithin returns for how much longer a job may come back with the replacement of a node that had it.
func (a All) MayReturnWithin(job Entry) (d time.Duration) {
	for _, o := range a.others {
		if _, had := o.find(job); had {
			d = max(d, replacementTakes-o.endedFor)
		}
	}
	return d
}

// SomeUnlisted reports whether a live node may declare jobs without a roster.
func (a All) SomeUnlisted() bool {
	return slices.ContainsFunc(a.others, func(o roster) bool { return o.unlisted && o.presence == live })
}

// HighestRevision returns the highest revision among the nodes that declare, and this one.
func (a All) HighestRevision() uint64 {
	highest := a.own.revision
	for _, o := range a.others {
		if o.declares() {
			highest = max(highest, o.revision)
		}
	}
	return highest
}

// SomePublishedWithin reports whether another live node has begun, or added to its roster, so recently.
func (a All) SomePublishedWithin(d time.Duration, now time.Time) bool {
	return slices.ContainsFunc(a.others, func(o roster) bool {
		return o.presence == live && !o.unlisted && now.Sub(time.Unix(0, o.at)).Abs() < d
	})
}

// Published returns the stored form of this node's roster and the token of its lock, 0 if it has none.
func (a All) Published() (list string, token uint64) { return a.own.String(), a.own.token }

// Obsolete returns the commands that remove the rosters which no node needs any more. One that is like this node's
// tells nothing, so restarts leave none behind.
func (a All) Obsolete() (releases []*raftfsm.Release) {
	for _, o := range a.others {
		keep := keepEnded
		if a.leavesOrphans(o) {
			keep += replacementTakes
		}
		if o.presence == gone && (o.endedFor >= keep || o.node == a.own.node && slices.Equal(o.Entries, a.own.Entries)) {
			releases = append(releases, &raftfsm.Release{Name: o.lock, Token: o.token})
		}
	}
	return releases
}

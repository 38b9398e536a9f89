package roster

import (
	"cmp"
	"slices"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
)

// All are the rosters of an owner at one moment, as one node sees them. The zero value has no other nodes, as
// for a scheduler without a cluster.
type All struct {
	own    roster
	others []roster
}

// has reports whether the node of roster o has a job in its code. A node without a list is assumed to have the
// job if it has the job's handler, or a higher revision than this node.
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

// Overrule reports whether this node must leave a job as it is, because another node's definition applies.
// Among the live nodes that have the job and have called Run, the highest revision wins, and then the newest
// call of Run. If the winner has no list, its definition is assumed to differ.
func (a All) Overrule(job Entry) bool {
	winner := a.own
	winning := job
	for _, o := range a.others {
		theirs, _ := o.find(job)
		mayDefine := o.unlisted || theirs.definition != 0
		if o.declares() && mayDefine && compareRanks(o, winner) > 0 {
			winner = o
			winning = theirs
		}
	}
	return winning != job
}

// declares reports whether a node is live and may change jobs. A node that has not called Run only triggers
// them.
func (o roster) declares() bool { return o.presence == live && (o.unlisted || o.Since > 0) }

func compareRanks(a, b roster) int {
	return cmp.Or(cmp.Compare(a.revision, b.revision), cmp.Compare(a.Since, b.Since), cmp.Compare(a.node, b.node))
}

// Made reports whether the stored definition of a job is in another node's roster. A definition that is in no
// roster comes from a person's edit.
func (a All) Made(stored Entry) bool {
	return slices.ContainsFunc(a.others, func(o roster) bool {
		theirs, _ := o.find(stored)
		return theirs == stored
	})
}

// WithAbandonedJobs returns the names of the rosters whose nodes are gone, and that list a job which no other
// node has in its code.
func (a All) WithAbandonedJobs() (locks []string) {
	for _, o := range a.others {
		if a.hasAbandonedJobs(o) {
			locks = append(locks, o.lock)
		}
	}
	return locks
}

func (a All) hasAbandonedJobs(o roster) bool {
	return o.presence == gone && slices.ContainsFunc(o.Entries, func(e Entry) bool {
		_, isOwn := a.own.find(e)
		return !isOwn && !a.Keep(e, "")
	})
}

// MayReturnWithin returns how much longer a platform may need to replace a node that had a job. The replacement
// would define the job again.
func (a All) MayReturnWithin(job Entry) (d time.Duration) {
	for _, o := range a.others {
		if _, had := o.find(job); had {
			d = max(d, replacementTakes-o.endedFor)
		}
	}
	return d
}

// RanWith returns the other nodes that have had a job in their code when they called Run.
func (a All) RanWith(job Entry) (nodes []string) {
	for _, o := range a.others {
		if _, had := o.find(job); had && o.Since > 0 {
			nodes = append(nodes, o.node)
		}
	}
	return nodes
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

// SomePublishedWithin reports whether another live node has published or changed its roster within d of now.
func (a All) SomePublishedWithin(d time.Duration, now time.Time) bool {
	return slices.ContainsFunc(a.others, func(o roster) bool {
		return o.presence == live && !o.unlisted && now.Sub(time.Unix(0, o.at)).Abs() < d
	})
}

// Published returns the stored form of this node's roster and the token of its lock, 0 if it has none.
func (a All) Published() (list string, token uint64) { return a.own.String(), a.own.token }

// Obsolete returns the commands that remove the rosters which no node needs any more. An earlier roster of this
// node with the same entries goes at once, so that restarts do not pile them up. The roster of a node that has not reached
// Run again stays, because nothing else tells which jobs that node may bring back.
func (a All) Obsolete() (releases []*raftfsm.Release) {
	for _, o := range a.others {
		keep := keepEnded
		if a.hasAbandonedJobs(o) {
			keep += replacementTakes
		}
		repeatsOwn := o.node == a.own.node && slices.Equal(o.Entries, a.own.Entries)
		if o.presence == gone && (repeatsOwn || (o.endedFor >= keep && !o.awaitsRun)) {
			releases = append(releases, &raftfsm.Release{Name: o.lock, Token: o.token})
		}
	}
	return releases
}

package roster

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos/store"
)

const (
	// restartTakes is how long a member that is down keeps its jobs.
	restartTakes = time.Minute
	// replacementTakes is how long a platform may need to replace a process that keeps crashing.
	replacementTakes = 10 * time.Minute
	// keepEnded is how long a roster stays after its session has ended, so that all nodes see which jobs it had.
	keepEnded = 2 * restartTakes
)

// presence says whether the node of a roster still counts.
type presence int

const (
	live presence = iota
	down          // its session has ended, and it may be restarting
	gone          // it has left the cluster, runs other code, or has been down for restartTakes
)

// roster is the list of one incarnation of a node.
type roster struct {
	List
	node     string
	revision uint64
	presence presence
	endedFor time.Duration
	at       int64 // when it was published

	// awaitsRun is set if the node has started again since, and has ended before Run or may still reach it.
	awaitsRun bool

	incarnation uint64
	lock        string // "" if it has none
	token       uint64

	// unlisted is set for a node that calls Declare for the owner. It publishes no
	// list, so its handlers are the only hint at its jobs.
	unlisted bool
	handlers []string
}

// A Reader reads the rosters of one owner, for one node. The state does not say when a session has ended, so
// the Reader remembers when it has first noticed that. It is not safe for concurrent use.
type Reader struct {
	Locks    Locks
	Node     string
	Revision uint64

	endedSince map[string]time.Time // by lock
}

// Read returns the rosters as they are now. incarnation is that of this node.
func (w *Reader) Read(r *store.Reader, incarnation uint64, isMember func(node string) bool) (All, error) {
	rosters, sessions, err := w.Locks.read(r)
	if err != nil {
		return All{}, err
	}
	w.judgeEnded(rosters, isMember)
	own := w.Locks.Roster(w.Revision, incarnation)
	all := All{own: roster{node: w.Node, revision: w.Revision}}
	for _, o := range rosters {
		o.awaitsRun = isMember(o.node) && o.isFollowedByStart(sessions[o.node])
		if o.lock == own {
			all.own = o
		} else {
			all.others = append(all.others, o)
		}
	}
	return all, nil
}

// isFollowedByStart reports whether o is the roster of a Run, and sess that of a later start, which lists no handlers and
// has ended or only just begun. sess may be nil.
func (o roster) isFollowedByStart(sess *store.Session) bool {
	if o.Since == 0 || sess == nil || sess.Incarnation == o.incarnation || len(sess.Handlers) > 0 {
		return false
	}
	return sess.Expired || time.Since(time.Unix(0, sess.At)).Abs() < restartTakes
}

// judgeEnded decides for each roster whose session has ended whether its node may be restarting, or is gone.
func (w *Reader) judgeEnded(rosters []roster, isMember func(node string) bool) {
	now := time.Now()
	endedSince := map[string]time.Time{}
	for i := range rosters {
		o := &rosters[i]
		if o.presence == live {
			continue
		}
		since, seen := w.endedSince[o.lock]
		if !seen {
			since = now
		}
		endedSince[o.lock] = since
		o.endedFor = now.Sub(since)
		// Before Run, a program may not have made all its calls.
		runsAgain := slices.ContainsFunc(rosters, func(n roster) bool { return n.node == o.node && n.presence == live && n.Since > 0 })
		if o.unlisted || runsAgain || !isMember(o.node) || o.endedFor >= restartTakes {
			o.presence = gone
		}
	}
	w.endedSince = endedSince
}

package roster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// restartTakes is how long a member that is down keeps its jobs.
	restartTakes = time.Minute
	// replacementTakes is how long a platform may need to replace a process that keeps crashing.
	replacementTakes = 10 * time.Minute
	// keepEnded is how long a roster stays beyond its use, so that all nodes see what it had.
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

	lock  string // "" if it has none
	token uint64

	// A node that runs an older Chronos, or that calls Declare for the owner, has no list. Its handlers stand in.
	unlisted bool
	handlers []string
}

// LockName returns the name of the lock that has a roster. prefix is that of the locks with which nodes announce their
// revisions for Declare, so nodes of older releases respect the revision of a roster, too.
func LockName(prefix string, revision, incarnation uint64) string {
	return fmt.Sprintf("%s%020d/%016x", prefix, revision, incarnation)
}

// A Reader reads the rosters of one owner, for one node. It remembers when it has first seen each one ended, because
// the state does not say. It is not safe for concurrent use.
type Reader struct {
	Prefix, Node string
	Revision     uint64

	endedSince map[string]time.Time // by lock
}

// Read returns the rosters as they are now. own is the name of this node's lock.
func (w *Reader) Read(r *store.Reader, own string, isMember func(node string) bool) (All, error) {
	sessions := map[string]*store.Session{}
	err := r.Sessions(func(node string, sess *store.Session) (bool, error) {
		sessions[node] = sess
		return true, nil
	})
	if err != nil {
		return All{}, err
	}
	var rosters []roster
	err = r.HeldUnder(w.Prefix, func(name string, lock *store.Held) {
		rosters = append(rosters, w.rosterOf(name, lock, sessions[lock.Node]))
	})
	for node, sess := range sessions {
		if sess.Features < raftfsm.Level6 && !sess.Expired && node != w.Node {
			rosters = append(rosters, roster{node: node, unlisted: true, handlers: sess.Handlers})
		}
	}
	w.judgeEnded(rosters, isMember)
	all := All{own: roster{node: w.Node, revision: w.Revision}}
	for _, o := range rosters {
		if o.lock == own {
			all.own = o
		} else {
			all.others = append(all.others, o)
		}
	}
	return all, err
}

// rosterOf reads a lock. sess is the newest session of its node, if there is one.
func (w *Reader) rosterOf(name string, lock *store.Held, sess *store.Session) roster {
	revision, _, _ := strings.Cut(strings.TrimPrefix(name, w.Prefix), "/")
	list, listed := parseList(lock.Holder)
	o := roster{List: list, node: lock.Node, at: lock.At, lock: name, token: lock.Token, unlisted: !listed, handlers: sess.GetHandlers()}
	o.revision, _ = strconv.ParseUint(revision, 10, 64)
	if sess == nil || sess.Expired || sess.Incarnation != lock.Incarnation {
		o.presence = down
	}
	return o
}

// judgeEnded finds those that are gone among the rosters whose sessions have ended.
func (w *Reader) judgeEnded(rosters []roster, isMember func(node string) bool) {
	now, endedSince := time.Now(), map[string]time.Time{}
	for i := range rosters {
		o := &rosters[i]
		if o.presence == live {
			continue
		}
		since, seen := w.endedSince[o.lock]
		if !seen {
			since = now
		}
		endedSince[o.lock], o.endedFor = since, now.Sub(since)
		// Before Run, a program may not have made all its calls.
		runsAgain := slices.ContainsFunc(rosters, func(n roster) bool { return n.node == o.node && n.presence == live && n.Since > 0 })
		if o.unlisted || runsAgain || !isMember(o.node) || o.endedFor >= restartTakes {
			o.presence = gone
		}
	}
	w.endedSince = endedSince
}

package roster

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"

	"github.com/chronos-go/chronos/store"
)

// Locks names the locks by which the nodes of a cluster agree on the jobs of one owner. Releases that run side by
// side must build the same names:
//
//	chronos.declaring/OWNER                      a node has it while its Declare applies a revision
//	chronos.revision/OWNER                       its holder's text is the revision of the stored jobs
//	chronos.declared/OWNER/REVISION/NODE         a node has called Declare with this revision
//	chronos.declared/OWNER/REVISION/INCARNATION  its holder's text is the roster of a node with this revision
//
// The last two share their prefix, so that Declare respects the revision of a roster, and Define that of a Declare.
type Locks struct{ owner string }

// LocksOf returns the locks of an owner.
func LocksOf(owner string) Locks { return Locks{digest(owner)} }

// digest returns a hash of any text that can be a part of a lock's name.
func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:12])
}

// Declaring returns the name of the lock that makes the nodes declare one after the other.
func (l Locks) Declaring() string { return "chronos.declaring/" + l.owner }

// Record returns the name of the lock that records the revision of the stored jobs.
func (l Locks) Record() string { return "chronos.revision/" + l.owner }

// Announcement returns the name of the lock by which a node shows that it has called Declare with a revision.
func (l Locks) Announcement(revision uint64, node string) string {
	return fmt.Sprintf("%s%020d/%s", l.prefix(), revision, digest(node))
}

// Roster returns the name of the lock that has a node's roster. It changes when the node loses its lease.
func (l Locks) Roster(revision, incarnation uint64) string {
	return fmt.Sprintf("%s%020d/%016x", l.prefix(), revision, incarnation)
}

func (l Locks) prefix() string { return "chronos.declared/" + l.owner + "/" }

// HigherRevision returns the highest revision that another live node shows, 0 if none is above own.
func (l Locks) HigherRevision(r *store.Reader, node string, own uint64) (higher uint64, _ error) {
	rosters, _, err := l.read(r)
	for _, o := range rosters {
		if o.presence == live && o.node != node && o.revision > own {
			higher = max(higher, o.revision)
		}
	}
	return higher, err
}

// read returns the rosters and announcements, each as live or down, and the sessions of all nodes.
func (l Locks) read(r *store.Reader) (rosters []roster, sessions map[string]*store.Session, err error) {
	sessions = map[string]*store.Session{}
	err = r.Sessions(func(node string, sess *store.Session) (bool, error) {
		sessions[node] = sess
		return true, nil
	})
	if err != nil {
		return nil, nil, err
	}
	err = r.HeldUnder(l.prefix(), func(name string, lock *store.Held) {
		rosters = append(rosters, l.rosterOf(name, lock, sessions[lock.Node]))
	})
	return rosters, sessions, err
}

// rosterOf reads a lock. sess is the newest session of its node, if there is one.
func (l Locks) rosterOf(name string, lock *store.Held, sess *store.Session) roster {
	revision, _, _ := strings.Cut(strings.TrimPrefix(name, l.prefix()), "/")
	list, listed := parseList(lock.Holder)
	o := roster{List: list, node: lock.Node, incarnation: lock.Incarnation, at: lock.At, lock: name, token: lock.Token, unlisted: !listed, handlers: sess.GetHandlers()}
	o.revision, _ = strconv.ParseUint(revision, 10, 64)
	if sess == nil || sess.Expired || sess.Incarnation != lock.Incarnation {
		o.presence = down
	}
	return o
}

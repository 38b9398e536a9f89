package roster

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/store"
)

// cluster has the records that rosters are read from, as the node "me" with revision 2 sees them.
type cluster struct {
	t       *testing.T
	st      *store.Store
	reader  Reader
	removed map[string]bool
}

const myIncarnation = 1

var locks = LocksOf("owner")

func inCluster(t *testing.T, test func(c *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		st, err := store.Open(store.Options{InMemory: true, Logger: slog.New(slog.DiscardHandler), NoCompaction: true})
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		c := &cluster{t: t, st: st, reader: Reader{Locks: locks, Node: "me", Revision: 2}, removed: map[string]bool{}}
		c.publish("me", myIncarnation, 2, listOf(10, "job/mine"))
		test(c)
	})
}

// entry returns the entry of "job/description". Without a description, the call has a mistake.
func entry(text string) Entry {
	job, description, valid := strings.Cut(text, "/")
	if !valid {
		return NewEntry(job, nil)
	}
	return NewEntry(job, &store.Definition{Description: description})
}

func listOf(since uint64, jobs ...string) string {
	list := List{Since: since}
	for _, job := range jobs {
		list.Entries = append(list.Entries, entry(job))
	}
	return list.String()
}

func (c *cluster) write(change func(*store.Tx) error) {
	c.t.Helper()
	tx := c.st.Begin()
	if err := errors.Join(change(tx), tx.Commit()); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) session(node string, sess *store.Session) {
	c.write(func(tx *store.Tx) error { return tx.PutSession(node, sess) })
}

// publish starts an incarnation of a node, and gives it a lock. The token is the incarnation.
func (c *cluster) publish(node string, incarnation, revision uint64, holder string) {
	c.session(node, &store.Session{Incarnation: incarnation, Handlers: []string{"handler"}})
	lock := &store.Held{Node: node, Incarnation: incarnation, Token: incarnation, Holder: holder, At: time.Now().UnixNano()}
	c.write(func(tx *store.Tx) error { return tx.PutHeld(locks.Roster(revision, incarnation), lock) })
}

func (c *cluster) expire(node string, incarnation uint64) {
	c.session(node, &store.Session{Incarnation: incarnation, Expired: true})
}

func (c *cluster) read() (all All) {
	c.t.Helper()
	err := c.st.View(func(r *store.Reader) (err error) {
		all, err = c.reader.Read(r, myIncarnation, func(node string) bool { return !c.removed[node] })
		return err
	})
	if err != nil {
		c.t.Fatal(err)
	}
	return all
}

func (c *cluster) obsolete() (tokens []uint64) {
	for _, release := range c.read().Obsolete() {
		tokens = append(tokens, release.Token)
	}
	return tokens
}

func TestWhoseDefinitionApplies(t *testing.T) {
	type other struct {
		revision uint64
		holder   string
	}
	for name, tc := range map[string]struct {
		others []other // the nodes x and y
		want   bool
	}{
		"alone":                      {nil, false},
		"earlier run":                {[]other{{2, listOf(9, "job/theirs")}}, false},
		"later run":                  {[]other{{2, listOf(11, "job/theirs")}}, true},
		"at once: the name decides":  {[]other{{2, listOf(10, "job/theirs")}}, true},
		"the same definition":        {[]other{{2, listOf(11, "job/mine")}}, false},
		"higher revision":            {[]other{{3, listOf(9, "job/theirs")}}, true},
		"lower revision":             {[]other{{1, listOf(11, "job/theirs")}}, false},
		"it lacks the job":           {[]other{{3, listOf(11, "else/theirs")}}, false},
		"it only triggers":           {[]other{{3, listOf(0, "job/theirs")}}, false},
		"its call has a mistake":     {[]other{{3, listOf(11, "job")}}, false},
		"the newest of two, first":   {[]other{{2, listOf(12, "job/mine")}, {2, listOf(11, "job/theirs")}}, false},
		"the newest of two, last":    {[]other{{2, listOf(11, "job/mine")}, {2, listOf(12, "job/theirs")}}, true},
		"no list, higher revision":   {[]other{{3, "uuid"}}, true},
		"no list, the same revision": {[]other{{2, "uuid"}}, false},
	} {
		inCluster(t, func(c *cluster) {
			for i, o := range tc.others {
				c.publish("xy"[i:i+1], uint64(2+i), o.revision, o.holder)
			}
			if got := c.read().Overrule(entry("job/mine")); got != tc.want {
				c.t.Errorf("%s: overruled is %v, want %v", name, got, tc.want)
			}
		})
	}
}

func TestWhenANodeHasGone(t *testing.T) {
	for name, tc := range map[string]struct {
		then func(c *cluster)
		gone bool
	}{
		"just now":                {func(*cluster) {}, false},
		"almost a minute ago":     {func(*cluster) { time.Sleep(restartTakes - 1) }, false},
		"a minute ago":            {func(*cluster) { time.Sleep(restartTakes) }, true},
		"it has left the cluster": {func(c *cluster) { c.removed["x"] = true }, true},
		"it runs other code":      {func(c *cluster) { c.publish("x", 3, 2, listOf(12, "else/1")) }, true},
		"it has only triggered":   {func(c *cluster) { c.publish("x", 3, 2, listOf(0, "else/1")) }, false},
		"another node starts":     {func(c *cluster) { c.publish("y", 3, 2, listOf(12, "else/1")) }, false},
	} {
		inCluster(t, func(c *cluster) {
			c.publish("x", 2, 3, listOf(11, "job/theirs", "theirs/1"))
			c.expire("x", 2)
			c.read()
			tc.then(c)
			all := c.read()
			if kept, abandoned := all.Keep(entry("theirs"), ""), all.WithAbandonedJobs(); kept == tc.gone || (len(abandoned) == 1) != tc.gone {
				c.t.Errorf("%s: its job is kept: %v; abandoned: %v", name, kept, abandoned)
			}
			if all.Overrule(entry("job/mine")) || all.HighestRevision() != 2 || !all.Made(entry("job/theirs")) || all.Made(entry("job/by hand")) {
				c.t.Errorf("%s: the definitions are misjudged", name)
			}
		})
	}
}

// The search for jobs to remove reads all jobs, so an ordinary deployment must not cause it.
func TestJobsThatOthersHaveAreNoOrphans(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.publish("x", 2, 2, listOf(5, "job/old", "shared/1"))
		c.publish("y", 3, 9, listOf(0, "shared")) // it only triggers
		c.expire("x", 2)
		c.removed["x"] = true
		if got := c.read().WithAbandonedJobs(); len(got) > 0 || c.read().HighestRevision() != 2 {
			c.t.Errorf("abandoned: %v", got)
		}
	})
}

func TestNodesWithoutARoster(t *testing.T) {
	inCluster(t, func(c *cluster) {
		want := func(when string, unlisted, keepsItsHandler, keepsAny bool) {
			c.t.Helper()
			all := c.read()
			got := []bool{all.SomeUnlisted(), all.Keep(entry("a"), "handler"), all.Keep(entry("a"), "else")}
			if !slices.Equal(got, []bool{unlisted, keepsItsHandler, keepsAny}) || all.SomePublishedWithin(time.Minute, time.Now()) {
				c.t.Errorf("%s: %v", when, got)
			}
		}
		c.session("x", &store.Session{Handlers: []string{"handler"}})
		c.session("me", &store.Session{Incarnation: myIncarnation})
		want("a node that only has the handler", false, false, false)
		c.publish("x", 2, 2, "uuid")
		want("a list with the same revision", true, true, false)
		c.publish("x", 3, 3, "uuid")
		want("a list with a higher revision", true, true, true)
		c.expire("x", 3)
		want("without that", false, false, false)
	})
}

func TestEndedRostersAreRemoved(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.publish("me", 2, 2, listOf(5, "job/mine"))
		c.publish("me", 3, 2, listOf(6, "job/old"))
		c.publish("me", myIncarnation, 2, listOf(10, "job/mine"))
		c.publish("x", 4, 2, listOf(7, "job/mine"))
		c.publish("y", 5, 2, listOf(8, "job/mine"))
		c.publish("z", 6, 2, listOf(9, "orphan/1"))
		c.expire("x", 4)
		c.expire("z", 6)
		var want []uint64
		for minute := range 13 {
			want = append(want, map[int][]uint64{0: {2}, 2: {3, 4}, 12: {6}}[minute]...)
			if got := c.obsolete(); !slices.Equal(got, want) {
				c.t.Errorf("after %d minutes: %v, want %v", minute, got, want)
			}
			all := c.read()
			if got := all.MayReturnWithin(entry("orphan")); got != time.Duration(max(10-minute, 0))*time.Minute || all.MayReturnWithin(entry("else")) != 0 {
				c.t.Errorf("after %d minutes, the orphan may return within %v", minute, got)
			}
			time.Sleep(time.Minute)
		}
	})
}

func TestRosterStaysUntilItsNodeReachesRunAgain(t *testing.T) {
	const earlier, later = 2, 3 // incarnations
	for name, tc := range map[string]struct {
		since     uint64
		sess      *store.Session
		startedAt time.Duration
		isRemoved bool
		stays     bool
	}{
		"it has ended before Run":  {since: 5, sess: &store.Session{Expired: true}, stays: true},
		"it has just started":      {since: 5, sess: &store.Session{}, startedAt: time.Hour - restartTakes + 1, stays: true},
		"it now only enqueues":     {since: 5, sess: &store.Session{}, startedAt: time.Hour - restartTakes},
		"it has reached Run":       {since: 5, sess: &store.Session{Expired: true, Handlers: []string{"other"}}},
		"it has only enqueued":     {sess: &store.Session{Expired: true}},
		"it is no longer a member": {since: 5, sess: &store.Session{Expired: true}, isRemoved: true},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.publish("x", earlier, 2, listOf(tc.since, "job/theirs"))
				tc.sess.Incarnation, tc.sess.At = later, time.Now().Add(tc.startedAt).UnixNano()
				c.session("x", tc.sess)
				c.removed["x"] = tc.isRemoved
				if nodes := c.read().RanWith(entry("job")); slices.Contains(nodes, "x") != (tc.since > 0) {
					t.Errorf("the nodes that ran with the job are %v", nodes)
				}
				time.Sleep(time.Hour)
				if obsolete := c.obsolete(); (len(obsolete) == 0) != tc.stays {
					t.Errorf("the obsolete rosters are %v", obsolete)
				}
			})
		})
	}
}

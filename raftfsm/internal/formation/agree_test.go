package formation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/storage"
)

// A contest lets two nodes propose at the same time. Nothing happens in it until a test takes a step.
type contest struct {
	t      *testing.T
	groups map[string]string // by proposer, the others that it asks; each letter is a node
	forget bool              // proposers do not learn of accepted plans

	mu        sync.Mutex
	nodes     map[string]*Finder
	steps     map[string]func() // that can come next, by "node: what happens there"
	history   map[string]string // by node. Steps at different nodes have the same effect in either order
	agreed    []Plan
	restarted bool
	ended     chan struct{}
}

func newContest(t *testing.T, groups map[string]string, forget bool) *contest {
	c := &contest{t: t, groups: groups, forget: forget, nodes: map[string]*Finder{}, steps: map[string]func(){}, history: map[string]string{}, ended: make(chan struct{})}
	for proposer, others := range groups {
		for name := range strings.SplitSeq(proposer+others, "") {
			c.start(name, promises{Directory: name})
		}
		c.steps[proposer+": proposes"] = func() { c.propose(proposer) }
	}
	return c
}

func (c *contest) start(name string, kept promises) {
	f := willing(c.t, "")
	f.cfg.Node, f.cfg.Voters, f.promises = name, 3, kept
	c.nodes[name] = f
}

// restart replaces a process by a new process with the same promises. What the old process has sent may still
// arrive. A contest has one restart, of a node that has proposed. The other nodes have nothing but promises, which
// TestPromisesSurviveARestart covers.
func (c *contest) restart(name string) {
	c.start(name, c.nodes[name].promises)
	c.restarted = true
	maps.DeleteFunc(c.steps, func(step string, _ func()) bool { return strings.HasSuffix(step, "restarts") })
}

// groupWith returns a group of which three must agree.
func groupWith(others ...string) group {
	g := group{needed: 3}
	for _, name := range others {
		g.others = append(g.others, other{at: name})
	}
	return g
}

// propose starts a proposal. The arrival of each question is one step, and the arrival of all answers of a round is
// another.
func (c *contest) propose(name string) {
	f, g := c.nodes[name], groupWith(strings.Split(c.groups[name], "")...)
	if !c.restarted {
		c.steps[name+": restarts"] = func() { c.restart(name) }
	}
	answered, returned := 0, make(chan struct{})
	f.survey = func(_ context.Context, to string, text []byte) (reply []byte, err error) {
		c.mu.Lock()
		arrives := returned
		c.steps[fmt.Sprint(to, ": question ", 1+answered/len(g.others), " of ", name)] = func() {
			reply, err = c.answer(to, text)
			answered++
			if answered%len(g.others) == 0 {
				c.steps[name+": has the answers"] = func() {
					if c.nodes[name] == f {
						returned = make(chan struct{})
						close(arrives)
					}
				}
			}
		}
		c.mu.Unlock()
		select {
		case <-arrives:
			return reply, err
		case <-c.ended:
			return nil, errors.New("the contest has ended")
		}
	}
	go c.proposeWith(f, g)
}

func (c *contest) proposeWith(f *Finder, g group) error {
	plan, err := f.propose(c.t.Context(), g)
	if err == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.agreed = append(c.agreed, *plan)
	}
	return err
}

func (c *contest) answer(node string, text []byte) ([]byte, error) {
	reply, err := c.nodes[node].Answer(text)
	if c.forget {
		reply = []byte(strings.Replace(string(reply), `"accepted"`, `"forgotten"`, 1))
	}
	return reply, err
}

// take takes a step, and returns when the proposers wait for the next.
func (c *contest) take(step string) {
	c.mu.Lock()
	do := c.steps[step]
	delete(c.steps, step)
	c.history[step[:1]] += step + ";"
	do()
	c.mu.Unlock()
	synctest.Wait()
}

// proposeAlone lets each proposer ask all nodes, with nobody in its way. One failure tells it the newest ballot.
func (c *contest) proposeAlone() {
	for _, name := range slices.Sorted(maps.Keys(c.groups)) {
		f, g := c.nodes[name], groupWith(slices.DeleteFunc(slices.Collect(maps.Keys(c.nodes)), func(n string) bool { return n == name })...)
		f.survey = func(_ context.Context, to string, text []byte) ([]byte, error) { return c.answer(to, text) }
		err := c.proposeWith(f, g)
		if err != nil {
			err = c.proposeWith(f, g)
		}
		if err != nil {
			c.t.Errorf("%s cannot form a cluster after %v: %v", name, c.history, err)
		}
	}
}

// explore plays each order of steps. It returns how many it has played to the end, and the first that leads to
// two plans.
func explore(t *testing.T, groups map[string]string, forget bool) (orders int, twoPlans []string) {
	seen := map[string]bool{}
	for todo := [][]string{nil}; len(todo) > 0 && !t.Failed(); {
		order := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		c := newContest(t, groups, forget)
		for _, step := range order {
			c.take(step)
		}
		for len(c.steps) > 0 {
			var unseen []string
			for _, step := range slices.Sorted(maps.Keys(c.steps)) {
				after := maps.Clone(c.history)
				after[step[:1]] += step + ";"
				if key := fmt.Sprint(after); !seen[key] {
					seen[key], unseen = true, append(unseen, step)
				}
			}
			if len(unseen) == 0 {
				break
			}
			for _, step := range unseen[1:] {
				todo = append(todo, append(slices.Clone(order), step))
			}
			order = append(order, unseen[0])
			c.take(unseen[0])
		}
		if len(c.steps) == 0 {
			orders++
			c.proposeAlone()
		}
		close(c.ended)
		synctest.Wait()
		if slices.ContainsFunc(c.agreed, func(p Plan) bool { return !reflect.DeepEqual(p, c.agreed[0]) }) {
			return orders, order
		}
	}
	return orders, nil
}

// Two nodes propose, and one node restarts. In each order of these steps, all who succeed have the same plan.
func TestProposersAgreeInEachOrder(t *testing.T) {
	for name, groups := range map[string]map[string]string{
		"three nodes":                   {"b": "ac", "c": "ab"},
		"five, with one in both groups": {"b": "ae", "c": "ad"},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "three nodes" { // it has twenty times as many orders
				testlong.SkipUnlessAsked(t)
			}
			synctest.Test(t, func(t *testing.T) {
				orders, twoPlans := explore(t, groups, false)
				t.Logf("%s: %d orders", name, orders)
				if twoPlans != nil {
					t.Errorf("%s: two plans after\n%s", name, strings.Join(twoPlans, "\n"))
				}
			})
		})
	}
}

// The control: proposers that ignore what others have accepted form two clusters.
func TestProposersThatIgnoreAPlanDisagree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if _, twoPlans := explore(t, map[string]string{"b": "ae", "c": "ad"}, true); twoPlans == nil {
			t.Error("no order leads to two plans")
		}
	})
}

// A new cluster needs more than half of its nodes, and three of them, however the nodes are configured.
func TestHowManyNodesForm(t *testing.T) {
	for _, c := range []struct {
		replicas []int // of each node
		forms    bool
	}{
		{[]int{1}, true}, {[]int{2}, false}, {[]int{2, 2}, true}, {[]int{3, 3}, false}, {[]int{3, 3, 0}, false}, {[]int{3, 3, 3, 0, 0, 0}, true},
		{[]int{5, 5, 5}, true}, {[]int{6, 6, 6}, false}, {[]int{3, 3, 7}, false}, {[]int{7, 7, 7, 7}, true},
	} {
		inWorld(t, func(w *world) {
			for i, replicas := range c.replicas {
				w.start(string(rune('a'+i)), func(cfg *Config) { cfg.Replicas = replicas })
			}
			advance(10 * time.Second)
			if (w.node("a").outcome() != "") != c.forms {
				t.Errorf("nodes with the replicas %v: %q", c.replicas, w.node("a").outcome())
			}
		})
	}
}

// Nodes that are not ready count, if there are more of them than Replicas says.
func TestMoreNodesThanReplicas(t *testing.T) {
	inWorld(t, func(w *world) {
		for _, name := range []string{"x", "y", "z"} {
			w.says(name, nodeInfo{Stage: Empty, Replicas: 3})
		}
		w.startAll("a", "b", "c")
		advance(10 * time.Second)
		w.node("a").wantWaiting("3 of the 4 empty nodes")
	})
}

// Five of nine nodes agree. The first three by name found the cluster, at the level that all know. Only the first
// proposes, so none is in its way.
func TestPlanOfANewCluster(t *testing.T) {
	inWorld(t, func(w *world) {
		for name, level := range map[string]uint32{"a": 7, "b": 7, "c": 7, "d": 6, "e": 7} {
			w.start(name, func(cfg *Config) { cfg.Replicas, cfg.Level, cfg.Traits = 9, level, storage.Traits(name) })
		}
		advance(5 * time.Second)
		a := w.node("a")
		for _, name := range []string{"a", "b", "c", "d", "e"} {
			n, stage, want := w.node(name), Joining, "joins "+a.identity
			if name <= "c" {
				stage, want = Member, "founds "+a.identity+" with [a:a b:b c:c] at level 6"
			}
			if c := w.infoOf(name); n.outcome() != want || c.Stage != stage || c.Identity != a.identity || c.Willing || n.HasState() != (stage == Member) {
				t.Errorf("%s %s, want %q; it says %+v", name, n.outcome(), want, c)
			}
		}
		if !slices.Equal(a.foundersAt, []string{"a", "b", "c"}) {
			t.Errorf("Raft looks for the founders at %q", a.foundersAt)
		}
		if proposers := w.proposers(); proposers != "a" {
			t.Errorf("%q have proposed", proposers)
		}
	})
}

// Only valid answers of different nodes count for a proposer, and it takes no part of its plan from an invalid
// answer.
func TestAnswersThatDoNotCount(t *testing.T) {
	for name, c := range map[string]nodeInfo{"a second address": {Node: "b"}, "invalid traits": {Node: "c", Traits: "#"}} {
		f := willing(t, "")
		f.cfg.Voters = 3
		f.survey = func(_ context.Context, to string, _ []byte) ([]byte, error) {
			return json.Marshal(answer{Granted: true, Info: map[string]nodeInfo{"b": {Node: "b"}, "c": c}[to]})
		}
		if _, err := f.propose(t.Context(), groupWith("b", "c")); err == nil || !strings.Contains(err.Error(), "2 of the 3") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A proposer that has seen a member meanwhile forms nothing, however many others would agree.
func TestProposerNeedsItsOwnPromise(t *testing.T) {
	f := willing(t, "")
	f.cfg.Voters = 3
	f.survey = func(_ context.Context, to string, _ []byte) ([]byte, error) {
		return json.Marshal(answer{Granted: true, Info: nodeInfo{Node: to}})
	}
	f.SetStage(Joining)
	if plan, err := f.propose(t.Context(), groupWith("b", "c", "d")); err == nil {
		t.Errorf("it has formed %+v", plan)
	}
}

// A node with the name of a founder and an empty directory has forgotten its votes, so it only joins. Without
// most of its founders, a plan elects no leader.
func TestFoundersWithNewDirectories(t *testing.T) {
	for lost, want := range map[string][]string{"c": {"founds old", "founds old", "joins old"}, "bc": {"", "", ""}} {
		inWorld(t, func(w *world) {
			plan := Plan{Identity: "old", Founders: []Founder{{Node: "a", Directory: "a"}, {Node: "b", Directory: "b"}, {Node: "c", Directory: "c"}}}
			for _, name := range []string{"a", "b", "c"} {
				dir := w.t.TempDir()
				if !strings.Contains(lost, name) {
					if err := (promises{Directory: name, Promised: ballot{1, "a"}, Accepted: &proposal{ballot{1, "a"}, plan}}).write(dir); err != nil {
						w.t.Fatal(err)
					}
				}
				w.start(name, func(cfg *Config) { cfg.Dir = dir })
			}
			advance(6 * time.Second)
			for i, name := range []string{"a", "b", "c"} {
				if got, _, _ := strings.Cut(w.node(name).outcome(), " with"); got != want[i] {
					t.Errorf("%s lost their directories: %s %q, want %q", lost, name, got, want[i])
				}
			}
			if want[0] == "" {
				w.node("a").wantWaiting("most founders of an earlier formation are missing")
			}
		})
	}
}

// A founder begins when another node names the identity of the plan that it has accepted, which may be a
// proposer that is no founder. It founds no other cluster with that plan.
func TestFounderLearnsThatItsPlanIsAgreed(t *testing.T) {
	for want, other := range map[string]nodeInfo{
		"founds plan with [a:] at level 0": {Stage: Joining, Identity: "plan"},
		"joins other":                      {Stage: Member, Identity: "other"},
		"":                                 {Stage: Joining, Identity: "other"},
	} {
		inWorld(t, func(w *world) {
			a := w.start("a")
			advance(4 * time.Second)
			directory := w.ask("a", question{Prepare: &ballot{Round: 1}}).Promises.Directory
			plan := Plan{Identity: "plan", Founders: []Founder{{Node: "a", Directory: directory}}}
			if !w.ask("a", question{Accept: &proposal{ballot{Round: 1}, plan}}).Granted {
				t.Error("it does not accept")
			}
			w.says("x", other)
			advance(2 * time.Second)
			if a.outcome() != want {
				t.Errorf("next to %+v, it %q", other, a.outcome())
			}
		})
	}
}

// A new node catches up with the ballots of others in one try, however many they have been through.
func TestProposerLearnsTheNewestBallot(t *testing.T) {
	c := newContest(t, map[string]string{"a": "bc"}, false)
	c.start("b", promises{Directory: "b", Promised: ballot{Round: 100}})
	c.proposeAlone()
}

// A proposer that fails waits before it tries again, so that another can succeed.
func TestProposerWaitsAfterAFailure(t *testing.T) {
	inWorld(t, func(w *world) {
		for _, name := range []string{"b", "c"} {
			w.says(name, nodeInfo{Stage: Empty, Replicas: 3, Willing: true}) // and grants nothing
		}
		a := w.start("a")
		advance(13 * time.Second)
		if n := len(w.prepares) / 2; n < 5 || n > 21 {
			t.Errorf("%d proposals in ten seconds", n)
		}
		a.wantLogged("no cluster yet; waiting", 1)
		a.wantWaiting("1 of the 3 nodes that a new cluster needs have agreed")
	})
}

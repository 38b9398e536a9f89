package formation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm/mesh"
)

var errSilent = errors.New("silent")

// A world has nodes whose questions are calls, on a fake clock. The address of a node is its name.
type world struct {
	t       *testing.T
	ctx     context.Context
	running sync.WaitGroup

	mu       sync.Mutex
	at       map[string]func(ctx context.Context, question []byte) ([]byte, error)
	listed   map[string]bool
	nodes    map[string]*node
	asked    map[string]int // by address
	prepares []string       // who has sent them
}

// A node is a Finder that runs, with its log and the result of Await.
type node struct {
	*Finder
	w        *world
	log      []byte
	giveUp   context.CancelFunc
	returned chan struct{}
	identity string
	plan     *Plan
	err      error
	// foundersAt is where Raft looks for the founders when Await has returned.
	foundersAt []string
}

func inWorld(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, end := context.WithCancel(t.Context())
		w := &world{t: t, ctx: ctx, listed: map[string]bool{}, nodes: map[string]*node{}, asked: map[string]int{}}
		w.at = map[string]func(context.Context, []byte) ([]byte, error){}
		defer w.running.Wait()
		defer end()
		test(w)
	})
}

// advance lets time pass, and returns when all nodes wait.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (w *world) locked(fn func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fn()
}

func (w *world) list(addr string)   { w.locked(func() { w.listed[addr] = true }) }
func (w *world) unlist(addr string) { w.locked(func() { delete(w.listed, addr) }) }

func (w *world) discover(context.Context) (addrs []string, _ error) {
	w.locked(func() { addrs = slices.Collect(maps.Keys(w.listed)) })
	return addrs, nil
}

// serve lists an address, and says what happens to its questions.
func (w *world) serve(addr string, answer func(context.Context, []byte) ([]byte, error)) {
	w.locked(func() { w.at[addr], w.listed[addr] = answer, true })
}

// says gives an address a fixed nodeInfo, by default with the address as the name of its node and process.
func (w *world) says(addr string, c nodeInfo) {
	c.Node, c.Process = cmp.Or(c.Node, addr), cmp.Or(c.Process, addr)
	text, err := json.Marshal(answer{Info: c})
	w.serve(addr, func(context.Context, []byte) ([]byte, error) { return text, err })
}

func (w *world) fails(addr string, err error) {
	w.serve(addr, func(context.Context, []byte) ([]byte, error) { return nil, err })
}

func (w *world) hangs(addr string) {
	w.serve(addr, func(ctx context.Context, _ []byte) ([]byte, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
}

// run runs a Finder for one of three replicas, in the stage Opening.
func (w *world) run(name string, adjust ...func(*Config)) *node {
	n := &node{w: w}
	cfg := Config{
		Node: name, Replicas: 3, Voters: 3, SilenceTimeout: 30 * time.Second, Logger: slog.New(slog.NewTextHandler(n, nil)), Discover: w.discover,
		Identity: func() string { return "" }, Members: func() ([]string, bool) { return nil, false },
	}
	for _, fn := range adjust {
		fn(&cfg)
	}
	cfg.Mesh = mesh.New(mesh.Config{Node: name, Logger: cfg.Logger, Identity: cfg.Identity}, nil)
	n.Finder = New(cfg)
	n.survey = func(ctx context.Context, addr string, text []byte) ([]byte, error) {
		w.mu.Lock()
		answer := w.at[addr]
		w.asked[addr]++
		if strings.Contains(string(text), `"prepare"`) {
			w.prepares = append(w.prepares, name)
		}
		w.mu.Unlock()
		if answer == nil {
			return nil, errSilent
		}
		return answer(ctx, text)
	}
	w.locked(func() { w.nodes[name] = n })
	w.serve(name, func(_ context.Context, text []byte) ([]byte, error) { return n.Answer(text) })
	w.running.Go(func() {
		time.Sleep(time.Nanosecond) // until the test has set up the rest
		n.Run(w.ctx)
	})
	return n
}

// start runs a node without state, which waits for its cluster.
func (w *world) start(name string, adjust ...func(*Config)) *node {
	n := w.run(name, adjust...)
	ctx, giveUp := context.WithCancel(w.ctx)
	n.giveUp, n.returned = giveUp, make(chan struct{})
	w.running.Go(func() {
		defer close(n.returned)
		n.identity, n.plan, n.err = n.Await(ctx)
		for _, f := range cmp.Or(n.plan, &Plan{}).Founders {
			n.foundersAt = append(n.foundersAt, n.cfg.Mesh.Addr(f.Node))
		}
	})
	return n
}

func (w *world) startAll(names ...string) {
	for _, name := range names {
		w.start(name)
	}
}

func (w *world) node(name string) (n *node) {
	w.locked(func() { n = w.nodes[name] })
	return n
}

func (w *world) ask(name string, q question) (a answer) {
	w.t.Helper()
	text, _ := json.Marshal(q)
	text, err := w.node(name).Answer(text)
	if err = errors.Join(err, json.Unmarshal(text, &a)); err != nil {
		w.t.Fatal(err)
	}
	return a
}

func (w *world) infoOf(name string) nodeInfo { return w.ask(name, question{}).Info }

// proposers returns the names of the nodes that have proposed.
func (w *world) proposers() string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(w.prepares))), "")
}

// askedDuring returns how often each address is asked while some time passes.
func (w *world) askedDuring(d time.Duration) (asked map[string]int) {
	w.locked(func() { clear(w.asked) })
	advance(d)
	w.locked(func() { asked = maps.Clone(w.asked) })
	return asked
}

// outcome says how Await has returned, "" if it has not.
func (n *node) outcome() string {
	select {
	case <-n.returned:
	default:
		return ""
	}
	if n.plan == nil {
		return "joins " + n.identity
	}
	var founders []string
	for _, f := range n.plan.Founders {
		founders = append(founders, f.Node+":"+string(f.Traits))
	}
	return fmt.Sprint("founds ", n.identity, " with ", founders, " at level ", n.plan.Level)
}

// wantWaiting ends Await, and checks the reason in its error.
func (n *node) wantWaiting(reason string) {
	n.w.t.Helper()
	n.giveUp()
	<-n.returned
	if !errors.Is(n.err, context.Canceled) || !strings.Contains(n.err.Error(), reason) {
		n.w.t.Errorf("%s %s, with the error %v; want it to wait because %q", n.cfg.Node, n.outcome(), n.err, reason)
	}
}

func (n *node) Write(line []byte) (int, error) {
	n.w.locked(func() { n.log = append(n.log, line...) })
	return len(line), nil
}

func (n *node) wantLogged(message string, want int) {
	n.w.t.Helper()
	var log string
	n.w.locked(func() { log = string(n.log) })
	if strings.Count(log, message) != want {
		n.w.t.Errorf("want %q %d times in the log:\n%s", message, want, log)
	}
}

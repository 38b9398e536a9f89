package findings

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// watched is a Watcher of a node without jobs, on a fake clock.
type watched struct {
	*Watcher
	t     *testing.T
	start time.Time

	mu    sync.Mutex
	node  Node
	looks []time.Duration
	lines int
}

func watch(t *testing.T, polls bool, test func(*watched)) {
	synctest.Test(t, func(t *testing.T) {
		w := &watched{t: t, start: time.Now(), node: Node{Name: "a"}}
		unreadable := func(func(*store.Reader) error) error { return errors.New("the disk is gone") }
		w.Watcher = NewWatcher(NewFinder(unreadable, time.Now, func() Node {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.looks = append(w.looks, time.Since(w.start))
			return w.node
		}), func(slog.Level, string, ...any) { w.lines++ }, polls)
		w.Start()
		defer w.Stop()
		w.wantLooks(minute, minute)
		test(w)
	})
}

func (w *watched) edit(fn func(*Node)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fn(&w.node)
}

// wantLooks lets some time pass, and checks how long after its beginning the Watcher has looked.
func (w *watched) wantLooks(during time.Duration, wanted ...time.Duration) {
	w.t.Helper()
	time.Sleep(during)
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Equal(w.looks, wanted) {
		w.t.Fatalf("the looks are after %v, want %v", w.looks, wanted)
	}
	w.looks, w.start = nil, time.Now()
}

func TestWhenTheWatcherLooks(t *testing.T) {
	routine, notable := &raftfsm.Effects{}, &raftfsm.Effects{Restored: true}
	for name, c := range map[string]struct {
		polls bool
		test  func(*watched)
	}{
		"never without a change":             {false, func(w *watched) { w.wantLooks(9 * day) }},
		"every five minutes if it polls":     {true, func(w *watched) { w.wantLooks(10*minute, 5*minute, 10*minute) }},
		"five minutes after routine work":    {false, func(w *watched) { w.Observe(routine); w.wantLooks(day, 5*minute) }},
		"a minute after a notable change":    {false, func(w *watched) { w.Observe(notable); w.wantLooks(day, minute) }},
		"at once if a short process asks it": {false, func(w *watched) { w.LookNow(); w.wantLooks(day, 0) }},
		"once for several changes, which do not put it off": {false, func(w *watched) {
			w.LookSoon()
			w.wantLooks(20 * second)
			w.Observe(routine)
			w.wantLooks(20 * second)
			w.Observe(routine)
			w.LookSoon()
			w.wantLooks(day, 20*second)
		}},
		"when a threshold passes, but at most once a minute": {false, func(w *watched) {
			w.edit(func(n *Node) { n.RestoredAt = time.Now().Add(second - hour) })
			w.LookNow()
			w.wantLooks(2*day, 0, minute, 23*hour+second)
		}},
		"again after a read has failed": {false, func(w *watched) {
			w.edit(func(n *Node) { n.Leads = true })
			w.LookNow()
			w.wantLooks(5*minute, 0, 5*minute)
		}},
		"while a finding about the node lasts, and sooner after work": {false, func(w *watched) {
			w.edit(func(n *Node) { n.Stuck = 1 })
			w.LookNow()
			w.wantLooks(5*minute, 0, 5*minute)
			w.edit(func(n *Node) { n.Stuck = 0 })
			w.Observe(routine)
			if w.wantLooks(day, minute, 2*minute); w.lines != 2 {
				w.t.Errorf("the log has %d lines, want a beginning and an end", w.lines)
			}
			w.Observe(routine)
			w.wantLooks(day, 5*minute)
		}},
		"every minute if it polls for such a finding": {true, func(w *watched) {
			w.edit(func(n *Node) { n.Stuck = 1 })
			w.LookNow()
			w.wantLooks(2*minute, 0, minute, 2*minute)
		}},
		"more seldom after two hours of notable changes without news": {false, func(w *watched) {
			changeAndWant := func(n int, after time.Duration) {
				for range n {
					w.LookSoon()
					w.wantLooks(after, after)
				}
			}
			changeAndWant(120, minute)
			changeAndWant(2, 5*minute)
			w.Observe(routine) // a calm look starts the count anew
			w.wantLooks(5*minute, 5*minute)
			changeAndWant(120, minute)
			w.edit(func(n *Node) { n.Stuck = 1 }) // and so does a line
			changeAndWant(1, 5*minute)
			changeAndWant(1, minute)
		}},
	} {
		t.Run(name, func(t *testing.T) { watch(t, c.polls, c.test) })
	}
}

func TestNotableChanges(t *testing.T) {
	change := func(x *store.Execution) *raftfsm.Effects {
		return &raftfsm.Effects{Changes: []raftfsm.Change{{Execution: x}}}
	}
	for name, c := range map[string]struct {
		effects   *raftfsm.Effects
		isNotable bool
	}{
		"a start":            {change(&store.Execution{Status: store.Status_STATUS_PENDING}), false},
		"a success":          {change(&store.Execution{Status: store.Status_STATUS_SUCCEEDED, Failures: 1}), false},
		"a retry":            {change(&store.Execution{Status: store.Status_STATUS_PENDING, Failures: 1}), true},
		"a skip":             {change(&store.Execution{Status: store.Status_STATUS_SKIPPED}), true},
		"an edit of a job":   {change(nil), true},
		"a node has started": {&raftfsm.Effects{Opened: make([]raftfsm.Opened, 1)}, true},
		"a loaded backup":    {&raftfsm.Effects{Loaded: true}, true},
	} {
		if isNotable(c.effects) != c.isNotable {
			t.Errorf("%s: want notable to be %v", name, c.isNotable)
		}
	}
}

func TestLookSeesTheChangesBeforeIt(t *testing.T) {
	w := NewWatcher(newState(t).finder, nil, false)
	w.LookSoon()
	w.Observe(&raftfsm.Effects{})
	if wait := w.lookOnce(); wait != never || len(w.notable)+len(w.routine) > 0 {
		t.Errorf("the next look is after %v, or after %d changes", wait, len(w.notable)+len(w.routine))
	}
}

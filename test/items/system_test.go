package items

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// step is how soon an item starts once it is ready, and all its limits have room.
const step = 200 * time.Millisecond

// world has the schedulers and their model, and compares them.
type world struct {
	*testing.T
	rand    *rand.Rand
	cluster *rig.Cluster
	m       *model
	history []string // printed after a failure
	sent    int      // payloads so far
	saved   *backup
	failing map[string]int // errors in a row, by node

	mu       sync.Mutex
	fresh    []*attempt // that the model has not heard of
	handlers []*attempt // that have not returned
}

// An attempt is a call of the handler, which blocks until the workload says what it returns.
type attempt struct {
	chronos.Execution
	ctx    context.Context
	began  time.Time
	result chan error
}

func (w *world) handle(ctx context.Context, x chronos.Execution) error {
	a := &attempt{x, ctx, time.Now(), make(chan error)}
	w.mu.Lock()
	w.fresh, w.handlers = append(w.fresh, a), append(w.handlers, a)
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.handlers = slices.DeleteFunc(w.handlers, func(b *attempt) bool { return a == b })
	}()
	select {
	case err := <-a.result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// attemptsOf lists the handlers that have an item.
func (w *world) attemptsOf(x *item) []*attempt {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.handlers), func(a *attempt) bool { return a.ID != x.id })
}

// run starts a node that is open.
func (w *world) run(node string) {
	w.note("run %s", node)
	w.m.nodes[node] = true
	w.must(w.cluster.Nodes[node].Handle("h", w.handle))
	w.cluster.Run(node)
}

// node returns any of the open schedulers.
func (w *world) node() *chronos.Scheduler {
	return w.cluster.Nodes[pick(w, slices.Sorted(maps.Keys(w.cluster.Nodes))...)]
}

func (w *world) note(format string, args ...any) {
	w.history = append(w.history, rig.ClockText(time.Now())+" "+fmt.Sprintf(format, args...))
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		for _, x := range w.m.where(func(x *item) bool { return x.state != ended }) {
			w.note("the model has %v %s, started %v", x, x.state, x.started)
		}
		w.Fatalf("%v, after\n%s", err, strings.Join(w.history, "\n"))
	}
}

// same fails the test unless two values print alike.
func (w *world) same(what string, got, want any) {
	w.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		w.must(fmt.Errorf("%s: got %v, but the model has %v", what, got, want))
	}
}

// settle waits until all is quiet, and compares. An item whose time comes meanwhile gets a whole step, too.
func (w *world) settle() {
	time.Sleep(step)
	for _, x := range w.m.timers() {
		if d := time.Until(x.until); d <= 0 {
			time.Sleep(d + step)
		}
	}
	synctest.Wait()
	w.judgeStarts()
	w.m.advance(time.Now())
	w.must(w.m.idle())
	s := w.node()
	w.must(s.Sync(w.Context()))
	w.compareItems(s)
	for _, job := range jobs {
		w.compareJob(s, job)
	}
}

// judgeStarts tells the model of the attempts that have begun. It goes by their tokens, because
// nodes do not learn of attempts equally fast.
func (w *world) judgeStarts() {
	w.mu.Lock()
	fresh := w.fresh
	w.fresh = nil
	w.mu.Unlock()
	slices.SortStableFunc(fresh, func(a, b *attempt) int { return cmp.Compare(a.FencingToken, b.FencingToken) })
	for _, a := range fresh {
		x := w.m.item(a.ID)
		w.note("    %v began on %s at %s", x, a.Node, rig.ClockText(a.began))
		w.m.advance(a.began)
		w.must(w.m.start(x, a.Node, a.began))
		w.same("payload", string(a.Payload), x.payload)
		if !x.superseded {
			failed := item{deadline: w.m.deadlineAfterFailure(x)}
			w.same(fmt.Sprint("LastAttempt of ", x), a.LastAttempt, x.failures == maxAttempts-1 || failed.isTooLate(a.began.Add(retryDelay)))
		}
		_, has := chronos.LastCheckpoint(a.ctx)
		w.same(fmt.Sprint("checkpoint of ", x), has, x.checkpoint)
		w.replaySteps(x, a)
	}
}

func (w *world) compareItems(s *chronos.Scheduler) {
	stored := map[string]chronos.Execution{}
	for x, err := range s.Executions(w.Context(), chronos.Query{}) {
		w.must(err)
		stored[x.ID] = x
	}
	w.same("items", len(stored), len(w.m.items))
	for _, x := range w.m.items {
		got := stored[x.id]
		status, reason := x.record()
		if got.Status != status || got.Reason != reason {
			w.same(x.String(), []any{got.Status, got.Reason}, []any{status, reason})
		}
		if len(w.m.nodes) > 0 && got.Sleeping != x.asleep() {
			w.same(fmt.Sprint("Sleeping of ", x), got.Sleeping, x.asleep())
		}
		if n := len(w.attemptsOf(x)); n > 1 || (n == 1) != (x.state == running) {
			w.must(fmt.Errorf("%v is %s, and %d handlers have it", x, x.state, n))
		}
	}
}

func (w *world) compareJob(s *chronos.Scheduler, job string) {
	paused := map[string]string{}
	for p, err := range s.PausedGroups(w.Context(), job) {
		w.must(err)
		paused[p.Group] = p.Failed
	}
	w.same("paused groups of "+job, paused, w.m.pausedGroups(job))
	stored, err := s.Get(w.Context(), job)
	w.must(err)
	w.same("JobState.PausedGroups of "+job, stored.State.PausedGroups, len(paused))
	failures, err := s.UnrepairedFailures(w.Context(), job)
	w.must(err)
	w.same("unrepaired failures of "+job, failures[job].Count, w.m.unrepaired(job))
}

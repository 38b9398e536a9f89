package items

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

func TestDeadlines(t *testing.T) {
	delays := []operation{{25, (*world).sleep}, {2, (*world).restart}}
	playEach(t, testlong.Size(2, 40), []string{"n1"}, func(w *world) {
		// Calls come a whole number of steps apart, so these deadlines pass between two of them.
		w.putJobs(limits{maxElapsed: 30*time.Second + step/2, startDeadline: pick(w, 0, 20*time.Second+step/2)})
		w.runAll()
		for range 150 {
			w.do(calls, resultsWithSleeps, delays)
		}
	})
}

// Only one node runs items, so that they meet. The others keep the majority.
func TestItemsThatKillTheirNode(t *testing.T) {
	troubles := []operation{{30, (*world).sleep}, {200, (*world).killByItem}}
	playEach(t, testlong.Size(1, 12), []string{"n1", "n2", "n3"}, func(w *world) {
		w.putJobs(limits{maxLost: 4})
		w.put("a", job{parallel: 9, perGroup: 2, limits: limits{maxLost: 4}})
		for i := range 6 {
			w.send("a", chronos.TriggerRequest{Payload: fmt.Append(nil, "first ", i)})
		}
		w.run("n1")
		w.settle()
		for range 80 {
			w.do(calls, resultsWithSleeps, troubles)
		}
	})
}

// killByItem lets one of the items that do so kill its node, which a supervisor restarts.
func (w *world) killByItem() {
	x := w.some(func(x *item) bool { return isRunning(x) && strings.HasSuffix(x.payload, "2") })
	timers := w.m.timers()
	if x == nil || len(timers) > 0 && time.Until(timers[0].until) < 4*time.Second { // the dead node might get that item
		return
	}
	w.note("%v kills %s", x, x.node)
	killedAt := time.Now()
	waiting := w.m.where(func(x *item) bool { return x.suspect && x.state == ready })
	w.m.stop(x.node, true, killedAt)
	w.cluster.Kill(x.node)
	w.cluster.Open(x.node)
	w.run(x.node)
	w.learnOfLosses(x.node, killedAt, waiting)
}

// learnOfLosses tells the model which of the waiting suspects a dead node has got, because it does not know their times.
// Nobody can tell that such an attempt has not begun, so it counts as lost.
func (w *world) learnOfLosses(node string, killedAt time.Time, suspects []*item) {
	synctest.Wait()
	s := w.cluster.Nodes[node]
	w.must(s.Sync(w.Context()))
	for _, x := range suspects {
		stored, err := s.Execution(w.Context(), x.id)
		w.must(err)
		last := stored.Attempts[len(stored.Attempts)-1]
		if last.Status == chronos.StatusLost && last.Ended.After(killedAt) {
			w.note("    %v was given to the dead node", x)
			before := stored.Attempts[len(stored.Attempts)-2]
			w.same("it is a new attempt on that node", last.Node == node && last.FencingToken > before.FencingToken, true)
			w.m.interrupt(x, true, last.Ended)
		}
	}
}

func (w *world) erase() {
	group := pick(w, groups...)
	erased := w.m.erase(group)
	w.note("erase %s: %v", group, erased)
	n, err := w.node().Erase(w.Context(), group)
	w.must(err)
	w.same("Erase", n, len(erased))
	w.settle()
	for _, x := range erased {
		w.same(fmt.Sprint("handlers of ", x), len(w.attemptsOf(x)), 0)
	}
}

// finishStep lets a handler finish a step, perhaps as the fallback of one that has failed for good.
func (w *world) finishStep() {
	x := w.some(func(x *item) bool { return isRunning(x) && !x.checkpoint })
	if x == nil {
		return
	}
	for _, result := range pick(w, []error{nil}, []error{errDeclined, nil}) {
		w.note("%v finishes a step with %v", x, result)
		w.callStep(x, w.attemptsOf(x)[0], len(x.steps), result)
		x.steps = append(x.steps, result)
	}
}

var errDeclined = errors.New("declined")

// replaySteps checks that a new attempt gets the results of the finished steps.
func (w *world) replaySteps(x *item, a *attempt) {
	for i, result := range x.steps {
		w.callStep(x, a, i, result)
	}
}

// callStep calls a step, which must have a result, and must run only if the item has not finished it.
func (w *world) callStep(x *item, a *attempt, i int, result error) {
	ran := false
	_, err := chronos.Step(a.ctx, fmt.Sprint("step ", i), func(context.Context) (int, error) {
		ran = true
		return i, chronos.Permanent(result)
	})
	w.same(fmt.Sprintf("step %d of %v runs", i, x), ran, i == len(x.steps))
	w.same(fmt.Sprintf("step %d of %v has its result in %v", i, x, err), errors.Is(err, result), true)
}

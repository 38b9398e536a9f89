package machine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testseed"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// callAudit has what the executions say about calls.
type callAudit struct {
	items   map[uint64]int                      // on nodes, by call
	first   map[uint64]*store.Execution         // one of those
	inGroup map[store.GroupID]map[uint64]uint64 // those of each group
	queued  map[string]int                      // in each call queue
	dueAt   map[string]int64                    // the earliest time for a call among those of each job
	openers map[string]bool                     // by job
}

func newCallAudit() callAudit {
	return callAudit{map[uint64]int{}, map[uint64]*store.Execution{}, map[store.GroupID]map[uint64]uint64{}, map[string]int{}, map[string]int64{}, map[string]bool{}}
}

// add reports whether an execution holds what it names by itself, and not through an earlier item of its call.
func (c callAudit) add(job string, x *store.Execution) (holds bool, _ error) {
	switch {
	case x.Wait == waitsForCall:
		c.queued[x.Class]++
		c.dueAt[job] = min(cmp.Or(c.dueAt[job], x.CallAt), x.CallAt)
	case store.IsOpener(x):
		c.openers[job] = true
	case x.CallAt != never:
		return false, fmt.Errorf("it has a time for its call in %s", x.Wait)
	}
	if x.Wait != onNode || x.Call == 0 {
		return true, nil
	}
	id := store.GroupID{Job: job, Name: x.Group}
	if c.inGroup[id] == nil {
		c.inGroup[id] = map[uint64]uint64{}
	}
	c.inGroup[id][x.Call]++
	c.items[x.Call]++
	first := cmp.Or(c.first[x.Call], x)
	c.first[x.Call] = first
	if x.Node != first.Node || x.Slot != first.Slot || x.CallFailure.GetWhole() != first.CallFailure.GetWhole() || c.items[x.Call] > int(x.CallSize) {
		return false, fmt.Errorf("{%v} is in one call with {%v}", x, first)
	}
	return first == x, nil
}

// calls holds the counts of calls against the executions, and finds call queues that nothing would ever look at.
func (a *auditor) calls(f *applier) error {
	c := a.inCalls
	if !maps.Equal(c.items, f.itemsOfCall) || !maps.Equal(c.queued, f.waitingForCall) {
		return fmt.Errorf("calls have %v and %v wait for one, memory says %v and %v", c.items, c.queued, f.itemsOfCall, f.waitingForCall)
	}
	for id, calls := range c.inGroup {
		g, err := a.r.Group(id)
		if err != nil {
			return err
		}
		outside := g.Running
		for _, items := range calls {
			outside -= items
		}
		if got := (groupState{Group: g}).runningCalls(); id.Name != "" && got != outside+uint64(len(calls)) {
			return fmt.Errorf("group %v is in the calls %v, and its record is {%v}", id, calls, g)
		}
	}
	for job := range c.dueAt {
		rec, jobErr := a.r.Job(job)
		st, err := a.r.Schedule(job)
		if err := errors.Join(jobErr, err); err != nil {
			return err
		}
		batch := rec.Definition.Batch
		switch {
		case st.Paused || f.sweeps[job] != nil || (c.openers[job] && batch != nil && !batch.ByGroup):
		case batch == nil || st.CallAt == never || st.CallAt > max(c.dueAt[job], a.r.Applied().LogTime):
			return fmt.Errorf("job %s has a call that is due at %d, and its timer at %d", job, c.dueAt[job], st.CallAt)
		}
	}
	return nil
}

// withCalls gives most definitions a Batch, and most nodes a handler that takes calls.
func (v *varied) withCalls() {
	v.grouped = true
	wrap := func(next func() *command.Command) func() *command.Command {
		return func() *command.Command {
			c := next()
			if def := c.GetPut().GetDefinition(); def != nil {
				def.Batch = nil
				if !v.oneIn(6) {
					def.Batch = &store.Batch{Size: oneOf[int64](v, 1, 2, 3, 6, 50), Wait: oneOf(v, 1, second, 4*second), ByGroup: v.oneIn(4)}
					def.Parallel, def.Webhook, def.Handler = max(def.Parallel, 1), nil, cmp.Or(def.Handler, "h")
					def.EveryNode = false
				}
			}
			if open := c.GetOpen(); open != nil && !v.oneIn(5) {
				open.BatchHandlers = open.Handlers
			}
			if f := c.GetFinish(); f != nil && v.oneIn(3) {
				f.Spared, f.CallFailure = v.oneIn(2), &store.CallFailure{Half: uint64(v.pick(3)), Whole: uint64(v.pick(2)), HalfSize: uint32(v.pick(3))}
			}
			return c
		}
	}
	item := func() *command.Command {
		c := v.trigger()
		t := c.GetTrigger()
		t.HasOverlap, t.Overlap, t.Key, t.At, t.Group = false, 0, "", never, oneOf(v, "", "", "x", "xy", "z")
		return c
	}
	v.kinds = append(v.kinds, item, item, item, item, item, item, v.plan, v.result, v.eraseOne)
	for i, kind := range v.kinds {
		v.kinds[i] = wrap(kind)
	}
	for range 4 {
		v.commit(wrap(v.announce)(), wrap(v.putTyped)())
	}
}

// Whatever else happens, calls keep their size and the order of their groups, all counts stay true, and no item is
// forgotten in the call queue, also through a restore.
func TestCallsInRandomLogs(t *testing.T) {
	t.Parallel()
	first := testseed.Seed(t) * 1_000
	shared := 0
	for n := range uint64(*replayEntries / 100) {
		seed := first + n
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			v := newVaried(t, seed, command.Level, 0)
			if v.isCramped { // the audit does not expect a contender that is postponed
				return
			}
			v.expires = v.oneIn(4)
			v.withCalls()
			for range 150 {
				v.steps(1)
				if v.oneIn(6) {
					v.commit(v.results()...)
				}
				if err := v.audit(); err != nil {
					t.Fatalf("after entry %d: %v", len(v.logs), err)
				}
				sameDerived(t, v.f)
				shared += v.checkCalls(t)
			}
			for _, carriesOn := range []bool{false, true} {
				restored, err := v.prepared(Preparation{CarryOn: carriesOn})
				if err := cmp.Or(err, restored.audit()); err != nil {
					t.Fatalf("restored (carrying on: %v): %v", carriesOn, err)
				}
			}
			sameState(t, "restarts", dump(t, v.f.st), dump(t, replayRestarting(t, memoryStore(t), v.logs)))
		})
	}
	if shared == 0 {
		t.Error("no items have shared a call")
	}
}

// checkCalls checks the calls that the last entry has begun, and counts their items beyond the first.
func (v *varied) checkCalls(t *testing.T) (shared int) {
	calls := map[uint64][]command.Assignment{}
	for _, a := range v.last.Assigned {
		if a.Execution.Call != 0 {
			calls[a.Execution.Call] = append(calls[a.Execution.Call], a)
		}
	}
	for _, items := range calls {
		shared += len(items) - 1
		def := items[0].Record.Definition
		groups := map[string]int{}
		for _, a := range items {
			groups[a.Execution.Group]++
			if isAloneInCall(def, a.Execution) && groups[a.Execution.Group] > 1 {
				t.Fatalf("entry %d: a call has two items of group %q", len(v.logs), a.Execution.Group)
			}
		}
		if int64(len(items)) > def.Batch.Size || (def.Batch.ByGroup && len(groups) > 1) {
			t.Fatalf("entry %d: a call has the groups %v under {%v}", len(v.logs), groups, def.Batch)
		}
	}
	return shared
}

// A backlog beyond the work of one entry goes out in full calls, and the planner is told to come back for the rest.
func TestCallsContinueInNextEntry(t *testing.T) {
	t.Parallel()
	const items, size = 3 * workMax, 400
	p := &player{scenario: newScenario(t, 1), now: 1}
	for _, line := range []string{"level to=10", "node id=a inc=1 room=0 calls=h", fmt.Sprint("put job=j parallel=99 wait=9 size=", size)} {
		p.line(strings.Fields(line))
	}
	var triggers []*command.Command
	for i := range items {
		c := p.command("trigger", map[string]string{"job": "j", "id": fmt.Sprintf("t%04d", i)})
		c.Now = second
		triggers = append(triggers, c)
	}
	for len(triggers) > 0 {
		p.entry(triggers[:250]...)
		triggers = triggers[250:]
	}
	var sizes []int
	for line := "node id=a inc=1 room=99 calls=h"; len(sizes) < 9; line = "open-call job=j" {
		p.line(strings.Fields(line))
		sizes = append(sizes, len(p.last.Assigned))
		if _, st := p.state("j"); st.CallAt > second {
			break
		}
	}
	if got := fmt.Sprint(sizes); got != "[1200 1200 400]" {
		t.Errorf("the entries have assigned %s items", got)
	}
}

package machine

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// The work of a log entry, in records that it writes and in steps (store.Tx.Steps). An entry that reads a
// whole backlog of shortBacklog exceeds the second bound, and one that moves it the first.
const (
	shortBacklog  = 3_000
	writesMax     = 8_500
	idleStepsMax  = 2_700
	stepsPerWrite = 12
)

// backlog is a scenario whose job "j" has many waiting executions. Its node "a" runs four at once.
type backlog struct {
	*scenario
	made   int
	oldest string // the key of the first execution
	newest string
}

func newBacklog(t *testing.T, level uint32, def *store.Definition) *backlog {
	b := &backlog{scenario: newScenario(t, 1)}
	node := announced("a", 4, "h", "k")
	node.GetOpen().Features = max(level, level5) // it is part of the digests that tests pin
	b.commit(node, &command.Command{Body: &command.Command_Raise{Raise: &command.Raise{Level: level}}})
	def.Retry = &store.Retry{MaxAttempts: 3}
	b.putNow("j", def)
	return b
}

// commit applies one entry, a millisecond after the last.
func (b *backlog) commit(cmds ...*command.Command) []*command.Result {
	b.now += second / 1_000
	for _, c := range cmds {
		c.Now = b.now
	}
	return b.entry(cmds...)
}

// add creates n executions with the commands that create returns.
func (b *backlog) add(n int, create func(exec string) *command.Command) {
	for ; n > 0; n -= 250 {
		var cmds []*command.Command
		for range min(n, 250) {
			b.newest = store.ExecutionKey(b.now, store.Origin_ORIGIN_TRIGGER, fmt.Sprintf("%026d", b.made))
			b.made++
			if b.oldest == "" {
				b.oldest = b.newest
			}
			cmds = append(cmds, create(b.newest))
		}
		b.commit(cmds...)
	}
}

func (b *backlog) trigger(n int, with *command.Trigger) {
	b.add(n, func(exec string) *command.Command {
		c := proto.CloneOf(with)
		c.Job, c.Execution = "j", exec
		return triggerCommand(c)
	})
}

func triggerCommand(c *command.Trigger) *command.Command {
	return &command.Command{Body: &command.Command_Trigger{Trigger: c}}
}

func barrierCommand() *command.Command {
	return &command.Command{Body: &command.Command_Barrier{Barrier: &command.Barrier{}}}
}

// finishes returns the reports that all running attempts have ended with a status.
func (b *backlog) finishes(status store.Status) (cmds []*command.Command) {
	for _, key := range sortedKeys(b.live) {
		a := b.live[key]
		cmds = append(cmds, &command.Command{Body: &command.Command_Finish{Finish: &command.Finish{
			Job: a.Job, Execution: a.Exec, Token: a.Execution.Token, Status: status, Started: b.now, Ended: b.now, RetryAt: b.now + 60*minute,
		}}})
	}
	return cmds
}

// finish ends all running attempts in one entry.
func (b *backlog) finish(status store.Status) {
	cmds := append(b.finishes(status), barrierCommand())
	clear(b.live)
	b.commit(cmds...)
}

// finishLeftWork commits barriers while work is left, and checks the work of each.
func (b *backlog) finishLeftWork() {
	for b.last.More {
		b.bounded("barrier", barrierCommand())
	}
}

// bounded commits an entry, and fails if it does too much.
func (b *backlog) bounded(what string, cmds ...*command.Command) *command.Result {
	tx := b.f.st.Begin()
	defer tx.Discard()
	eff := &command.Effects{}
	res := b.applyBounded(what, tx, eff, cmds)
	if err := tx.Commit(); err != nil {
		b.t.Fatal(err)
	}
	b.observe(eff)
	return res
}

// applyBounded applies an entry to tx, and fails if it does too much.
func (b *backlog) applyBounded(what string, tx *store.Tx, eff *command.Effects, cmds []*command.Command) *command.Result {
	b.now += second / 1_000
	for _, c := range cmds {
		c.Now = b.now
	}
	data, err := command.Encode(&command.Batch{Commands: cmds})
	if err != nil {
		b.t.Fatal(err)
	}
	b.logs = append(b.logs, logEntry{uint64(len(b.logs) + 1), data})
	res, err := b.f.Apply(tx, eff, uint64(len(b.logs)), 1, data)
	if err != nil {
		b.t.Fatalf("%s: %v", what, err)
	}
	if writes, _ := tx.Size(); writes > writesMax || tx.Steps() > idleStepsMax+stepsPerWrite*writes {
		b.t.Errorf("%s: one entry writes %d records in %d steps", what, writes, tx.Steps())
	}
	if res[0].Code == command.Code_CODE_REJECTED {
		b.t.Errorf("%s: %v", what, res[0])
	}
	return res[0]
}

// rehearse is bounded for an entry that is discarded. All running attempts end in it, after cmds.
func (b *backlog) rehearse(what string, cmds ...*command.Command) {
	tx, entries := b.f.st.Begin(), len(b.logs)
	b.applyBounded(what, tx, &command.Effects{}, append(cmds, b.finishes(store.Status_STATUS_SUCCEEDED)...))
	tx.Discard()
	b.logs = b.logs[:entries]
	if err := b.f.Reload(); err != nil {
		b.t.Fatal(err)
	}
}

// edit returns the command that changes the definition of the job.
func (b *backlog) edit(change func(*store.Definition)) *command.Command {
	rec, st := b.state("j")
	def := proto.CloneOf(rec.Definition)
	change(def)
	put := &command.Put{Job: "j", Definition: def, BaseVersion: rec.Version, BaseDue: (&jobState{state: st}).nextDue(), BaseWithdrawn: st.Withdrawn}
	return &command.Command{Body: &command.Command_Put{Put: put}}
}

// ledger counts the records of the job by status.
func (b *backlog) ledger() map[store.Status]int {
	counts := map[store.Status]int{}
	err := b.f.st.View(func(r *store.Reader) error {
		return r.Executions("j", "", func(_ string, x *store.Execution) (bool, error) {
			counts[x.Status]++
			return true, nil
		})
	})
	if err != nil {
		b.t.Fatal(err)
	}
	return counts
}

const (
	allowAll = store.Overlap_OVERLAP_ALLOW_ALL
	oneByOne = store.Overlap_OVERLAP_QUEUE
)

func keyed(def *store.Definition) *store.Definition {
	def.ConcurrencyKey, def.ConcurrencyLimit = "p", 2
	return def
}

// sortsOfBacklog make a backlog of n for each way in which executions can wait.
var sortsOfBacklog = map[string]func(t *testing.T, n int) *backlog{
	"node":       triggered(&store.Definition{Handler: "h", Overlap: allowAll}, &command.Trigger{}),
	"slot":       triggered(keyed(&store.Definition{Handler: "h", Overlap: allowAll}), &command.Trigger{}),
	"rate":       triggered(&store.Definition{Handler: "h", Overlap: allowAll, ConcurrencyKey: "p", RateLimit: 2, RatePeriod: minute}, &command.Trigger{}),
	"queued":     triggered(&store.Definition{Handler: "h", Overlap: oneByOne}, &command.Trigger{}),
	"timed":      triggered(&store.Definition{Handler: "h"}, &command.Trigger{At: 2_000 * second}),
	"every node": triggered(&store.Definition{Handler: "h", Overlap: allowAll, EveryNode: true}, &command.Trigger{}),
	"one group":  triggered(&store.Definition{Handler: "h"}, &command.Trigger{Group: "g"}),
	"buffered": func(t *testing.T, _ int) *backlog { // a buffer holds no more
		return triggered(&store.Definition{Handler: "h", Overlap: store.Overlap_OVERLAP_BUFFER_ALL}, &command.Trigger{})(t, bufferDefault)
	},
	"many groups":         groupForEach(&store.Definition{Handler: "h"}),
	"with a limit":        triggered(&store.Definition{Handler: "h", Parallel: 2}, &command.Trigger{}),
	"with limit, grouped": groupForEach(keyed(&store.Definition{Handler: "h", Parallel: 1})),
	"retrying": func(t *testing.T, n int) *backlog {
		b := newBacklog(t, command.Level, &store.Definition{Handler: "h", Overlap: allowAll})
		b.commit(announced("a", 250, "h", "k"))
		for b.made < n {
			b.trigger(250, &command.Trigger{})
			b.finish(store.Status_STATUS_FAILED)
		}
		b.commit(announced("a", 4, "h", "k"))
		return b
	},
	"held": func(t *testing.T, n int) *backlog {
		b := newBacklog(t, command.Level, &store.Definition{Handler: "h", Overlap: allowAll})
		b.commit(&command.Command{Body: &command.Command_Pause{Pause: &command.Pause{Job: "j", HoldAll: true}}})
		b.trigger(n, &command.Trigger{})
		return b
	},
	"backfilled": func(t *testing.T, n int) *backlog {
		b := newBacklog(t, command.Level, &store.Definition{Handler: "h", Schedule: "@every 1s"})
		for ; b.made < n; b.made += 250 {
			fill := &command.Backfill{Job: "j", Id: "f", Counted: true, HasOverlap: true, Overlap: oneByOne}
			for i := range 250 {
				fill.Due = append(fill.Due, int64(1+b.made+i))
			}
			b.commit(&command.Command{Body: &command.Command_Backfill{Backfill: fill}})
		}
		b.oldest, b.newest = store.ExecutionKey(1, store.Origin_ORIGIN_BACKFILL, "f"), store.ExecutionKey(int64(n), store.Origin_ORIGIN_BACKFILL, "f")
		return b
	},
	"following": func(t *testing.T, n int) *backlog {
		b := newBacklog(t, command.Level, &store.Definition{Handler: "absent", Overlap: allowAll, Follow: &store.Follow{Job: "first", Each: true}})
		b.putNow("first", &store.Definition{Handler: "h", Overlap: allowAll})
		b.commit(announced("a", 250, "h", "k"))
		for b.made < n {
			b.add(250, func(exec string) *command.Command {
				return triggerCommand(&command.Trigger{Job: "first", Execution: exec})
			})
			b.finish(store.Status_STATUS_SUCCEEDED)
		}
		b.commit(announced("a", 4, "h", "k"))
		return b
	},
}

func triggered(def *store.Definition, with *command.Trigger) func(*testing.T, int) *backlog {
	return func(t *testing.T, n int) *backlog {
		b := newBacklog(t, command.Level, proto.CloneOf(def))
		b.trigger(n, with)
		return b
	}
}

func groupForEach(def *store.Definition) func(*testing.T, int) *backlog {
	return func(t *testing.T, n int) *backlog {
		b := newBacklog(t, command.Level, proto.CloneOf(def))
		b.add(n, func(exec string) *command.Command {
			return triggerCommand(&command.Trigger{Job: "j", Execution: exec, Group: exec})
		})
		return b
	}
}

// fieldEdits returns a change for each field of a definition, and for each value of a policy. So a new
// field is tried, too.
func fieldEdits() map[string]func(*store.Definition) {
	edits := map[string]func(*store.Definition){
		"webhook":     func(d *store.Definition) { d.Handler, d.Webhook = "", &store.Webhook{Url: "http://example.com"} },
		"node_labels": func(d *store.Definition) { d.NodeLabels = labels("zone:x") },
		"handler":     func(d *store.Definition) { d.Handler = "k" },
		"no key":      func(d *store.Definition) { d.ConcurrencyKey, d.ConcurrencyLimit, d.RateLimit = "", 0, 0 },
		"rate_limit":  func(d *store.Definition) { d.ConcurrencyKey, d.RateLimit, d.RatePeriod = "p", 1_000_000, minute },
		"max_runs":    func(d *store.Definition) { d.MaxRuns = 1 },
		"retired":     func(d *store.Definition) { proto.Merge(d, command.Retire(d)) },
		"deadline":    func(d *store.Definition) { d.StartDeadline, d.Handler = 1, "k" },
	}
	fields := (&store.Definition{}).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		if edits[string(field.Name())] != nil {
			continue
		}
		if field.Enum() == nil {
			edits[string(field.Name())] = func(d *store.Definition) { changeField(d.ProtoReflect(), field) }
			continue
		}
		for n := range field.Enum().Values().Len() {
			value := field.Enum().Values().Get(n)
			edits[fmt.Sprint(field.Name(), " ", value.Name())] = func(d *store.Definition) {
				d.ProtoReflect().Set(field, protoreflect.ValueOfEnum(value.Number()))
				d.HasTriggerOverlap = field.Name() == "trigger_overlap"
			}
		}
	}
	return edits
}

// changeField gives a field another value.
func changeField(m protoreflect.Message, field protoreflect.FieldDescriptor) {
	switch kind := field.Kind(); {
	case field.IsList():
		m.Mutable(field).List().AppendMutable()
	case kind == protoreflect.MessageKind:
		m.Set(field, m.NewField(field))
	case kind == protoreflect.BoolKind:
		m.Set(field, protoreflect.ValueOfBool(!m.Get(field).Bool()))
	case kind == protoreflect.StringKind:
		m.Set(field, protoreflect.ValueOfString("q"))
	case kind == protoreflect.BytesKind:
		m.Set(field, protoreflect.ValueOfBytes([]byte("q")))
	case kind == protoreflect.Int32Kind:
		m.Set(field, protoreflect.ValueOfInt32(1))
	default:
		m.Set(field, protoreflect.ValueOfInt64(1_000_000))
	}
}

// calls returns the commands of everything else that can happen to the job, or to its node.
func (b *backlog) calls() map[string][]*command.Command {
	rec, st := b.state("j")
	one := func(c *command.Command) []*command.Command { return []*command.Command{c} }
	expire := &command.Command{Body: &command.Command_Expire{Expire: &command.Expire{Node: "a", Incarnation: 1, Term: 1}}}
	pause := func(holdAll bool) *command.Command {
		return &command.Command{Body: &command.Command_Pause{Pause: &command.Pause{Job: "j", HoldAll: holdAll}}}
	}
	resume := &command.Command{Body: &command.Command_Resume{Resume: &command.Resume{Job: "j", BaseVersion: rec.Version, BaseDue: st.PausedDue}}}
	cancel := &command.Command{Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "j", Execution: b.newest}}}
	calls := map[string][]*command.Command{
		"Pause":           one(pause(false)),
		"Pause with hold": one(pause(true)),
		"Resume":          {pause(false), resume},
		"Cancel, Redrive": {cancel, {Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: "j", Execution: b.newest}}}},
		"Terminate":       one(&command.Command{Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "j", Execution: b.oldest, Terminate: true}}}),
		"MoveTrigger":     one(&command.Command{Body: &command.Command_MoveTrigger{MoveTrigger: &command.MoveTrigger{Job: "j", Execution: b.newest, At: b.now + minute}}}),
		"CancelBackfill":  one(&command.Command{Body: &command.Command_CancelBackfill{CancelBackfill: &command.CancelBackfill{Job: "j", Id: "f"}}}),
		"Backfill":        one(&command.Command{Body: &command.Command_Backfill{Backfill: &command.Backfill{Job: "j", Id: "g", Due: []int64{1, 2, 3}}}}),
		"Replace":         one(triggerCommand(&command.Trigger{Job: "j", Execution: "new", Group: "g", Replace: true})),
		"Erase": {
			{Body: &command.Command_Erase{Erase: &command.Erase{Job: "j", What: &command.Erase_Execution{Execution: b.newest}}}},
			{Body: &command.Command_Erase{Erase: &command.Erase{Job: "j", What: &command.Erase_Execution{Execution: b.oldest}}}},
		},
		"PauseGroup, ResumeGroup": {
			{Body: &command.Command_PauseGroup{PauseGroup: &command.PauseGroup{Job: "j", Group: "g"}}},
			{Body: &command.Command_ResumeGroup{ResumeGroup: &command.ResumeGroup{Job: "j", Group: "g"}}},
		},
		"a node is lost":     one(expire),
		"a node restarts":    one(&command.Command{Body: &command.Command_Resolve{Resolve: &command.Resolve{Node: "a", Incarnation: 2}}}),
		"a node is removed":  {expire, {Body: &command.Command_Forget{Forget: &command.Forget{Node: "a", Incarnation: 1}}}},
		"a large node joins": {announced("b", 1_000_000, "h", "absent"), triggerCommand(&command.Trigger{Job: "j", Execution: "new"})},
	}
	for n := range int32(len(store.Overlap_name)) {
		for _, group := range []string{"", "g"} {
			c := &command.Trigger{Job: "j", Execution: "new", HasOverlap: true, Overlap: store.Overlap(n), Group: group}
			calls[fmt.Sprint("Trigger ", c.Overlap, group)] = one(triggerCommand(c))
		}
	}
	return calls
}

// TestWorkIsBoundedWithBacklog tries every edit and every call on each sort of backlog, and then deletes the
// job. No log entry may do work that depends on the size of the backlog, so all that is linear.
//
// A plain run tries the backlogs that wait for a slot or in one group. The long run adds a third of the other
// combinations, and TestWorkIsBoundedWithLargeBacklog has all.
func TestWorkIsBoundedWithBacklog(t *testing.T) {
	t.Parallel()
	tryOnBacklogs(t, shortBacklog, 3)
}

func TestWorkIsBoundedWithLargeBacklog(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	tryOnBacklogs(t, 100_000, 1)
}

func tryOnBacklogs(t *testing.T, size, every int) {
	for i, sort := range sortedKeys(sortsOfBacklog) {
		t.Run(sort, func(t *testing.T) {
			triesAll := sort == "slot" || sort == "one group"
			if !triesAll {
				testlong.SkipUnlessAsked(t)
			}
			b := sortsOfBacklog[sort](t, size)
			b.finishLeftWork()
			waiting := b.ledger()[store.Status_STATUS_PENDING]
			if waiting < min(size, b.made) {
				t.Fatalf("only %d wait", waiting)
			}
			tries := b.calls()
			for name, change := range fieldEdits() {
				tries["edit of "+name] = []*command.Command{b.edit(change)}
			}
			for n, name := range sortedKeys(tries) {
				if (n+i)%every == 0 || triesAll {
					b.rehearse(name, tries[name]...)
				}
			}
			for left := true; left; {
				left = b.bounded("Delete", &command.Command{Body: &command.Command_Delete{Delete: &command.Delete{Job: "j", DropTriggers: true}}}).Count > 0
			}
			if counts := b.ledger(); counts[store.Status_STATUS_CANCELED] != waiting {
				t.Errorf("%d waited, and after the deletion there are %v", waiting, counts)
			}
		})
	}
}

// wantSameOnAllNodes checks the invariants, and that a node which restarts after each entry gets the same state.
func (b *backlog) wantSameOnAllNodes() {
	b.t.Helper()
	if err := b.audit(); err != nil {
		b.t.Error(err)
	}
	sameDerived(b.t.(*testing.T), b.f)
	sameState(b.t, "restarts", dump(b.t, b.f.st), dump(b.t, replayRestarting(b.t, memoryStore(b.t), b.logs)))
}

// wantOneByOne lets n executions run, and fails unless they do so one by one, oldest first.
func (b *backlog) wantOneByOne(n int) {
	b.t.Helper()
	var order []string
	for range n {
		if len(b.live) != 1 {
			b.t.Fatalf("%d run after %v", len(b.live), order)
		}
		order = append(order, b.live[sortedKeys(b.live)[0]].Exec)
		b.finish(store.Status_STATUS_SUCCEEDED)
		b.finishLeftWork()
	}
	if !slices.IsSorted(order) {
		b.t.Errorf("they ran in the order %v", order)
	}
}

func forbidOverlaps(d *store.Definition) { d.HasTriggerOverlap, d.TriggerOverlap = true, oneByOne }

// After an edit forbids overlaps, the backlog runs one by one, and nothing of it is lost.
func TestEditForbidsOverlapsWithBacklog(t *testing.T) {
	t.Parallel()
	const n = 1_200
	b := sortsOfBacklog["slot"](t, n)
	b.bounded("edit", b.edit(forbidOverlaps))
	b.finish(store.Status_STATUS_SUCCEEDED)
	b.wantOneByOne(5) // the first ends while the others are still moving
	if _, st := b.state("j"); len(st.Buffer) != 0 || st.Queued != n-8 {
		t.Errorf("%d are buffered, and %d queued", len(st.Buffer), st.Queued)
	}
	b.wantSameOnAllNodes()
}

// While an edit releases a backlog, the executions of other queues start, too.
func TestReleasedBacklogLeavesRoomForOthers(t *testing.T) {
	t.Parallel()
	for sort, change := range map[string]func(*store.Definition){
		"slot":   forbidOverlaps,
		"queued": func(d *store.Definition) { d.Overlap, d.Handler = allowAll, "absent" },
	} {
		b := sortsOfBacklog[sort](t, 1_100)
		b.putNow("other", &store.Definition{Handler: "h", Overlap: allowAll, ConcurrencyKey: "z", ConcurrencyLimit: 1})
		b.commit(triggerCommand(&command.Trigger{Job: "other", Execution: "1"}), triggerCommand(&command.Trigger{Job: "other", Execution: "2"}))
		b.commit(append(b.finishes(store.Status_STATUS_SUCCEEDED), b.edit(change))...)
		isSecond := func(a command.Assignment) bool { return a.Job == "other" && a.Exec == "2" }
		if !b.last.More || !slices.ContainsFunc(b.last.Assigned, isSecond) {
			t.Errorf("%s: work is left: %v; assigned: %v", sort, b.last.More, b.last.Assigned)
		}
	}
}

// An edit of the key and the handler reaches the whole backlog, and later triggers do not overtake it.
func TestEditMovesBacklogInSteps(t *testing.T) {
	t.Parallel()
	const n = 1_200
	b := sortsOfBacklog["slot"](t, n)
	b.bounded("edit", b.edit(func(d *store.Definition) { d.Handler, d.ConcurrencyKey, d.ConcurrencyLimit = "k", "q", 1 }))
	b.trigger(1, &command.Trigger{})
	b.finishLeftWork()
	var last string
	err := b.f.st.View(func(r *store.Reader) error {
		return r.Waiting(keyQueue("q"), func(w store.WaitingEntry) (bool, error) {
			last = w.Exec
			return true, nil
		})
	})
	if err != nil || last != b.newest || b.f.waitingForSlot["p"] != 0 || b.f.waitingForSlot["q"] != n-2 {
		t.Errorf("%v wait, the last is %s: %v", b.f.waitingForSlot, last, err)
	}
	b.wantSameOnAllNodes()
}

// A trigger that replaces a backlog keeps all of it from starting, and spares later triggers.
func TestPreemptBacklogInSteps(t *testing.T) {
	t.Parallel()
	const n = 1_200
	for policy, end := range map[store.Overlap]store.Status{
		store.Overlap_OVERLAP_CANCEL_OTHER: store.Status_STATUS_CANCELED, store.Overlap_OVERLAP_TERMINATE_OTHER: store.Status_STATUS_TERMINATED,
	} {
		b := sortsOfBacklog["node"](t, n)
		lastReplaced := b.newest
		b.trigger(1, &command.Trigger{HasOverlap: true, Overlap: policy})
		b.trigger(1, &command.Trigger{})
		for key, a := range b.live {
			if a.Exec <= lastReplaced && a.Execution.Attempts > 0 && end == store.Status_STATUS_TERMINATED {
				t.Fatalf("%s runs", key)
			}
		}
		if end == store.Status_STATUS_CANCELED {
			b.finish(end)
		}
		for range 3 {
			b.finishLeftWork()
			b.finish(store.Status_STATUS_SUCCEEDED)
		}
		if counts := b.ledger(); counts[end] != n || counts[store.Status_STATUS_SUCCEEDED] != 2 {
			t.Errorf("%v: %v", policy, counts)
		}
		b.wantSameOnAllNodes()
	}
}

// A retry that waits in the queue of its job keeps retention from removing what its next attempt needs.
func TestRetryInJobQueueKeepsItsPreviousSuccess(t *testing.T) {
	b := sortsOfBacklog["node"](t, 1)
	b.finish(store.Status_STATUS_SUCCEEDED)
	success := b.newest
	b.now += second
	b.trigger(1, &command.Trigger{})
	retry, retryAt := b.newest, b.now+60*minute
	b.finish(store.Status_STATUS_FAILED)
	b.trigger(1, &command.Trigger{})
	b.finish(store.Status_STATUS_SUCCEEDED)
	b.trigger(1, &command.Trigger{HasOverlap: true, Overlap: allowAll})
	b.finish(store.Status_STATUS_SUCCEEDED)
	b.commit(announced("a", 0, "h"))
	b.trigger(1, &command.Trigger{})
	b.commit(b.edit(forbidOverlaps), announced("a", 4, "h"))
	b.commit(&command.Command{Body: &command.Command_Ready{Ready: &command.Ready{Job: "j", Execution: retry, ReadyAt: retryAt}}})
	b.commit(&command.Command{Body: &command.Command_Prune{Prune: &command.Prune{Job: "j", Keep: 1, KeepVersions: 1, ReplacedBefore: b.now + second}}})
	err := b.f.st.View(func(r *store.Reader) error {
		x, _ := r.Execution("j", retry)
		kept, _ := r.Execution("j", success)
		version, err := r.Version("j", 1)
		if x.GetWait() != waitsInJobQueue || kept == nil || version == nil {
			t.Errorf("the retry waits for %v; its previous success is %v, its version %v", x.GetWait(), kept, version)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

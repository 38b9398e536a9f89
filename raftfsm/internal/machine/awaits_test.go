package machine

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

func waitCommand(job, exec string, token uint64, now, until int64, awaited store.Awaited, name string) *command.Command {
	c := sleepCommand(job, exec, token, now, until)
	c.GetFinish().Awaited, c.GetFinish().AwaitedName = awaited, name
	return c
}

func childrenCommand(t testing.TB, c *command.AddChildren, now int64, triggers ...*command.Trigger) *command.Command {
	var part []*command.Command
	for _, one := range triggers {
		one.Job = c.ChildJob
		part = append(part, &command.Command{Now: now, Body: &command.Command_Trigger{Trigger: one}})
	}
	var err error
	if c.Triggers, err = command.EncodeTriggers(part); err != nil {
		t.Fatal(err)
	}
	return &command.Command{Now: now, Body: &command.Command_AddChildren{AddChildren: c}}
}

// awaitLine returns the command for a line of a transcript. A child is written as id or id:key, and is due at its place in the list.
func (p *player) awaitLine(verb string, a map[string]string, exec string, token uint64) *command.Command {
	job, name := a["job"], cmp.Or(a["name"], "w")
	switch verb {
	case "await":
		awaited := map[string]store.Awaited{"signal": store.Awaited_AWAITED_SIGNAL, "children": store.Awaited_AWAITED_CHILDREN}[a["for"]]
		return waitCommand(job, exec, token, seconds(p.now), cmp.Or(p.at(a, "until"), store.Forever), awaited, name)
	case "signal":
		return &command.Command{Body: &command.Command_Signal{Signal: &command.Signal{Job: job, Key: a["key"], Execution: exec, Name: name, Value: []byte(a["data"]), At: p.at(a, "called")}}}
	case "time-out":
		return &command.Command{Body: &command.Command_TimeOut{TimeOut: &command.TimeOut{Job: job, Execution: exec, Token: token, Name: name}}}
	}
	var triggers []*command.Trigger
	for i, l := range labels(a["are"]) {
		triggers = append(triggers, &command.Trigger{Execution: l.Key, Key: l.Value, Group: a["group"], HasPayload: true, Due: seconds(p.now) + int64(i+1)*second/10})
	}
	c := &command.AddChildren{Job: job, Execution: exec, Token: token, Name: name, ChildJob: a["of"], Part: uint32(p.int(a, "part")), Last: a["more"] == ""}
	return childrenCommand(p.t, c, seconds(p.now), triggers...)
}

func (p *player) showAwaits(r *store.Reader, job, exec string, x *store.Execution) error {
	if x.Holders > 0 {
		fmt.Fprintf(&p.out, "    held by %d\n", x.Holders)
	}
	a, err := r.Awaits(job, exec)
	for _, s := range a.GetSignals() {
		fmt.Fprintf(&p.out, "    signal %s: accepted %t, timed out %t, %d bytes\n", s.Name, s.Accepted, s.TimedOut, s.Size)
	}
	for _, named := range a.GetLists() {
		l, listErr := r.ChildList(named.Number)
		fmt.Fprintf(&p.out, "    children %q: %d own, %d others", named.Name, l.GetOwn(), l.GetOthers())
		if l.GetCounted() {
			fmt.Fprintf(&p.out, ", %d succeeded, %d failed", l.Succeeded, l.Failed)
		}
		fmt.Fprintln(&p.out)
		err = cmp.Or(err, listErr)
	}
	return err
}

// awaitCommand returns a random command about waits, nil if there is nothing to apply it to.
func (s *scenario) awaitCommand() *command.Command {
	name := []string{"v", "w"}[s.pick(2)]
	k := s.pick(20)
	switch {
	case k < 4:
		return s.someExecution(func(job, exec string) *command.Command {
			return &command.Command{Body: &command.Command_Signal{Signal: &command.Signal{Job: job, Execution: exec, Name: name, Value: make([]byte, s.pick(3))}}}
		})
	case k < 5:
		return s.someExecution(func(job, exec string) *command.Command {
			return &command.Command{Body: &command.Command_Erase{Erase: &command.Erase{Job: job, What: &command.Erase_Execution{Execution: exec}}}}
		})
	case k < 6:
		return s.advanceSomeList()
	case len(s.live) == 0:
		return nil
	}
	key := sortedKeys(s.live)[s.pick(len(s.live))]
	a := s.live[key]
	token := a.Execution.Token
	switch {
	case k < 7:
		return &command.Command{Body: &command.Command_TimeOut{TimeOut: &command.TimeOut{Job: a.Job, Execution: a.Exec, Token: token, Name: name}}}
	case k < 9:
		delete(s.live, key)
		return waitCommand(a.Job, a.Exec, token, s.now, []int64{s.now + 3*second, store.Forever}[s.pick(2)], store.Awaited_AWAITED_SIGNAL, name)
	case k < 13:
		delete(s.live, key)
		return waitCommand(a.Job, a.Exec, token, s.now, store.Forever, store.Awaited_AWAITED_CHILDREN, name)
	}
	triggers := make([]*command.Trigger, 1+s.pick(3))
	for i := range triggers {
		t := s.trigger().GetTrigger()
		if s.pick(2) == 0 {
			t.Group = []string{"g", "h"}[s.pick(2)]
			t.Unique = s.pick(3) == 0
			t.Replace = !t.Unique && s.pick(3) == 0
		}
		triggers[i] = t
	}
	// The job of a list never changes within an attempt.
	job := s.jobs[(int(token)+int(name[0]))%len(s.jobs)]
	return childrenCommand(s.t, &command.AddChildren{Job: a.Job, Execution: a.Exec, Token: token, Name: name, ChildJob: job, Part: uint32(s.pick(4) / 3), Last: s.pick(4) > 0}, s.now, triggers...)
}

// advanceSomeList answers the first entry of the due index for a list of children, if there is one.
func (s *scenario) advanceSomeList() (c *command.Command) {
	s.view(func(r *store.Reader) error {
		return r.Due(-1<<63, func(d store.DueEntry) (bool, error) {
			if d.Kind == store.DueChildren {
				c = &command.Command{Now: s.now, Body: &command.Command_AdvanceChildren{AdvanceChildren: &command.AdvanceChildren{List: store.ChildListOf(d)}}}
			}
			return c == nil, nil
		})
	})
	return c
}

// awaits holds signals and lists of children against the executions, and finds a parent that nothing would wake.
func (a *auditor) awaits() error {
	lists := map[uint64]*store.ChildList{}
	if err := a.r.ChildLists(0, func(n uint64, l *store.ChildList) bool { lists[n] = l; return true }); err != nil {
		return err
	}
	records := map[string]int{} // how many each prefix should have
	holders := map[ledgerKey]uint64{}
	watching := map[uint64]bool{}
	parents := map[uint64]string{}
	for key, x := range a.inWorkflows {
		if err := a.waitsOf(key, x, lists, parents, records); err != nil {
			return fmt.Errorf("%v: %w", key, err)
		}
		for n := x.Watcher; n != 0; n = lists[n].NextWatcher {
			if !isUnfinished(x) || !lists[n].GetWatches() || watching[n] {
				return fmt.Errorf("%v is %s, and list {%v} is among its watchers", key, x.Status, lists[n])
			}
			watching[n] = true
		}
	}
	for _, l := range lists {
		for n := l.NextWatcher; n != 0 && !l.Watches; n = lists[n].NextWatcher { // they are about to be woken
			watching[n] = true
		}
	}
	for n, l := range lists {
		if l.DueAt != never {
			a.want[fmt.Sprintf("due %d %d %s %d", l.DueAt, store.DueChildren, "", n)]++
		}
		switch {
		case l.Parent != parents[n]:
			return fmt.Errorf("list {%v} belongs to %q", l, parents[n])
		case l.Watches != watching[n]:
			return fmt.Errorf("list {%v} watches no execution", l)
		case l.DueAt == never && nextStepOf(l) != nil:
			return fmt.Errorf("list {%v} has work, and is not due", l)
		case l.DueAt == never && l.Parent == "" && l.Own == 0 && !l.Watches:
			return fmt.Errorf("list {%v} is left over", l)
		}
		records["unborn"] += int(l.EndPart - l.FirstPart)
		records["children"] += int(l.Own + l.Others)
		if err := a.members(n, l, holders); err != nil {
			return err
		}
	}
	for key, x := range a.inWorkflows {
		if x.Holders != holders[key] {
			return fmt.Errorf("%v counts %d holders, and has %d", key, x.Holders, holders[key])
		}
		if member, err := a.r.Child(x.ChildOf, key.exec); err != nil || (x.ChildOf != 0 && !member.GetOwn()) {
			return cmp.Or(err, fmt.Errorf("%v is no member of its list", key))
		}
	}
	for _, key := range a.keys {
		if prefix, _, _ := strings.Cut(key, "/"); prefix == "awaits" || prefix == "signals" || prefix == "unborn" || prefix == "children" {
			records[prefix]--
		}
	}
	for prefix, missing := range records {
		if missing != 0 {
			return fmt.Errorf("%s/ lacks %d records", prefix, missing)
		}
	}
	return nil
}

// waitsOf checks the waits of one execution, and notes its lists and records.
func (a *auditor) waitsOf(key ledgerKey, x *store.Execution, lists map[uint64]*store.ChildList, parents map[uint64]string, records map[string]int) error {
	waits, err := a.r.Awaits(key.job, key.exec)
	if err != nil || x.HasAwaits != (waits != nil) {
		return cmp.Or(err, fmt.Errorf("its waits are {%v}", waits))
	}
	if x.HasAwaits {
		records["awaits"]++
	}
	for _, s := range waits.GetSignals() {
		isOpen := !s.Accepted && !s.TimedOut
		if (s.Accepted && s.TimedOut) || (s.Size > 0 && x.Status == store.Status_STATUS_SUCCEEDED) || (s.Accepted && waitsFor(x, store.Awaited_AWAITED_SIGNAL, s.Name)) ||
			(isOpen && s.Until == never) {
			return fmt.Errorf("it is %s, waits for %q, and has the signal {%v}", x.Status, x.AwaitedName, s)
		}
		if s.Size > 0 {
			records["signals"]++
		}
	}
	for _, named := range waits.GetLists() {
		l := lists[named.Number]
		parents[named.Number] = store.JoinID(key.job, key.exec)
		isNeeded := named.Name != "" && l.GetSealed() && isUnfinished(x)
		if isLeft := !l.GetSealed() && x.Wait != onNode; l == nil || (isLeft && !l.Released) || (isNeeded && l.Released) || (x.Status == store.Status_STATUS_SUCCEEDED && !l.Released) {
			return fmt.Errorf("it is %s, and has the list {%v}", x.Status, l)
		}
	}
	if l := lists[store.ListNamed(waits, x.AwaitedName)]; x.Awaited == store.Awaited_AWAITED_CHILDREN && (l.GetCount() == nil || (!l.Watches && l.DueAt == never)) {
		return fmt.Errorf("it waits for ever for the list {%v}", l)
	}
	return nil
}

// members checks the members of a list, and counts it among the holders of those that it has not released.
func (a *auditor) members(n uint64, l *store.ChildList, holders map[ledgerKey]uint64) error {
	var own uint64
	err := a.r.Children(n, "", func(exec string, member *store.Child) (bool, error) {
		key := ledgerKey{l.Job, exec}
		if !l.Released || (l.Release != nil && exec >= l.Release.From) {
			holders[key]++
		}
		if member.Own {
			own++
		}
		if member.Own != (a.inWorkflows[key].GetChildOf() == n) {
			return false, fmt.Errorf("list %d has the member {%v} for {%v}", n, member, a.inWorkflows[key])
		}
		return true, nil
	})
	if err == nil && own != l.Own {
		err = fmt.Errorf("list {%v} has %d own members", l, own)
	}
	return err
}

// withWaits plays a random log with signals and children among all other commands, and audits each entry.
func withWaits(t *testing.T, seed uint64, steps int) *scenario {
	s := newScenario(t, 700+seed)
	s.awaits, s.saves, s.grouped, s.follows, s.jobs = true, true, seed%2 == 0, seed%3 == 0, s.jobs[:3]
	s.entry(&command.Command{Now: s.now, Body: &command.Command_Raise{Raise: &command.Raise{Level: command.Level}}})
	for i := range steps {
		if i%20 == 0 { // few random sessions can run anything
			s.inc["a"] = max(s.inc["a"], 1)
			open := &command.Open{Node: "a", Incarnation: s.inc["a"], Capacity: 8, Handlers: []string{"h", "k"}, Features: command.Level}
			s.entry(&command.Command{Now: s.now, Body: &command.Command_Open{Open: open}})
		}
		s.step()
		if err := s.audit(); err != nil {
			t.Fatalf("after entry %d: %v", len(s.logs), err)
		}
	}
	return s
}

// The records of waits stay exact, no parent waits in vain, and neither restarts nor restores change that.
func TestWaitsInRandomLogs(t *testing.T) {
	t.Parallel()
	for seed := range testlong.Size[uint64](1, 40) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := withWaits(t, seed, testlong.Size(250, 400))
			want := dump(t, s.f.st)
			sameState(t, "other batches", want, dump(t, replay(t, memoryStore(t), s.logs, rand.New(rand.NewPCG(seed, 2)))))
			sameState(t, "restarts", want, dump(t, replayRestarting(t, memoryStore(t), s.logs)))

			carried := memoryStore(t)
			copySnapshot(t, s.f.st, carried)
			if err := carryOn(t, carried, s.now); err != nil {
				t.Fatal(err)
			}
			advanceQueues(t, carried, s.now)
			for how, restored := range map[string]*store.Store{"carried on": carried, "settled": s.preparedCopy(s.now)} {
				if err := (&scenario{t: t, f: newApplier(t, restored, nil)}).audit(); err != nil {
					t.Errorf("%s: %v", how, err)
				}
			}
		})
	}
}

// family is a parent that waits for more children than one entry may touch.
type family struct {
	*player
	size int
}

func newFamily(t *testing.T) family {
	f := family{&player{scenario: newScenario(t, 1), now: 1}, 4 * listStepsMax / stepsPerChange}
	f.lines("node id=a inc=1 room=10", "level to=10", "put job=p", "put job=c parallel=2", "trigger job=p id=x data=d")
	for part := range 5 {
		var ids []string
		for i := range f.size / 5 {
			ids = append(ids, fmt.Sprintf("c%d-%04d", part, i))
		}
		f.lines(fmt.Sprintf("children job=p exec=x of=c part=%d are=%s more=%s", part, strings.Join(ids, ","), strings.Repeat("y", 4-part)))
	}
	f.lines("await job=p exec=x for=children")
	return f
}

func (f family) lines(all ...string) {
	for _, line := range all {
		f.line(strings.Fields(line))
	}
}

// finishWork plays the planner, and returns how many entries that takes, and how many attempts have begun in them.
func (f family) finishWork() (entries, started int) {
	for c := f.advanceSomeList(); c != nil; c = f.advanceSomeList() {
		c.Now = seconds(f.now)
		f.entry(c)
		entries++
		started += len(f.last.Assigned)
	}
	if err := f.audit(); err != nil {
		f.t.Fatal(err)
	}
	return entries, started
}

func (f family) children() *store.Schedule {
	_, st := f.state("c")
	return st
}

func TestLongListOfChildrenTakesSeveralEntries(t *testing.T) {
	t.Parallel()
	f := newFamily(t)
	if entries, _ := f.finishWork(); entries < 2 || f.children().Rows != uint64(f.size) {
		t.Fatalf("%d entries have created %d children", entries, f.children().Rows)
	}

	f.lines("cancel job=p exec=x", "finish job=c exec=c0-0000 as=canceled")
	started := len(f.last.Assigned)
	entries, startedLater := f.finishWork()
	if left := store.Unfinished(f.children()); entries < 2 || started+startedLater > 0 || left != 1 {
		t.Errorf("in %d entries after the cancel, %d children have started, and %d are left", entries, started+startedLater, left)
	}

	f.lines("prune job=p before=100")
	if entries, _ := f.finishWork(); entries < 2 || f.children().EndedChildren > 0 {
		t.Errorf("%d entries after the parent's removal, %d children are held", entries, f.children().EndedChildren)
	}
}

func TestCancelLeavesUnbornChildrenToARedrive(t *testing.T) {
	t.Parallel()
	f := newFamily(t)
	f.lines("cancel job=p exec=x")
	f.finishWork()
	if born := f.children().Rows; born == 0 || born >= uint64(f.size) {
		t.Fatalf("%d children exist", born)
	}
	f.lines("redrive job=p exec=x", "children job=p exec=x of=c")
	f.finishWork()
	if born := f.children().Rows; born != uint64(f.size) {
		t.Errorf("after the redrive, %d children exist", born)
	}
}

func TestRestoreThatLosesTheParentBearsNoChildren(t *testing.T) {
	t.Parallel()
	f := newFamily(t)
	restored := family{player: &player{scenario: &scenario{t: t, f: newApplier(t, f.preparedCopy(seconds(2)), nil)}}}
	if l := restored.list(); !store.HasUnborn(l) || store.BearsChildren(l) {
		t.Errorf("the list is {%v}", l)
	}
	wantEnd(t, restored.execution("p", "x"), store.Status_STATUS_LOST, store.Reason_REASON_RESTORE)
}

func TestErasedTriggersCountAsFailed(t *testing.T) {
	t.Parallel()
	f := newFamily(t)
	l := f.list()
	if l.TakenOfPart == 0 {
		t.Fatalf("no part is half done: {%v}", l)
	}
	born := f.children().Rows
	for part := range l.EndPart + 1 {
		unborn := &command.ErasedUnborn{List: f.execution("c", "c0-0000").ChildOf, Part: part}
		f.entry(&command.Command{Now: second, Body: &command.Command_Erase{Erase: &command.Erase{What: &command.Erase_Unborn{Unborn: unborn}}}})
	}
	f.finishWork()
	if l = f.list(); f.children().Rows != born || l.Own+l.Refused != uint64(f.size) {
		t.Errorf("%d children exist instead of %d, and the list is {%v}", f.children().Rows, born, l)
	}
}

func (f family) list() (first *store.ChildList) {
	f.view(func(r *store.Reader) error {
		return r.ChildLists(0, func(_ uint64, l *store.ChildList) bool { first = l; return false })
	})
	return first
}

// A bare key still knows its signals, and an erasure finds it by the group of its parent.
func TestShedChildKeepsWhatItsKeyNeeds(t *testing.T) {
	t.Parallel()
	f := family{player: &player{scenario: newScenario(t, 1), now: 1}}
	f.lines("node id=a inc=1 room=10", "level to=10", "put job=p", "put job=c parallel=2", "trigger job=p id=x group=g", "children job=p exec=x of=c are=c1:k,c2",
		"signal job=c key=k", "finish job=c exec=c1 as=succeeded t=2", "finish job=c exec=c2 as=succeeded", "shed ids=c:c1")
	if f.execution("c", "c1") == nil {
		t.Fatal("a child is shed while its parent runs")
	}
	f.lines("finish job=p exec=x as=succeeded", "shed ids=c:c1")
	f.view(func(r *store.Reader) error {
		k, err := r.BareKey("c", store.BareHash("k"))
		want := fmt.Sprint([][]byte{store.BareHash("w")}, [][]byte{store.BareHash("g")})
		if got := fmt.Sprint(k.GetSignals(), k.GetAncestorGroups()); got != want || f.children().GetPruned().GetWithGroup() == 0 {
			t.Errorf("the bare key is {%v}", k)
		}
		return err
	})
}

func TestCountOfALongListTakesSeveralEntries(t *testing.T) {
	t.Parallel()
	f := newFamily(t)
	f.finishWork()
	f.lines("cancel job=p exec=x", "finish job=c exec=c0-0000 as=canceled", "finish job=c exec=c0-0001 as=canceled")
	f.finishWork()
	f.lines("redrive job=p exec=x", "children job=p exec=x of=c", "await job=p exec=x for=children")
	if l := f.list(); l.Counted {
		t.Errorf("one entry has counted {%v}", l)
	}
	f.finishWork()
	if l := f.list(); !l.Counted || l.Failed != uint64(f.size) {
		t.Errorf("the list is {%v}", l)
	}
}

func TestNoChildIsBornIntoAJobThatRunsOnEveryNode(t *testing.T) {
	t.Parallel()
	f := newFamily(t)
	born := f.list().Own
	f.lines("put job=c every=yes")
	f.finishWork()
	if l := f.list(); l.Own != born || l.Refused != uint64(f.size)-born {
		t.Errorf("%d children were born before the edit, and the list is {%v}", born, l)
	}
}

// A damaged backup may count members that do not exist.
func TestListWithAWrongNumberOfOthersComesToRest(t *testing.T) {
	t.Parallel()
	f := family{player: &player{scenario: newScenario(t, 1), now: 1}}
	f.lines("node id=a inc=1 room=10", "level to=10", "put job=p", "put job=c", "trigger job=p id=x", "children job=p exec=x of=c are=c1", "finish job=p exec=x as=failed")
	l := f.list()
	l.Others = 3
	tx := f.f.st.Begin()
	if err := cmp.Or(tx.PutChildList(f.execution("c", "c1").ChildOf, l), tx.Commit()); err != nil {
		t.Fatal(err)
	}
	f.lines("prune job=p before=100")
	if l := f.list(); l.Parent != "" || l.Others > 0 || l.DueAt != never {
		t.Errorf("the list is {%v}", l)
	}
}

func TestResultThatMayWakeAParentIsAwaited(t *testing.T) {
	t.Parallel()
	f := family{player: &player{scenario: newScenario(t, 1), now: 1}}
	f.lines("node id=a inc=1 room=10", "level to=10", "put job=p", "put job=c parallel=5", "trigger job=p id=x",
		"children job=p exec=x of=c are=c1,c2", "await job=p exec=x for=children")
	tokenOf := func(exec string) uint64 { return f.execution("c", exec).Token }
	for _, c := range []struct {
		what, exec string
		token      uint64
		isAwaited  bool
	}{
		{"the child that the list watches", "c1", tokenOf("c1"), true},
		{"a later child", "c2", tokenOf("c2"), false},
		{"an attempt that is over", "c2", tokenOf("c2") + 1, true},
		{"an execution that is gone", "c3", 1, true},
	} {
		finish := &command.Finish{Job: "c", Execution: c.exec, Token: c.token, Status: store.Status_STATUS_SUCCEEDED}
		if f.f.NothingWaitsFor([]*command.Command{{Now: second, Body: &command.Command_Finish{Finish: finish}}}) == c.isAwaited {
			t.Errorf("%s: is awaited: %t", c.what, !c.isAwaited)
		}
	}
}

package items

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

var (
	jobs   = []string{"a", "b"}
	groups = []string{"x", "y", "z"}
)

func TestOneNode(t *testing.T)    { workloads(t, testlong.Size(2, 10), results, "n1") }
func TestThreeNodes(t *testing.T) { workloads(t, testlong.Size(1, 2), results, "n1", "n2", "n3") }
func TestSleepers(t *testing.T)   { workloads(t, testlong.Size(2, 4), resultsWithSleeps, "n1") }

func TestManyWorkloads(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	t.Run("one", func(t *testing.T) { workloads(t, 200, results, "n1") })
	t.Run("three", func(t *testing.T) { workloads(t, 50, results, "n1", "n2", "n3") })
	t.Run("sleepers", func(t *testing.T) { workloads(t, 50, resultsWithSleeps, "n1") })
}

func workloads(t *testing.T, count int, results []operation, nodes ...string) {
	playEach(t, count, nodes, func(w *world) {
		w.putJobs(limits{})
		w.runAll()
		for range 150 {
			w.do(calls, results, events)
		}
	})
}

// playEach runs a subtest for each workload. Its name and the seed decide what it does.
func playEach(t *testing.T, count int, nodes []string, workload func(*world)) {
	for i := range count {
		t.Run(fmt.Sprint(i), func(t *testing.T) { play(t, nodes, workload) })
	}
}

// play runs a workload on new nodes, and lets its items end.
func play(t *testing.T, nodes []string, workload func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, rand: testseed.Rand(t), cluster: rig.NewCluster(t, nodes...), failing: map[string]int{}}
		defer w.cluster.CloseAll()
		w.open()
		workload(w)
		w.drain()
	})
}

// An operation changes the schedulers and the model alike. The weight says how often it is chosen.
type operation struct {
	weight int
	do     func(*world)
}

// calls also work while no node runs.
var calls = []operation{
	{40, (*world).trigger},
	{10, (*world).triggerAll},
	{8, (*world).pauseOrResume},
	{4, (*world).pauseGroup},
	{8, (*world).resumeGroup},
	{3, (*world).cancelGroup},
	{3, (*world).cancel},
	{6, (*world).retryNow},
	{10, (*world).redrive},
	{4, (*world).redriveAll},
	{8, (*world).edit},
}

var (
	results           = []operation{{90, (*world).finish}}
	resultsWithSleeps = []operation{{65, (*world).finish}, {25, (*world).fallAsleep}, {12, (*world).finishStep}, {2, (*world).erase}}
)

var events = []operation{
	{12, (*world).sleep},
	{8, (*world).callAtLastMoment},
	{2, (*world).restart},
	{2, (*world).replaceNode},
	{2, (*world).backUpOrRestore},
}

// do performs one of the operations, and checks what follows.
func (w *world) do(lists ...[]operation) {
	w.choose(lists...)(w)
	w.settle()
}

func (w *world) choose(lists ...[]operation) func(*world) {
	var urn []func(*world)
	for _, o := range slices.Concat(lists...) {
		for range o.weight {
			urn = append(urn, o.do)
		}
	}
	return pick(w, urn...)
}

func pick[T any](w *world, from ...T) T { return from[w.rand.IntN(len(from))] }

func (w *world) oneIn(n int) bool { return w.rand.IntN(n) == 0 }

// some returns one of the items that fit, or nil.
func (w *world) some(fits func(*item) bool) *item {
	if all := w.m.where(fits); len(all) > 0 {
		return pick(w, all...)
	}
	return nil
}

// job prefers one job, so that its lanes get long.
func (w *world) job() string { return pick(w, jobs[0], jobs[0], jobs[0], jobs[1]) }

func (w *world) group() lane { return lane{w.job(), pick(w, groups...)} }

// delay returns up to about half a minute. Two times that it leads to are hardly ever the same.
func (w *world) delay() time.Duration {
	return step + time.Duration(w.rand.Int64N(int64(30*time.Second)))
}

// open opens the nodes, which have no jobs yet.
func (w *world) open() {
	w.m = &model{jobs: map[string]job{}, pauses: map[lane]groupPause{}, starts: map[lane][]time.Time{}, nodes: map[string]bool{}}
	w.cluster.Change = func(o *chronos.Options) {
		o.DrainTimeout = time.Millisecond
		if len(w.cluster.Names) == 1 {
			o.Cluster = nil
		}
	}
	w.cluster.Open(w.cluster.Names...)
}

func (w *world) putJobs(l limits) {
	hasKey := w.oneIn(3)
	for _, id := range jobs {
		w.put(id, job{parallel: w.rand.IntN(3), perGroup: pick(w, 1, 1, 2), hasKey: hasKey, pauseOnFailure: w.oneIn(2), limits: l})
	}
}

// drain ends all pauses and lets every attempt succeed. Then no item may be left.
func (w *world) drain() {
	for _, id := range jobs {
		w.resume(id)
		w.settle()
		for _, group := range groups {
			w.resumeLane(lane{id, group})
			w.settle()
		}
	}
	for {
		if x := w.some(isRunning); x != nil {
			w.succeed(x)
		} else if timers := w.m.timers(); len(timers) > 0 {
			time.Sleep(time.Until(timers[0].until))
		} else if w.some((*item).mayAwaitRetry) != nil || w.some(w.m.mayAwaitRate) != nil {
			time.Sleep(time.Second)
		} else if x := w.some(func(x *item) bool { return x.state == ready && w.m.held(x) }); x != nil {
			w.resumeLane(x.lane) // a deadline has failed another item meanwhile, and so paused the group
		} else {
			break
		}
		w.settle()
	}
	w.same("items that have ended", w.m.count(func(x *item) bool { return x.state == ended }), len(w.m.items))
	for _, id := range jobs {
		j, err := w.node().Get(w.Context(), id)
		w.must(err)
		w.same("what the state of "+id+" counts", j.State.Unfinished+j.State.Buffered+j.State.Triggers, 0)
	}
}

// Calls.

func (w *world) put(id string, j job) {
	w.note("put %s %+v", id, j)
	w.m.put(id, j)
	def := chronos.Job{
		ID: id, Handler: "h", TriggerOverlap: chronos.OverlapQueue, Parallel: j.parallel, PauseGroupOnFailure: j.pauseOnFailure,
		Retry:       chronos.Retry{MaxAttempts: maxAttempts, Initial: retryDelay, Multiplier: 1, NoJitter: true},
		Concurrency: chronos.Concurrency{PerGroup: j.perGroup},
	}
	def.StartDeadline, def.Retry.MaxElapsed, def.Retry.MaxLost = j.startDeadline, j.maxElapsed, j.maxLost
	if j.ratePerGroup > 0 {
		def.Concurrency.RatePerGroup, def.Concurrency.Per = j.ratePerGroup, ratePeriod
	}
	if j.hasKey {
		def.Concurrency.Key, def.Concurrency.Limit = "key", keySlots
	}
	_, err := w.node().Put(w.Context(), def)
	w.must(err)
}

func (w *world) edit() {
	id := w.job()
	j := w.m.jobs[id]
	switch w.rand.IntN(4) {
	case 0:
		j.perGroup = 1 + w.rand.IntN(3)
	case 1:
		j.pauseOnFailure = !j.pauseOnFailure
	default:
		j.parallel = w.rand.IntN(4)
	}
	w.put(id, j)
}

func (w *world) request(job string, mayReplace bool) chronos.TriggerRequest {
	w.sent++
	req := chronos.TriggerRequest{Payload: fmt.Append(nil, "#", w.sent)}
	if !w.oneIn(3) {
		req.Group, req.Replace = pick(w, groups...), mayReplace && w.oneIn(5)
	}
	when := "now"
	if w.oneIn(4) {
		req.At = time.Now().Add(w.delay())
		when = rig.ClockText(req.At)
	}
	w.note("trigger %s(%s/%s) for %s, replace %v", req.Payload, job, req.Group, when, req.Replace)
	return req
}

func (w *world) trigger() {
	job := w.job()
	w.send(job, w.request(job, true))
}

func (w *world) send(job string, req chronos.TriggerRequest) {
	x, err := w.node().Trigger(w.Context(), job, req)
	w.must(err)
	w.must(w.m.trigger(job, req, x.ID, time.Now()))
}

// triggerAll replaces only with its first request. For a later one, the earlier ones may have started or not.
func (w *world) triggerAll() {
	job, requests := w.job(), make([]chronos.TriggerRequest, 2+w.rand.IntN(4))
	for i := range requests {
		requests[i] = w.request(job, i == 0)
	}
	stored, err := w.node().TriggerAll(w.Context(), job, requests)
	w.must(err)
	for i, req := range requests {
		w.must(w.m.trigger(job, req, stored[i].ID, time.Now()))
	}
}

func (w *world) pauseOrResume() {
	id := w.job()
	j := w.m.jobs[id]
	if j.paused || w.oneIn(2) {
		w.resume(id)
		return
	}
	j.paused, j.holdsAll = true, w.oneIn(3)
	w.m.jobs[id] = j
	w.note("pause %s, hold all %v", id, j.holdsAll)
	w.must(w.node().PauseWith(w.Context(), id, chronos.PauseOptions{HoldAll: j.holdsAll}))
}

func (w *world) resume(id string) {
	w.note("resume %s", id)
	j := w.m.jobs[id]
	j.paused, j.holdsAll = false, false
	w.m.jobs[id] = j
	w.must(w.node().Resume(w.Context(), id))
}

func (w *world) pauseGroup() {
	l := w.group()
	w.note("pause group %v", l)
	w.m.pauses[l] = groupPause{byPerson: true}
	w.must(w.node().PauseGroup(w.Context(), l.job, l.group, ""))
}

func (w *world) resumeGroup() { w.resumeLane(w.group()) }

func (w *world) resumeLane(l lane) {
	w.note("resume group %v", l)
	delete(w.m.pauses, l)
	w.must(w.node().ResumeGroup(w.Context(), l.job, l.group))
}

func (w *world) cancel() {
	if x := w.some(func(x *item) bool { return x.state != ended }); x != nil {
		w.note("cancel %v", x)
		x.end(chronos.StatusCanceled, chronos.ReasonRequest)
		w.must(w.node().Cancel(w.Context(), x.id))
	}
}

func (w *world) cancelGroup() {
	l := w.group()
	all := w.m.where(func(x *item) bool { return x.lane == l && x.state != ended })
	w.note("cancel group %v: %v", l, all)
	for _, x := range all {
		x.end(chronos.StatusCanceled, chronos.ReasonRequest)
	}
	n, err := w.node().CancelGroup(w.Context(), l.job, l.group)
	w.must(err)
	w.same("CancelGroup", n, len(all))
}

// query selects a job or one of its groups, and returns the items in it that fit.
func (w *world) query(fits func(*item) bool) (chronos.Query, []*item) {
	q := chronos.Query{Job: w.job(), Group: pick(w, "", pick(w, groups...))}
	return q, w.m.where(func(x *item) bool { return x.job == q.Job && (q.Group == "" || x.group == q.Group) && fits(x) })
}

// retryNow leaves open whether the call counts a retry that is overdue while no node runs.
func (w *world) retryNow() {
	q, all := w.query(func(x *item) bool { return x.state == delayed && !x.slept })
	w.note("retry now %s/%s: %v", q.Job, q.Group, all)
	least, most := 0, len(all)+w.m.count(func(x *item) bool { return x.suspect })
	if len(w.m.nodes) == 0 {
		most = w.m.count(func(x *item) bool { return x.started && x.state != ended })
	}
	for _, x := range all {
		x.state = ready
		if time.Until(x.until) > 0 {
			least++
		}
	}
	n, err := w.node().RetryNow(w.Context(), q)
	w.must(err)
	w.same("RetryNow", n, min(max(n, least), most))
}

func (w *world) redrive() {
	failuresOnly := !w.oneIn(3)
	fits := func(x *item) bool {
		return x.failed() || !failuresOnly && x.state == ended && x.status != chronos.StatusSucceeded
	}
	if x := w.some(fits); x != nil {
		w.note("redrive %v", x)
		w.m.redrive(x, true, time.Now())
		_, err := w.node().Redrive(w.Context(), x.id)
		w.must(err)
	}
}

func (w *world) redriveAll() {
	q, all := w.query(func(x *item) bool { return x.failed() && !x.superseded })
	q.Stage = chronos.StageFailed
	w.note("redrive all %s/%s: %v", q.Job, q.Group, all)
	for _, x := range all {
		w.m.redrive(x, false, time.Now())
	}
	n, err := w.node().RedriveAll(w.Context(), q)
	w.must(err)
	w.same("RedriveAll", n, len(all))
}

// Events.

func isRunning(x *item) bool { return x.state == running }

func (w *world) succeed(x *item) {
	w.note("%v succeeds", x)
	x.end(chronos.StatusSucceeded, chronos.ReasonNone)
	delete(w.failing, x.node)
	w.attemptsOf(x)[0].result <- nil
}

// finish ends an attempt in one of the ways that a handler has.
func (w *world) finish() {
	x := w.some(isRunning)
	if x == nil {
		return
	}
	a := w.attemptsOf(x)[0]
	if w.oneIn(8) && x.sleeps+len(x.steps) == 0 {
		w.note("%v saves a checkpoint", x)
		x.checkpoint = true
		w.must(chronos.Checkpoint(a.ctx, []byte("half")))
		return
	}
	now, d, outcome := time.Now(), w.delay(), w.rand.IntN(10)
	if outcome < 3 && len(w.cluster.Names) > 1 {
		if w.failing[x.node]++; w.failing[x.node] == 3 { // the leader would let the node rest, which the model does not know
			outcome = 9
		}
	}
	switch outcome {
	case 0, 1:
		w.note("%v fails", x)
		w.m.fail(x, false, now.Add(retryDelay))
		a.result <- rig.ErrBoom
	case 2:
		w.note("%v fails, retry after %v", x, d)
		w.m.fail(x, false, now.Add(d))
		a.result <- chronos.RetryAfter(d, rig.ErrBoom)
	case 3, 4:
		w.note("%v fails for good", x)
		w.m.fail(x, true, now)
		a.result <- chronos.Permanent(rig.ErrBoom)
	case 5:
		w.note("%v is postponed by %v", x, d)
		w.m.postpone(x, now.Add(d))
		a.result <- chronos.RetryAfter(d, nil)
	default:
		w.succeed(x)
	}
}

// fallAsleep ends an attempt with Sleep, which an item with a checkpoint of its own cannot do.
func (w *world) fallAsleep() {
	if x := w.some(func(x *item) bool { return isRunning(x) && !x.checkpoint }); x != nil {
		a, d := w.attemptsOf(x)[0], w.delay()
		w.note("%v sleeps for %v", x, d)
		w.m.sleep(x, time.Now().Add(d))
		delete(w.failing, x.node)
		a.result <- chronos.Sleep(a.ctx, fmt.Sprint(x.sleeps), d)
	}
}

func (w *world) sleep() {
	d := w.delay() / 2
	w.note("sleep %v", d)
	time.Sleep(d)
}

// callAtLastMoment makes a call when the time of an item is about to come. That item must hold nothing yet.
func (w *world) callAtLastMoment() {
	if timers := w.m.timers(); len(timers) == 1 || len(timers) > 1 && timers[1].until.Sub(timers[0].until) > time.Second {
		w.note("wait for the last moment of %v", timers[0])
		time.Sleep(time.Until(timers[0].until) - 500*time.Millisecond)
		synctest.Wait()
		w.judgeStarts() // a rate may have let an item start meanwhile
		w.do(calls)
		time.Sleep(time.Second)
	}
}

// runAll starts the open nodes, after some calls that a program makes before Run.
func (w *world) runAll() {
	w.settle()
	for range w.rand.IntN(4) {
		w.do(calls)
	}
	for _, node := range w.cluster.Names {
		w.run(node)
		w.settle()
	}
}

// stop ends Run of a node, which requeues its attempts.
func (w *world) stop(node string) {
	w.note("stop %s", node)
	w.m.stop(node, false, time.Now())
	w.must(w.cluster.EndRun(node))
	w.settle()
}

func (w *world) closeAll() {
	for _, node := range slices.Sorted(maps.Keys(w.m.nodes)) {
		w.stop(node)
	}
	w.cluster.CloseAll()
	w.sleep()
}

// restart is an outage of all nodes.
func (w *world) restart() {
	w.closeAll()
	w.cluster.Open(w.cluster.Names...)
	w.runAll()
}

// mayLose reports whether no attempt would be lost for a second time. The model does not know the delay after that.
func (w *world) mayLose() bool {
	return w.m.count(func(x *item) bool { return isRunning(x) && x.losses > 0 }) == 0
}

// replaceNode stops or kills one node of a cluster. The others go on for a while without it.
func (w *world) replaceNode() {
	if len(w.cluster.Names) == 1 {
		return
	}
	node := pick(w, w.cluster.Names...)
	if w.oneIn(2) && w.mayLose() {
		w.note("kill %s", node)
		w.m.stop(node, true, time.Now())
		w.cluster.Kill(node)
		time.Sleep(20 * time.Second) // until its lease has expired
	} else {
		w.stop(node)
		w.cluster.Close(node)
	}
	w.settle()
	for range w.rand.IntN(4) {
		w.do(calls, results)
	}
	w.cluster.Open(node)
	w.settle()
	w.run(node)
}

type backup struct {
	data    bytes.Buffer
	failing map[string]int
	m       *model
}

// backUpOrRestore takes a backup, or lets new nodes begin with the one that it has taken earlier.
func (w *world) backUpOrRestore() {
	if w.saved == nil && w.mayLose() {
		w.backUp()
	}
	if w.saved == nil || w.oneIn(2) {
		return
	}
	w.startEmpty()
	o := chronos.RestoreOptions{CarryOn: !w.oneIn(3), Hold: w.oneIn(4)}
	w.restore(w.node(), o)
	w.runAll()
}

func (w *world) backUp() {
	w.note("back up")
	w.saved = &backup{m: w.m.backup(), failing: maps.Clone(w.failing)}
	w.must(w.node().Backup(w.Context(), &w.saved.data))
}

// startEmpty replaces all nodes by ones with empty directories.
func (w *world) startEmpty() {
	w.closeAll()
	w.cluster.Dir = w.TempDir()
	w.cluster.Open(w.cluster.Names...)
}

func (w *world) restore(s *chronos.Scheduler, o chronos.RestoreOptions) {
	w.note("restore %+v", o)
	w.must(s.RestoreWith(w.Context(), &w.saved.data, o))
	w.m, w.failing, w.saved = w.saved.m, w.saved.failing, nil
	w.m.restore(o, s.Status().Restored.At, func(x *item) bool {
		got, err := s.Execution(w.Context(), x.id)
		w.must(err)
		return got.Status == chronos.StatusMissed
	})
}

package sim

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// Two jobs whose handler takes many items in one call. The name of an item is its payload and its idempotency key, and its
// nature follows from the name and the seed. Each job has one sender, so the order of a group's items is known.

const (
	sharedJob = "batches/shared" // items of different groups share a call
	digestJob = "batches/digest" // has Batch.ByGroup

	// patientAttempts is from how many attempts on a call is halved at the last one, although no other call has succeeded.
	patientAttempts = 10
)

// A batchJob is a BatchQueue as the simulation defines it.
type batchJob struct {
	chronos.Job
	panics bool // a poisonous item makes its call panic, and not return an error
}

// drawBatchJobs gives the simulation its BatchQueues. One has a rate, and the other a limit or nothing.
func (w *world) drawBatchJobs() {
	r, unit := random(w.seed, "batches"), w.profile.Unit
	withRate := r.IntN(2)
	for i, id := range []string{sharedJob, digestJob} {
		job := batchJob{panics: r.IntN(2) == 0, Job: chronos.Job{
			ID: id, Parallel: 1 + r.IntN(3), Timeout: 100 * unit,
			Batch: chronos.Batch{Size: 3 + r.IntN(8), Wait: randomDuration(r, unit/10, 2*unit), ByGroup: id == digestJob},
			Retry: chronos.Retry{MaxAttempts: patientAttempts, Initial: unit / 8, Max: unit / 2, NoJitter: r.IntN(4) == 0},
		}}
		if job.panics {
			job.Retry.MaxAttempts = itemAttempts
		}
		if i == withRate {
			per := 4 * w.longestStartDelay()
			job.Concurrency = chronos.Concurrency{Key: id, Rate: max(2, int(per/w.profile.Pause)), Per: per}
		} else if r.IntN(4) > 0 {
			job.Concurrency = chronos.Concurrency{Key: id, Limit: 1 + r.IntN(2)}
		}
		w.batchJobs = append(w.batchJobs, job)
	}
}

func (p *proc) defineBatchJobs() {
	for _, job := range p.w.batchJobs {
		chronos.BatchQueue(p.scheduler, job.Job, func(ctx context.Context, items []*chronos.Item[string]) error {
			return p.handleBatch(ctx, job, items)
		})
	}
}

// A verdict is what the handler has made of an item in one call.
type verdict string

const (
	interrupted    verdict = "" // the context has ended, or the process
	itemSucceeded  verdict = "ok"
	itemFailed     verdict = "failed by itself"
	itemRefused    verdict = "failed by itself for good"
	inOutage       verdict = "failed in an outage"
	besidePoison   verdict = "failed beside a poisonous item"
	isPoisonItself verdict = "poisonous"
)

var (
	errOutage = errors.New("the provider is down")
	errPoison = errors.New("an item is poisonous")
)

// batchCall is a call of the handler. Its attempt has the execution and the token of the first item.
type batchCall struct {
	*attempt
	items []*callItem
}

// callItem is the attempt of one item in a call.
type callItem struct {
	name, group, exec string
	token             uint64
	verdict           verdict
}

func (c *batchCall) String() string {
	var names []string
	for _, it := range c.items {
		names = append(names, it.name)
	}
	return fmt.Sprintf("%v (%s)", names, c.attempt)
}

func (c *batchCall) has(name string) bool {
	return slices.ContainsFunc(c.items, func(it *callItem) bool { return it.name == name })
}

// batchLog is what the simulation notes of BatchQueues. The lock of the log guards it.
type batchLog struct {
	items   []*item
	calls   []*batchCall
	live    []*batchCall
	records map[string][]chronos.Execution // at the end, by job
}

func (w *world) startBatchCallers() {
	for _, job := range w.batchJobs {
		w.startCaller(func(c *caller) { c.sendBatchItems(job) }, "items of ", job.ID)
	}
}

// sendBatchItems keeps sending lists of items, some of which fill several calls. It has some of the items canceled.
func (c *caller) sendBatchItems(job batchJob) {
	for c.waitLong(3) {
		count := 1 + c.rand.IntN(4)
		if c.rand.IntN(4) == 0 {
			count = 3 * job.Batch.Size
		}
		var items []*item
		var requests []chronos.TriggerRequest
		for range count {
			it := c.w.log.newBatchItem(job.ID, []string{"", "", "a", "a", "b", "c"}[c.rand.IntN(6)])
			items = append(items, it)
			requests = append(requests, chronos.TriggerRequest{Group: it.group, Key: it.name, Payload: fmt.Appendf(nil, "%q", it.name)})
		}
		var stored []chronos.Execution
		for first := true; stored == nil; first = false {
			if !first && !c.waitBetweenCalls() {
				return
			}
			c.call("trigger all", job.ID, fmt.Sprint(count, " from ", items[0].name), func(ctx context.Context, s *chronos.Scheduler, _ *call) (func(), error) {
				got, err := s.TriggerAll(ctx, job.ID, requests)
				return func() {
					stored = got
					for _, it := range items {
						it.storedPos = c.w.log.pos
					}
				}, err
			})
		}
		for i, x := range stored {
			if c.rand.IntN(12) == 0 {
				c.w.startCaller(func(c *caller) { c.cancelSoon(x.ID) }, "cancel ", items[i].name)
			}
		}
	}
}

func (l *log) newBatchItem(job, group string) *item {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.counts["named "+job]
	l.counts["named "+job]++
	it := &item{name: fmt.Sprint(job[len("batches/"):], "-", group, "#", n), job: job, group: group, number: n}
	l.batches.items = append(l.batches.items, it)
	return it
}

// isPoisonous reports whether an item fails every call that it is in.
func (w *world) isPoisonous(name string) bool { return random(w.seed, "poison", name).IntN(40) == 0 }

// handleBatch is the handler of the BatchQueues. One call in twelve fails as a whole, and one item in eight by itself.
func (p *proc) handleBatch(ctx context.Context, job batchJob, items []*chronos.Item[string]) error {
	w, first := p.w, items[0].Execution
	c := &batchCall{attempt: &attempt{node: p.name, proc: p, job: job.ID, exec: first.ID, token: first.FencingToken, number: first.Attempt, ctx: ctx}}
	for _, it := range items {
		c.items = append(c.items, &callItem{name: it.Payload, group: it.Execution.Group, exec: it.Execution.ID, token: it.Execution.FencingToken})
	}
	if cutAt := w.fencedSince(p); cutAt != 0 && ctx.Err() == nil {
		w.log.violation("fence", job.ID, now(), "cut off since %s, and begins %s", formatTime(cutAt), c)
	}
	w.log.beginBatchCall(job, c)
	r := random(w.seed, "call", items[0].Payload, first.Attempt)
	err := p.work(ctx, work{}, randomDuration(r, 0, w.profile.Unit/2))
	verdicts := make([]verdict, len(items))
	switch {
	case err != nil:
	case slices.ContainsFunc(c.items, func(it *callItem) bool { return w.isPoisonous(it.name) }):
		err = errPoison
		for i, it := range c.items {
			if verdicts[i] = besidePoison; w.isPoisonous(it.name) {
				verdicts[i] = isPoisonItself
			}
		}
	case r.IntN(12) == 0:
		err, verdicts = errOutage, slices.Repeat([]verdict{inOutage}, len(items))
	default:
		for i, it := range items {
			verdicts[i] = w.workOnItem(it)
		}
	}
	w.log.endBatchCall(c, verdicts, err)
	if job.panics && errors.Is(err, errPoison) {
		panic(err)
	}
	return err
}

// workOnItem lets an item succeed, or fails it alone.
func (w *world) workOnItem(it *chronos.Item[string]) verdict {
	switch random(w.seed, "item", it.Payload, it.Execution.Attempt).IntN(32) {
	case 0:
		it.Fail(chronos.Permanent(errWork))
		return itemRefused
	case 1:
		it.Fail(chronos.RetryAfter(2*w.profile.Unit, errWork))
	case 2, 3:
		it.Fail(errWork)
	default:
		return itemSucceeded
	}
	return itemFailed
}

// beginBatchCall logs the start of a call, and checks it against those that run. That cannot wait, because it depends on
// which contexts have ended by this moment.
func (l *log) beginBatchCall(job batchJob, c *batchCall) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.proc.killed() {
		return
	}
	l.counts["starts"]++
	c.start = now()
	c.startPos = l.note(c.node, c.job, "start %s", c)
	l.batches.calls = append(l.batches.calls, c)
	if c.canceledAtStart = c.hasEnded(); c.canceledAtStart {
		return
	}
	l.batches.live = slices.DeleteFunc(l.batches.live, (*batchCall).hasEnded)
	others := slices.DeleteFunc(slices.Clone(l.batches.live), func(other *batchCall) bool { return other.job != c.job })
	l.batches.live = append(l.batches.live, c)
	onNode := 0
	for _, other := range others {
		if other.proc == c.proc {
			onNode++
		}
		for _, it := range c.items {
			if slices.ContainsFunc(other.items, func(o *callItem) bool { return o.exec == it.exec || it.group != "" && o.group == it.group }) {
				l.violationLocked("group", c.job, c.start, "%s, or its group, is in two calls: %s, and %s", it.name, other, c)
			}
		}
	}
	if onNode >= job.Parallel {
		l.violationLocked("parallel", c.job, c.start, "a node may have %d calls, and %s begins beside %v", job.Parallel, c, others)
	}
	if limit := job.Concurrency.Limit; limit > 0 && len(others) >= limit {
		l.violationLocked("key", c.job, c.start, "the key has %d places, and %s begins beside %v", limit, c, others)
	}
}

// endBatchCall logs the end of a call, with a verdict for each of its items.
func (l *log) endBatchCall(c *batchCall, verdicts []verdict, err error) {
	outcome := fmt.Sprintf("%q", verdicts)
	if err != nil {
		outcome = err.Error()
	}
	l.endAttempt(c.attempt, outcome)
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.endPos != 0 {
		for i, it := range c.items {
			it.verdict = verdicts[i]
		}
	}
}

// drainBatches waits until the items of the BatchQueues have ended, and reads their history. A rate can leave a long
// backlog, so it reports a violation and returns false only if no item ends for a long time.
func (w *world) drainBatches() bool {
	w.log.batches.records = map[string][]chronos.Execution{}
	limit := 20*w.profile.Lease + 500*w.profile.Unit
	for _, job := range w.batchJobs {
		for least, since := math.MaxInt, time.Now(); ; time.Sleep(w.profile.Lease / 4) {
			records, unfinished, err := readItems(w.upProcs()[0].scheduler, job.ID)
			if err == nil && unfinished == 0 {
				w.log.batches.records[job.ID] = records
				break
			}
			if err == nil && unfinished < least {
				least, since = unfinished, time.Now()
			}
			if time.Since(since) > limit {
				w.log.violation("stuck", job.ID, nanos(since), "no item has ended for %v (%v): %.3000s", limit, err, w.describeUnfinished(job.ID))
				return false
			}
		}
	}
	return true
}

// readItems returns the executions of a job, and how many of them are unfinished.
func readItems(s *chronos.Scheduler, job string) (records []chronos.Execution, unfinished int, err error) {
	if err := s.Sync(context.Background()); err != nil {
		return nil, 0, err
	}
	for x, err := range s.Executions(context.Background(), chronos.Query{Job: job}) {
		if err != nil {
			return nil, 0, err
		}
		if records = append(records, x); !x.Final() {
			unfinished++
		}
	}
	return records, unfinished, nil
}

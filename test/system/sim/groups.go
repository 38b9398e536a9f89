package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

// Work for customers: two jobs that get only grouped triggers. Each item has a name that is its payload
// and its idempotency key, so a caller repeats a call until it is acknowledged. Each group has one caller,
// so the order of its items is known.

const (
	orderedJob = "customers/ordered" // runs one item of a group at a time
	wideJob    = "customers/wide"    // runs up to widestGroup

	widestGroup  = 3
	itemAttempts = 3

	bulkGroup     = "bulk"     // its items are canceled and redriven
	burstGroup    = "burst"    // gets many items at once; none fails, because a retry would make room for other groups
	debounceGroup = "document" // its items replace each other
	singlePrefix  = "single-"  // begins the name of a group that has one item
)

var groupJobs = []string{orderedJob, wideJob}

// item is a grouped trigger that a caller has sent.
type item struct {
	name, job, group string
	number           int // grows within a group
	sentPos          int // when the first call began
	storedPos        int // when a call was acknowledged; 0 if none was
}

// itemAttempt is a call of the handler for an item.
type itemAttempt struct {
	*attempt
	item, group string
}

// groupLog is what the simulation notes of the work for customers. The lock of the log guards it.
type groupLog struct {
	items     []*item
	attempts  []itemAttempt
	live      map[string]map[*attempt]bool // by job and group
	unstarted map[string]map[string]uint64 // newest tokens of executions, by the pause after which they had no attempt

	// At the end, by job and oldest first.
	records map[string][]chronos.Execution
	changes map[string][]chronos.JobChange
}

func (w *world) startGroupCallers() {
	w.startCaller((*caller).declareGroupJobs, "customers")
	for _, job := range groupJobs {
		w.startCaller(func(c *caller) { c.sendItems(job) }, "items of ", job)
	}
	w.startCaller((*caller).debounce, "debounce")
	w.startCaller((*caller).operateGroupJobs, "operator")
}

// waitLong waits as long as between several calls. It returns false once the simulation has ended.
func (c *caller) waitLong(calls int) bool {
	return c.w.sleep(randomDuration(c.rand, 0, 2*time.Duration(calls)*c.w.profile.Pause))
}

// declareGroupJobs keeps declaring the jobs with other limits, as new releases of a program do.
func (c *caller) declareGroupJobs() {
	for declared := false; !declared && c.waitBetweenCalls() || c.waitLong(15); {
		var jobs []chronos.Job
		for _, id := range groupJobs {
			job := chronos.Job{
				ID: id, Handler: "item", Retry: chronos.Retry{MaxAttempts: itemAttempts, Initial: c.w.profile.Unit},
				Concurrency: chronos.Concurrency{Key: []string{"customers", id}[c.rand.IntN(2)], Limit: 2},
			}
			if id == wideJob {
				job.Concurrency.PerGroup = 2 + c.rand.IntN(widestGroup-1)
			}
			jobs = append(jobs, job)
		}
		logged := c.call("declare", "customers", "", func(ctx context.Context, s *chronos.Scheduler, _ *call) (func(), error) {
			_, err := s.Declare(ctx, "customers", jobs)
			return nil, err
		})
		declared = declared || logged != nil && logged.acked()
	}
}

// sendItems keeps sending lists of items. Now and then one group gets a burst, and new groups one item before and after it.
func (c *caller) sendItems(job string) {
	for n := 0; c.waitLong(4); n++ {
		var groups []string
		if job == wideJob && n%5 == 1 {
			single := func(i int) string { return fmt.Sprint(singlePrefix, n, "-", i) }
			groups = []string{single(1), single(2), single(3)} // one more than there are slots
			groups = append(append(groups, slices.Repeat([]string{burstGroup}, 2*overtakersMax)...), single(4))
		}
		for range 1 + c.rand.IntN(5) {
			groups = append(groups, []string{"a", "a", "b", bulkGroup}[c.rand.IntN(4)])
		}
		c.sendUntilStored(job, groups, chronos.TriggerRequest{})
	}
}

// debounce keeps replacing the item of one group.
func (c *caller) debounce() {
	for unit := c.w.profile.Unit; c.waitLong(2); {
		at := time.Now().Add(randomDuration(c.rand, 0, 3*unit))
		c.sendUntilStored(orderedJob, []string{debounceGroup}, chronos.TriggerRequest{Replace: true, At: at, MaxDelay: 5 * unit})
	}
}

// sendUntilStored sends a new item for each of the groups, with some options, until the call is acknowledged.
func (c *caller) sendUntilStored(job string, groups []string, options chronos.TriggerRequest) {
	items := c.w.log.newItems(job, groups)
	var requests []chronos.TriggerRequest
	for _, it := range items {
		options.Group, options.Key, options.Payload = it.group, it.name, []byte(it.name)
		requests = append(requests, options)
	}
	for first := true; first || c.waitBetweenCalls(); first = false {
		logged := c.call("trigger all", job, fmt.Sprint(len(items), " from ", items[0].name), func(ctx context.Context, s *chronos.Scheduler, _ *call) (func(), error) {
			_, err := s.TriggerAll(ctx, job, requests)
			return nil, err
		})
		if logged != nil && logged.acked() {
			for _, it := range items {
				it.storedPos = logged.endPos
			}
			return
		}
	}
}

func (l *log) newItems(job string, groups []string) (out []*item) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, group := range groups {
		n := len(l.groups.items)
		it := &item{name: fmt.Sprint(group, "#", n), job: job, group: group, number: n, sentPos: l.pos}
		l.groups.items, out = append(l.groups.items, it), append(out, it)
	}
	return out
}

// operateGroupJobs keeps pausing a job for a while, and cancels and redrives one of its groups meanwhile.
func (c *caller) operateGroupJobs() {
	for c.waitLong(8) {
		job := groupJobs[c.rand.IntN(len(groupJobs))]
		if c.rand.IntN(3) > 0 {
			c.pauseGroupJob(job)
		}
		c.waitLong(2)
		c.call("cancel all", job, bulkGroup, func(ctx context.Context, s *chronos.Scheduler, _ *call) (func(), error) {
			_, err := s.CancelAll(ctx, chronos.Query{Job: job, Group: bulkGroup})
			return nil, err
		})
		c.waitLong(2)
		c.call("redrive all", job, bulkGroup, func(ctx context.Context, s *chronos.Scheduler, _ *call) (func(), error) {
			_, err := s.RedriveAll(ctx, chronos.Query{Job: job, Group: bulkGroup, Status: []chronos.Status{chronos.StatusCanceled}})
			return nil, err
		})
		c.resume(job)
	}
}

// pauseGroupJob pauses a job, and notes which of its executions have had no attempt by then.
func (c *caller) pauseGroupJob(job string) {
	c.call("pause", job, "", func(ctx context.Context, s *chronos.Scheduler, logged *call) (func(), error) {
		if err := s.Pause(ctx, job, "simulated"); err != nil {
			return nil, err
		}
		unstarted := map[string]uint64{}
		for x, err := range s.Executions(ctx, chronos.Query{Job: job, Status: []chronos.Status{chronos.StatusPending}}) {
			if err == nil && !x.Ran() {
				unstarted[x.ID] = x.FencingToken
			}
		}
		return func() {
			if c.w.log.groups.unstarted == nil {
				c.w.log.groups.unstarted = map[string]map[string]uint64{}
			}
			c.w.log.groups.unstarted[logged.id] = unstarted
		}, nil
	})
}

// handleItem is the handler of the jobs for customers. One attempt in six fails.
func (p *proc) handleItem(ctx context.Context, x chronos.Execution) error {
	a := &attempt{node: p.name, proc: p, job: x.Job, exec: x.ID, token: x.FencingToken, number: x.Attempt, ready: nanos(x.ReadyAt), ctx: ctx}
	p.w.log.beginItem(itemAttempt{a, string(x.Payload), x.Group})
	r := random(p.w.seed, string(x.Payload), x.Attempt)
	err := p.work(ctx, work{}, randomDuration(r, 0, p.w.profile.Unit/4))
	if err == nil && r.IntN(6) == 0 && x.Group != burstGroup {
		err = errWork
	}
	outcome := "ok"
	if err != nil {
		outcome = err.Error()
	}
	p.w.log.endAttempt(a, outcome)
	return err
}

// beginItem logs the start of an attempt, and checks that it is not early, and that its group has room.
func (l *log) beginItem(a itemAttempt) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if a.proc.killed() {
		return
	}
	l.counts["starts in groups"]++
	a.start = now()
	a.startPos = l.note(a.node, a.job, "start %s (%s) attempt %d token %d", a.exec, a.item, a.number, a.token)
	l.groups.attempts = append(l.groups.attempts, a)
	if a.start < a.ready {
		l.violationLocked("early", a.job, a.start, "began before its instant %s: %s", formatTime(a.ready), a.attempt)
	}
	if !strings.HasPrefix(a.item, a.group+"#") {
		l.violationLocked("group", a.job, a.start, "%s runs in group %q", a.item, a.group)
	}
	if a.hasEnded() {
		return
	}
	if l.groups.live == nil {
		l.groups.live = map[string]map[*attempt]bool{}
	}
	others := l.addToGroup(l.groups.live, a.job+" "+a.group, a.attempt)
	if len(others) >= widestGroup || len(others) > 0 && a.job == orderedJob {
		l.violationLocked("group", a.job, a.start, "%s begins beside %v", a.item, others)
	}
}

// redriveLostItems runs the items again that were unfinished in the backup that s has restored.
func (w *world) redriveLostItems(s *chronos.Scheduler) {
	jobs := slices.Clone(groupJobs)
	for _, job := range w.batchJobs {
		jobs = append(jobs, job.ID)
	}
	for _, job := range jobs {
		n, err := s.RedriveAll(context.Background(), chronos.Query{Job: job, Status: []chronos.Status{chronos.StatusLost}})
		if w.log.count("restored items redriven", n); err != nil {
			w.log.violation("restore", job, now(), "its lost items cannot be redriven: %v", err)
		}
	}
}

// drainGroups resumes the jobs for customers, waits until their items have ended, and reads their history.
// If that takes too long, it reports a violation and returns false.
func (w *world) drainGroups() bool {
	w.log.groups.records, w.log.groups.changes = map[string][]chronos.Execution{}, map[string][]chronos.JobChange{}
	limit := 20*w.profile.Lease + 500*w.profile.Unit
	for _, job := range groupJobs {
		for begun := time.Now(); !w.readIfDrained(job); time.Sleep(w.profile.Lease / 4) {
			if time.Since(begun) > limit {
				w.log.violation("stuck", job, now(), "after %v its groups are not empty: %s", limit, w.describeUnfinished(job))
				return false
			}
		}
	}
	return true
}

// readIfDrained resumes a job. If it has nothing unfinished, it reads its history and returns true.
func (w *world) readIfDrained(job string) bool {
	s, ctx := w.upProcs()[0].scheduler, context.Background()
	if s.Sync(ctx) != nil {
		return false
	}
	if j, err := s.Get(ctx, job); err == nil && j.State.Paused {
		_ = s.Resume(ctx, job) // the next call looks again
		return false
	}
	var records []chronos.Execution
	for x, err := range s.Executions(ctx, chronos.Query{Job: job}) {
		if err != nil || !x.Final() {
			return false
		}
		records = append(records, x)
	}
	var changes []chronos.JobChange
	for change, err := range s.Changes(ctx, chronos.ChangeQuery{Job: job}) {
		if err != nil {
			return false
		}
		changes = append(changes, change)
	}
	slices.Reverse(records)
	slices.Reverse(changes)
	w.log.groups.records[job], w.log.groups.changes[job] = records, changes
	return true
}

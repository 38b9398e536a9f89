package findings

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/store"
)

// A test of a rule describes jobs and their executions, and then looks at that state at several times. All times are
// durations since epoch. state_write_test.go turns the description into records.

const second, minute, hour, day = time.Second, time.Minute, time.Hour, 24 * time.Hour

var epoch = time.Date(2030, 1, 10, 0, 0, 0, 0, time.UTC)

func nanos(at time.Duration) int64 { return epoch.Add(at).UnixNano() }

// A state has what a Finder reads: the clock, the facts of the node, and the records.
type state struct {
	t        *testing.T
	now      time.Duration
	node     Node
	suspects Suspects
	finder   *Finder

	jobs      []*jobState
	places    *store.Places // of the concurrency key "key"
	lastToken uint64
	lastWrite time.Duration
	unindexed bool         // the state has no query index and no kinds, as before they are built
	store     *store.Store // nil until the first look
}

func newState(t *testing.T) *state {
	s := &state{t: t}
	s.node = Node{Name: "a", Leads: true, Suspects: func() Suspects { return s.suspects }}
	s.finder = NewFinder(s.view, func() time.Time { return epoch.Add(s.now) }, func() Node { return s.node })
	t.Cleanup(s.discard)
	return s
}

// rule runs a subtest with an empty state.
func rule(t *testing.T, name string, test func(*state)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { test(newState(t)) })
}

func (s *state) must(err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

// change edits the description after a look. The Finder keeps what it remembers.
func (s *state) change(edit func()) {
	s.discard()
	edit()
}

// lookAt returns the look at a time, before the verdict.
func (s *state) lookAt(at time.Duration) *look {
	s.t.Helper()
	s.now = at
	l, err := s.finder.look(s.node, true)
	s.must(err)
	return l
}

// want checks the findings at a time, and returns the first. Each is written as its code, job and group, with
// "(warning)" or "(alarm)" unless it is on the list: "overdue report (alarm), blocked mail ann".
func (s *state) want(at time.Duration, wanted string) shown {
	s.t.Helper()
	s.now = at
	return s.wantFor(nil, wanted)
}

// wantFor is want for a caller who may read only some jobs.
func (s *state) wantFor(allows bridge.JobFilter, wanted string) shown {
	s.t.Helper()
	found, err := s.finder.Find(allows)
	s.must(err)
	var all []string
	for _, f := range found {
		one := strings.TrimSpace(string(f.Code) + " " + f.Subject.Job + " " + f.Subject.Group)
		if f.Severity() == Critical {
			one += " (alarm)"
		} else if !f.OnList() {
			one += " (warning)"
		}
		all = append(all, one)
	}
	if got := strings.Join(all, ", "); got != wanted {
		s.t.Fatalf("at %v the findings are %q, want %q\n%+v", s.now, got, wanted, found)
	}
	if len(found) == 0 {
		return shown{t: s.t}
	}
	return shown{s.t, found[0]}
}

func only(id string) bridge.JobFilter {
	return func(job string) (bool, error) { return job == id, nil }
}

// wantChange checks the findings just before a time, and at that time. The earlier look must foresee the change,
// or the Watcher would sleep through it.
func (s *state) wantChange(at time.Duration, before, after string) shown {
	s.t.Helper()
	s.want(at-1, before)
	if next := s.lookAt(at - 1).nextChange; next != nanos(at) {
		s.t.Errorf("the next look is at %v, want %v", timeOf(next), epoch.Add(at))
	}
	return s.want(at, after)
}

// wantFrom checks that the first findings begin exactly at a time.
func (s *state) wantFrom(at time.Duration, wanted string) shown {
	s.t.Helper()
	return s.wantChange(at, "", wanted)
}

// shown is a finding as a user gets it.
type shown struct {
	t *testing.T
	Finding
}

func (f shown) check(ok bool, what string, value any) shown {
	if f.t.Helper(); !ok {
		f.t.Errorf("want %s %q in %+v", what, value, f.Finding)
	}
	return f
}

func (f shown) says(part string) shown {
	f.t.Helper()
	return f.check(strings.Contains(f.Text, part), "the words", part)
}

func (f shown) advises(part string) shown {
	f.t.Helper()
	return f.check(strings.Contains(f.Repair, part), "the advice", part)
}

func (f shown) omits(part string) shown {
	f.t.Helper()
	return f.check(!strings.Contains(f.Text+f.Repair, part), "nothing about", part)
}

func (f shown) began(at time.Duration) shown {
	f.t.Helper()
	return f.check(f.Since.Equal(epoch.Add(at)), "the beginning", epoch.Add(at))
}

func (f shown) names(x batch) shown {
	f.t.Helper()
	return f.check(f.Subject.Execution == x.id(), "the execution", x.id())
}

func (f shown) hasError(text string) shown {
	f.t.Helper()
	return f.check(f.Error == text, "the error", text)
}

// A jobState describes a job. It has existed for a month, and its handler is its kind.
type jobState struct {
	series // its own schedule
	id     string
	record *store.Job
	state  *store.Schedule // only the fields that do not follow from the executions

	executions batch
	schedules  map[string]*store.GroupSchedule
	pauses     map[string]*store.GroupPause
	rateHolds  string // a group that waits for its rate
	changes    []*store.JobChange
	backfill   *store.BackfillCount
}

type def = store.Definition

// unknownHandler is the only handler that no node has.
const unknownHandler = "unknown"

func (s *state) job(id string, d *def) *jobState {
	d.Handler = cmp.Or(d.Handler, "h")
	j := &jobState{
		id: id, state: &store.Schedule{}, schedules: map[string]*store.GroupSchedule{}, pauses: map[string]*store.GroupPause{},
		record: &store.Job{Generation: 1, Version: 1, CreatedAt: nanos(-30 * day), UpdatedAt: nanos(-30 * day), Definition: d},
	}
	j.series = series{job: j, generation: 1}
	s.jobs = append(s.jobs, j)
	return j
}

// queue adds "job" without a schedule.
func (s *state) queue() *jobState { return s.job("job", &def{}) }

// scheduled adds "job" with a schedule. The rules take its due times from the records, not from the text.
func (s *state) scheduled() *jobState { return s.job("job", &def{Schedule: "@hourly"}) }

// pause pauses the job without an end.
func (j *jobState) pause(at time.Duration) { j.state.Paused, j.state.PausedAt = true, nanos(at) }

// pauseForAMonth gives the job a pause that is no finding.
func (j *jobState) pauseForAMonth(at time.Duration) {
	j.pause(at)
	j.state.PauseUntil = nanos(at + 30*day)
}

func (j *jobState) changed(at time.Duration, how store.Changed) {
	j.changes = append(j.changes, &store.JobChange{At: nanos(at), Changed: how})
}

// pauseGroup pauses a group for a person, or for the program if actor is "".
func (j *jobState) pauseGroup(group string, at time.Duration, actor string) *store.GroupPause {
	j.pauses[group] = &store.GroupPause{Number: 1, At: nanos(at), Actor: actor}
	return j.pauses[group]
}

// items adds n triggers with payloads. Like each new execution, they wait for a node.
func (j *jobState) items(n int, due time.Duration) (b batch) {
	for range n {
		b = append(b, j.add(store.Origin_ORIGIN_TRIGGER, due)...)
	}
	return b.set(func(x *store.Execution) { x.HasPayload = true })
}

func (j *jobState) item(due time.Duration) batch { return j.items(1, due) }

func (j *jobState) add(origin store.Origin, due time.Duration) batch {
	at := nanos(due)
	x := &store.Execution{
		Generation: 1, Origin: origin, Due: at, CreatedAt: at, ReadyAt: at, Status: store.Status_STATUS_PENDING, Wait: store.Wait_WAIT_ROOM,
	}
	one := &executionState{Execution: x, job: j, key: store.ExecutionKey(at, origin, fmt.Sprintf("%06d", len(j.executions))), next: at}
	j.executions = append(j.executions, one)
	return batch{one}
}

// A series is the schedule of a job or of a group.
type series struct {
	job        *jobState
	group      string
	generation uint64
}

// customer gives a group a schedule, unless it has one.
func (j *jobState) customer(group string) series {
	if j.schedules[group] == nil {
		j.schedules[group] = &store.GroupSchedule{State: &store.Schedule{Generation: uint64(2 + len(j.schedules))}, Timing: &store.Timing{Schedule: "@hourly"}}
	}
	return series{j, group, j.schedules[group].State.Generation}
}

// customers gives the groups g0, g1 and so on a schedule.
func (j *jobState) customers(n int) (all []series) {
	for i := range n {
		all = append(all, j.customer(fmt.Sprint("g", i)))
	}
	return all
}

// run adds the execution of a due time.
func (r series) run(due time.Duration) batch {
	b := r.job.add(store.Origin_ORIGIN_SCHEDULE, due).in(r.group)
	b[0].key = store.ScheduledKey(nanos(due), r.generation)
	return b
}

// ran adds a run for each letter, the last at the time 0, and returns that one. "." succeeds, "F" fails, "s" is skipped
// for an overlap, and "m" misses its deadline.
func (r series) ran(period time.Duration, letters string) (last batch) {
	for i, letter := range letters {
		switch last = r.run(time.Duration(i+1-len(letters)) * period); letter {
		case '.':
			last.succeed(0)
		case 'F':
			last.fail(0)
		case 's':
			last.skip()
		case 'm':
			last.miss(store.Reason_REASON_DEADLINE)
		}
	}
	return last
}

type executionState struct {
	*store.Execution
	job         *jobState
	key         string
	next        int64 // when its next attempt starts
	checkpoint  *store.Checkpoint
	isKept      bool   // retention has removed only others
	isUncounted bool   // it has ended before its job got its kind
	likewise    uint64 // further executions with the same end, which only the activity of the kind has
}

// A batch has executions with the same story. Each method continues that story.
type batch []*executionState

func (b batch) id() string { return store.JoinID(b[0].job.id, b[0].key) }

func (b batch) each(fn func(*executionState)) batch {
	for _, x := range b {
		fn(x)
	}
	return b
}

func (b batch) set(fn func(*store.Execution)) batch {
	return b.each(func(x *executionState) { fn(x.Execution) })
}

func (b batch) in(group string) batch { return b.set(func(x *store.Execution) { x.Group = group }) }

// after delays the next attempt.
func (b batch) after(d time.Duration) batch {
	return b.each(func(x *executionState) { x.next += int64(d) })
}

func (b batch) wait(w store.Wait) batch { return b.set(func(x *store.Execution) { x.Wait = w }) }

// queueUp lets the executions wait in the queue of their job, or the line of their group.
func (b batch) queueUp() batch { return b.wait(store.Wait_WAIT_TURN) }

// start begins an attempt that does not end.
func (b batch) start() batch {
	return b.each(func(x *executionState) {
		x.Wait, x.Node, x.ReadyAt, x.Slot = store.Wait_WAIT_ASSIGNED, "a", x.next, x.job.record.Definition.ConcurrencyKey
		x.Attempts++
	})
}

// attempt adds an attempt that has ended, and lets the executions rest until their next.
func (b batch) attempt(took, rest time.Duration, status store.Status, reason store.Reason) batch {
	return b.each(func(x *executionState) {
		a := &store.Attempt{Started: x.next, Ended: x.next + int64(took), Status: status, Reason: reason}
		switch status {
		case store.Status_STATUS_FAILED, store.Status_STATUS_TIMED_OUT:
			x.Failures++
			a.Error = "boom"
		case store.Status_STATUS_LOST:
			x.Losses++
		}
		x.Attempts++
		x.History = append(x.History, a)
		x.Error, x.Sleeping, x.FirstStart = a.Error, false, cmp.Or(x.FirstStart, a.Started)
		x.next = a.Ended + int64(rest)
		x.Wait, x.ReadyAt = store.Wait_WAIT_INSTANT, x.next
	})
}

func (b batch) repeat(n int, rest time.Duration, status store.Status, reason store.Reason) batch {
	for range n {
		b.attempt(0, rest, status, reason)
	}
	return b
}

// retry adds n attempts that fail at once, each followed by a rest.
func (b batch) retry(n int, rest time.Duration) batch {
	return b.repeat(n, rest, store.Status_STATUS_FAILED, 0)
}

func (b batch) lose(n int, rest time.Duration) batch {
	return b.repeat(n, rest, store.Status_STATUS_LOST, 0)
}

func (b batch) postpone(n int, rest time.Duration) batch {
	return b.repeat(n, rest, store.Status_STATUS_PENDING, store.Reason_REASON_POSTPONED)
}

// sleep adds an attempt that works for a while, and then begins a sleep.
func (b batch) sleep(took, rest time.Duration) batch {
	return b.attempt(took, rest, store.Status_STATUS_PENDING, store.Reason_REASON_POSTPONED).set(func(x *store.Execution) {
		x.Sleeping, store.NewestAttempt(x).SleepUntil = true, x.ReadyAt
	})
}

// end ends the executions without a further attempt.
func (b batch) end(status store.Status, reason store.Reason) batch {
	return b.each(func(x *executionState) {
		x.Status, x.Reason, x.EndedAt, x.Wait = status, reason, x.next, store.Wait_WAIT_NONE
		if store.NeverRan(x.Execution) {
			x.Obligation = store.Obligation_OBLIGATION_OPTIONAL
		}
	})
}

func (b batch) endAfter(took time.Duration, status store.Status) batch {
	return b.attempt(took, 0, status, 0).end(status, 0)
}

func (b batch) succeed(took time.Duration) batch {
	return b.endAfter(took, store.Status_STATUS_SUCCEEDED)
}

func (b batch) fail(took time.Duration) batch { return b.endAfter(took, store.Status_STATUS_FAILED) }

func (b batch) failWith(text string) batch {
	return b.fail(0).set(func(x *store.Execution) { x.Error = text })
}

// failAndPause lets an execution fail at once, and pause its group.
func (b batch) failAndPause() batch {
	return b.fail(0).each(func(x *executionState) {
		x.PausedGroup = 1
		x.job.record.Definition.PauseGroupOnFailure = true
		x.job.pauses[x.Group] = &store.GroupPause{Number: 1, At: x.EndedAt, Actor: "chronos", Failures: 1, Failed: x.key}
	})
}

func (b batch) skip() batch { return b.end(store.Status_STATUS_SKIPPED, store.Reason_REASON_OVERLAP) }

func (b batch) miss(why store.Reason) batch { return b.end(store.Status_STATUS_MISSED, why) }

func (b batch) owe() batch {
	return b.set(func(x *store.Execution) { x.Obligation = store.Obligation_OBLIGATION_OWED })
}

func (b batch) dismiss() batch { return b.set(func(x *store.Execution) { x.Dismissed = true }) }

func (b batch) save(c *store.Checkpoint) batch {
	return b.each(func(x *executionState) { x.HasCheckpoint, x.checkpoint = true, c })
}

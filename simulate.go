package chronos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/commit/groupschedules"
	"github.com/chronos-go/chronos/internal/planner/simulate"
	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// maxSamplesPerJob is how many past executions of each job are used for its expected duration.
const maxSamplesPerJob = 100

// Simulation is what jobs would do in a period, for tests and dashboards. Its size is limited;
// Cut says what was left out.
type Simulation struct {
	From, To time.Time
	// Until is the time up to which every due time of every job was counted. It is To, unless
	// there are more than 1,000,000 due times. In that case each scheduled job has an equal
	// share of 1,000,000, and is cut off after Until when it has used its share.
	// SimulatedJob.Until says up to when each job was counted.
	Until time.Time
	// Instants is how many due times were counted: at most 2,000,000, and the items. An estimate
	// (SimulatedJob.Sampled) can be higher.
	Instants int
	// Jobs has an entry for each job, in the order of the argument.
	Jobs []SimulatedJob
	// Fires lists the first 10,000 due times in order.
	Fires []SimulatedFire
	// Load has an entry for each minute in which a job is due or starts, in order. It has at
	// most 527,040 entries: 366 days. Peak is the minute in which most executions start, the
	// first one if there are several. After Until, both lack the jobs that were cut off.
	Load []SimulatedMinute
	Peak SimulatedMinute
	// Clock lists, in order, the first 1,000 daylight-saving changes that affect a due time of
	// a job.
	Clock []ClockShift
	// Cut says in words what was left out because of a limit. It is empty if nothing was.
	Cut []string
}

// SimulatedJob is what one job would do.
type SimulatedJob struct {
	Job         string
	Instants    int       // how many due times it has, up to Until
	First, Last time.Time // the first and the last due time; zero if there is none
	// Until is the time up to which its due times were counted. It is Simulation.To, unless
	// there were too many.
	Until time.Time
	// Typical and Slow are the median and the 95th percentile of the duration of its past
	// executions. The duration is from the start of the first attempt to the end of the last
	// one, including the time between them. Samples is how many past executions were used, at
	// most the newest 100. All three are zero if there are none.
	Typical, Slow time.Duration
	Samples       int
	// Overlaps is at how many due times the job would still be unfinished if every execution
	// took Typical. SlowOverlaps is the same for Slow. Lost is how many of the Overlaps would
	// not run, because of the overlap policy.
	Overlaps, SlowOverlaps, Lost int
	// Note adds what the numbers do not show: that the job is paused, or what was assumed.
	Note string
	// Schedules is how many of its groups have a schedule. Sampled reports whether Scheduler.Simulate has estimated
	// the job's numbers from a sample of them.
	Schedules int
	Sampled   bool
}

// SimulatedFire is one due time of a job, or an item whose time comes.
type SimulatedFire struct {
	Job string
	Due time.Time
	// Start is when the execution would start: at Due plus the schedule's jitter, or at the
	// expected end of the execution that it would wait for. It is zero if it would not run.
	Start time.Time
	// Overlap reports whether the job would still be unfinished at Due, given its typical
	// duration. If the execution would not run, Status is StatusSkipped or StatusDropped, and
	// Reason says why. An item that waits for Resume has StatusPending and ReasonPaused.
	Overlap bool
	Status  Status
	Reason  Reason
	// Execution and Group are the ID and the group of an item. With a group, Overlap reports whether
	// that is full at Due, and does not count in SimulatedJob.Overlaps. The due time of a group's schedule
	// has only Group, and does count.
	Execution, Group string
}

// SimulatedMinute is a minute in which a job is due or an execution starts.
type SimulatedMinute struct {
	At     time.Time // when it begins
	Due    int       // how many due times it has
	Starts int       // how many executions start in it; jitter and buffering delay them
	// Unfinished is how many executions would be unfinished at once, at most, given their
	// typical durations. Without past executions, it counts those that start at the same time.
	Unfinished int
}

// ClockShift is a daylight-saving change that affects due times of a job.
type ClockShift struct {
	Job  string
	At   time.Time // when the clock changes, in the job's time zone
	Zone string
	By   time.Duration // if positive, the clock goes forward and times are missing; otherwise times come twice
	// First is the first of the job's times that are missing or come twice, as the clock shows
	// it ("02:30:00"). Times is how many there are; counting stops at 1,000.
	First string
	Times int
	// What describes what the job's schedule does at the change.
	What string
}

// Simulate predicts, without running anything, what jobs would do between two times, both
// inclusive. It shows the due times, how many executions start in each minute, which overlaps
// to expect, and what happens at daylight-saving changes. The jobs may come from code that is
// not deployed yet, or from Scheduler.Jobs. For a stored job, its State is respected (Paused, SkipDue,
// Runs, and NextDue of a fixed delay or after a move to another zone).
//
// Simulate estimates durations from past executions, such as those of Scheduler.Executions,
// newest first. It uses the first 100 of each job that succeeded, failed or timed out. Without them,
// executions take no time, and nothing overlaps.
//
// Among these executions may be pending items that have not run, such as reminders. Each counts as a due time of
// its job: at its At, or at from if it is due already. It starts as its group, the job's policy for items, the rate and
// a pause allow. To try a plan, write them yourself: set Job, Status, At and Group.
//
// A job that follows others (Job.Follow) runs when their executions are expected to end, as far as
// these jobs are in the list. Simulate counts such an end as a due time.
//
// It assumes that a scheduler with free capacity is always running, and that every execution
// succeeds. It ignores Job.Misfire, StartDeadline, Expires, Retry, Concurrency.Limit and the number of nodes.
// It applies Job.Parallel only to items without a group, and as on one node.
//
// A Job does not contain the schedules of its groups. Cut names such a job, and [Scheduler.Simulate] counts them.
//
// An error matches ErrInvalid and names the jobs whose schedule or policies Put would refuse,
// or whose ID occurs twice. The simulation then covers the other jobs. It is empty if the range
// is not valid.
func Simulate(jobs []Job, from, to time.Time, past ...Execution) (Simulation, error) {
	return simulateWith(jobs, from, to, past, nil)
}

// Simulate is the function [Simulate], and also counts the schedules that the groups of these jobs have in the scheduler.
// They get the policies of the given jobs, so you can try a change. Overlap applies to each group by itself, and the
// runs of all groups share the rate and Job.Parallel, as on one node.
//
// Of more than 5,000 schedules, it simulates a sample, and Cut says so. The counts and Load are then estimates.
// Fires, Clock and the jobs that follow have only the sample.
func (s *Scheduler) Simulate(ctx context.Context, jobs []Job, from, to time.Time, past ...Execution) (Simulation, error) {
	return moduleCalls{s}.Simulate(ctx, jobs, from, to, past, nil)
}

// Simulate is Scheduler.Simulate without the schedules of groups that skips selects. skips may be nil.
func (m moduleCalls) Simulate(ctx context.Context, jobs []Job, from, to time.Time, past []Execution, skips groupschedules.Filter) (Simulation, error) {
	s := m.s
	if err := s.begin(ctx); err != nil {
		return Simulation{}, err
	}
	sampler := groupschedules.Sampler{Source: s.source(), Jobs: bridge.ScopeOf(ctx).Jobs, Skips: skips, Schedules: &s.schedules}
	return simulateWith(jobs, from, to, past, func(valid []simulate.Job) error { return sampler.AddTo(ctx, valid) })
}

// simulateWith simulates jobs. addGroups gives them the schedules of their groups; it is nil if those are unknown.
func simulateWith(jobs []Job, from, to time.Time, past []Execution, addGroups func([]simulate.Job) error) (Simulation, error) {
	if err := checkRange(from, to); err != nil {
		return Simulation{}, err
	}
	var errs []error
	valid := make([]simulate.Job, 0, len(jobs))
	checked := make([]*Job, 0, len(jobs)) // the same ones
	var schedules schedule.BuilderCache
	pastDurations := durations(past)
	seen := map[string]bool{}
	for i := range jobs {
		j := &jobs[i]
		if seen[j.ID] {
			errs = append(errs, fmt.Errorf("job %.128q: %w", j.ID, invalid("Job.ID", "is that of another job")))
			continue
		}
		seen[j.ID] = true
		one, err := j.simulated(pastDurations[j.ID], &schedules)
		if err != nil {
			errs = append(errs, fmt.Errorf("job %.128q: %w", j.ID, err))
			continue
		}
		one.GroupsUnknown = addGroups == nil
		valid = append(valid, one)
		checked = append(checked, j)
	}
	if addGroups != nil {
		if err := addGroups(valid); err != nil {
			return Simulation{}, err
		}
	}
	return simulationFrom(simulate.Run(valid, followLinks(checked), waitingTriggers(checked, past), from, to), from, to), errors.Join(errs...)
}

// simulated returns what a simulation needs to know about a job. It does not check the rest: a
// stored job does not show its secrets, and a planned one may not have a handler yet.
func (j *Job) simulated(pastDurations []time.Duration, compiler *schedule.BuilderCache) (simulate.Job, error) {
	if err := checkID("Job.ID", j.ID); err != nil {
		return simulate.Job{}, err
	}
	seeded := j.Schedule.builder.HashKey(j.ID) // the ID decides the value of H in a cron expression
	sched, err := compiler.Get(seeded)
	if err != nil {
		return simulate.Job{}, scheduleError(err)
	}
	for _, check := range []func() error{j.checkPlacement, j.checkFollow, j.checkConcurrency, j.checkPolicies, j.checkNumbers, j.Retry.check} {
		if err := check(); err != nil {
			return simulate.Job{}, err
		}
	}
	overlap, _ := storedValue(overlapNames, j.Overlap)
	limit := j.Concurrency
	if limit.Rate == 0 { // only rates are simulated, not slots
		limit = Concurrency{}
	}
	keptMax := 0
	if j.Misfire == MisfireAll && j.State.Paused {
		keptMax = cmp.Or(j.CatchUpMax, catchUpDefault)
	}
	return simulate.Job{
		KeptMax: keptMax, OnlyDates: j.State.Paused && store.Owes(nil, j.Schedule.String(), 0),
		TriggersOverlap: cmp.Or(j.TriggerOverlap, j.Overlap) == OverlapAllowAll, PerGroup: j.mostPerGroup(), Parallel: j.Parallel,
		Key: limit.Key, Rate: limit.Rate, Per: cmp.Or(j.Concurrency.Per, time.Minute), RatePerGroup: j.Concurrency.RatePerGroup,
		PausedUntil: j.State.PausedUntil, SkipDue: j.State.SkipDue,
		ID: j.ID, Schedule: sched, Overlap: overlap, BufferMax: cmp.Or(j.BufferMax, bufferMax), MaxRuns: j.MaxRuns,
		EveryNode: j.Placement.EveryNode, Follows: j.Follow.text(), Paused: j.State.Paused, Runs: j.State.Runs, LastDue: j.State.LastDue, NextDue: j.State.NextDue,
		UpdatedAt: j.State.UpdatedAt, Typical: percentile(pastDurations, 50), Slow: percentile(pastDurations, 95), Samples: len(pastDurations),
		Schedules: j.State.Schedules, Retiring: j.State.Retiring, RunsPerGroup: j.perGroupUnder(j.Overlap),
	}, nil
}

// mostPerGroup returns how many triggers of one group may run at once, 0 if there is no limit.
func (j *Job) mostPerGroup() int {
	hasPolicy := j.TriggerOverlap != "" || (j.Overlap != "" && j.Overlap != OverlapSkip)
	if !hasPolicy {
		return j.perGroupUnder(OverlapQueue)
	}
	return j.perGroupUnder(cmp.Or(j.TriggerOverlap, j.Overlap))
}

// perGroupUnder returns how many executions of one group a policy lets run at once, 0 if there is no limit.
func (j *Job) perGroupUnder(policy Overlap) int {
	switch policy {
	case OverlapQueue:
		return max(j.Concurrency.PerGroup, 1)
	case OverlapAllowAll:
		return j.Concurrency.PerGroup
	}
	return 1
}

// waitingTriggers returns the triggers of the jobs that wait for their first attempt, each once.
func waitingTriggers(jobs []*Job, executions []Execution) (out []simulate.Trigger) {
	at := positions(jobs)
	seen := map[string]bool{}
	for i := range executions {
		x := &executions[i]
		job, known := at[x.Job]
		if !known || x.Status != StatusPending || x.Ran() || cmp.Or(x.Origin, OriginTrigger) != OriginTrigger || seen[x.ID] {
			continue
		}
		seen[x.ID] = x.ID != ""
		t := simulate.Trigger{Job: job, ID: x.ID, Group: x.Group, At: x.At}
		t.IsDue = x.At.IsZero() || (x.Waiting != WaitingNone && x.Waiting != WaitingInstant)
		t.IsWork = x.HasPayload || !x.At.IsZero()
		t.Held = t.IsWork || x.Group != "" || jobs[job].Parallel > 0 || x.Waiting == WaitingPaused || jobs[job].State.HoldsAll
		t.GroupPaused = x.Group != "" && x.Waiting == WaitingPaused && !jobs[job].State.Paused
		if x.At.Before(x.Due) { // it has joined its group when it was triggered
			t.At = x.Due
		}
		out = append(out, t)
	}
	return out
}

// positions returns the position of each job, by its ID.
func positions(jobs []*Job) map[string]int {
	at := make(map[string]int, len(jobs))
	for i, j := range jobs {
		at[j.ID] = i
	}
	return at
}

// followLinks returns which jobs follow each other, by their positions. Those that wait for failures do
// not, because every execution is expected to succeed.
func followLinks(jobs []*Job) (out []simulate.Link) {
	at := positions(jobs)
	for i, j := range jobs {
		f := j.Follow
		if f.isZero() || f.On == FollowFailure {
			continue
		}
		link := simulate.Link{Follower: i, Any: f.On == FollowAny, Each: f.Each}
		if f.Job != "" {
			if parent, ok := at[f.Job]; ok {
				link.Parent = parent
				out = append(out, link)
			}
			continue
		}
		for parent, other := range jobs {
			if parent != i && Selector(f.Labels).matches(other.Labels) {
				link.Parent = parent
				out = append(out, link)
			}
		}
	}
	return out
}

// simulationFrom converts the result of the internal package to the public types.
func simulationFrom(in simulate.Result, from, to time.Time) Simulation {
	out := Simulation{From: from.UTC(), To: to.UTC(), Until: in.Until, Instants: in.Instants, Peak: SimulatedMinute(in.Peak), Cut: in.Cut}
	out.Jobs = slices.Grow(out.Jobs, len(in.Jobs))
	for _, j := range in.Jobs {
		out.Jobs = append(out.Jobs, SimulatedJob(*j))
	}
	for _, f := range in.Fires {
		out.Fires = append(out.Fires, SimulatedFire{
			Job: f.Job, Due: f.Due, Start: f.Start, Overlap: f.Overlap, Status: statusNames[f.Status], Reason: reasonNames[f.Reason],
			Execution: f.Execution, Group: f.Group,
		})
	}
	for _, m := range in.Load {
		out.Load = append(out.Load, SimulatedMinute(m))
	}
	for _, x := range in.Clock {
		out.Clock = append(out.Clock, ClockShift(x))
	}
	return out
}

func checkRange(from, to time.Time) error {
	switch {
	case from.IsZero():
		return invalid("from", "is required")
	case to.Before(from):
		return invalid("to", "%s is before from, %s", to.UTC().Format(time.RFC3339), from.UTC().Format(time.RFC3339))
	}
	return nil
}

// durations returns how long past executions of each job took, sorted. It takes the first
// maxSamplesPerJob of each job.
func durations(past []Execution) map[string][]time.Duration {
	out := map[string][]time.Duration{}
	for i := range past {
		x := &past[i]
		if d, ok := duration(x); ok && len(out[x.Job]) < maxSamplesPerJob {
			out[x.Job] = append(out[x.Job], d)
		}
	}
	for _, d := range out {
		slices.Sort(d)
	}
	return out
}

// duration returns how long an execution was unfinished after its first start. It reports false
// for one that was interrupted, whose duration means nothing.
func duration(x *Execution) (time.Duration, bool) {
	switch x.Status {
	case StatusSucceeded, StatusFailed, StatusTimedOut:
	default:
		return 0, false
	}
	if len(x.Attempts) == 0 || x.Attempts[0].Started.IsZero() || x.EndedAt.Before(x.Attempts[0].Started) {
		return 0, false
	}
	return x.EndedAt.Sub(x.Attempts[0].Started), true
}

// percentile returns the p-th percentile by the nearest-rank method.
func percentile(sorted []time.Duration, p int) time.Duration {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[(len(sorted)*p+99)/100-1]
}

// text describes what the job follows, "" if it follows nothing.
func (f Follow) text() string {
	var out string
	switch {
	case f.isZero():
		return ""
	case f.Job != "":
		out = fmt.Sprintf("job %q", f.Job)
	default:
		out = fmt.Sprintf("jobs with the labels %v", f.Labels)
	}
	out += fmt.Sprintf(" (%s)", cmp.Or(f.On, FollowSuccess))
	if f.Each {
		out += ", one by one"
	}
	return out
}

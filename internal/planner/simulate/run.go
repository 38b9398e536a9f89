package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/base/heap"
	"github.com/chronos-go/chronos/internal/schedule"
)

// simulation goes through the due times of all jobs in order. So if there are too many, it cuts off
// at the same time all jobs that have had their share.
type simulation struct {
	out            Result
	from, to       time.Time
	jobs           []*job               // in the order of out.Jobs
	dueJobs        heap.Heap[*job]      // those that are due again, by due time
	starts         heap.Heap[execution] // that lie ahead of the due time that is looked at, by start
	ends           heap.Heap[execution] // of what is unfinished, by end
	parentEnds     heap.Heap[parentEnd] // ends that other jobs follow, by time
	unfollowed     int                  // parentEnds beyond the bound
	triggers       []Trigger            // those that are still to come, by time
	turns          heap.Heap[turn]      // of the groups in which triggers wait
	counted        int                  // due times that were simulated; in a sample, out.Instants has more
	unfinished     int                  // how many executions ends stands for
	turnsQueued    int
	dueTimesPerJob int // of the bound, of each job
	stoppedJobs    int // jobs that were cut off
	limits         rates
	minute         Minute
	minutes        int
	shiftsFound    int // found, before the bound
}

// execution is when an execution is expected to start and to end.
type execution struct {
	at, end time.Time
	// In a sample it stands for several starts, of which some run at once.
	starts, atOnce int
}

func singleExecution(at, end time.Time) execution {
	return execution{at: at, end: end, starts: 1, atOnce: 1}
}

// Run simulates jobs from one time up to another, both included. The links say which of them
// follow others.
func Run(jobs []Job, links []Link, triggers []Trigger, from, to time.Time) Result {
	s := &simulation{out: Result{Until: to.UTC()}, from: from, to: to, limits: rates{}}
	s.dueJobs.Less = func(a, b *job) bool { return cmp.Or(a.due.Compare(b.due), cmp.Compare(a.ID, b.ID)) < 0 }
	s.starts.Less = func(a, b execution) bool { return a.at.Before(b.at) }
	s.ends.Less = func(a, b execution) bool { return cmp.Or(a.end.Compare(b.end), a.at.Compare(b.at)) < 0 }
	s.parentEnds.Less = func(a, b parentEnd) bool {
		return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.follower.ID, b.follower.ID)) < 0
	}
	s.turns.Less = turn.before
	s.jobs = make([]*job, 0, len(jobs))
	for i := range jobs {
		s.add(newJob(&jobs[i], s.out.Until))
	}
	s.link(links)
	s.setTriggers(triggers)
	s.run()
	return s.out
}

func (s *simulation) add(j *job) {
	s.jobs = append(s.jobs, j)
	if j.isScheduled() && j.begin(s.from, s.to) {
		s.dueJobs.Push(j)
	}
	s.addGroupSchedules(j)
}

// isScheduled reports whether a job is due by a schedule, now or after a pause.
func (j *job) isScheduled() bool { return j.Schedule != nil && !j.staysPaused() }

// run simulates the due times of all jobs in order of time, up to s.to. To limit the work, once
// maxInstants due times are simulated, it stops each job that has had its equal share of that
// number.
func (s *simulation) run() {
	s.dueTimesPerJob = maxInstants / max(1, s.dueJobs.Len())
	var lastDue time.Time
	for s.dueJobs.Len() > 0 {
		j := s.dueJobs.First()
		s.runUnscheduled(j.due)
		if s.mustStop(j, lastDue) {
			s.stopJob(cmp.Or(j.owner, j), j.due)
			s.dueJobs.Pop()
			continue
		}
		lastDue = j.due
		s.addStarts(j.due)
		if j.owner != nil {
			s.addGroupFire(j)
		} else {
			s.addFire(j)
		}
		if j.step(s.to) {
			s.dueJobs.Fix(0) // sorts j in by its new due time
		} else {
			s.dueJobs.Pop()
		}
	}
	var noLimit time.Time // handle all that is still queued
	s.runUnscheduled(noLimit)
	s.addStarts(noLimit)
	s.endMinute()
	s.addSummaries()
}

// mustStop reports whether the simulation has reached maxInstants and j has used its share of them.
// No job stops until all that are due at lastDue are simulated, so that the result is complete up
// to its Until.
func (s *simulation) mustStop(j *job, lastDue time.Time) bool {
	overLimit := s.counted >= maxInstants && j.counted >= s.dueTimesPerJob
	return overLimit && (s.stoppedJobs > 0 || j.due.After(lastDue))
}

// stopJob records that a job is not simulated in full from a due time on, because the simulation
// has reached its limit of due times. Notes in the result name the first maxNamed such jobs.
func (s *simulation) stopJob(j *job, due time.Time) {
	if j.result.Until.Before(due) { // another of its schedules has stopped
		return
	}
	j.result.Until = due.Add(-time.Nanosecond).UTC()
	s.stoppedJobs++
	if s.stoppedJobs == 1 {
		s.out.Until = j.result.Until // the whole result is complete only up to the first stop
	}
	if s.stoppedJobs <= maxNamed {
		s.noteLimit("instants of job %q from %s on are not counted, because there are more than %d of all jobs", j.ID, due.UTC().Format(time.RFC3339Nano), maxInstants)
	}
}

// addFire simulates a job's current due time and adds it to the result. If an execution starts, it
// also queues the jobs that run after this one (its followers).
func (s *simulation) addFire(j *job) {
	fire, end := j.simulateFire(s.limits)
	s.addExecution(fire, end)
	if !fire.Start.IsZero() {
		s.queueFirstFollowers(j, fire.Start, end)
	}
}

// addExecution adds a due time. If an execution starts for it, that is queued, to be counted in the minute of
// its start.
func (s *simulation) addExecution(fire Fire, end time.Time) {
	s.addDueTimes(fire, 1)
	if !fire.Start.IsZero() {
		s.starts.Push(singleExecution(fire.Start, end))
	}
}

// addDueTimes counts a due time that stands for n, in total and for its minute. It returns its position in
// Result.Fires, -1 if that list is full.
func (s *simulation) addDueTimes(fire Fire, n int) (listedAt int) {
	s.counted++
	s.out.Instants += n
	s.moveToMinute(fire.Due)
	s.minute.Due += n
	if len(s.out.Fires) == maxFires {
		return -1
	}
	s.out.Fires = append(s.out.Fires, fire)
	return len(s.out.Fires) - 1
}

// moveToMinute moves on to the minute that a time lies in.
func (s *simulation) moveToMinute(at time.Time) {
	if m := at.UTC().Truncate(time.Minute); !m.Equal(s.minute.At) {
		s.endMinute()
		s.minute = Minute{At: m}
	}
}

// addStarts counts the executions that start before a time, or all for the zero Time. For each
// minute it records how many start, and the most that run at once.
func (s *simulation) addStarts(before time.Time) {
	for s.starts.Len() > 0 && (before.IsZero() || s.starts.First().at.Before(before)) {
		started := s.starts.Pop()
		s.moveToMinute(started.at)
		// s.ends holds the running executions. Drop those that have ended by this start.
		for s.ends.Len() > 0 && s.ended(s.ends.First(), started.at) {
			s.unfinished -= s.ends.Pop().atOnce
		}
		s.ends.Push(started)
		s.unfinished += started.atOnce
		s.minute.Starts += started.starts
		s.minute.Unfinished = max(s.minute.Unfinished, s.unfinished)
	}
}

// ended reports whether an execution has ended when another one starts. One that takes no
// time counts at the time of its start.
func (s *simulation) ended(x execution, at time.Time) bool {
	return !x.end.After(at) && x.at.Before(at)
}

// endMinute adds the counts of the current simulated minute to the result, unless nothing was due
// or started in it. Load lists at most maxMinutes minutes, and Peak is the one with the most
// starts.
func (s *simulation) endMinute() {
	m := s.minute
	if m.Due == 0 && m.Starts == 0 {
		return
	}
	s.minute = Minute{}
	s.minutes++
	if len(s.out.Load) < maxMinutes {
		s.out.Load = append(s.out.Load, m)
	}
	if m.Starts > s.out.Peak.Starts {
		s.out.Peak = m
	}
}

// addClockChange adds to the result a clock change, such as the start of daylight saving time, that
// affects a job. The result keeps only the earliest maxShifts.
func (s *simulation) addClockChange(job string, change schedule.Shift) {
	s.shiftsFound++
	s.out.Clock = append(s.out.Clock, Shift{
		Job: job, At: change.At, Zone: change.Zone, By: change.By,
		First: change.First.Format(time.TimeOnly), Times: change.Times, What: shiftText(change),
	})
	if len(s.out.Clock) >= 2*maxShifts { // trim in batches, because it sorts
		s.keepEarliestClockChanges()
	}
}

// keepEarliestClockChanges sorts the clock changes by time, and drops all but the first maxShifts.
func (s *simulation) keepEarliestClockChanges() {
	slices.SortStableFunc(s.out.Clock, func(a, b Shift) int { return a.At.Compare(b.At) })
	s.out.Clock = s.out.Clock[:min(len(s.out.Clock), maxShifts)]
}

// addSummaries completes the result: with the numbers of each job, the times when clocks are put
// forward or back, and notes about what was left out.
func (s *simulation) addSummaries() {
	s.out.Jobs = make([]*JobResult, 0, len(s.jobs))
	for _, j := range s.jobs {
		s.out.Jobs = append(s.out.Jobs, &j.result)
		for _, sched := range j.schedules() {
			sched.Shifts(s.from, j.result.Until, func(change schedule.Shift) bool {
				s.addClockChange(j.ID, change)
				return true
			})
		}
	}
	s.keepEarliestClockChanges()
	if more := s.stoppedJobs - maxNamed; more > 0 {
		s.noteLimit("nor are those of %d more jobs: SimulatedJob.Until says up to where each was counted", more)
	}
	s.noteUncountedGroups()
	for _, list := range []struct {
		what        string
		kept, total int
	}{
		{"due times are in Fires", len(s.out.Fires), s.out.Instants},
		{"minutes are in Load", len(s.out.Load), s.minutes},
		{"shifts of the clock are in Clock", len(s.out.Clock), s.shiftsFound},
	} {
		if list.kept < list.total {
			s.noteLimit("the first %d of %d %s", list.kept, list.total, list.what)
		}
	}
}

func (s *simulation) noteLimit(format string, args ...any) {
	s.out.Cut = append(s.out.Cut, fmt.Sprintf(format, args...))
}

// shiftText explains what a schedule does when clocks are put forward or back: whether due times
// are missing or come twice, and which of them count.
func shiftText(change schedule.Shift) string {
	times := change.First.Format(time.TimeOnly)
	if change.Times > 1 {
		times = fmt.Sprintf("%d times from %s on", change.Times, times)
	}
	at := change.At.Format(time.RFC3339)
	if change.By > 0 { // clocks are put forward, so some times of day do not exist
		missing := times + " is missing: "
		if change.Times > 1 {
			missing = times + " are missing: "
		}
		switch {
		case change.Correction: // the change is too large for daylight saving time
			return missing + "nothing takes the place of what a correction of the clock leaves out"
		case change.Fill:
			return missing + "it is due once, right after the gap, at " + at
		case change.Skip:
			return missing + "left out (SkipGap)"
		}
		return missing + "nothing takes the place, because it is due by the clock's face"
	}
	twice := times + " comes twice: "
	if change.Times > 1 {
		twice = times + " come twice: "
	}
	switch {
	case change.Correction:
		return twice + "it is due in both passes, because this is a correction of the clock"
	case change.Repeat == schedule.RepeatFirst:
		return twice + "it is due in the first pass only"
	case change.Repeat == schedule.RepeatLast:
		return twice + "it is due in the second pass only, from " + at + " on"
	}
	return twice + "it is due in both passes"
}

package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/heap"
	"github.com/chronos-go/chronos/internal/schedule"
)

// simulation goes through the due times of all jobs in order. So if there are too many, it cuts off
// at the same time all jobs that have had their share.
type simulation struct {
	out         Result
	from, to    time.Time
	jobs        []*job               // in the order of out.Jobs
	next        heap.Heap[*job]      // those that are due again, by due time
	starts      heap.Heap[execution] // that lie ahead of the due time that is looked at, by start
	ends        heap.Heap[execution] // of what is unfinished, by end
	arrivals    heap.Heap[arrival]   // ends that other jobs follow, by time
	unfollowed  int                  // arrivals beyond the bound
	share       int                  // of the bound, of each job
	stoppedJobs int                  // jobs that were cut off
	limits      rates
	minute      Minute
	minutes     int
	shiftsFound int // found, before the bound
}

// execution is when an execution is expected to start and to end.
type execution struct{ at, end time.Time }

// Run simulates jobs from one time up to another, both included. The links say which of them
// follow others.
func Run(jobs []Job, links []Link, from, to time.Time) Result {
	s := &simulation{out: Result{Until: to.UTC()}, from: from, to: to, limits: rates{}}
	s.next.Less = func(a, b *job) bool { return cmp.Or(a.due.Compare(b.due), cmp.Compare(a.ID, b.ID)) < 0 }
	s.starts.Less = func(a, b execution) bool { return a.at.Before(b.at) }
	s.ends.Less = func(a, b execution) bool { return cmp.Or(a.end.Compare(b.end), a.at.Compare(b.at)) < 0 }
	s.arrivals.Less = func(a, b arrival) bool { return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.job.ID, b.job.ID)) < 0 }
	s.jobs = make([]*job, 0, len(jobs))
	for i := range jobs {
		s.add(newJob(&jobs[i], s.out.Until))
	}
	s.link(links)
	s.run()
	return s.out
}

func (s *simulation) add(j *job) {
	s.jobs = append(s.jobs, j)
	if j.isScheduled() && j.begin(s.from, s.to) {
		s.next.Push(j)
	}
}

// isScheduled reports whether a job is due by a schedule, now or after a pause.
func (j *job) isScheduled() bool { return j.Schedule != nil && (!j.Paused || !j.PausedUntil.IsZero()) }

// run goes through the due times of all jobs in order, until to. If there are more than
// maxInstants, it stops early for jobs that have had their share of them.
func (s *simulation) run() {
	s.share = maxInstants / max(1, s.next.Len())
	var last time.Time
	for s.next.Len() > 0 {
		j := s.next.First()
		s.runFollowers(j.due)
		if s.mustStop(j, last) {
			s.stopJob(j)
			s.next.Pop()
			continue
		}
		last = j.due
		s.addStarts(j.due)
		s.addFire(j)
		if j.step(s.to) {
			s.next.Fix(0)
		} else {
			s.next.Pop()
		}
	}
	s.runFollowers(time.Time{})
	s.addStarts(time.Time{})
	s.endMinute()
	s.addSummaries()
}

// mustStop reports whether the simulation has reached maxInstants and j has used its share of them.
// No job stops until all that are due at lastDue are simulated, so that the result is complete up
// to its Until.
func (s *simulation) mustStop(j *job, lastDue time.Time) bool {
	overLimit := s.out.Instants >= maxInstants && j.row.Instants >= s.share
	return overLimit && (s.stoppedJobs > 0 || j.due.After(lastDue))
}

// stopJob ends a job before its current due time, because it has had its share.
func (s *simulation) stopJob(j *job) {
	j.row.Until = j.due.Add(-1).UTC()
	if s.stoppedJobs++; s.stoppedJobs == 1 {
		s.out.Until = j.row.Until
	}
	if s.stoppedJobs <= maxNamed {
		s.noteLimit("instants of job %q from %s on are not counted, because there are more than %d of all jobs", j.ID, j.due.UTC().Format(time.RFC3339Nano), maxInstants)
	}
}

// addFire adds the current due time of a job to the result.
func (s *simulation) addFire(j *job) {
	due := j.due
	f, end := j.simulateFire(s.limits)
	s.addExecution(f, due, end)
	if !f.Start.IsZero() {
		canceled := end.Before(f.Start.Add(j.row.Typical)) // by the next execution
		s.tellFollowers(j, end, canceled, 1)
	}
}

// addExecution adds what happens at a due time to the result.
func (s *simulation) addExecution(f Fire, due, end time.Time) {
	s.out.Instants++
	s.moveToMinute(due)
	s.minute.Due++
	if len(s.out.Fires) < maxFires {
		s.out.Fires = append(s.out.Fires, f)
	}
	if !f.Start.IsZero() {
		s.starts.Push(execution{f.Start, end})
	}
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
		x := s.starts.Pop()
		s.moveToMinute(x.at)
		for s.ends.Len() > 0 && s.ended(s.ends.First(), x.at) {
			s.ends.Pop()
		}
		s.ends.Push(x)
		s.minute.Starts++
		s.minute.Unfinished = max(s.minute.Unfinished, s.ends.Len())
	}
}

// ended reports whether an execution has ended when another one starts. One that takes no
// time counts at the time of its start.
func (s *simulation) ended(x execution, at time.Time) bool {
	return !x.end.After(at) && x.at.Before(at)
}

// endMinute adds the current minute to the load, unless nothing happens in it.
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
func (s *simulation) addClockChange(job string, x schedule.Shift) {
	s.shiftsFound++
	s.out.Clock = append(s.out.Clock, Shift{
		Job: job, At: x.At, Zone: x.Zone, By: x.By, First: x.First.Format(time.TimeOnly), Times: x.Times, What: shiftText(x),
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
		s.out.Jobs = append(s.out.Jobs, &j.row)
		if j.isScheduled() {
			j.Schedule.Shifts(s.from, j.row.Until, func(x schedule.Shift) bool {
				s.addClockChange(j.ID, x)
				return true
			})
		}
	}
	s.keepEarliestClockChanges()
	if more := s.stoppedJobs - maxNamed; more > 0 {
		s.noteLimit("nor are those of %d more jobs: SimulatedJob.Until says up to where each was counted", more)
	}
	for _, b := range []struct {
		what     string
		got, has int
	}{
		{"due times are in Fires", len(s.out.Fires), s.out.Instants},
		{"minutes are in Load", len(s.out.Load), s.minutes},
		{"shifts of the clock are in Clock", len(s.out.Clock), s.shiftsFound},
	} {
		if b.got < b.has {
			s.noteLimit("the first %d of %d %s", b.got, b.has, b.what)
		}
	}
}

func (s *simulation) noteLimit(format string, args ...any) {
	s.out.Cut = append(s.out.Cut, fmt.Sprintf(format, args...))
}

// shiftText explains what a schedule does when clocks are put forward or back: whether due times
// are missing or come twice, and which of them count.
func shiftText(x schedule.Shift) string {
	times := x.First.Format(time.TimeOnly)
	if x.Times > 1 {
		times = fmt.Sprintf("%d times from %s on", x.Times, times)
	}
	at := x.At.Format(time.RFC3339)
	if x.By > 0 {
		missing := times + " is missing: "
		if x.Times > 1 {
			missing = times + " are missing: "
		}
		switch {
		case x.Correction:
			return missing + "nothing takes the place of what a correction of the clock leaves out"
		case x.Fill:
			return missing + "it is due once, right after the gap, at " + at
		case x.Skip:
			return missing + "left out (SkipGap)"
		}
		return missing + "nothing takes the place, because it is due by the clock's face"
	}
	twice := times + " comes twice: "
	if x.Times > 1 {
		twice = times + " come twice: "
	}
	switch {
	case x.Correction:
		return twice + "it is due in both passes, because this is a correction of the clock"
	case x.Repeat == schedule.RepeatFirst:
		return twice + "it is due in the first pass only"
	case x.Repeat == schedule.RepeatLast:
		return twice + "it is due in the second pass only, from " + at + " on"
	}
	return twice + "it is due in both passes"
}

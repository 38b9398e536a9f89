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
	out        Result
	from, to   time.Time
	jobs       []*job             // in the order of out.Jobs
	next       heap.Heap[*job]    // those that are due again, by due time
	starts     heap.Heap[stay]    // that lie ahead of the due time that is looked at, by start
	ends       heap.Heap[stay]    // of what is unfinished, by end
	arrivals   heap.Heap[arrival] // ends that other jobs follow, by time
	unfollowed int                // arrivals beyond the bound
	share      int                // of the bound, of each job
	short      int                // jobs that were cut off
	limits     rates
	minute     Minute
	minutes    int
	shifts     int // found, before the bound
}

// stay is when an execution is expected to start and to end.
type stay struct{ at, end time.Time }

// Run simulates jobs from one time up to another, both included. The links say which of them
// follow others.
func Run(jobs []Job, links []Link, from, to time.Time) Result {
	s := &simulation{out: Result{Until: to.UTC()}, from: from, to: to, limits: rates{}}
	s.next.Less = func(a, b *job) bool { return cmp.Or(a.due.Compare(b.due), cmp.Compare(a.ID, b.ID)) < 0 }
	s.starts.Less = func(a, b stay) bool { return a.at.Before(b.at) }
	s.ends.Less = func(a, b stay) bool { return cmp.Or(a.end.Compare(b.end), a.at.Compare(b.at)) < 0 }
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
	if j.isDue() && j.begin(s.from, s.to) {
		s.next.Push(j)
	}
}

// isDue reports whether a job is due by a schedule, now or after a pause.
func (j *job) isDue() bool { return j.Schedule != nil && (!j.Paused || !j.PausedUntil.IsZero()) }

// run goes through the due times of all jobs in order, until to. If there are more than
// maxInstants, it stops early for jobs that have had their share of them.
func (s *simulation) run() {
	s.share = maxInstants / max(1, s.next.Len())
	var last time.Time
	for s.next.Len() > 0 {
		j := s.next.First()
		s.runFollowers(j.due)
		// the first job is cut off between two due times, so that Until is right for all
		if s.out.Instants >= maxInstants && j.row.Instants >= s.share && (s.short > 0 || j.due.After(last)) {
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

// stopJob ends a job before its current due time, because it has had its share.
func (s *simulation) stopJob(j *job) {
	j.row.Until = j.due.Add(-1).UTC()
	if s.short++; s.short == 1 {
		s.out.Until = j.row.Until
	}
	if s.short <= maxNamed {
		s.noteLimit("instants of job %q from %s on are not counted, because there are more than %d of all jobs", j.ID, j.due.UTC().Format(time.RFC3339Nano), maxInstants)
	}
}

// addFire adds the current due time of a job to the result.
func (s *simulation) addFire(j *job) {
	due := j.due
	f, end := j.simulateFire(s.limits)
	s.addExecution(f, due, end)
	if !f.Start.IsZero() {
		s.tellFollowers(j, end, end.Before(f.Start.Add(j.row.Typical)), 1)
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
		s.starts.Push(stay{f.Start, end})
	}
}

// moveToMinute moves on to the minute that a time lies in.
func (s *simulation) moveToMinute(at time.Time) {
	if m := at.UTC().Truncate(time.Minute); !m.Equal(s.minute.At) {
		s.endMinute()
		s.minute = Minute{At: m}
	}
}

// addStarts adds the starts before a time to the load of their minutes; all, if it is the zero
// Time.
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
func (s *simulation) ended(x stay, at time.Time) bool {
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

func (s *simulation) shifted(job string, x schedule.Shift) {
	s.shifts++
	s.out.Clock = append(s.out.Clock, Shift{
		Job: job, At: x.At, Zone: x.Zone, By: x.By, First: x.First.Format(time.TimeOnly), Times: x.Times, What: shiftText(x),
	})
	if len(s.out.Clock) >= 2*maxShifts {
		s.trimClock()
	}
}

func (s *simulation) trimClock() {
	slices.SortStableFunc(s.out.Clock, func(a, b Shift) int { return a.At.Compare(b.At) })
	s.out.Clock = s.out.Clock[:min(len(s.out.Clock), maxShifts)]
}

// addSummaries completes the result: with the numbers of each job, the times when clocks are put
// forward or back, and notes about what was left out.
func (s *simulation) addSummaries() {
	s.out.Jobs = make([]*JobResult, 0, len(s.jobs))
	for _, j := range s.jobs {
		s.out.Jobs = append(s.out.Jobs, &j.row)
		if j.isDue() {
			j.Schedule.Shifts(s.from, j.row.Until, func(x schedule.Shift) bool {
				s.shifted(j.ID, x)
				return true
			})
		}
	}
	s.trimClock()
	if more := s.short - maxNamed; more > 0 {
		s.noteLimit("nor are those of %d more jobs: SimulatedJob.Until says up to where each was counted", more)
	}
	for _, b := range []struct {
		what     string
		got, has int
	}{
		{"due times are in Fires", len(s.out.Fires), s.out.Instants},
		{"minutes are in Load", len(s.out.Load), s.minutes},
		{"shifts of the clock are in Clock", len(s.out.Clock), s.shifts},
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

package simulate

import (
	"time"

	"github.com/chronos-go/chronos/store"
)

// Link says that a job follows another one. Both are positions in the list of jobs.
type Link struct {
	Parent, Follower int
	Any              bool // also after executions that were canceled
	Each             bool // once for each execution
}

// arrival is the expected end of an execution that a job follows.
type arrival struct {
	at    time.Time
	job   *job
	each  bool
	depth int // how many executions led to it by following each other
}

// link connects the jobs with those that follow them.
func (s *simulation) link(links []Link) {
	for _, l := range links {
		j := s.jobs[l.Parent]
		j.followers = append(j.followers, l)
	}
}

// tellFollowers queues a run of each job that follows j, for the time at which an execution of j
// ends. depth is the length of the chain of followers so far.
func (s *simulation) tellFollowers(j *job, end time.Time, canceled bool, depth int) {
	for _, l := range j.followers {
		f := s.jobs[l.Follower]
		paused := f.Paused && (f.PausedUntil.IsZero() || !end.After(f.PausedUntil))
		wanted := l.Any || !canceled
		if wanted && !paused && !end.After(s.to) && depth <= store.DepthMax {
			s.arrivals.Push(arrival{end, f, l.Each, depth})
		}
	}
}

// runFollowers runs the jobs that follow executions which end before a time, or all of them if it is
// the zero Time.
func (s *simulation) runFollowers(before time.Time) {
	for s.arrivals.Len() > 0 && (before.IsZero() || s.arrivals.First().at.Before(before)) {
		a := s.arrivals.Pop()
		s.addStarts(a.at)
		s.follow(a)
	}
}

// follow simulates the execution that the end of a parent job triggers. It is never skipped for
// overlap: it waits while the follower is busy. Unless a.each is set, all ends during that wait
// share one execution.
func (s *simulation) follow(a arrival) {
	j := a.job
	if s.out.Instants >= maxInstants {
		if s.unfollowed++; s.unfollowed == 1 {
			s.noteLimit("executions that follow others from %s on are not counted, because there are more than %d due times", a.at.UTC().Format(time.RFC3339Nano), maxInstants)
		}
		return
	}
	if !a.each && a.at.Before(j.batchStart) {
		return // it joins the one that waits
	}
	policy := store.Overlap_OVERLAP_QUEUE
	if j.Overlap == store.Overlap_OVERLAP_ALLOW_ALL {
		policy = j.Overlap
	}
	f := Fire{Job: j.ID, Due: a.at.UTC()}
	j.decideStart(&f, policy, a.at, a.at, s.limits)
	if !a.each {
		j.batchStart = f.Start
	}
	j.countInstant(&f)
	end := f.Start.Add(j.row.Typical)
	s.addExecution(f, a.at, end)
	s.tellFollowers(j, end, false, a.depth+1)
}

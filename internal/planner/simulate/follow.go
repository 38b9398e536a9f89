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

// parentEnd is the expected end of an execution that a job follows.
type parentEnd struct {
	at         time.Time
	follower   *job
	runForEach bool
	depth      int // how many executions led to it by following each other
}

// link connects the jobs with those that follow them.
func (s *simulation) link(links []Link) {
	for _, l := range links {
		j := s.jobs[l.Parent]
		j.followers = append(j.followers, l)
	}
}

// queueFirstFollowers is queueFollowers for an execution that follows no other.
func (s *simulation) queueFirstFollowers(j *job, start, end time.Time) {
	canceled := end.Before(start.Add(j.Typical)) // by the next execution
	const depth = 1
	s.queueFollowers(j, end, canceled, depth)
}

// queueFollowers queues a run of each job that follows j, for the time at which an execution of j
// ends. depth is the length of the chain of followers so far.
func (s *simulation) queueFollowers(j *job, end time.Time, canceled bool, depth int) {
	for _, link := range j.followers {
		follower := s.jobs[link.Follower]
		wanted := link.Any || !canceled // Any: also follow canceled executions
		if wanted && !follower.staysPaused() && !end.After(s.to) && depth <= store.DepthMax {
			s.parentEnds.Push(parentEnd{end, follower, link.Each, depth})
		}
	}
}

// follow simulates the execution of a job (the follower) that the end of its parent job triggers.
// It is never skipped for overlap: it waits while the follower is busy or paused. Unless runForEach is set,
// all ends during that wait share one execution.
func (s *simulation) follow(trigger parentEnd) {
	j := trigger.follower
	if s.counted >= maxInstants {
		s.unfollowed++
		if s.unfollowed == 1 {
			s.noteLimit("executions that follow others from %s on are not counted, because there are more than %d due times", trigger.at.UTC().Format(time.RFC3339Nano), maxInstants)
		}
		return
	}
	if !trigger.runForEach && trigger.at.Before(j.sharedRunStart) {
		return // an execution that has not started yet covers this end, too
	}
	policy := store.Overlap_OVERLAP_QUEUE
	if j.Overlap == store.Overlap_OVERLAP_ALLOW_ALL {
		policy = j.Overlap
	}
	fire := Fire{Job: j.ID, Due: trigger.at.UTC()}
	earliest := trigger.at
	if j.isPausedAt(earliest) {
		earliest = j.PausedUntil
	}
	j.decideStart(&fire, policy, trigger.at, earliest, s.limits, trigger.runForEach)
	if !trigger.runForEach {
		j.sharedRunStart = fire.Start
	}
	j.countDueTime(&fire)
	end := fire.Start.Add(j.result.Typical)
	s.addExecution(fire, end)
	const canceled = false // neither policy above cancels an execution
	s.queueFollowers(j, end, canceled, trigger.depth+1)
}

package machine

import (
	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/store"
)

// setFollow records whom a job follows from now on, after its definition has changed or it was
// deleted.
func (e *entry) setFollow(s *jobState) error {
	want, old := s.job.GetDefinition().GetFollow(), e.m.followers.current[s.id]
	if old != nil && old.Generation == s.rec.Generation && proto.Equal(old.Follow, want) {
		return nil
	}
	if old != nil {
		if err := e.closeFollower(old); err != nil {
			return err
		}
	}
	if want == nil {
		return nil
	}
	f := &follower{job: s.id, since: e.applied.Sequence, Follower: &store.Follower{Generation: s.rec.Generation, Follow: want}}
	e.m.followers.add(f)
	return e.tx.PutFollower(f.job, f.since, f.Follower)
}

// closeFollower ends a follower. It keeps it as long as there can be earlier ends of which it was
// not notified.
func (e *entry) closeFollower(f *follower) error {
	until := e.applied.Sequence
	if e.m.firstEnd == 0 && len(e.ends) == 0 || until == f.since {
		e.m.followers.remove(f)
		return e.tx.DeleteFollower(f.job, f.since)
	}
	e.m.followers.close(f, until)
	return e.tx.PutFollower(f.job, f.since, f.Follower)
}

// forgetFollowers removes followers that no further end counts for, as many as one entry may.
func (e *entry) forgetFollowers() error {
	for len(e.m.followers.closed) > 0 {
		if e.notified >= notifiedMax {
			e.eff.More = true
			return nil
		}
		e.notified++
		f := e.m.followers.closed[0]
		e.m.followers.remove(f)
		if err := e.tx.DeleteFollower(f.job, f.since); err != nil {
			return err
		}
	}
	return nil
}

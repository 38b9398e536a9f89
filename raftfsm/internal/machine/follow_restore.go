package machine

import "github.com/chronos-go/chronos/store"

// forgetFollowers removes the records of who follows whom from a backup. settleJob writes them anew
// from the definitions. In the meantime no job follows another one, so no execution has an end.
func (s *settler) forgetFollowers() error {
	s.m.followers, s.m.firstEnd = newFollowerIndex(), 0
	for {
		type key struct {
			job   string
			since uint64
		}
		var some []key
		err := s.tx.Followers(func(job string, since uint64, _ *store.Follower) (bool, error) {
			some = append(some, key{job, since})
			return len(some) < touchedMax, nil
		})
		if err != nil || len(some) == 0 {
			return err
		}
		for _, f := range some {
			if err := s.tx.DeleteFollower(f.job, f.since); err != nil {
				return err
			}
		}
		if err := s.commitTx(); err != nil {
			return err
		}
	}
}

// restoreFollower has a settled job follow others again.
func (s *settler) restoreFollower(sub *jobState) error {
	follow := sub.job.GetDefinition().GetFollow()
	if follow == nil {
		return nil
	}
	return s.tx.PutFollower(sub.id, sub.job.Generation, &store.Follower{Generation: sub.job.Generation, Follow: follow})
}

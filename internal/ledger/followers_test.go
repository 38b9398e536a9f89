package ledger

import (
	"fmt"
	"testing"

	"github.com/chronos-go/chronos/store"
)

func TestFollowingJobs(t *testing.T) {
	s := newState(t)
	shop := &store.Label{Key: "team", Value: "shop"}
	s.job("parent", shop)
	for follower, rule := range map[string]*store.Follow{
		"by-id": {Job: "parent"}, "by-label": {Labels: []*store.Label{shop}}, "other-id": {Job: "other"},
		"other-value": {Labels: []*store.Label{{Key: "team", Value: "mail"}}}, "other-key": {Labels: []*store.Label{shop, {Key: "tier", Value: "shop"}}},
	} {
		s.must(s.write().PutFollower(follower, 1, &store.Follower{Follow: rule}))
	}
	s.must(s.view(func(r *store.Reader) error {
		jobs, err := FollowingJobs(r, "parent", "", 3)
		first, _ := FollowingJobs(r, "parent", "", 1)
		rest, _ := FollowingJobs(r, "parent", "by-id", 3)
		if fmt.Sprint(jobs, first, rest) != "[by-id by-label] [by-id] [by-label]" {
			t.Errorf("the followers are %v: %v and %v", jobs, first, rest)
		}
		return err
	}))
}

// The follower of an end is due then, or is the newest that was due before. The search for it is bounded.
func TestFollowerOf(t *testing.T) {
	s := newState(t)
	ended := Row{Job: "parent", Exec: "x", EndedAt: 5_000}
	follow := func(job string, due int64, parents ...*store.Parent) {
		exec := s.put(job, &store.Execution{Due: due, Origin: store.Origin_ORIGIN_FOLLOW, Status: succeeded, ParentCount: uint64(len(parents))})
		for i, p := range parents {
			s.must(s.write().PutParent(job, exec, uint64(i+1), p))
		}
	}
	other := func(end int64) *store.Parent { return &store.Parent{Job: "parent", Execution: "y", EndedAt: end} }
	it := &store.Parent{Job: "parent", Execution: "x", EndedAt: ended.EndedAt}
	follow("waited", 1, other(1), other(ended.EndedAt), it, other(6_000))
	s.putMany("waited", 2, 3, &store.Execution{Status: succeeded})
	follow("buried", 1, it)
	s.putMany("buried", 2, othersBeforeFollower, &store.Execution{Status: succeeded})
	s.put("none", unreadable(&store.Execution{Due: 1}))
	follow("none", 2, other(2), other(6_000), other(6_001), other(6_002), other(6_003), other(6_004), unreadable(other(6_005)))
	for job, want := range map[string]bool{"waited": true, "buried": false, "none": false} {
		s.must(s.view(func(r *store.Reader) error {
			row, ok, err := FollowerOf(&MissingFinder{Reader: r}, job, ended)
			if ok != want || ok && row.Due != 1 {
				t.Errorf("%s: found %v, due at %d", job, ok, row.Due)
			}
			return err
		}))
	}
}

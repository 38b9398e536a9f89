package ledger

import (
	"testing"

	"github.com/chronos-go/chronos/store"
)

// An execution lacks what it needs itself, or what the earlier one needs that it waits for.
func TestMissing(t *testing.T) {
	s := newState(t)
	s.must(s.write().PutSession("a", &store.Session{Capacity: 1, Handlers: []string{"h"}}))
	s.must(s.write().PutJob("mail", &store.Job{Version: 1, Definition: &store.Definition{Handler: "mail"}}))
	s.job("fine")
	s.job("targeted")
	active := func(job string, x *store.Execution) {
		s.must(s.write().PutActive(job, s.put(job, x), &store.Active{}))
	}
	active("mail", &store.Execution{Status: pending, Wait: store.Wait_WAIT_ROOM})
	active("fine", unreadable(&store.Execution{})) // a backlog is not read while nothing can be missing
	want := func(job string, x *store.Execution, want string) {
		t.Helper()
		s.must(s.view(func(r *store.Reader) error {
			got, err := (&MissingFinder{Reader: r}).Of(job, x)
			if got != want {
				t.Errorf("%s, %v: lacks %q, want %q", job, x, got, want)
			}
			return err
		}))
	}
	const mail = `handler "mail"`
	want("fine", &store.Execution{Wait: store.Wait_WAIT_TURN}, "")
	for _, wait := range []store.Wait{store.Wait_WAIT_ROOM, store.Wait_WAIT_TRIGGER, store.Wait_WAIT_TURN, store.Wait_WAIT_OVERLAP} {
		want("mail", &store.Execution{Wait: wait}, mail)
	}
	want("mail", &store.Execution{Group: "g", Wait: store.Wait_WAIT_TURN}, mail)
	want("mail", &store.Execution{Group: "g", Wait: store.Wait_WAIT_GROUP}, mail)
	want("mail", &store.Execution{Group: "g", Status: succeeded}, "")
	want("mail", &store.Execution{Status: succeeded}, "")
	skipped := &store.Execution{Status: store.Status_STATUS_SKIPPED, Reason: store.Reason_REASON_OVERLAP}
	want("mail", skipped, mail)
	skipped.Group = "g" // for one of its group, which the job's first may not be
	want("mail", skipped, "")

	s.must(s.write().PutSession("b", &store.Session{Capacity: 1, Handlers: []string{"h"}, Expired: true}))
	active("targeted", &store.Execution{Status: pending, Wait: store.Wait_WAIT_ROOM, Target: "b"})
	want("targeted", &store.Execution{Wait: store.Wait_WAIT_TURN}, `node "b"`)
	// Labels do not count for an execution with a target, so the check of each node does not show this lack.
	s.must(s.write().DeleteSession("b"))
	s.must(s.write().PutJob("mail", &store.Job{Version: 1, Definition: &store.Definition{Handler: "h", NodeLabels: []*store.Label{{Key: "gpu", Value: "yes"}}}}))
	want("mail", &store.Execution{Wait: store.Wait_WAIT_TURN}, `label "gpu"="yes"`)
}

// The rows of a job share what their reasons need of it.
func TestReasonsReadLittleForEachRow(t *testing.T) {
	s := newState(t)
	s.job("j", &store.Label{Key: "team", Value: "billing"})
	s.must(s.write().PutGroupPause("j", "g", unreadable(&store.GroupPause{}))) // the job counts no paused group
	s.putMany("j", 1, PageSize, &store.Execution{Status: pending, Wait: store.Wait_WAIT_TRIGGER, Group: "g"})
	s.must(s.write().PutSession("a", &store.Session{Capacity: 1, Handlers: []string{"h"}}))
	allocations := func(withoutReasons bool) float64 {
		return testing.AllocsPerRun(3, func() { s.wantCost(Query{Job: "j", WithoutReasons: withoutReasons}, PageSize, 1) }) / PageSize
	}
	if each := allocations(false) - allocations(true); each > 2 {
		t.Errorf("the reasons of a row allocate %.1f times", each)
	}
}

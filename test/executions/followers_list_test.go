package executions

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Followers and Parents describe the same pairs, whether ends are followed one by one or together.
func TestFollowersMirrorParents(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("quick", rig.Succeed)
		r.MustHandleAs("slow", rig.Busy(5*time.Second))
		team := map[string]string{"team": "shop"}
		for _, j := range []chronos.Job{
			{ID: "source", Handler: "quick", Labels: team, Overlap: chronos.OverlapAllowAll},
			{ID: "each", Handler: "quick", Follow: chronos.Follow{Job: "source", Each: true}},
			{ID: "failures", Handler: "quick", Follow: chronos.Follow{Job: "source", On: chronos.FollowFailure}},
			{ID: "together", Handler: "slow", Follow: chronos.Follow{Labels: team}},
		} {
			r.MustPut(j)
		}
		r.Start()
		for range 8 {
			for range 3 {
				r.MustTrigger("source", chronos.TriggerRequest{})
			}
			time.Sleep(time.Second)
		}
		r.MustTrigger("source", chronos.TriggerRequest{At: time.Now().Add(time.Hour)})
		time.Sleep(time.Minute)
		want := map[string][]string{}
		for _, job := range []string{"each", "together"} {
			for _, id := range idsOfQuery(r, chronos.Query{Job: job}) {
				for p, err := range r.Parents(r.Ctx, id) {
					r.Must(err)
					want[p.ID] = append(want[p.ID], id)
				}
			}
		}
		if len(want) != 24 {
			r.T.Fatalf("%d executions were followed", len(want))
		}
		for _, id := range idsOfQuery(r, chronos.Query{}) {
			var got []string
			for x, err := range r.Followers(r.Ctx, id) {
				r.Must(err)
				got = append(got, x.ID)
			}
			rig.WantSame(r.T, "followers of "+id, got, want[id])
		}
	})
}

func TestRunningFollowerIsListedAsRunning(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandleAs("quick", rig.Succeed)
		r.MustHandleAs("slow", rig.Busy(5*time.Second))
		r.MustPut(chronos.Job{ID: "source", Handler: "quick"})
		r.MustPut(chronos.Job{ID: "follower", Handler: "slow", Follow: chronos.Follow{Job: "source"}})
		r.Start()
		source := r.MustTrigger("source", chronos.TriggerRequest{})
		time.Sleep(2 * time.Second)
		var got []string
		for x, err := range r.Followers(r.Ctx, source.ID) {
			r.Must(err)
			got = append(got, string(x.Status))
		}
		rig.WantSame(r.T, "statuses", got, []string{"running"})
	})
}

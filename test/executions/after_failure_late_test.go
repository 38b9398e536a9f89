package executions

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestAfterFailureSeesLateItems(t *testing.T) {
	t.Parallel()
	for call, job := range map[string]chronos.Job{
		"ada fine: missed, Job.Expi": {Expires: time.Minute, PauseOnFailure: true},
		"ada fine: missed, Job.Star": {StartDeadline: time.Minute, PauseOnFailure: true},
	} {
		withPostOffice(t, job, func(p *postOffice) {
			s := p.Scheduler()
			p.must(s.PauseGroup(p.ctx, "mail", "ada", ""))
			p.send("ada", "fine")
			p.must(s.Cancel(p.ctx, p.send("ada", "canceled")))
			p.want(2*time.Minute, call)
			if j, err := s.Get(p.ctx, "mail"); err != nil || j.State.Paused || j.State.Failures > 0 {
				p.t.Errorf("the item counts as a failure: %+v, %v", j.State, err)
			}
			p.must(errOf(s.Erase(p.ctx, "ada")))
			p.wantStatuses()
		})
	}
}

func TestAfterFailureSeesAnItemThatExpiresInAnOutage(t *testing.T) {
	t.Parallel()
	withPostOffice(t, chronos.Job{Expires: time.Minute}, func(p *postOffice) {
		p.send("ada", "slow")
		p.send("ada", "fine")
		p.Kill("node-1")
		p.Advance(2 * time.Minute)
		p.Restart("node-1")
		p.want(time.Minute, "ada fine: missed, Job.Expi", "ada slow: canceled, Job.Expi")
	})
}

func TestAfterFailureLeavesOutARedrivenLateItem(t *testing.T) {
	t.Parallel()
	withPostOffice(t, chronos.Job{Expires: time.Minute}, func(p *postOffice) {
		s := p.Scheduler()
		p.must(errOf(s.PauseAll(p.ctx, nil, "")))
		repaired := p.send("ada", "fine")
		p.send("bob", "fine")
		p.want(2 * time.Minute)
		p.must(errOf(s.Redrive(p.ctx, repaired)))
		p.must(errOf(s.ResumeAll(p.ctx, nil)))
		p.want(time.Second, "bob fine: missed, Job.Expi")
	})
}

func TestWhichFollowersSeeLateWork(t *testing.T) {
	t.Parallel()
	for on, want := range map[chronos.Ending]int{chronos.FollowSuccess: 0, chronos.FollowFailure: 1, chronos.FollowAny: 1} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			r.MustHandle(rig.Succeed)
			r.MustPut(chronos.Job{ID: "source", Handler: "nobody", Schedule: chronos.Every(time.Minute), Expires: time.Second})
			r.MustPut(chronos.Job{Follow: chronos.Follow{Job: "source", On: on, Each: true}})
			r.Start()
			r.MustTrigger("source", chronos.TriggerRequest{Payload: []byte("order")})
			r.AdvanceTo("00:02:30") // two due times expire, too, which are no items
			if got := len(r.Calls()); got != want {
				r.T.Errorf("%d runs on %s, want %d, after %q", got, on, want, r.LedgerText("source"))
			}
		})
	}
}

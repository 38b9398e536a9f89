package chronoshttp

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	testrig "github.com/chronos-go/chronos/internal/testutil/rig"
)

func (r *rig) stateOfJob(id string) apijson.State {
	r.t.Helper()
	return decode[apijson.Job](r.get(base + "/jobs/" + id + "?sync=true").want(http.StatusOK)).State
}

func (r *rig) pauseAs(actor, id string) {
	r.t.Helper()
	if err := r.s.Pause(chronos.WithActor(r.t.Context(), actor), id, "by "+actor); err != nil {
		r.t.Error(err)
	}
}

func TestUnskipEndsNoPause(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		const job = base + "/jobs/job"
		next := apijson.Skip{Due: r.put(chronos.Job{ID: "job", Schedule: chronos.Every(time.Hour)}).State.NextDue}
		r.call("POST", job+":skip", next).want(http.StatusOK)
		for range 2 {
			equal(t, "skip", decode[apijson.Job](r.call("POST", job+":unskip", next).want(http.StatusOK)).State.SkipDue, time.Time{})
		}
		r.pass(61 * time.Minute)
		later := apijson.Skip{Due: r.stateOfJob("job").NextDue}
		r.call("POST", job+":skip", later).want(http.StatusOK)
		r.call("POST", job+":unskip", next).problem(http.StatusConflict, codeConflict, "")
		r.pauseAs("bob", "job")
		r.call("POST", job+":unskip", later).problem(http.StatusConflict, codeConflict, "")
		st := r.stateOfJob("job")
		equal(t, "paused by", st.PausedBy, "bob")
		equal(t, "skip", st.SkipDue, later.Due)
	})
}

// The colleague acts at the leader while the request is on its way there, at each moment of that way.
func TestColleagueOvertakesTheRequest(t *testing.T) {
	testrig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *testrig.Cluster) {
		follower := c.Follower()
		r, leader := on(t, c.Nodes[follower], anybody), on(t, c.LeaderNode(), anybody)
		c.Net.Delay("addr-"+follower, "addr-"+c.Leader(), 100*time.Millisecond)
		for after := 50 * time.Millisecond; after < 400*time.Millisecond; after += 50 * time.Millisecond {
			id := "job" + after.String()
			next := apijson.Skip{Due: leader.put(chronos.Job{ID: id, Schedule: chronos.Cron("@yearly")}).State.NextDue}
			leader.call("POST", base+"/jobs/"+id+":skip", next).want(http.StatusOK)
			paused := make(chan struct{})
			time.AfterFunc(after, func() { leader.pauseAs("bob", id); close(paused) })
			answer := r.call("POST", base+"/jobs/"+id+":unskip", next)
			<-paused
			synctest.Wait()
			st := leader.stateOfJob(id)
			equal(t, id+" is paused", st.Paused, true)
			equal(t, id+" runs", st.SkipDue.IsZero(), answer.status == http.StatusOK)
		}
	})
}

func TestResumeEndsOnlyThePausesThatWereSeen(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		const job = base + "/jobs/job"
		wasPaused := func(call string) bool {
			return *decode[apijson.Job](r.call("POST", job+call, nil).want(http.StatusOK)).WasPaused
		}
		next := apijson.Skip{Due: r.put(chronos.Job{ID: "job", Schedule: chronos.Every(time.Hour)}).State.NextDue}
		r.call("POST", job+":skip", next).want(http.StatusOK)
		equal(t, "a job that runs", wasPaused(":resume?pause_tag=none"), false)
		equal(t, "its skip", r.stateOfJob("job").SkipDue, next.Due)

		equal(t, "the first pause", wasPaused(":pause"), false)
		equal(t, "the second pause", wasPaused(":pause"), true)
		seen := r.stateOfJob("job").PauseTag
		r.pauseAs("bob", "job")
		for _, tag := range []string{"none", seen} {
			r.call("POST", job+":resume?pause_tag="+tag, nil).problem(http.StatusConflict, codeConflict, "")
		}
		st := r.stateOfJob("job")
		equal(t, "the newer pause", st.Pauses[1], apijson.Pause{Actor: "bob", Note: "by bob"})
		equal(t, "the resume", wasPaused(":resume?pause_tag="+st.PauseTag), true)
		equal(t, "its repeat", wasPaused(":resume?pause_tag="+st.PauseTag), false)
		r.call("POST", base+"/jobs/none:resume?pause_tag=none", nil).want(http.StatusNotFound)
	})
}

func TestRollbackExpectsAVersion(t *testing.T) {
	open(t, func(t *testing.T, r *rig) {
		r.change("job", 3)
		rollBack := func(match string) *reply {
			return r.call("POST", base+"/jobs/job:rollback", `{"version": 1}`, "If-Match", match)
		}
		equal(t, "the stored version", rollBack(`"2"`).problem(http.StatusPreconditionFailed, codePrecondition, "").Version, 3)
		equal(t, "the new version", decode[apijson.Job](rollBack(`"3"`).want(http.StatusOK)).Version, 4)
	})
}

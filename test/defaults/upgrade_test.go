package defaults

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func oldRules(r *rig.Node) (f chronos.Finding, found bool) {
	r.T.Helper()
	all, err := r.Findings(r.Ctx)
	r.Must(err)
	i := slices.IndexFunc(all, func(f chronos.Finding) bool { return f.Code == "old-rules" })
	if i < 0 {
		return f, false
	}
	return all[i], true
}

// Definitions and waiting work from level 9 get the new rules when the level rises, without a Put.
func TestRulesAfterAnUpgrade(t *testing.T) {
	upgrade := rig.StoreOldFormat(t, 9)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "default"})
		r.MustPut(chronos.Job{ID: "sheds", Overlap: chronos.OverlapSkip})
		r.MustPut(chronos.Job{ID: "late", Schedule: chronos.Cron("0 12 * * *"), StartDeadline: 150 * time.Second})
		_, err := r.Backfill(r.Ctx, "late", chronos.BackfillRequest{From: time.Now().AddDate(0, 0, -5), To: time.Now()})
		r.Must(err)
		r.Stop()
		upgrade()
		r.Open()
		r.MustHandle(rig.Busy(time.Minute))
		r.Start()
		secondOf := func(job string) chronos.Status {
			r.MustTrigger(job, item(1))
			return r.MustTrigger(job, item(2)).Status
		}
		if got := secondOf("default"); got != chronos.StatusSkipped {
			t.Errorf("at level 9, the second item is %s, which the previous release would not do", got)
		}
		if f, _ := oldRules(r); !f.OnList || !strings.Contains(f.Text, "skip items") || !strings.Contains(f.Repair, "chronos raise-level") {
			t.Errorf("the finding: %+v", f)
		}
		time.Sleep(61 * time.Second)

		r.Must(r.RaiseLevel(r.Ctx))
		r.Must(r.RaiseLevel(r.Ctx))
		if f, found := oldRules(r); found || r.Status().Level != 10 {
			t.Errorf("at level %d: %+v", r.Status().Level, f)
		}
		if byDefault, chosen := secondOf("default"), secondOf("sheds"); byDefault != chronos.StatusPending || chosen != chronos.StatusSkipped {
			t.Errorf("the second item is %s by default, and %s with OverlapSkip", byDefault, chosen)
		}
		time.Sleep(10 * time.Minute)
		for _, x := range r.Ledger("late") {
			if x.Status != chronos.StatusSucceeded {
				t.Errorf("the backfill: %s", rig.RecordText(x))
			}
		}
	})
}

func TestRaiseLevelWaitsForEachMember(t *testing.T) {
	next := rig.PlayNext(t)
	next.Install("a", "b")
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		err := c.Nodes["a"].RaiseLevel(t.Context())
		rig.WantError(t, err, chronos.ErrInvalid)
		if !strings.Contains(err.Error(), `member "c"`) {
			t.Errorf("the error does not name the old member: %v", err)
		}
		c.Close("c")
		next.Install("c")
		c.Open("c")
		follower := c.Nodes[c.Follower()]
		if err := follower.RaiseLevel(t.Context()); err != nil || follower.Status().Level != int(rig.NextLevel) {
			t.Errorf("level %d, %v", follower.Status().Level, err)
		}
	})
}

// Level 9 remembers only the end of a requested pause once failures have paused the job, too.
func TestPauseAgainAfterFailuresAtTheOldLevel(t *testing.T) {
	upgrade := rig.StoreOldFormat(t, 9)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.IgnoreContext(time.Second, rig.ErrBoom))
		r.MustPut(chronos.Job{PauseOnFailure: true})
		r.Start()
		r.MustTrigger("job", item(1))
		time.Sleep(time.Millisecond)
		brief := chronos.PauseOptions{Until: time.Now().Add(time.Minute)}
		r.Must(r.PauseWith(r.Ctx, "job", brief))
		time.Sleep(2 * time.Second)
		r.Stop()
		upgrade()
		r.Open()
		r.Must(errors.Join(r.RaiseLevel(r.Ctx), r.PauseWith(r.Ctx, "job", brief)))
		if state := r.MustGet("job").State; !state.Paused || !state.PausedUntil.IsZero() {
			t.Errorf("the job is %+v", state)
		}
	})
}

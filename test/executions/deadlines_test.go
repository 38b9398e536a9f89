package executions

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestNoAttemptStartsAfterMaxElapsed(t *testing.T) {
	ctx := context.Background()
	blocker := func(k *chronostest.Kit) error {
		_, err := k.Scheduler().Trigger(ctx, "code", chronos.TriggerRequest{Note: "long"})
		return err
	}
	for name, c := range map[string]struct {
		job  chronos.Job
		hold func(*chronostest.Kit) error
	}{
		"a paused group": {hold: func(k *chronostest.Kit) error { return k.Scheduler().PauseGroup(ctx, "code", "user/1", "") }},
		"an outage": {hold: func(k *chronostest.Kit) error {
			node := k.Nodes()[0]
			k.Kill(node)
			k.Advance(time.Hour)
			k.Restart(node)
			return nil
		}},
		"a rate":   {chronos.Job{Concurrency: chronos.Concurrency{Key: "sms", Rate: 1, Per: time.Hour}}, blocker},
		"a slot":   {chronos.Job{Concurrency: chronos.Concurrency{Key: "sms"}}, blocker},
		"Parallel": {chronos.Job{Parallel: 1, PauseOnFailure: true}, blocker},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var reports sentry
				c.job.ID = "code"
				c.job.Retry = chronos.Retry{MaxAttempts: 9, Initial: 10 * time.Second, NoJitter: true, MaxElapsed: time.Minute}
				k := chronostest.New(t, chronostest.Options{OnDisk: true, Adjust: reports.listen, Define: func(s *chronos.Scheduler) {
					chronos.Define(s, c.job, func(ctx context.Context, x chronos.Execution, _ struct{}) error {
						if x.Note == "long" {
							return rig.Busy(time.Hour)(ctx, x)
						}
						return rig.ErrBoom
					})
				}})
				x, err := k.Scheduler().Trigger(ctx, "code", chronos.TriggerRequest{Group: "user/1", Note: "login"})
				if err != nil {
					t.Fatal(err)
				}
				k.Advance(time.Second)
				if err := c.hold(k); err != nil {
					t.Fatal(err)
				}
				k.Advance(time.Minute)
				if x, err = k.Scheduler().Execution(ctx, x.ID); err != nil || x.Attempt != 1 || x.Status != chronos.StatusFailed {
					t.Errorf("the item is %s after %d attempts: %v", x.Status, x.Attempt, err)
				}
				reports.want(t, "login failed(deadline): "+rig.ErrBoom.Error())
			})
		})
	}
}

func TestDeploymentEndsNoJobThatOutlastsMaxElapsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := chronostest.New(t, chronostest.Options{OnDisk: true, Define: func(s *chronos.Scheduler) {
			job := chronos.Job{ID: "import", Retry: chronos.Retry{MaxAttempts: 3, MaxElapsed: time.Minute}}
			chronos.Define(s, job, func(ctx context.Context, x chronos.Execution, _ struct{}) error { return rig.Busy(time.Hour)(ctx, x) })
		}})
		if _, err := k.Scheduler().Trigger(t.Context(), "import", chronos.TriggerRequest{}); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			k.Advance(30 * time.Minute)
			k.Stop(k.Nodes()[0])
			k.RestartAll()
		}
		if x := k.AdvanceToEnd("import"); x.Status != chronos.StatusSucceeded || x.Attempt != 3 {
			t.Errorf("the job is %s(%s) after %d attempts", x.Status, x.Reason, x.Attempt)
		}
	})
}

func TestMaxElapsedEndsNoWorkThatHasNotFailed(t *testing.T) {
	for name, end := range map[string]func(*chronostest.Kit, string){"kill": (*chronostest.Kit).Kill, "stop": (*chronostest.Kit).Stop} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				k := withExports(t, chronos.Retry{MaxAttempts: 2, MaxElapsed: 10 * time.Minute}, func(ctx context.Context, x chronos.Execution) error {
					if x.Attempt == 2 { // the time for retries begins only now
						return rig.ErrBoom
					}
					return rig.Busy(30*time.Minute)(ctx, x)
				})
				k.Advance(20 * time.Minute)
				end(k, "node-1")
				k.Advance(15 * time.Minute)
				k.Restart("node-1")
				k.Advance(31 * time.Minute)
				if n := countSucceeded(k, "export"); n != 20 {
					t.Errorf("%d of 20 exports are done", n)
				}
			})
		})
	}
}

// The leader commits the retry in time, but its node hears of it too late.
func TestRetryThatReachesItsNodeLateDoesNotStart(t *testing.T) {
	rig.InCluster(t, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		node := c.Follower()
		if err := c.Nodes[node].Handle("code", rig.Fail); err != nil {
			t.Fatal(err)
		}
		retry := chronos.Retry{MaxAttempts: 9, Initial: 2 * time.Second, NoJitter: true, MaxElapsed: 2050 * time.Millisecond}
		c.MustPut(chronos.Job{ID: "code", Handler: "code", Retry: retry})
		x, err := c.LeaderNode().Trigger(t.Context(), "code", chronos.TriggerRequest{})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		c.Net.DelayData("addr-"+c.Leader(), "addr-"+node, 100*time.Millisecond)
		if x, err = c.LeaderNode().Wait(t.Context(), x.ID); err != nil || x.Attempt != 1 || x.Reason != chronos.ReasonDeadline {
			t.Errorf("the item is %s(%s) after %d attempts: %v", x.Status, x.Reason, x.Attempt, err)
		}
	})
}

package executions

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// A crashLoop is a backlog in which one item kills its process.
type crashLoop struct {
	job          chronos.Job
	nodes, items int
	takes        time.Duration // a good item
	within       time.Duration // all good items
	mostLosses   int           // of a good item
}

func TestItemThatKillsItsProcessSparesItsNeighbors(t *testing.T) {
	limited := chronos.Retry{MaxLost: 5}
	key := chronos.Concurrency{Key: "k", Limit: 20}
	for name, c := range map[string]crashLoop{
		"with MaxLost":     {chronos.Job{Parallel: 20, Retry: limited}, 1, 20, 3 * time.Second, 3 * time.Minute, 2},
		"without MaxLost":  {chronos.Job{Parallel: 20}, 1, 20, 3 * time.Second, 3 * time.Minute, 2},
		"MaxLost is 2":     {chronos.Job{Parallel: 20, Retry: chronos.Retry{MaxLost: 2}}, 1, 20, 3 * time.Second, 3 * time.Minute, 1},
		"long handlers":    {chronos.Job{Parallel: 20, Retry: limited}, 1, 9, 10 * time.Minute, 90 * time.Minute, 3},
		"a backlog":        {chronos.Job{Parallel: 10, Retry: limited, Concurrency: key}, 1, 100, 10 * time.Second, 10 * time.Minute, 2},
		"without Parallel": {chronos.Job{Overlap: chronos.OverlapAllowAll, Retry: limited, Concurrency: key}, 1, 20, 3 * time.Second, 3 * time.Minute, 2},
		"a crowd":          {chronos.Job{Parallel: 200, Retry: limited}, 1, testlong.Size(70, 200), 3 * time.Second, 4 * time.Minute, 3},
		"three nodes":      {chronos.Job{Parallel: 20, Retry: limited}, 3, testlong.Size(9, 20), 20 * time.Second, testlong.Size(3*time.Minute, 5*time.Minute), 2},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, c.run) })
	}
}

func (c crashLoop) run(t *testing.T) {
	var reports sentry
	var log rig.SafeBuffer
	dying := make(chan string, 1)
	c.job.ID = "resize"
	k := chronostest.New(t, chronostest.Options{
		Nodes: c.nodes, OnDisk: true,
		Adjust: func(node string, o *chronos.Options) {
			reports.listen(node, o)
			o.Logger = slog.New(slog.NewTextHandler(&log, nil))
		},
		Define: func(s *chronos.Scheduler) {
			chronos.Define(s, c.job, func(ctx context.Context, x chronos.Execution, _ struct{}) error {
				if x.Note == "huge" {
					dying <- x.Node
				}
				return rig.Busy(c.takes)(ctx, x)
			})
		},
	})
	requests := make([]chronos.TriggerRequest, c.items)
	requests[7].Note = "huge"
	stored, err := k.Scheduler().TriggerAll(t.Context(), "resize", requests)
	if err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(c.within); time.Now().Before(end); {
		k.Advance(c.takes / 10)
		if len(dying) > 0 {
			node := <-dying
			k.Kill(node)
			k.Restart(node)
		}
	}
	for _, x := range k.Executions("resize") {
		if x.Note != "huge" && (x.Status != chronos.StatusSucceeded || x.Attempt-1 > c.mostLosses) {
			t.Errorf("a good item is %s after %d attempts", x.Status, x.Attempt)
		}
	}
	named := regexp.MustCompile(`execution (?:keeps losing|lost).* execution=(\S+)`).FindAllStringSubmatch(log.String(), -1)
	if want := map[int]int{0: 1, 2: 1, 5: 2}[c.job.Retry.MaxLost]; len(named) != want { // as the cause, and at its end
		t.Errorf("the log names an item %d times, want %d", len(named), want)
	}
	for _, line := range named {
		if line[1] != stored[7].ID {
			t.Errorf("the log names the good item %s", line[1])
		}
	}
	if c.job.Retry.MaxLost > 0 {
		reports.want(t, "huge lost(max_lost): the node stopped or was restarted before it could report")
	}
}

func TestSuspectsMissNoDeadlineAfterAnUnrelatedCrash(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Busy(time.Minute))
		r.MustPut(chronos.Job{Parallel: 9, Retry: chronos.Retry{MaxLost: 2, MaxElapsed: 2 * time.Minute}})
		r.Start()
		_, err := r.TriggerAll(r.Ctx, "job", make([]chronos.TriggerRequest, 9))
		r.Must(err)
		time.Sleep(time.Second)
		after := r.Crash()
		defer after.Stop()
		after.MustHandle(rig.Busy(time.Minute))
		after.Start()
		time.Sleep(3 * time.Minute)
		if n, err := after.CountExecutions(r.Ctx, chronos.Query{Status: []chronos.Status{chronos.StatusSucceeded}}); n != 9 {
			t.Errorf("%d of 9 items have succeeded: %v", n, err)
		}
	})
}

// killAfter lets time pass before each kill of a node, which starts again at once.
func killAfter(k *chronostest.Kit, times ...time.Duration) {
	for _, d := range times {
		k.Advance(d)
		k.Kill("node-1")
		k.Restart("node-1")
	}
}

func countSucceeded(k *chronostest.Kit, job string) int {
	return len(slices.DeleteFunc(k.Executions(job), func(x chronos.Execution) bool { return x.Status != chronos.StatusSucceeded }))
}

// withExports returns a node that has begun twenty items of the job "export".
func withExports(t *testing.T, retry chronos.Retry, h chronos.Handler) *chronostest.Kit {
	k := chronostest.New(t, chronostest.Options{OnDisk: true, Define: func(s *chronos.Scheduler) {
		chronos.Define(s, chronos.Job{ID: "export", Parallel: 20, Retry: retry}, func(ctx context.Context, x chronos.Execution, _ struct{}) error { return h(ctx, x) })
	}})
	requests := make([]chronos.TriggerRequest, 20)
	requests[7].Note = "huge"
	if _, err := k.Scheduler().TriggerAll(t.Context(), "export", requests); err != nil {
		t.Fatal(err)
	}
	return k
}

func TestTwoUnrelatedKillsCostAFewMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := withExports(t, chronos.Retry{}, rig.Busy(30*time.Minute))
		killAfter(k, 5*time.Minute, 20*time.Minute)
		k.Advance(33 * time.Minute)
		if n := countSucceeded(k, "export"); n != 20 {
			t.Errorf("%d of 20 exports are done", n)
		}
	})
}

func TestItemThatKillsItsProcessLateSparesItsNeighbors(t *testing.T) {
	for _, maxLost := range testlong.Size([]int{4}, []int{0, 3, 4}) {
		synctest.Test(t, func(t *testing.T) {
			dying := make(chan bool)
			k := withExports(t, chronos.Retry{MaxLost: maxLost}, func(ctx context.Context, x chronos.Execution) error {
				if x.Note == "huge" && rig.Busy(5*time.Minute)(ctx, x) == nil {
					select {
					case dying <- true:
					case <-ctx.Done():
					}
				}
				return rig.Busy(8*time.Minute)(ctx, x)
			})
			for end := time.Now().Add(6 * time.Hour); countSucceeded(k, "export") < 19 && time.Now().Before(end); {
				select {
				case <-dying:
					killAfter(k, 0)
				case <-time.After(10 * time.Minute):
				}
			}
			for _, x := range k.Executions("export") {
				if x.Note != "huge" && (x.Status != chronos.StatusSucceeded || x.Attempt > 4) {
					t.Errorf("with MaxLost %d, a good item is %s after %d attempts", maxLost, x.Status, x.Attempt)
				}
			}
		})
	}
}

func TestScheduleGoesOnBesideAnEndlessSuspect(t *testing.T) {
	for kills, costs := range map[int]time.Duration{2: 4 * time.Minute, 3: 62 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			k := chronostest.New(t, chronostest.Options{OnDisk: true, Declare: func(s *chronos.Scheduler) error {
				_, err := s.PutAll(t.Context(), []chronos.Job{{ID: "endless", Handler: "h"}, {ID: "often", Handler: "h", Schedule: chronos.Every(time.Minute)}})
				return errors.Join(err, s.Handle("h", func(ctx context.Context, x chronos.Execution) error {
					return rig.Busy(map[string]time.Duration{"endless": 1000 * time.Hour, "often": 40 * time.Second}[x.Job])(ctx, x)
				}))
			}})
			if _, err := k.Scheduler().Trigger(t.Context(), "endless", chronos.TriggerRequest{}); err != nil {
				t.Fatal(err)
			}
			killAfter(k, []time.Duration{70 * time.Second, 10 * time.Second, 3*time.Minute + 5*time.Second}[:kills]...)
			if x := k.Executions("often")[0]; len(x.Attempts) != kills || x.Final() {
				t.Fatalf("%d kills have met %d attempts", kills, len(x.Attempts))
			} else if text := x.Attempts[kills-1].Error; strings.Contains(text, "apart") != (kills == 3) {
				t.Errorf("after %d kills, the history says: %s", kills, text)
			}
			k.Advance(costs + 10*time.Minute)
			if n := countSucceeded(k, "often"); n < 10 {
				t.Errorf("%d kills have left %d runs", kills, n)
			}
		})
	}
}

package findings

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// Each scene crosses the edge of a rule. testdata/edges.txt has the findings on both sides.
func TestEdges(t *testing.T) {
	t.Parallel()
	var all report
	scenes := map[string]func(scene){}
	for _, some := range []map[string]func(scene){failureScenes, relapseScenes, leftOutScenes, pauseScenes, undoneScenes} {
		maps.Copy(scenes, some)
	}
	for _, name := range slices.Sorted(maps.Keys(scenes)) {
		t.Run(name, func(t *testing.T) {
			all.begin(name)
			troubles.Play(t, chronos.Options{}, func(s *troubles.Service) { scenes[name](scene{s, &all}) })
		})
	}
	all.compare(t, "edges.txt")
}

const minute, hour = time.Minute, time.Hour

var (
	everyHour = chronos.Every(hour)
	atOne     = chronos.Cron("0 1 1 * *")
	patiently = chronos.Retry{MaxAttempts: 99, Initial: minute, Max: minute, NoJitter: true}

	failsInOddHours = failIf(func(x chronos.Execution) bool { return x.Due.Hour()%2 == 1 && x.Attempt == 1 })
	failsInGroups   = failIf(func(x chronos.Execution) bool { return x.Group != "" })
)

func postponeAnHour(context.Context, chronos.Execution) error { return chronos.RetryAfter(hour, nil) }

type scene struct {
	*troubles.Service
	report *report
}

func (s scene) define(h chronos.Handler, jobs ...chronos.Job) {
	s.MustHandle(h)
	for _, j := range jobs {
		s.MustPut(j)
	}
}

// defineSix gives enough jobs the same handler for their findings to be joined.
func (s scene) defineSix(h chronos.Handler, j chronos.Job) {
	s.MustHandle(h)
	for i := range 6 {
		j.ID = fmt.Sprint("job", i)
		s.MustPut(j)
	}
}

// look reports the findings after each of some durations and a second, so that no look coincides with a run.
func (s scene) look(after ...time.Duration) {
	for _, d := range after {
		s.Pass(d + time.Second)
		found, err := s.Findings(s.Ctx)
		s.Must(err)
		s.report.add(found...)
	}
}

func (s scene) must(_ any, err error) { s.Must(err) }
func (s scene) enqueue(n, groups int) { enqueue(s.Node, "job", n, groups) }
func (s scene) pauseBySupport(group string) {
	s.Must(s.PauseGroup(chronos.WithActor(s.Ctx, "support"), "job", group, ""))
}

func (s scene) downFor(d time.Duration) {
	s.StopRun()
	s.Pass(d)
	s.Start()
}

// restoreAfter loses the state, and restores it without CarryOn.
func (s scene) restoreAfter(d time.Duration, h chronos.Handler) {
	var backup bytes.Buffer
	s.Must(s.Backup(s.Ctx, &backup))
	s.StopFor(d)
	s.MustHandle(h)
	s.Must(s.Restore(s.Ctx, &backup))
	s.Start()
}

var failureScenes = map[string]func(scene){
	"failures: two errors": func(s scene) {
		s.define(func(_ context.Context, x chronos.Execution) error {
			return errors.New(map[bool]string{true: "timeout", false: "no such mailbox"}[x.Group == ""])
		}, chronos.Job{Parallel: 2})
		s.enqueue(2, 1)
		s.look(minute)
		s.enqueue(1, 0)
		s.look(minute)
	},
	"failures: a frequent run that is owed": func(s scene) {
		s.define(failIf(func(x chronos.Execution) bool { return x.Due.Minute() == 6 || x.Due.Minute() == 12 }),
			chronos.Job{Schedule: chronos.Every(minute), Misfire: chronos.MisfireAll})
		s.look(6*minute, 8*minute)
		s.must(s.DismissAll(s.Ctx, chronos.Query{Job: "job", To: rig.At("00:06:00")}))
		s.look(0)
	},
	"failures: a slip without a next run": func(s scene) {
		s.define(failIf(func(x chronos.Execution) bool { return x.Due.Minute() == 6 }), chronos.Job{Schedule: chronos.Cron("1-6 0 * * *")})
		s.look(7*minute, 15*minute)
	},
	"failures: a slip beside an item": func(s scene) {
		s.define(failIf(func(x chronos.Execution) bool { return x.Due.Minute() == 6 }), chronos.Job{Schedule: chronos.Every(minute), Parallel: 2})
		s.look(6 * minute)
		s.enqueue(1, 0)
		s.look(0, minute)
	},
	"failures: an item of a frequent customer": func(s scene) {
		s.define(failIf(func(x chronos.Execution) bool { return len(x.Payload) > 0 }), chronos.Job{})
		subscribe(s.Service, 1, chronos.Every(minute))
		s.look(6 * minute)
		s.MustTrigger("job", chronos.TriggerRequest{Group: "g000", Payload: []byte("item")})
		s.look(0)
	},
	"failures: five customers slip, then six": func(s scene) {
		s.define(failIf(func(x chronos.Execution) bool {
			return (x.Due.Minute() == 6 && x.Group != "g000") || x.Due.Minute() == 12
		}), chronos.Job{})
		subscribe(s.Service, 6, chronos.Every(minute))
		s.look(6*minute, 6*minute)
	},
	"failures: many old items": func(s scene) {
		s.define(rig.Fail, chronos.Job{Parallel: 9})
		s.enqueue(5, 5)
		s.Pass(hour)
		s.enqueue(25, 0)
		s.look(30 * hour)
		s.MustTrigger("job", chronos.TriggerRequest{Group: "g0", Replace: true, At: time.Now().Add(hour)})
		s.look(0)
	},
	"failures: old items beside old runs": func(s scene) {
		s.define(rig.Fail, chronos.Job{Parallel: 9, Schedule: chronos.Cron("0 1-3 1 * *")})
		s.look(4 * hour)
		s.enqueue(25, 0)
		s.look(30 * hour)
		s.MustPut(chronos.Job{Parallel: 9})
		s.look(0)
	},
	"failures: items where other work may fail": func(s scene) {
		s.define(rig.Fail, chronos.Job{ID: "scheduled", Schedule: atOne}, chronos.Job{ID: "follower", Follow: chronos.Follow{Job: "scheduled"}},
			chronos.Job{PauseGroupOnFailure: true})
		for _, job := range []string{"scheduled", "follower", "job"} {
			enqueue(s.Node, job, 1, 0)
		}
		s.enqueue(1, 1)
		s.look(minute)
	},
	"failures: retention takes those of a follower and a queue": func(s scene) {
		brief := chronos.Retention{Age: hour}
		s.define(rig.Fail, chronos.Job{Retention: brief}, chronos.Job{ID: "follower", Follow: chronos.Follow{Job: "job", On: chronos.FollowFailure}, Retention: brief})
		s.enqueue(1, 0)
		s.look(minute, 3*hour)
	},
	"failures: retries of a few, then of all": func(s scene) {
		s.define(failsInGroups, chronos.Job{Parallel: 9, Retry: patiently})
		s.enqueue(30, 0)
		s.Pass(time.Second)
		s.enqueue(3, 3)
		s.look(4 * minute)
		s.enqueue(7, 7)
		s.look(3 * minute)
	},
}

var relapseScenes = map[string]func(scene){
	"relapse: dismissed": func(s scene) {
		s.define(failsInOddHours, chronos.Job{Schedule: everyHour})
		s.look(6*hour, hour, hour)
		s.must(s.DismissAll(s.Ctx, chronos.Query{Job: "job", Limit: 1}))
		s.look(0)
	},
	"relapse: the customer leaves": func(s scene) {
		s.define(failsInOddHours, chronos.Job{})
		subscribe(s.Service, 1, everyHour)
		s.look(4 * hour)
		s.Must(s.Unschedule(s.Ctx, "job", "g000"))
		s.look(0)
	},
	"relapse: another customer failed long ago": func(s scene) {
		s.define(failIf(func(x chronos.Execution) bool { return x.Due.Hour() == 1 || (x.Group == "g000" && x.Due.Hour()%2 == 1) }), chronos.Job{})
		subscribe(s.Service, 4, everyHour)
		s.look(4*hour, 4*hour)
	},
	"relapse: not of runs by hand": func(s scene) {
		s.define(failsInOddHours, chronos.Job{Schedule: chronos.Cron("@yearly")})
		for range 4 {
			s.Pass(hour)
			s.MustTrigger("job", chronos.TriggerRequest{})
		}
		s.look(minute)
	},
	"relapse: the job removes itself": func(s scene) {
		s.define(failsInOddHours, chronos.Job{Schedule: everyHour, MaxRuns: 6, RemoveAfter: true})
		s.look(4*hour, 2*hour)
	},
	"relapse: six jobs": func(s scene) {
		s.defineSix(failsInOddHours, chronos.Job{Schedule: everyHour})
		s.look(3*hour, hour, 2*hour)
	},
}

var leftOutScenes = map[string]func(scene){
	"left out: nothing during a pause, or after it": func(s scene) {
		s.define(rig.Succeed, chronos.Job{Misfire: chronos.MisfireAll})
		subscribe(s.Service, 1, everyHour)
		s.Must(s.Pause(s.Ctx, "job", ""))
		s.look(2 * hour)
		s.Must(s.Resume(s.Ctx, "job"))
		s.look(hour)
	},
	"left out: no result for a paused follower": func(s scene) {
		s.define(rig.Succeed, chronos.Job{ID: "import", Schedule: everyHour}, chronos.Job{Follow: chronos.Follow{Job: "import", Each: true}})
		s.Must(s.Pause(s.Ctx, "job", ""))
		s.look(3 * hour)
	},
	"left out: a cycle": func(s scene) {
		a, b := map[string]string{"in": "a"}, map[string]string{"in": "b"}
		s.define(rig.Succeed, chronos.Job{Labels: a, Follow: chronos.Follow{Labels: b}}, chronos.Job{ID: "other", Labels: b, Follow: chronos.Follow{Labels: a}})
		s.enqueue(1, 0)
		s.look(minute)
	},
	"left out: few items of many, then most": func(s scene) {
		s.define(rig.Busy(10*time.Second), chronos.Job{Parallel: 9, StartDeadline: 5 * time.Second})
		s.enqueue(10, 0)
		s.look(minute)
		s.enqueue(40, 0)
		s.look(minute, hour)
	},
	"left out: a customer's due time of two days ago": func(s scene) {
		s.define(rig.Succeed, chronos.Job{CatchUpWindow: hour, Schedule: chronos.Every(12 * hour)})
		subscribe(s.Service, 1, atOne)
		s.downFor(5 * hour)
		s.look(48 * hour)
	},
	"left out: by a restore, owed or not": func(s scene) {
		s.define(rig.Succeed, chronos.Job{ID: "clean", Schedule: atOne}, chronos.Job{Schedule: atOne, Misfire: chronos.MisfireAll})
		s.restoreAfter(2*hour, rig.Succeed)
		s.look(minute, 25*hour)
		s.must(s.DismissAll(s.Ctx, chronos.Query{Job: "job"}))
		s.look(0)
	},
	"left out: by a restore, beside a failure": func(s scene) {
		s.define(rig.Busy(hour), chronos.Job{})
		s.enqueue(2, 2)
		s.Pass(minute)
		s.restoreAfter(minute, rig.Fail)
		s.MustTrigger("job", chronos.TriggerRequest{Group: "g0", Replace: true})
		s.look(minute)
	},
	"left out: before a backup": func(s scene) {
		s.define(rig.Succeed, chronos.Job{Schedule: atOne, Misfire: chronos.MisfireAll, StartDeadline: minute})
		s.Must(s.PauseWith(s.Ctx, "job", chronos.PauseOptions{Until: rig.At("01:30:00")}))
		s.Pass(2 * hour)
		s.restoreAfter(minute, rig.Succeed)
		s.look(minute)
	},
}

var pauseScenes = map[string]func(scene){
	"pause: of a job, before and after work has waited": func(s scene) {
		s.define(rig.Succeed, chronos.Job{Parallel: 1})
		s.Must(s.Pause(s.Ctx, "job", ""))
		s.look(hour)
		s.enqueue(1, 0)
		s.look(4*minute, 2*minute)
	},
	"pause: a newer one of a group holds work": func(s scene) {
		s.define(rig.Succeed, chronos.Job{})
		s.pauseBySupport("older")
		s.look(25 * hour)
		s.pauseBySupport("g0")
		s.enqueue(1, 1)
		s.look(4*minute, 2*minute)
	},
}

var undoneScenes = map[string]func(scene){
	"undone: postponed until a holiday": func(s scene) {
		s.define(postponeAnHour, chronos.Job{})
		s.enqueue(2, 1)
		s.look(7 * hour)
		s.Must(s.PauseGroup(s.Ctx, "job", "g0", "holiday"))
		s.look(minute)
	},
	"undone: postponed beside a success, and without Run": func(s scene) {
		s.define(func(ctx context.Context, x chronos.Execution) error {
			if x.Group != "" {
				return nil
			}
			return postponeAnHour(ctx, x)
		}, chronos.Job{Parallel: 4})
		s.enqueue(2, 0)
		s.Pass(4 * hour)
		s.enqueue(1, 1)
		s.look(4*hour, 3*hour)
		s.StopRun()
		s.look(2 * hour)
	},
	"undone: postponed only lately, and again after a redrive": func(s scene) {
		s.define(postponeAnHour, chronos.Job{})
		s.Pass(9 * hour)
		id := s.MustTrigger("job", chronos.TriggerRequest{}).ID
		s.look(4*hour, 3*hour)
		s.must(s.CancelAll(s.Ctx, chronos.Query{Job: "job"}))
		s.must(s.Redrive(s.Ctx, id))
		s.look(minute)
	},
	"undone: six jobs postpone": func(s scene) {
		s.defineSix(postponeAnHour, chronos.Job{Schedule: atOne})
		s.look(8 * hour)
	},
	"undone: slow runs, a pause and an edit": func(s scene) {
		job := chronos.Job{Schedule: chronos.Every(20 * time.Second)}
		s.define(rig.Busy(25*time.Second), job)
		s.look(4*minute, 4*minute)
		s.Must(s.Pause(s.Ctx, "job", ""))
		s.look(0)
		s.Must(s.Resume(s.Ctx, "job"))
		s.look(0)
		job.Schedule = everyHour
		s.MustPut(job)
		s.look(0)
	},
	"undone: one long run is no overload": func(s scene) {
		s.define(rig.Busy(510*time.Second), chronos.Job{Schedule: chronos.Cron("1-9 0 * * *")})
		s.look(15 * minute)
	},
	"undone: a full buffer drops owed runs": func(s scene) {
		s.define(rig.Busy(127*time.Second), chronos.Job{Schedule: chronos.Every(minute), Misfire: chronos.MisfireAll, Overlap: chronos.OverlapBufferAll, BufferMax: 1})
		s.look(15 * minute)
		s.must(s.DismissAll(s.Ctx, chronos.Query{Job: "job", NeverRan: true}))
		s.look(0)
	},
	"undone: a hang holds a key": func(s scene) {
		key := chronos.Concurrency{Key: "gpu"}
		s.define(rig.Busy(99*hour), chronos.Job{Concurrency: key}, chronos.Job{ID: "other", Concurrency: key, Schedule: atOne})
		s.enqueue(1, 0)
		s.look(30*minute, hour)
	},
	"undone: a hang from before the timeout": func(s scene) {
		s.define(rig.Busy(99*hour), chronos.Job{})
		s.enqueue(1, 0)
		s.Pass(minute)
		s.MustPut(chronos.Job{Timeout: hour})
		s.look(65*minute, 10*minute)
	},
}

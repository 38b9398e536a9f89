package jobs

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// waysToDeclare give a scheduler one job without a schedule.
var waysToDeclare = map[string]func(r *rig.Node, id string){
	"Define": func(r *rig.Node, id string) { code{id}.define(r.Scheduler) },
	"Declare": func(r *rig.Node, id string) {
		r.MustHandleAs(id, rig.Succeed)
		declare(r, "app", chronos.Job{ID: id, Handler: id})
	},
}

func scheduleEachMinute(t *testing.T, s *chronos.Scheduler, group string) {
	t.Helper()
	if _, err := s.Schedule(t.Context(), "job", group, chronos.Every(time.Minute), nil); err != nil {
		t.Fatal(err)
	}
}

// wantResultsOfGroup compares the records of a group, newest first.
func wantResultsOfGroup(t *testing.T, s *chronos.Scheduler, group string, want ...string) {
	t.Helper()
	var got []string
	for x, err := range s.Executions(t.Context(), chronos.Query{Job: "job", Group: group}) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s %s", x.Due.UTC().Format("15:04"), x.Status, x.Reason)))
	}
	rig.WantSame(t, "records of "+group, got, want)
}

func TestRenameKeepsAndReportsTheSchedulesOfGroups(t *testing.T) {
	for name, declareJob := range waysToDeclare {
		t.Run(name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				deploy := func(id string) *rig.SafeBuffer {
					log := new(rig.SafeBuffer)
					r.Opts.Logger = slog.New(slog.NewTextHandler(log, nil))
					r.StopFor(time.Second)
					declareJob(r, id)
					r.Start()
					return log
				}
				deploy("job")
				scheduleEachMinute(r.T, r.Scheduler, "ada")
				scheduleEachMinute(r.T, r.Scheduler, "bob")
				r.Must(r.PauseGroup(r.Ctx, "job", "bob", ""))
				r.AdvanceTo("00:01:10")

				for start := range 2 {
					log := deploy("renamed")
					trouble := r.Status().Trouble["job"]
					time.Sleep(70 * time.Second)
					if !strings.Contains(trouble, "schedules of 2 groups") || strings.Count(log.WithoutFindings(), trouble) != 1 {
						r.T.Errorf("start %d: trouble %q, and the log:\n%s", start, trouble, log)
					}
				}
				_, err := r.Schedule(r.Ctx, "job", "ada", chronos.Every(time.Minute), nil)
				rig.WantError(r.T, err, chronos.ErrConflict)

				deploy("job")
				r.AdvanceTo("00:04:10")
				wantResultsOfGroup(r.T, r.Scheduler, "ada", "00:04 succeeded", "00:03 succeeded", "00:02 missed catch_up", "00:01 succeeded")
				if bob, err := r.ScheduleOf(r.Ctx, "job", "bob"); err != nil || !bob.Paused || bob.Last != nil {
					r.T.Errorf("the paused group: %+v, %v", bob, err)
				}
				if trouble := r.Status().Trouble; len(trouble) > 0 {
					r.T.Errorf("after the rollback: %v", trouble)
				}
			})
		})
	}
}

func TestUndeclaredJobGoesWithItsLastSchedule(t *testing.T) {
	for name, remove := range map[string]func(r *rig.Node) error{
		"Unschedule":   func(r *rig.Node) error { return r.Unschedule(r.Ctx, "job", "ada") },
		"DropTriggers": func(r *rig.Node) error { return r.DeleteWith(r.Ctx, "job", chronos.DeleteOptions{DropTriggers: true}) },
		"Erase": func(r *rig.Node) error {
			_, err := r.Erase(r.Ctx, "ada")
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				waysToDeclare["Declare"](r, "job")
				scheduleEachMinute(r.T, r.Scheduler, "ada")
				r.Must(r.PauseGroup(r.Ctx, "job", "ada", ""))
				waysToDeclare["Declare"](r, "renamed")
				r.Start()
				rig.WantError(r.T, r.Delete(r.Ctx, "job"), chronos.ErrTriggersWaiting)
				r.Must(remove(r))
				r.AdvanceTo("00:01:10")
				wantJobs(r, "renamed:app:1")
			})
		})
	}
}

func TestRollbackOfAJobKeepsTheSchedulesOfGroups(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		waysToDeclare["Declare"](r, "job")
		r.MustHandle(rig.Fail)
		declare(r, "app", chronos.Job{ID: "job", Handler: "h"})
		scheduleEachMinute(r.T, r.Scheduler, "ada")
		r.Start()
		r.AdvanceTo("00:01:10")
		_, err := r.Rollback(r.Ctx, "job", 1)
		r.Must(err)
		r.AdvanceTo("00:02:10")
		waysToDeclare["Declare"](r, "renamed")
		_, err = r.Rollback(r.Ctx, "job", 1)
		r.Must(err)
		r.AdvanceTo("00:03:10")
		wantResultsOfGroup(r.T, r.Scheduler, "ada", "00:03 succeeded", "00:02 succeeded", "00:01 failed")
	})
}

func TestSchedulesOfGroupsWaitForTheReplacementOfTheirNode(t *testing.T) {
	t.Parallel()
	inDeployment(t, func(t *testing.T, f *rig.Fleet) {
		code{"other"}.deploy(f.Cluster, "a", "b", "c")
		code{"job", "other"}.deploy(f.Cluster, "n")
		scheduleEachMinute(t, f.Nodes["n"], "ada")
		f.Stop("n")
		time.Sleep(time.Until(rig.At("00:01:10")))
		code{"job", "other"}.deploy(f.Cluster, "m")
		wantResultsOfGroup(t, f.Nodes["m"], "ada", "00:01 succeeded")
	})
}

func TestEachNodeReportsTheSchedulesThatARollbackLeaves(t *testing.T) {
	testlong.SkipUnlessAsked(t)
	inDeployment(t, func(t *testing.T, f *rig.Fleet) {
		code{"other"}.deploy(f.Cluster, "a", "b", "c")
		code{"job", "other"}.deploy(f.Cluster, "n")
		scheduleEachMinute(t, f.Nodes["n"], "ada")
		f.Stop("n")
		time.Sleep(11 * time.Minute)
		for _, node := range []string{"a", "b", "c"} {
			if trouble := f.Nodes[node].Status().Trouble["job"]; !strings.Contains(trouble, "schedules of 1 group") {
				t.Errorf("trouble on %s: %q", node, trouble)
			}
		}
	})
}

// A copy from a mistyped job must not pass for complete.
func TestSchedulesOfAMissingJobAreNotFound(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "job", Handler: "job"})
		for job, want := range map[string]error{"job": nil, "mistyped": chronos.ErrNotFound} {
			var got error
			for _, err := range r.Schedules(r.Ctx, job, "") {
				got = err
			}
			if !errors.Is(got, want) {
				r.T.Errorf("%s: got %v, want %v", job, got, want)
			}
		}
	})
}

func TestScheduleWorksBeforeRun(t *testing.T) {
	for _, earlier := range [][]string{nil, {"job"}, {"job", "renamed"}} {
		t.Run(fmt.Sprint("after releases ", earlier), func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				for _, id := range earlier {
					code{id}.define(r.Scheduler)
					r.Start()
					if id == "job" {
						scheduleEachMinute(r.T, r.Scheduler, "ada")
					}
					r.StopFor(time.Second)
				}
				job := code{"job"}.define(r.Scheduler)["job"]
				_, err := job.ScheduleOf(r.Ctx, "bob")
				rig.WantError(r.T, err, chronos.ErrNotFound)
				for _, err := range job.Schedules(r.Ctx, "") {
					r.Must(err)
				}
				next, err := job.Schedule(r.Ctx, "ada", chronos.Every(time.Minute), order{})
				if err != nil || !next.Equal(rig.At("00:01:00")) {
					r.T.Errorf("next due at %v, %v", next, err)
				}
				r.AdvanceTo("00:01:10")
				wantResultsOfGroup(r.T, r.Scheduler, "ada")
				r.Start()
				wantResultsOfGroup(r.T, r.Scheduler, "ada", "00:01 succeeded")
			})
		})
	}
}

func TestHashedTimeOfAGroupSurvivesARename(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		due := func(job, group string) time.Time {
			r.MustPut(chronos.Job{ID: job})
			next, err := r.Schedule(r.Ctx, job, group, chronos.Cron("H H * * *"), nil)
			r.Must(err)
			stored, err := r.ScheduleOf(r.Ctx, job, group)
			if preview, _ := stored.Schedule.Next(time.Now()); err != nil || !preview.Equal(next) {
				r.T.Errorf("it is due at %v, and its preview says %v: %v", next, preview, err)
			}
			return next
		}
		if ada := due("job", "ada@example.com"); !due("renamed", "ada@example.com").Equal(ada) || due("job", "bob@example.com").Equal(ada) {
			r.T.Error("H does not depend on the group alone")
		}
	})
}

func TestMisfireDecidesWhenAJobReturns(t *testing.T) {
	for policy, want := range map[chronos.Misfire][]string{
		chronos.MisfireAll:  {"00:02 succeeded", "00:01 succeeded"},
		chronos.MisfireSkip: {"00:01 missed catch_up"},
	} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			job := chronos.Job{ID: "job", Handler: "h", Misfire: policy}
			r.MustHandle(rig.Succeed)
			declare(r, "app", job)
			scheduleEachMinute(r.T, r.Scheduler, "ada")
			r.Start()
			waysToDeclare["Declare"](r, "renamed")
			r.AdvanceTo("00:02:10")
			wantResultsOfGroup(r.T, r.Scheduler, "ada")
			declare(r, "app", job)
			r.AdvanceTo("00:02:11")
			wantResultsOfGroup(r.T, r.Scheduler, "ada", want...)
		})
	}
}

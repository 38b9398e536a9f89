package jobs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/testseed"
)

// twins are the job "twin" and the group "g" of the job "job", which get the same schedules and policies.
type twins struct {
	*rig.Node
	random   *rand.Rand
	policies chronos.Job
	unzoned  chronos.Schedule // the last one that was drawn
	schedule chronos.Schedule
	payload  []byte
	takes    time.Duration
	paused   bool
	backup   []byte
}

func drawn[T any](w *twins, choices ...T) T { return choices[w.random.IntN(len(choices))] }

func (w *twins) note(what ...any) { w.T.Log(time.Now().UTC().Format(time.DateTime), what) }

// wait lets up to some hours pass. No step falls on a due time, where a job has its run already.
func (w *twins) wait() {
	time.Sleep(time.Duration(1+w.random.IntN(drawn(w, 20, 400)))*time.Minute + time.Second)
	synctest.Wait()
}

func (w *twins) putTwin(schedule chronos.Schedule, payload []byte) error {
	twin := w.policies
	twin.ID = "twin"
	twin.Handler = "h"
	twin.Schedule = schedule
	twin.Payload = payload
	_, err := w.Put(w.Ctx, twin)
	return err
}

func (w *twins) editPolicies() {
	if misfire := drawn(w, rig.Misfires...); !w.paused || misfire != chronos.MisfireAll {
		w.policies.Misfire = misfire
	}
	w.policies.CatchUpWindow = drawn(w, 0, 0, 2*time.Hour)
	w.note("policies", w.policies.Overlap, w.policies.Misfire, w.policies.CatchUpWindow)
	w.MustPut(w.policies)
	w.Must(w.putTwin(w.schedule, w.payload))
}

func (w *twins) editSchedule() {
	w.unzoned = drawn(w, chronos.Cron("0 * * * *"), chronos.Cron("30 2,9,15 * * *"), chronos.Cron("0 */2 * * *"), chronos.Cron("0 9 * * *"))
	if w.random.IntN(2) == 0 {
		w.move()
		return
	}
	soon := time.Now().Truncate(time.Hour).Add(drawn(w, 0, time.Hour, 5*time.Hour))
	w.set(drawn(w, chronos.Every(40*time.Minute), chronos.After(50*time.Minute), chronos.At(soon), w.unzoned.Until(soon)))
}

// move changes the zone.
func (w *twins) move() {
	w.set(w.unzoned.In(rig.Zone(drawn(w, "Europe/Berlin", "America/New_York", "Asia/Tokyo"))))
}

func isDate(schedule chronos.Schedule) bool { return strings.HasPrefix(schedule.String(), "@at ") }

func (w *twins) set(schedule chronos.Schedule) {
	if w.paused && isDate(schedule) {
		return
	}
	payload := []byte(strconv.Itoa(w.random.IntN(100)))
	_, err := w.Schedule(w.Ctx, "job", "g", schedule, payload)
	w.note("schedule", schedule, err)
	if ofTwin := w.putTwin(schedule, payload); errors.Is(err, chronos.ErrInvalid) != errors.Is(ofTwin, chronos.ErrInvalid) {
		w.T.Fatalf("Schedule: %v; Put: %v", err, ofTwin)
	}
	if err == nil {
		w.schedule = schedule
		w.payload = payload
	}
}

// togglePause pauses only idle twins, because a pause holds the waiting runs of a group, and not those of a job.
// Paused twins owe nothing, because a group gets its owed runs during the pause, and a job at its end.
func (w *twins) togglePause() {
	switch {
	case w.paused:
		w.note("resume")
		w.Must(errors.Join(w.Resume(w.Ctx, "twin"), w.Resume(w.Ctx, "job"), w.ResumeGroup(w.Ctx, "job", "g")))
	case w.MustGet("twin").State.Unfinished > 0, w.policies.Misfire == chronos.MisfireAll, isDate(w.schedule):
		return
	case w.random.IntN(2) == 0:
		w.note("pause the group")
		w.Must(errors.Join(w.Pause(w.Ctx, "twin", ""), w.PauseGroup(w.Ctx, "job", "g", "")))
	default:
		w.note("pause the job")
		w.Must(errors.Join(w.Pause(w.Ctx, "twin", ""), w.Pause(w.Ctx, "job", "")))
	}
	w.paused = !w.paused
}

func (w *twins) change() { drawn(w, w.editPolicies, w.editSchedule, w.move, w.togglePause)() }

// start lets time pass, perhaps with changes, and runs the open scheduler.
func (w *twins) start() {
	for range w.random.IntN(3) {
		w.wait()
		w.change()
	}
	w.wait()
	w.note("start")
	w.MustHandle(rig.Busy(w.takes))
	w.Start()
	time.Sleep(2 * time.Second) // until both have made up their due times
}

func (w *twins) outage() {
	w.note("stop")
	w.StopFor(0)
	w.start()
}

// repeatsAttempt reports whether one more lost attempt could make suspects of the twins, which then run one by one.
func (w *twins) repeatsAttempt() bool {
	return slices.ContainsFunc(w.Ledger("twin"), func(x chronos.Execution) bool { return !x.Final() && x.Attempt > 1 })
}

func (w *twins) kill() {
	if w.repeatsAttempt() {
		return
	}
	w.note("kill")
	next := w.Crash()
	w.Stop()
	w.Node = next
	w.start()
}

func (w *twins) backUpOrRestore() {
	if w.repeatsAttempt() {
		return
	}
	if w.backup == nil {
		w.note("backup")
		var file bytes.Buffer
		w.Must(w.Backup(w.Ctx, &file))
		w.backup = file.Bytes()
		return
	}
	w.Opts.Dir = w.T.TempDir()
	w.StopFor(0)
	options := chronos.RestoreOptions{CarryOn: drawn(w, false, true)}
	w.note("restore", options.CarryOn)
	w.Must(w.RestoreWith(w.Ctx, bytes.NewReader(w.backup), options))
	twin := w.MustGet("twin")
	w.backup = nil
	w.schedule = twin.Schedule
	w.payload = twin.Payload
	w.paused = twin.State.Paused
	w.policies.Misfire = twin.Misfire
	w.policies.CatchUpWindow = twin.CatchUpWindow
	w.editPolicies()
	w.start()
}

// history lists the records of a job, without those of pauses, which a group writes sooner.
func (w *twins) history(job string) (lines []string) {
	for _, x := range w.Ledger(job) {
		if x.Reason != chronos.ReasonPaused {
			lines = append(lines, rig.RecordText(chronos.Execution{Origin: x.Origin, Due: x.Due, RangeTo: x.RangeTo, Count: x.Count, Status: x.Status, Reason: x.Reason}))
		}
	}
	return lines
}

func (w *twins) compare() {
	calls := map[string][]string{}
	for _, x := range w.Calls() {
		calls[x.Job] = append(calls[x.Job], fmt.Sprint(x.Due, " ", string(x.Payload)))
	}
	w.ForgetCalls()
	rig.WantSame(w.T, "calls", slices.Sorted(slices.Values(calls["job"])), slices.Sorted(slices.Values(calls["twin"])))
	rig.WantSame(w.T, "history", w.history("job"), w.history("twin"))
	g, err := w.ScheduleOf(w.Ctx, "job", "g")
	w.Must(err)
	if want := w.MustGet("twin").State; !g.NextDue.Equal(want.NextDue) || g.Paused != want.Paused {
		w.T.Errorf("the group is due at %v (paused: %v), and the job at %v (%v)", g.NextDue, g.Paused, want.NextDue, want.Paused)
	}
}

func TestGroupHasTheDueTimesOfAJob(t *testing.T) {
	t.Parallel()
	for round := range testlong.Size(2, 12) {
		t.Run(strconv.Itoa(round), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				rig.PassesDays(t)
				time.Sleep(time.Until(time.Date(2000, 3, 25, 0, 0, 2, 0, time.UTC))) // Berlin's clocks change the next day
				w := &twins{Node: &rig.Node{T: t, Ctx: context.Background()}, random: testseed.Rand(t)}
				w.Opts = chronos.Options{Dir: t.TempDir(), DrainTimeout: time.Millisecond}
				w.Open()
				defer func() { w.Stop() }()
				w.policies.Overlap = drawn(w, append([]chronos.Overlap{"", ""}, rig.Overlaps...)...)
				w.takes = drawn(w, time.Minute, time.Minute, 70*time.Minute+1300*time.Millisecond) // no run ends at a due time
				w.unzoned = chronos.Cron("0 * * * *")
				w.editPolicies()
				w.move()
				w.start()
				for step := 0; step < 20 && !t.Failed(); step++ {
					drawn(w, w.change, w.change, w.change, w.outage, w.kill, w.backUpOrRestore)()
					w.wait()
					w.compare()
				}
			})
		})
	}
}

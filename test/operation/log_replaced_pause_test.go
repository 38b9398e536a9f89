package operation

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

const replacedPause = "a pause with an end has replaced a pause without one"

func forAnHour() chronos.PauseOptions { return chronos.PauseOptions{Until: time.Now().Add(time.Hour)} }

// wantReplacedPauses compares the jobs and the actors of the pauses that the log reports as replaced.
func wantReplacedPauses(t *testing.T, book *logbook, want ...string) {
	t.Helper()
	var got []string
	for _, line := range book.about(replacedPause) {
		got = append(got, fmt.Sprint(line.fields["job"], " of ", line.fields["paused_by"]))
	}
	rig.WantSame(t, "replaced pauses", got, want)
}

func TestLogWarnsOfAReplacedPause(t *testing.T) {
	t.Parallel()
	type step func(*rig.Node)
	stop := func(actor string) step {
		return func(r *rig.Node) { r.Must(r.Pause(chronos.WithActor(r.Ctx, actor), "job", "")) }
	}
	wait := func(actor string) step {
		return func(r *rig.Node) { r.Must(r.PauseWith(chronos.WithActor(r.Ctx, actor), "job", forAnHour())) }
	}
	stopAll := func(r *rig.Node) {
		_, err := r.PauseAll(r.Ctx, nil, "")
		r.Must(err)
	}
	stopAllAsAda := func(r *rig.Node) {
		_, err := r.PauseAll(chronos.WithActor(r.Ctx, "ada"), nil, "")
		r.Must(err)
	}
	hold := func(r *rig.Node) {
		r.Must(r.PauseWith(chronos.WithActor(r.Ctx, "app"), "job", chronos.PauseOptions{HoldAll: true}))
	}
	later := func(*rig.Node) { time.Sleep(time.Second) }
	waitAll := func(r *rig.Node) {
		_, err := r.PauseAllWith(r.Ctx, nil, forAnHour())
		r.Must(err)
	}
	run := func(payload string) step {
		return func(r *rig.Node) {
			r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte(payload)})
			time.Sleep(time.Second)
		}
	}
	refused := func(r *rig.Node) {
		ctx, cancel := context.WithCancel(r.Ctx)
		cancel()
		rig.WantError(r.T, r.PauseWith(ctx, "job", forAnHour()), context.Canceled)
		rig.WantError(r.T, r.PauseWith(r.Ctx, "job", chronos.PauseOptions{Until: rig.Epoch}), chronos.ErrInvalid)
	}
	advice := func(r *rig.Node) {
		if !r.MustGet("job").State.Paused {
			wait("")(r)
		}
	}
	resume := func(r *rig.Node) { r.Must(r.Resume(r.Ctx, "job")) }
	restart := func(r *rig.Node) { r.StopFor(time.Second) }

	for name, c := range map[string]struct {
		steps []step
		whose string // "" if there is no warning
	}{
		"a handler replaces an operator's":    {[]step{stop("ada"), run("429")}, "ada"},
		"a handler replaces a nameless one":   {[]step{stop(""), run("429")}, "(no actor)"},
		"a handler replaces a handler's":      {[]step{run("stop"), run("429")}, "(no actor)"},
		"another actor":                       {[]step{stop("ada"), wait("bob")}, "ada"},
		"an actor replaces a nameless one":    {[]step{stop(""), wait("bob")}, "(no actor)"},
		"a nameless one of another process":   {[]step{stop(""), restart, wait("")}, "(no actor)"},
		"an operator has joined a pause":      {[]step{stop(""), stop("ada"), wait("")}, "ada"},
		"ada has joined an actor's pause":     {[]step{stop("app"), stop("ada"), wait("app")}, "ada"},
		"ada has joined with PauseAll":        {[]step{stop("app"), stopAllAsAda, wait("app")}, "ada"},
		"a nameless caller has joined":        {[]step{stop("app"), stop(""), wait("app")}, "(no actor)"},
		"the actor repeats a joined pause":    {[]step{stop("app"), stop("ada"), stop("app"), stop("app"), wait("app")}, "ada"},
		"the actor holds a joined pause":      {[]step{stop("app"), stop("ada"), hold, wait("app")}, "ada"},
		"the actor repeats its own pause":     {[]step{stop("app"), stop("app"), wait("app")}, ""},
		"a joined pause that is over":         {[]step{stop("app"), stop("ada"), resume, stop("app"), wait("app")}, ""},
		"a hold after a pause that is over":   {[]step{stop("ada"), resume, later, hold, wait("app")}, ""},
		"ada has joined in another process":   {[]step{stop("app"), stop("ada"), restart, wait("app")}, ""},
		"PauseAllWith":                        {[]step{stop("ada"), waitAll}, "ada"},
		"the pause after a failure":           {[]step{run("fail"), wait("")}, "chronos"},
		"twice":                               {[]step{stop("ada"), wait(""), stop("bob"), wait("")}, "ada"},
		"the same actor":                      {[]step{stop("ada"), restart, wait("ada")}, ""},
		"the program's own":                   {[]step{stop(""), stop(""), wait("")}, ""},
		"the program's own, of all jobs":      {[]step{stopAll, waitAll}, ""},
		"no pause":                            {[]step{run("429"), run("429")}, ""},
		"a pause that had an end":             {[]step{wait("ada"), run("429")}, ""},
		"a pause that is over":                {[]step{stop("ada"), resume, run("429")}, ""},
		"a pause without an end replaces one": {[]step{wait("ada"), stop("bob"), stop("")}, ""},
		"the advice":                          {[]step{stop("ada"), advice}, ""},
		"a call that fails":                   {[]step{stop("ada"), refused}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var book logbook
			rig.OnDisk(t, chronos.Options{Logger: book.logger("")}, func(r *rig.Node) {
				r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
					switch string(x.Payload) {
					case "fail":
						return rig.ErrBoom
					case "stop":
						return r.Pause(ctx, x.Job, "")
					}
					return r.PauseWith(ctx, x.Job, forAnHour())
				})
				r.MustPut(chronos.Job{PauseOnFailure: true})
				r.Start()
				for _, step := range c.steps {
					step(r)
				}
				if c.whose == "" {
					wantReplacedPauses(t, &book)
					return
				}
				wantReplacedPauses(t, &book, "job of "+c.whose)
				if r.MustGet("job").State.PausedUntil.IsZero() {
					t.Error("the newest call does not count")
				}
			})
		})
	}
}

// A follower may not have applied the operator's pause when the call begins.
func TestFollowerWarnsOfAReplacedPause(t *testing.T) {
	t.Parallel()
	var book logbook
	rig.WithNodes(t, clusterWithLogbook(&book), func(t *testing.T, c *rig.Cluster) {
		c.MustPut(chronos.Job{ID: "job", Handler: "h"})
		follower := c.Follower()
		until := rig.At("01:00:00")
		rig.WantError(t, c.Nodes[follower].PauseWith(t.Context(), "job", chronos.PauseOptions{Until: until}), nil)
		rig.WantError(t, c.LeaderNode().Pause(chronos.WithActor(t.Context(), "ada"), "job", "it charges twice"), nil)
		rig.WantError(t, c.Nodes[follower].PauseWith(chronos.WithActor(t.Context(), "bob"), "job", chronos.PauseOptions{Until: until}), nil)
		time.Sleep(2 * time.Second)
		wantLines(t, book.about(replacedPause), "WARN "+replacedPause+
			"; the job will resume by itself actor=bob job=job pause_note=it charges twice paused_by=ada until=2000-01-01 01:00:00 +0000 UTC")
	})
}

func TestWarningHasTheNoteOfAJoinedPause(t *testing.T) {
	t.Parallel()
	var book logbook
	rig.InMemory(t, chronos.Options{Logger: book.logger("")}, func(r *rig.Node) {
		r.MustPut(chronos.Job{})
		app := chronos.WithActor(r.Ctx, "app")
		r.Must(r.Pause(app, "job", "429"))
		r.Must(r.Pause(chronos.WithActor(r.Ctx, "ada"), "job", "it charges twice"))
		r.Must(r.PauseWith(app, "job", chronos.PauseOptions{Until: rig.At("01:00:00")}))
		wantLines(t, book.about(replacedPause), "WARN "+replacedPause+
			"; the job will resume by itself actor=app job=job pause_note=it charges twice paused_by=ada until=2000-01-01 01:00:00 +0000 UTC")
	})
}

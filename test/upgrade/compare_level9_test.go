//go:build campaign

package upgrade

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

// isOfWholeJob reports whether an event has one of some actions, for a job and not for one of its groups.
func isOfWholeJob(e story.Event, p story.Plan, actions ...story.Action) bool {
	return e.Job == p.Job.ID && e.Group == "" && slices.Contains(actions, e.Action)
}

// No story starts a run by hand or a backfill, or redrives by ID in a pause what HoldAll would treat otherwise.
func pauseHoldsAll(p story.Plan, events []story.Event) []story.Event {
	for i, e := range events {
		events[i].HoldsAll = e.HoldsAll || isOfWholeJob(e, p, story.Pause)
	}
	return events
}

func onlyHoldShowsAsHold(c story.Case) {
	if state := c.Was.States[""]; len(c.Events(story.Hold)) == 0 {
		state.HoldsAll = false
		c.Was.States[""] = state
	}
}

func repairAfterPause(p story.Plan, events []story.Event) []story.Event {
	if p.Job.Misfire != chronos.MisfireAll && p.Job.Follow.Job == "" {
		return events
	}
	pausedAt := time.Duration(-1)
	var told []story.Event
	for _, e := range events {
		told = append(told, e)
		switch {
		case isOfWholeJob(e, p, story.Pause, story.Hold) && pausedAt < 0:
			pausedAt = e.At
		case isOfWholeJob(e, p, story.Resume) && pausedAt >= 0:
			if p.Theme == story.Switched { // runMissedAtReturn has the earlier ones
				pausedAt = outagesOf(events)[1].Up()
			}
			told = append(told, story.Event{At: e.At, Action: story.RunLeftOut, Job: e.Job, From: pausedAt, To: e.At})
			pausedAt = -1
		}
	}
	return told
}

// resultsWait covers the pauses for which a repair by hand does not come, or comes after retention has dropped results.
func resultsWait(c story.Case) {
	from, until := timeOf(c, story.Pause), timeOf(c, story.Resume)
	isResumed := until < c.Story.Lasts
	if c.Followed == nil || from == c.Story.Lasts || isResumed && (c.Job.Retention.Age == 0 || until < retentionTime(c)) {
		return
	}
	maps.DeleteFunc(c.Was.Runs, func(_ story.RunID, run *story.Run) bool { return from < run.Due() && run.Due() < until })
	results := resultsBetween(c, from, until)
	shares := len(results)
	if c.Job.Follow.Each {
		shares = 1
	}
	began := until
	for parents := range slices.Chunk(results, max(shares, 1)) {
		due := parents[0].LastCall().Began + c.Takes // the followed job takes as long
		id := story.DueID("", due)
		run := &story.Run{Record: story.Record{Due: due, Status: chronos.StatusPending, Parents: len(parents)}}
		for _, p := range parents {
			run.Record.Kept = append(run.Record.Kept, fmt.Sprintf("%s %s", story.DueID("", p.Due()), p.Record.Status))
		}
		if isResumed {
			run.Record.Status, run.Record.Attempt = chronos.StatusSucceeded, 1
			run.Calls = []story.Call{{
				Began: began.Truncate(time.Millisecond), Due: due, Attempt: 1, Previous: story.Newest, Parents: run.Record.Kept,
				Shown: chronos.StatusRunning, Effects: []string{"work"},
			}}
			began += c.Takes + story.Skew(id)
		}
		c.Was.Runs[id] = run
	}
}

// resultsBetween returns the runs of a period that a job follows, oldest first.
func resultsBetween(c story.Case, from, until time.Duration) (results []*story.Run) {
	on := c.Job.Follow.On
	for _, run := range c.Followed.Runs {
		began := run.LastCall().Began
		isFollowed := on == chronos.FollowAny || (on == chronos.FollowFailure) == (run.Record.Status == chronos.StatusFailed)
		if isFollowed && from < began && began < until {
			results = append(results, run)
		}
	}
	slices.SortFunc(results, func(a, b *story.Run) int { return cmp.Compare(a.Due(), b.Due()) })
	return results
}

// timeOf returns when an action first happens, or else the end of the story.
func timeOf(c story.Case, action story.Action) time.Duration {
	if events := c.Events(action); len(events) > 0 {
		return events[0].At
	}
	return c.Story.Lasts
}

// retentionTime returns when retention runs in the story of a service.
func retentionTime(c story.Case) time.Duration {
	return c.Events(story.Kill, story.Stop)[1].Up() + time.Hour
}

func unscheduleCancelsWaiting(c story.Case) {
	for _, e := range c.Events(story.Unschedule) {
		pausedAt, isPaused := time.Duration(0), false
		for _, p := range c.Events(story.Pause, story.Resume) {
			if p.Group == "" && p.At < e.At && isPaused != (p.Action == story.Pause) {
				pausedAt, isPaused = p.At, !isPaused
			}
		}
		for _, run := range c.Was.Runs {
			if r := &run.Record; isPaused && c.Job.Misfire == chronos.MisfireAll && r.Group == e.Group && pausedAt < r.Due && r.Due < e.At {
				r.Status, r.Reason = chronos.StatusCanceled, chronos.ReasonRequest
			}
		}
	}
}

// The longer limit applies until all that began before the pause has ended.
func pauseExtendsMaxElapsed(p story.Plan, events []story.Event) []story.Event {
	pause := slices.IndexFunc(events, func(e story.Event) bool { return isOfWholeJob(e, p, story.Pause, story.Hold) })
	resume := slices.IndexFunc(events, func(e story.Event) bool { return isOfWholeJob(e, p, story.Resume) })
	limit := p.Job.Retry.MaxElapsed
	if limit == 0 || pause < 0 || resume < 0 {
		return events
	}
	from, until := events[pause].At, events[resume].At
	return append(events,
		story.Event{At: from, Action: story.SetMaxElapsed, Job: p.Job.ID, To: limit + until - from},
		story.Event{At: whenUp(events, until+limit), Action: story.SetMaxElapsed, Job: p.Job.ID, To: limit},
	)
}

// outagesOf returns the outages of a process that is alone.
func outagesOf(events []story.Event) []story.Event {
	return slices.DeleteFunc(slices.Clone(events), func(e story.Event) bool { return e.Job != "" || e.Node != "" })
}

// whenUp returns the first time, from one on, at which the process runs.
func whenUp(events []story.Event, at time.Duration) time.Duration {
	for _, e := range outagesOf(events) {
		if e.At <= at && at < e.Up() {
			return e.Up()
		}
	}
	return at
}

func runBehindInterrupted(p story.Plan, events []story.Event) []story.Event {
	if p.Theme != story.Queue || p.Job.Overlap != "" || p.Job.Misfire != "" {
		return events
	}
	schedules := slices.DeleteFunc(slices.Clone(events), func(e story.Event) bool { return e.Job != p.Job.ID || e.Action != story.Schedule })
	if p.Every > 0 {
		schedules = []story.Event{{Every: p.Every}}
	}
	for _, e := range outagesOf(events) {
		for _, s := range schedules {
			if due := e.Up().Truncate(s.Every); due > e.At {
				events = append(events, story.Event{At: e.Up(), Action: story.RunBehind, Job: p.Job.ID, Group: s.Group, From: due, To: due})
			}
		}
	}
	return events
}

// An absence lasts from the first outage of a story until the second.
type absence struct {
	story.Plan
	first, second story.Event
	isPaused      bool // by request
	hasFailed     bool // often enough for a pause
	pausedAt      time.Duration
}

func absenceOf(p story.Plan, events []story.Event) absence {
	outages := outagesOf(events)
	a := absence{Plan: p, first: outages[0], second: outages[1]}
	for _, e := range events {
		lastFailure := e.At.Truncate(p.Every) + time.Duration(p.Job.PauseAfterFailures)*p.Every
		switch {
		case isOfWholeJob(e, p, story.Pause):
			a.isPaused, a.pausedAt = true, e.At
		case isOfWholeJob(e, p, story.Break) && lastFailure < a.first.At:
			a.hasFailed, a.pausedAt = true, lastFailure
		}
	}
	return a
}

// dueIn returns the due times that fall into an outage.
func (a absence) dueIn(outage story.Event) (all []time.Duration) {
	for due := outage.At.Truncate(a.Every) + a.Every; due <= outage.Up(); due += a.Every {
		all = append(all, due)
	}
	return all
}

func runMissedAtReturn(p story.Plan, events []story.Event) []story.Event {
	if p.Theme != story.Switched {
		return events
	}
	a := absenceOf(p, events)
	actor := ""
	if a.redrives() {
		actor = "chronos"
	}
	run := func(from, to time.Duration) {
		events = append(events, story.Event{At: a.second.Up(), Action: story.RunLeftOut, Job: p.Job.ID, Actor: actor, From: from, To: to})
	}
	switch missed := a.dueIn(a.second); {
	case p.Job.Misfire == chronos.MisfireAll:
		run(time.Nanosecond, a.retiredAt())
		run(a.second.At, a.second.Up())
	case a.isPaused || a.hasFailed || len(missed) == 0:
	case p.Job.Misfire == chronos.MisfireEarliest:
		earliest := append(a.dueIn(a.first), missed...)[0]
		run(earliest, earliest)
	case p.Job.Misfire == "":
		run(missed[len(missed)-1], missed[len(missed)-1])
	}
	return events
}

// The planner records the due times of the second outage, unless the return does so with those of the first.
func outageInAbsenceIsMissed(c story.Case) {
	if c.Theme != story.Switched {
		return
	}
	a := absenceOf(c.Plan, c.Story.Events)
	for _, due := range a.dueIn(a.second) {
		switch run := c.Was.Runs[story.DueID("", due)]; {
		case run == nil || len(run.Calls) > 0 || a.hasFailed:
		case a.isPaused:
			if len(c.Events(story.Resume)) == 0 && !a.redrives() {
				run.Record = story.Record{}
			}
		case !a.redrives():
			run.Record.Status, run.Record.Reason = chronos.StatusMissed, chronos.ReasonCatchUp
		}
	}
}

// retiredAt returns when the job stops having due times. Those of a paused job wait until the program has retired it,
// which takes up to a minute.
func (a absence) retiredAt() time.Duration {
	if a.isPaused || a.hasFailed {
		return a.first.Up() + time.Minute
	}
	return a.first.Up()
}

// redrives reports whether due times from before the retirement still have to run, so that the return redrives them.
func (a absence) redrives() bool {
	if a.isPaused || a.hasFailed {
		return a.Job.Misfire == chronos.MisfireAll && a.retiredAt().Truncate(a.Every) > a.pausedAt
	}
	return (a.Job.Misfire == chronos.MisfireAll || a.Job.Misfire == chronos.MisfireEarliest) && len(a.dueIn(a.first)) > 0
}

// The earlier release gives an item the job's success, unless its group has a schedule.
func successIsOfOwnGroup(c story.Case) {
	if len(c.Events(story.Schedule)) > 0 {
		return
	}
	for was, is := range c.Runs() {
		for i, call := range was.Calls {
			switch {
			case call.Group == "":
			case i > 0 && i < len(is.Calls) && is.Calls[i-1].Previous != story.None && is.Calls[i].Previous == story.None && isLastSuccess(c, call, story.None):
				was.Calls[i].Previous = story.None
			case i > 0:
				was.Calls[i].Previous = story.Unchanged
			case len(is.Calls) > 0 && isLastSuccess(c, call, is.Calls[0].Previous):
				was.Calls[i].Previous = is.Calls[0].Previous
			default:
				was.Calls[i].Previous = story.Newest
			}
		}
	}
}

// isLastSuccess reports whether a run is the one that has last succeeded in the group of a call. It may be younger than
// a delayed item. It counts as None once it is too old for the history.
func isLastSuccess(c story.Case, call story.Call, named story.RunID) bool {
	var last story.RunID
	var began time.Duration
	for id, run := range c.Was.Runs {
		if done := run.LastCall(); done.Group == call.Group && done.Error == "" && run.Record.Status != chronos.StatusLost && began < done.Began && done.Began < call.Began {
			last, began = id, done.Began
		}
	}
	if age := c.Job.Retention.Age; last != "" && age > 0 && began+age < retentionTime(c) && retentionTime(c) < call.Began {
		return named == story.None
	}
	return last != "" && named == last
}

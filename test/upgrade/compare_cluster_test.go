//go:build campaign

package upgrade

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

// These functions are about jobs that only some nodes define. The table intended has their reasons.

// restartTakes is how long a node that is down keeps its jobs.
const restartTakes = time.Minute

// A gap is a time in which Chronos has retired a job with a schedule, because no running node defines it.
type gap struct{ from, to time.Duration }

// A cause is what the node that ends a gap knows about it.
type cause int

const (
	outage     cause = iota // it had the job in its last life
	absence                 // its last life lacked the job
	lostVolume              // it has forgotten its last life
)

// gapsOf returns the gaps that have one cause. It goes by the story alone, so that no outcome can excuse itself.
func gapsOf(c story.Case, wanted cause) (gaps []gap) {
	isPaused := len(c.Events(story.Pause)) > 0 // throughout, so all its due times are skipped in each release
	if c.Theme != story.Placed || c.Every == 0 || isPaused || len(c.Nodes) > 1 {
		return nil
	}
	isInCode := len(c.Nodes) > 0
	wasInCode := isInCode
	retiredAt := c.Story.Lasts
	for _, e := range eventsOfHome(c) {
		switch e.Action {
		case story.Leave, story.Return:
			isInCode = e.Action == story.Return
		case story.Kill, story.Stop:
			if wasInCode {
				retiredAt = e.At + restartTakes
			}
		case story.Start:
			if isInCode && retiredAt < e.At && causeOf(e, wasInCode) == wanted {
				gaps = append(gaps, gap{retiredAt, e.At})
			}
			if isInCode {
				retiredAt = c.Story.Lasts
			} else if wasInCode {
				retiredAt = min(retiredAt, e.At)
			}
			wasInCode = isInCode
		}
	}
	return gaps
}

// eventsOfHome returns what happens to the only node that ever defines a job.
func eventsOfHome(c story.Case) []story.Event {
	homes := slices.Clone(c.Nodes)
	for _, e := range c.Events(story.Return) {
		homes = append(homes, e.Node)
	}
	return slices.DeleteFunc(c.Events(), func(e story.Event) bool { return !slices.Contains(homes, e.Node) })
}

func causeOf(start story.Event, hadJob bool) cause {
	switch {
	case !hadJob:
		return absence
	case start.LosesVolume:
		return lostVolume
	}
	return outage
}

func absenceFromNodeIsAPause(c story.Case) {
	for _, g := range gapsOf(c, absence) {
		skipBetween(c, g.from, g.to)
	}
}

func gapWithoutVolumeIsAPause(c story.Case) {
	for _, g := range gapsOf(c, lostVolume) {
		skipBetween(c, g.from, g.to)
	}
}

func outageIsNoPause(c story.Case) {
	for _, g := range gapsOf(c, outage) {
		applyMisfire(c, g)
	}
}

// applyMisfire treats the due times that a gap has skipped as missed.
func applyMisfire(c story.Case, g gap) {
	back := g.to.Truncate(time.Minute)
	var missed []*story.Run
	isBusy := false // with a run from before the retirement, which has waited for the node
	for was := range c.Runs() {
		switch due := was.Due(); {
		case due < g.from:
			isBusy = isBusy || was.LastCall().Began == back
		case due < g.to && was.Record.Reason == chronos.ReasonPaused:
			was.Record.Status = chronos.StatusMissed
			was.Record.Reason = chronos.ReasonCatchUp
			missed = append(missed, was)
		}
	}
	for _, was := range runsLate(c.Job.Misfire, missed) {
		if isBusy && c.Job.Misfire != chronos.MisfireAll {
			was.Record.Status = chronos.StatusSkipped
			was.Record.Reason = chronos.ReasonOverlap
		} else {
			addCall(was, back, story.JobPayload, "")
		}
	}
}

// runsLate returns the missed due times that a policy chooses.
func runsLate(policy chronos.Misfire, missed []*story.Run) []*story.Run {
	switch {
	case policy == chronos.MisfireSkip || len(missed) == 0:
		return nil
	case policy == chronos.MisfireAll:
		return missed
	case policy == chronos.MisfireEarliest:
		return missed[:1]
	}
	return missed[len(missed)-1:]
}

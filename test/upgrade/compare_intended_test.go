//go:build campaign

package upgrade

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/test/upgrade/internal/story"
)

// An intention is a way in which this tree differs from some releases on purpose.
type intention struct {
	// unlike lists the releases with the old behavior. The row applies if the earlier release is one of them, and the later
	// one is not.
	unlike []release
	reason string
	// reconcile finds the situation, and edits Case.Was into what the program must see now. The exact comparison follows,
	// so a row hides only what it writes. It must not copy from Case.Is what it has not checked.
	reconcile func(story.Case)
}

var (
	level7 = []release{releaseOfLevel7}
	level8 = []release{releaseOfLevel8}
	level9 = []release{releaseOfLevel9}
	upTo8  = []release{releaseOfLevel7, releaseOfLevel8}
)

// intended has the rows, which apply in this order.
var intended = []intention{
	{level7, "the handler of a prefetched item reads that it is running", prefetchedShowsAsRunning},
	{level7, "a kill uses up the attempt number of a prefetched item, which may have run", killUsesUpAttempt},
	{level7, "after two kills, items wait for each other three minutes at most", suspectsWaitBriefly},
	{level7, "MaxElapsed ends no work that an outage has only interrupted", deadlineNeedsFailure},
	{level7, "errors.As finds a stored error with unexported fields, so a paid order keeps to its path", storedErrorKeepsType},
	{level7, "a run with a stored step keeps its payload while it sleeps or is under way", startedRunKeepsPayload},
	{level7, "a new schedule with StartingAt(now) runs at once", startingNowRuns},
	{level7, "an Until that has passed ends a schedule, instead of being refused", passedUntilIsTaken},
	{level7, "Redrive by ID runs skipped due times", redriveRunsSkipped},
	{level7, "Redrive by ID repeats a failed run after Unschedule", redriveOutlastsSchedule},
	{level7, "PauseAfterFailures counts customers, so that one cannot pause all", customersFailOnce},
	{level7, "failures under MisfireAll outlast Retention.Count, because they are owed", owedFailuresStay},
	{level7, "due times that a pause skips under MisfireAll outlast Retention, because they are owed", owedDueTimesStay},
	{level7, "a paused follower without a Retention.Age keeps the results that it skips", pausedFollowerKeepsResults},
	{level7, "a job that returns to the code keeps its keys", returningJobKeepsKeys},
	{level7, "a job that returns to the code keeps a requested pause", returningJobKeepsPause},
	{level7, "a job that returns to the code keeps its previous success", returningJobKeepsSuccess},
	{level8, "a plain redrive repeats no step that a later one may have replaced, so a payout needs FailedSteps", redriveKeepsSteps},
	{level8, "the attempt after a failure gets the edited payload, also with a stored step", failedRunTakesEdit},
	{level8, "a new schedule starts without a previous success", newScheduleHasNoSuccess},
	{upTo8, "unfinished work carries no previous success between a removed schedule and the next", unfinishedWorkSharesNoSuccess},
	{upTo8, "a job that returns to the code has the due times of its absence as skipped, and runs none", absenceIsAPause},
	{level8, "a job skips the due times of a gap if the node that brings it back has run without it", absenceFromNodeIsAPause},
	{level8, "a job skips the due times of a gap if the node that brings it back has lost its volume", gapWithoutVolumeIsAPause},
	{level8, "only failures after its return keep a returning job paused", returnForgivesFailures},
	{upTo8, "a paused follower keeps results for its Retention.Age, and then their number", keptResultsExpire},
	{upTo8, "no retry runs a due time beyond Until", untilEndsRetry},
	{upTo8, "no bulk repair runs a failure beyond Until", untilEndsFailure},
	{level8, "no bulk repair runs a skipped due time beyond the Until of a job's own schedule", untilEndsOwedWorkOfJob},
	{level8, "a customer who returns does not owe what Until has ended", returnRevivesNothing},
	{level8, "no bulk repair runs what a group's pause with an actor has skipped", holidayIsNotOwed},
	{upTo8, "under MisfireAll, the start of a new plan has a record", startOfPlanIsRecorded},
	{level8, "a bulk repair runs the start of a new plan", startOfPlanIsOwed},
	{upTo8, "a new schedule that MaxRuns leaves without a run has a record, if it is a group's or under MisfireAll", lackOfRunsIsRecorded},
	{upTo8, "a shorter After postpones no run", shorterDelayKeepsRun},
	{level8, "a bulk repair runs a failure whose retry has worked for the group's new schedule", passedFailureIsRepaired},
	{level9, "Misfire applies to a gap if the node that brings the job back was only down", outageIsNoPause},
	{level9, "a job's own new schedule that MaxRuns leaves without a run has a record only under MisfireAll", ownLackOfRunsNeedsMisfireAll},
}

// addCall gives a run one more call of the work Plain, which ends the run.
func addCall(run *story.Run, began time.Duration, payload string, failure story.Class) {
	run.Record.Attempt++
	run.Record.Reason = chronos.ReasonNone
	run.Record.Status = chronos.StatusFailed
	call := story.Call{
		Began: began, Group: run.Group(), Due: run.Due(), Attempt: run.Record.Attempt, Payload: payload,
		Previous: story.Newest, Shown: chronos.StatusRunning, Error: failure,
	}
	if len(run.Calls) > 0 {
		call.Previous = story.Unchanged
	}
	if failure == "" {
		call.Effects = []string{"work"}
		run.Record.Status = chronos.StatusSucceeded
	}
	run.Calls = append(run.Calls, call)
}

// skipBetween lets a pause skip the due times of a job between two times.
func skipBetween(c story.Case, from, to time.Duration) {
	for due := from.Truncate(c.Every) + c.Every; due < to; due += c.Every {
		c.Was.Runs[story.DueID("", due)] = &story.Run{Record: story.Record{Due: due, Status: chronos.StatusSkipped, Reason: chronos.ReasonPaused}}
	}
}

// resultsDuringPause returns the runs that a job would have followed without its pause, oldest first.
func resultsDuringPause(c story.Case) (results []*story.Run) {
	if c.Followed == nil {
		return nil
	}
	on := c.Job.Follow.On
	for _, run := range c.Followed.Runs {
		began := run.LastCall().Began
		isFollowed := on == chronos.FollowAny || (on == chronos.FollowFailure) == (run.Record.Status == chronos.StatusFailed)
		if isFollowed && timeOf(c, story.Pause) < began && began < timeOf(c, story.Resume) {
			results = append(results, run)
		}
	}
	slices.SortFunc(results, func(a, b *story.Run) int { return cmp.Compare(a.Due(), b.Due()) })
	return results
}

// keepResults gives a paused follower the record of some results, unless there are none.
func keepResults(c story.Case, results []*story.Run) *story.Record {
	if len(results) == 0 {
		return nil
	}
	due := results[0].LastCall().Began + c.Takes // the followed job takes as long
	run := &story.Run{Record: story.Record{Due: due, Status: chronos.StatusSkipped, Reason: chronos.ReasonPaused, Parents: len(results)}}
	for _, result := range results {
		run.Record.Kept = append(run.Record.Kept, fmt.Sprintf("%s %s", story.DueID("", result.Due()), result.Record.Status))
	}
	c.Was.Runs[story.DueID("", due)] = run
	return &run.Record
}

// timeOf returns when the first event with one of some actions happens, or else the end of the story.
func timeOf(c story.Case, actions ...story.Action) time.Duration {
	if events := c.Events(actions...); len(events) > 0 {
		return events[0].At
	}
	return c.Story.Lasts
}

// lastStart returns when the process has started after its last outage.
func lastStart(c story.Case) time.Duration {
	outages := c.Events(story.Kill, story.Stop)
	return outages[len(outages)-1].Up()
}

func isWithin(at, from, limit time.Duration) bool { return from <= at && at <= from+limit }

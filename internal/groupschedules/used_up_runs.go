package groupschedules

import (
	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/store"
)

// An edit does not restart the count of Job.MaxRuns. If it changes the times, the history records the plan that gets no
// run. A new payload alone leaves no such trace, so the log reports it.

// usedUpRuns follows the commands of one call that give a new payload to a group without runs left. A nil *usedUpRuns
// follows none.
type usedUpRuns struct {
	maxRuns uint64
	isRead  bool            // maxRuns is the job's; one read serves all groups of a call
	groups  map[string]bool // those that have such a command under way
}

// followingUsedUpRuns returns an OfJob for one call. Pass the outcomes of that call to warnIfRunsUsedUp.
func (o OfJob) followingUsedUpRuns() OfJob {
	o.usedUp = &usedUpRuns{groups: map[string]bool{}}
	return o
}

// noteCommand notes what the newest command for a series changes.
func (u *usedUpRuns) noteCommand(r *store.Reader, s planner.GroupSeries, keepsTimes bool) error {
	if u == nil {
		return nil
	}
	delete(u.groups, s.Group)
	if !keepsTimes {
		return nil
	}
	if !u.isRead {
		job, err := r.Job(s.Job)
		if err != nil {
			return err
		}
		u.maxRuns = uint64(job.GetDefinition().GetMaxRuns())
		u.isRead = true
	}
	if u.maxRuns > 0 && s.Record.State.Runs >= u.maxRuns {
		u.groups[s.Group] = true
	}
	return nil
}

func (o OfJob) warnIfRunsUsedUp(out commit.Outcome) {
	group := out.Cmd.GetScheduleGroup().GetGroup()
	isUsedUp := o.usedUp.groups[group]
	delete(o.usedUp.groups, group)
	if !isUsedUp || !out.Res.GetChanged() {
		return
	}
	o.WarnOnce(o.Job, "chronos: Schedule has changed only the payload of a group that has used up MaxRuns; the group gets no further due time",
		"group", group, "max_runs", o.usedUp.maxRuns,
		"advice", "to count anew, call Unschedule and then Schedule; or give each piece of work, such as an invoice, its own group")
}

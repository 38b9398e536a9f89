package groupschedules

import (
	"bytes"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// An edit does not restart the count of Job.MaxRuns. If it begins a new plan, the history records that the plan gets no
// run. A new payload for the old plan, or for that plan in another zone, leaves no such trace, so the log reports it.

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
func (u *usedUpRuns) noteCommand(r *store.Reader, s planner.GroupSeries, edit *raftfsm.ScheduleGroup) error {
	if u == nil {
		return nil
	}
	delete(u.groups, s.Group)
	if s.Record == nil || edit.LeftOut.GetAllRuns() || endsSchedule(s, edit) {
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
	if u.maxRuns == 0 || s.Record.State.Runs < u.maxRuns {
		return nil
	}
	old, err := payloadOf(r, s)
	if err != nil || bytes.Equal(old, edit.Payload) {
		return err
	}
	u.groups[s.Group] = true
	return nil
}

// endsSchedule reports whether an edit sets an end that leaves no due time. Its caller expects no further run.
func endsSchedule(s planner.GroupSeries, edit *raftfsm.ScheduleGroup) bool {
	return edit.Timing.Schedule != s.Record.Timing.Schedule && edit.Timing.Until != 0 && edit.NextDue == 0
}

func (o OfJob) warnIfRunsUsedUp(out commit.Outcome) {
	group := out.Cmd.GetScheduleGroup().GetGroup()
	isUsedUp := o.usedUp.groups[group]
	delete(o.usedUp.groups, group)
	if !isUsedUp || !out.Res.GetChanged() {
		return
	}
	o.WarnOnce(o.Job, "chronos: Schedule has changed the payload of a group that has used up MaxRuns; the group gets no further due time",
		"group", group, "max_runs", o.usedUp.maxRuns,
		"advice", "to count anew, call Unschedule and then Schedule; or give each piece of work, such as an invoice, its own group")
}

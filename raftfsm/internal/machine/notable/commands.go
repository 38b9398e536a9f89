package notable

import (
	"cmp"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// NoteCommand records what an applied command has changed. Changes of single jobs go through NoteJobChange.
func (w Writer) NoteCommand(c *command.Command, res *command.Result) error {
	switch {
	case res.Code != command.Code_CODE_OK:
		return nil
	case c.PartOf != nil && c.GetOpen() != nil:
		return w.noteRelease(c.PartOf, c.GetOpen().Node)
	case c.PartOf.GetKind() == store.NotableKind_NOTABLE_RECOVERED:
		return w.noteRecovery(c.PartOf, c.Actor)
	case !res.Changed:
		return nil
	case c.PartOf != nil:
		return w.countInBulkAction(c, res)
	}
	// A cancel, a redrive or a group's schedule without an actor is a program's routine work, and is not recorded. So are
	// a trigger, its move or its cancellation, and a signal, unless a person has asked for them.
	isByHand := c.ByHand && w.HasLastWord
	switch b := c.Body.(type) {
	case *command.Command_Trigger:
		if isByHand {
			return w.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_TRIGGERED, Actor: c.Actor, Note: c.Note, Group: b.Trigger.Group}, b.Trigger.Job)
		}
	case *command.Command_MoveTrigger:
		if isByHand {
			return w.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_MOVED, Actor: c.Actor}, b.MoveTrigger.Job)
		}
	case *command.Command_Signal:
		if isByHand {
			return w.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_SIGNALED, Actor: c.Actor}, b.Signal.Job)
		}
	case *command.Command_PauseGroup:
		return w.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_GROUP_PAUSED, Actor: c.Actor, Note: c.Note, Group: b.PauseGroup.Group}, b.PauseGroup.Job)
	case *command.Command_ResumeGroup:
		return w.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_GROUP_RESUMED, Actor: c.Actor, Group: b.ResumeGroup.Group}, b.ResumeGroup.Job)
	case *command.Command_PauseInAllJobs:
		n := &store.Notable{Kind: store.NotableKind_NOTABLE_GROUP_PAUSED, Actor: c.Actor, Note: c.Note, Group: b.PauseInAllJobs.Group, Selection: store.InAllJobs}
		if b.PauseInAllJobs.Ends {
			n.Kind = store.NotableKind_NOTABLE_GROUP_RESUMED
		}
		return w.countInSeries(n, "")
	case *command.Command_ScheduleGroup:
		if c.Actor != "" {
			return w.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_GROUP_SCHEDULED, Actor: c.Actor, Group: b.ScheduleGroup.Group}, b.ScheduleGroup.Job)
		}
	case *command.Command_UnscheduleGroup:
		if c.Actor != "" {
			return w.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_GROUP_UNSCHEDULED, Actor: c.Actor, Group: b.UnscheduleGroup.Group}, b.UnscheduleGroup.Job)
		}
	case *command.Command_Cancel:
		if isByHand || (c.Actor != "" && !b.Cancel.UnlessStarted) {
			return w.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_CANCELED, Actor: c.Actor}, b.Cancel.Job)
		}
	case *command.Command_Redrive, *command.Command_MakeUp:
		if isByHand || c.Actor != "" {
			return w.countInSeries(&store.Notable{Kind: store.NotableKind_NOTABLE_REDRIVEN, Actor: c.Actor}, cmp.Or(c.GetRedrive().GetJob(), c.GetMakeUp().GetJob()))
		}
	}
	return nil
}

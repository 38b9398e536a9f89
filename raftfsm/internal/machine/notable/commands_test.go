package notable

import (
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
)

func cancel(actor, job string) *command.Command {
	return &command.Command{Actor: actor, Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: job}}}
}

func pauseGroup(actor, note, group string) *command.Command {
	return &command.Command{Actor: actor, Note: note, Body: &command.Command_PauseGroup{PauseGroup: &command.PauseGroup{Job: "j", Group: group}}}
}

// TestWhichCallsAreNotable makes each call once without an actor, and once with one.
func TestWhichCallsAreNotable(t *testing.T) {
	f := newFixture(t)
	for _, actor := range []string{"", "ada"} {
		for _, c := range []*command.Command{
			pauseGroup("", "", "g"),
			{Body: &command.Command_ResumeGroup{ResumeGroup: &command.ResumeGroup{Job: "resumed", Group: "g"}}},
			{Body: &command.Command_ScheduleGroup{ScheduleGroup: &command.ScheduleGroup{Job: "scheduled", Group: "g"}}},
			{Body: &command.Command_UnscheduleGroup{UnscheduleGroup: &command.UnscheduleGroup{Job: "unscheduled", Group: "g"}}},
			cancel("", "canceled"),
			{Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "unstarted", UnlessStarted: true}}},
			{Body: &command.Command_Redrive{Redrive: &command.Redrive{Job: "redriven"}}},
			{Body: &command.Command_MakeUp{MakeUp: &command.MakeUp{Job: "made-up"}}},
			{Body: &command.Command_Trigger{Trigger: &command.Trigger{Job: "triggered"}}},
		} {
			c.Actor, c.Note = actor, "why"
			f.note(c)
		}
	}
	f.want(summary, "GROUP_PAUSED ada why g 1 [j]; GROUP_PAUSED why g 1 [j]; "+
		"GROUP_RESUMED ada g 1 [resumed]; GROUP_RESUMED g 1 [resumed]; "+
		"CANCELED ada 1 [canceled]; REDRIVEN ada 2 [redriven made-up]; "+
		"GROUP_SCHEDULED ada g 1 [scheduled]; GROUP_UNSCHEDULED ada g 1 [unscheduled]")
}

func TestCallsWithoutEffectAreNotNotable(t *testing.T) {
	f := newFixture(t)
	f.must(f.NoteCommand(cancel("ada", "unchanged"), &command.Result{}))
	f.must(f.NoteCommand(cancel("ada", "refused"), &command.Result{Code: command.Code_CODE_CONFLICT, Changed: true}))
	f.note(cancel("ada", "changed"))
	f.want(effect, "1 [changed]")
}

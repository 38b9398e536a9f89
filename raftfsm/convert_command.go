package raftfsm

import "github.com/chronos-go/chronos/raftfsm/internal/command"

// toLog converts a command to the type that the log and the state machine use.
func (c *Command) toLog() *command.Command {
	out := &command.Command{Id: c.GetId(), Now: c.GetNow(), Actor: c.GetActor(), Note: c.GetNote()}
	if c != nil && len(c.unknownFields) > 0 { // kept, so that they are refused later and not silently lost
		out.ProtoReflect().SetUnknown(c.unknownFields)
	}
	if !c.copyJobBodyTo(out) {
		c.copyOtherBodyTo(out)
	}
	return out
}

// copyJobBodyTo copies the body of c to out if it is about jobs and their executions, and reports whether it is.
func (c *Command) copyJobBodyTo(out *command.Command) bool {
	switch b := c.GetBody().(type) {
	case *Command_Put:
		out.Body = &command.Command_Put{Put: b.Put}
	case *Command_Delete:
		out.Body = &command.Command_Delete{Delete: b.Delete}
	case *Command_Pause:
		out.Body = &command.Command_Pause{Pause: b.Pause}
	case *Command_Resume:
		out.Body = &command.Command_Resume{Resume: b.Resume}
	case *Command_Fire:
		out.Body = &command.Command_Fire{Fire: b.Fire}
	case *Command_Trigger:
		out.Body = &command.Command_Trigger{Trigger: b.Trigger}
	case *Command_Backfill:
		out.Body = &command.Command_Backfill{Backfill: b.Backfill}
	case *Command_Cancel:
		out.Body = &command.Command_Cancel{Cancel: b.Cancel}
	case *Command_Finish:
		out.Body = &command.Command_Finish{Finish: b.Finish}
	case *Command_HandBack:
		out.Body = &command.Command_HandBack{HandBack: b.HandBack}
	case *Command_Ready:
		out.Body = &command.Command_Ready{Ready: b.Ready}
	case *Command_Redrive:
		out.Body = &command.Command_Redrive{Redrive: b.Redrive}
	case *Command_StartTriggers:
		out.Body = &command.Command_StartTriggers{StartTriggers: b.StartTriggers}
	case *Command_MoveTrigger:
		out.Body = &command.Command_MoveTrigger{MoveTrigger: b.MoveTrigger}
	case *Command_SkipRun:
		out.Body = &command.Command_SkipRun{SkipRun: b.SkipRun}
	case *Command_CheckRate:
		out.Body = &command.Command_CheckRate{CheckRate: b.CheckRate}
	case *Command_ReportProgress:
		out.Body = &command.Command_ReportProgress{ReportProgress: b.ReportProgress}
	case *Command_Checkpoint:
		out.Body = &command.Command_Checkpoint{Checkpoint: b.Checkpoint}
	case *Command_CancelBackfill:
		out.Body = &command.Command_CancelBackfill{CancelBackfill: b.CancelBackfill}
	}
	return out.Body != nil
}

// copyOtherBodyTo copies the body of c to out if it is about the cluster, locks, backups or housekeeping.
func (c *Command) copyOtherBodyTo(out *command.Command) {
	switch b := c.GetBody().(type) {
	case *Command_Open:
		out.Body = &command.Command_Open{Open: b.Open}
	case *Command_Resolve:
		out.Body = &command.Command_Resolve{Resolve: b.Resolve}
	case *Command_Prune:
		out.Body = &command.Command_Prune{Prune: b.Prune}
	case *Command_Barrier:
		out.Body = &command.Command_Barrier{Barrier: b.Barrier}
	case *Command_Expire:
		out.Body = &command.Command_Expire{Expire: b.Expire}
	case *Command_Acquire:
		out.Body = &command.Command_Acquire{Acquire: b.Acquire}
	case *Command_Release:
		out.Body = &command.Command_Release{Release: b.Release}
	case *Command_Raise:
		out.Body = &command.Command_Raise{Raise: b.Raise}
	case *Command_Load:
		out.Body = &command.Command_Load{Load: b.Load}
	case *Command_Unload:
		out.Body = &command.Command_Unload{Unload: b.Unload}
	case *Command_Forget:
		out.Body = &command.Command_Forget{Forget: b.Forget}
	case *Command_Hold:
		out.Body = &command.Command_Hold{Hold: b.Hold}
	case *Command_PruneEvents:
		out.Body = &command.Command_PruneEvents{PruneEvents: b.PruneEvents}
	case *Command_IndexFailures:
		out.Body = &command.Command_IndexFailures{IndexFailures: b.IndexFailures}
	}
}

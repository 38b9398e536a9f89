package machine

import (
	"testing"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Short ways to write commands about the job "j" of a backlog, and to read what they have done.

const (
	succeeded = store.Status_STATUS_SUCCEEDED
	pending   = store.Status_STATUS_PENDING
)

func cancelCommand(exec string) *command.Command {
	return &command.Command{Body: &command.Command_Cancel{Cancel: &command.Cancel{Job: "j", Execution: exec}}}
}

func deleteCommand() *command.Command {
	return &command.Command{Body: &command.Command_Delete{Delete: &command.Delete{Job: "j", DropTriggers: true}}}
}

func pruneCommand(c *command.Prune) *command.Command {
	c.Job = "j"
	return &command.Command{Body: &command.Command_Prune{Prune: c}}
}

func readyCommand(c *command.Ready) *command.Command {
	c.Job = "j"
	return &command.Command{Body: &command.Command_Ready{Ready: c}}
}

func pauseCommand(c *command.Pause) *command.Command {
	c.Job = "j"
	return &command.Command{Body: &command.Command_Pause{Pause: c}}
}

func expireCommand(node, after string) *command.Command {
	return &command.Command{Body: &command.Command_Expire{Expire: &command.Expire{Node: node, Incarnation: 1, Term: 1, After: after}}}
}

func forgetCommand(node, after string) *command.Command {
	return &command.Command{Body: &command.Command_Forget{Forget: &command.Forget{Node: node, Incarnation: 1, After: after}}}
}

// resumeCommand resumes the job as it is now.
func (b *backlog) resumeCommand() *command.Command {
	rec, st := b.state("j")
	return &command.Command{Body: &command.Command_Resume{Resume: &command.Resume{Job: "j", BaseVersion: rec.Version, BaseDue: st.PausedDue}}}
}

// fireCommand completes a Fire with what the planner would read now.
func (b *backlog) fireCommand(c *command.Fire) *command.Command {
	rec, st := b.state("j")
	c.Job, c.Generation, c.Version, c.ExpectDue, c.BaseWithdrawn = "j", rec.Generation, rec.Version, st.NextDue, st.Withdrawn
	return &command.Command{Body: &command.Command_Fire{Fire: c}}
}

// makeDue gives the job a schedule, which is due at a time.
func (b *backlog) makeDue(at int64) {
	c := b.edit(func(d *store.Definition) { d.Schedule += "@" })
	c.GetPut().NextDue = at
	b.commit(c)
}

// record returns an execution of the job, nil if it has no record.
func (b *backlog) record(exec string) (x *store.Execution) {
	return recordIn(b.t, b.f.st, "j", exec)
}

func recordIn(t testing.TB, st *store.Store, job, exec string) (x *store.Execution) {
	t.Helper()
	err := st.View(func(r *store.Reader) (err error) {
		x, err = r.Execution(job, exec)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return x
}

// wantEnd fails unless an execution has ended in a certain way.
func wantEnd(t testing.TB, x *store.Execution, status store.Status, reason store.Reason) {
	t.Helper()
	if x.GetStatus() != status || x.GetReason() != reason {
		t.Errorf("the execution is {%.500v}, want %v with %v", x, status, reason)
	}
}

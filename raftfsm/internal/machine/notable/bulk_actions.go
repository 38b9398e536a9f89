package notable

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// countInBulkAction adds the effect of a command to the record of its bulk action, which it creates if needed. The
// following commands of the action are counted in memory. No undo has to take that back, because each command is
// complete by then.
func (w Writer) countInBulkAction(c *command.Command, res *command.Result) error {
	job, count := bulkEffect(c, res)
	if count == 0 && c.GetBeginErasure() == nil {
		return nil
	}
	part := c.PartOf
	if n := w.Unsaved.bulkAction; n != nil && n.Number == part.Number && n.Index == part.Index && n.At == part.At && n.Kind == part.Kind {
		w.countEffect(n, job, count)
		return nil
	}
	if err := w.SaveBulkAction(); err != nil {
		return err
	}
	n, err := w.Tx.Notable(store.NotableIDOf(part))
	if err != nil {
		return err
	}
	if n == nil {
		n = proto.CloneOf(part)
		n.Actor = c.Actor
		if err := w.makeRoomFor(n, false); err != nil {
			return err
		}
	}
	if err := w.addTo(n, job, count); err != nil {
		return err
	}
	w.Unsaved.bulkAction = n
	return nil
}

// bulkEffect returns how many jobs or executions a command has changed, and the job that the record may name.
func bulkEffect(c *command.Command, res *command.Result) (job string, count uint64) {
	switch b := c.Body.(type) {
	case *command.Command_Backfill:
		return b.Backfill.Job, res.Count
	case *command.Command_MakeUp:
		return b.MakeUp.Job, res.Count
	case *command.Command_CancelBackfill:
		return b.CancelBackfill.Job, res.Count
	case *command.Command_Erase:
		if b.Erase.GetExecution() != "" && res.Count == 0 {
			return "", 1
		}
	}
	// A Delete is not among these, because a declaration has counted the job when it retired it.
	job = cmp.Or(c.GetPut().GetJob(), c.GetPause().GetJob(), c.GetResume().GetJob(), c.GetScheduleGroup().GetJob(),
		c.GetCancel().GetJob(), c.GetRedrive().GetJob(), c.GetRetryNow().GetJob(), c.GetDismiss().GetJob())
	if job == "" {
		return "", 0
	}
	return job, 1
}

// SaveBulkAction writes what [Writer.NoteCommand] has counted in memory. Call it after the entry's last command.
func (w Writer) SaveBulkAction() error {
	n := w.Unsaved.bulkAction
	w.Unsaved.bulkAction = nil
	if n == nil {
		return nil
	}
	return w.Tx.PutNotable(n)
}

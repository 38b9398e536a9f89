package notable

import (
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// Erase removes a job's name from a notable change, and its texts and actor if c says so. The change keeps its time
// and its count. If the result says Changed, the files still hold the erased bytes, and the caller must have them purged.
func (w Writer) Erase(job string, c *command.ErasedNotable) (*command.Result, error) {
	id := store.NotableID(c.Id)
	if !id.IsValid() {
		return &command.Result{Code: command.Code_CODE_INVALID, Text: "the command names no change"}, nil
	}
	if err := w.SaveBulkAction(); err != nil { // a later save could bring the name back
		return nil, err
	}
	n, err := w.Tx.Notable(id)
	if err != nil || n == nil {
		return &command.Result{}, err
	}
	n.Erased = true
	if i := slices.Index(n.Jobs, job); i >= 0 {
		n.Jobs = slices.Delete(n.Jobs, i, i+1)
		n.MoreJobs = true
	}
	if c.Texts {
		n.Group = ""
		n.Selection = ""
		n.Owner = ""
		n.Note = ""
	}
	if c.Actor {
		n.Actor = ""
	}
	return &command.Result{Changed: true}, w.Tx.PutNotable(n)
}

package commit

import (
	"bytes"
	"fmt"

	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// NewerItems are the items that were triggered, replaced or redriven since a request began. Their due times do not tell:
// a replaced or redriven item keeps its own, and the clocks of nodes differ. The zero value has none.
type NewerItems struct {
	keys      map[string]bool
	isPartial bool // the state machine has forgotten some of the commands since then
}

// earlierPrefix begins the IDs that MarkAsEarlier has marked.
const earlierPrefix = "move"

// MarkAsEarlier marks a command whose answer looks like that of a trigger, but whose item is not a newer one: a MoveTrigger,
// or the trigger of a row that has waited in an outbox.
func MarkAsEarlier(cmd *raftfsm.Command) { copy(cmd.Id, earlierPrefix) }

// NewerItems returns the items that are newer than the call's request.
func (c *Call) NewerItems() (NewerItems, error) {
	r := c.Scope.Request
	if r == nil || r.Since == 0 {
		return NewerItems{}, nil
	}
	keys := map[string]bool{}
	isComplete, err := c.log.answersSince(r.Since, func(id []byte, res *raftfsm.Result) {
		if res.Changed && !bytes.HasPrefix(id, []byte(earlierPrefix)) {
			keys[store.KeyOccurrence(res.Execution)] = true
		}
	})
	return NewerItems{keys: keys, isPartial: !isComplete}, err
}

// Has reports whether an execution is among the items. It fails if a forgotten command may have renewed the execution.
func (n NewerItems) Has(exec string, x *store.Execution) (bool, error) {
	switch {
	case x.Origin != store.Origin_ORIGIN_TRIGGER: // the keys of the others are unique only within a job
		return false, nil
	case n.keys[store.KeyOccurrence(exec)]:
		return true, nil
	case n.isPartial && (x.IsReplacement || x.AttemptsBeforeRedrive > 0 || x.RedrivenBy != ""):
		return false, errs.Uncertain(fmt.Errorf("%w: an item may have been replaced or redriven since the request began; call again to include it", errs.ErrConflict))
	}
	return false, nil
}

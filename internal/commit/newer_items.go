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

const (
	// movePrefix begins the ID of each MoveTrigger. Its answer looks like that of a trigger, but the item is not a newer one.
	movePrefix = "move"
	// relayedPrefix begins the ID of each trigger for a row of an outbox, which may be older than its command.
	relayedPrefix = "rows"
)

// MarkAsRelayed marks the trigger for a row of an outbox.
func MarkAsRelayed(cmd *raftfsm.Command) { copy(cmd.Id, relayedPrefix) }

// NewerItems returns the items that are newer than the call's request.
func (c *Call) NewerItems() (NewerItems, error) {
	r := c.Scope.Request
	if r == nil || r.Since == 0 {
		return NewerItems{}, nil
	}
	keys := map[string]bool{}
	isComplete, err := c.log.answersSince(r.Since, nil, func(id []byte, res *raftfsm.Result) {
		isEarlier := bytes.HasPrefix(id, []byte(movePrefix)) || (c.VoidsRows && bytes.HasPrefix(id, []byte(relayedPrefix)))
		if res.Changed && !isEarlier {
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

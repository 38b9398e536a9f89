package command

import (
	"testing"

	"github.com/chronos-go/chronos/store"
)

// The record of a bulk action is one more write, which the entry must have room for.
func TestPartOfABulkActionWeighsMore(t *testing.T) {
	c := &Command{Body: &Command_Cancel{Cancel: &Cancel{}}}
	alone := Weight(c, 0)
	c.PartOf = (&store.Notable{})
	if Weight(c, 0) != alone+1 {
		t.Errorf("it weighs %d, and alone %d", Weight(c, 0), alone)
	}
}

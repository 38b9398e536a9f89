package chronoshttp

import (
	"fmt"

	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/store"
)

const maxAmong = 100

var paramAmong = param{name: "among", kind: "string", many: true, doc: "only executions with one of these IDs, at most 100; this follows the results of a search without repeating it"}

// limitToAmong makes the lists and counts of a request select only the executions that it names, if it names any.
func (c *call) limitToAmong() error {
	ids := c.params(paramAmong.name)
	if len(ids) > maxAmong {
		return invalid(paramAmong.name, fmt.Sprintf("may be given at most %d times", maxAmong))
	}
	for _, id := range ids {
		if _, _, ok := store.SplitID(id); !ok {
			return invalid(paramAmong.name, fmt.Sprintf("%q is not an execution ID", bridge.Shorten(id)))
		}
	}
	if len(ids) > 0 {
		c.ctx = bridge.WithScope(c.ctx, func(s *bridge.Scope) { s.Among = ids })
	}
	return nil
}

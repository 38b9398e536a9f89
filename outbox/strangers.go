package outbox

import (
	"sync"

	"github.com/chronos-go/chronos"
)

// Two schedulers that are no cluster do not share their keys, so both may store a row. A relay cannot prevent that
// without writing a claim for each row. But if it is its scheduler's only relay, it sees that another has deleted its rows.

// routes counts the calls of Run in this process.
var routes = relayCounts{of: map[route]int{}}

// A route leads from a table to a scheduler.
type route struct {
	table string
	s     *chronos.Scheduler
}

func (r *relay) route() route { return route{r.table.quoted, r.s} }

type relayCounts struct {
	mu sync.Mutex
	of map[route]int
}

// add returns the new count.
func (c *relayCounts) add(r route, n int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n += c.of[r]
	c.of[r] = n
	if n == 0 {
		delete(c.of, r)
	}
	return n
}

// isOnlyRelay reports whether no other relay can serve a route.
func isOnlyRelay(r route) bool {
	return routes.add(r, 0) == 1 && len(r.s.Status().Members) <= 1
}

package chronoshttp

import (
	"slices"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// listKinds answers with all kinds of work. Their numbers are totals of jobs, so the caller must be allowed to read all.
func listKinds(c *call) error {
	if err := c.requireForCluster(); err != nil {
		return err
	}
	kinds, err := c.sched().Kinds(c.ctx)
	if err != nil {
		return err
	}
	out := apijson.Kinds{Items: make([]apijson.Kind, len(kinds))}
	for i, k := range kinds {
		out.Items[i] = apijson.Kind{
			Name: k.Name, Jobs: k.Jobs, Backlog: k.Backlog, Waiting: orEmpty(k.Waiting), Since: k.Since, Growth: k.Growth, DoneAt: k.DoneAt,
			Running: k.Running, Retrying: k.Retrying, Sleeping: k.Sleeping, Booked: k.Booked,
			LastMinutes: showActivity(k.LastMinutes), LastHour: showActivity(k.LastHour), LastDay: showActivity(k.LastDay), LastWeek: showActivity(k.LastWeek),
		}
	}
	return c.send(out)
}

// smallKind is the number of jobs up to which a list reads all jobs of a kind, instead of the failing or paused jobs of all kinds.
const smallKind = 2000

// isSmallKind reports whether the named kind has at most smallKind jobs. It also returns true after an error, because
// the list of the kind's jobs then reports that error.
func (c *call) isSmallKind(name string) bool {
	if name == "" {
		return false
	}
	kinds, _ := c.sched().Kinds(c.ctx)
	return !slices.ContainsFunc(kinds, func(k chronos.Kind) bool { return k.Name == name && k.Jobs > smallKind })
}

// orEmpty keeps a nil map from becoming null in JSON.
func orEmpty[K comparable](counts map[K]int) map[K]int {
	if counts == nil {
		return map[K]int{}
	}
	return counts
}

package chronoshttp

import (
	"slices"
	"time"

	"github.com/chronos-go/chronos"
)

// kindJSON is the state of one kind of work.
type kindJSON struct {
	Name     string                  `json:"name" doc:"the name of a handler, or webhook:HOST; just webhook: for secret URLs; * for the kinds beyond the limit"`
	Jobs     int                     `json:"jobs" doc:"how many jobs it has"`
	Backlog  int                     `json:"backlog" doc:"executions that are due and have not started, whatever they wait for"`
	Waiting  map[chronos.Waiting]int `json:"waiting" doc:"the backlog by what it waits for: room, key, overlap, paused or instant"`
	Since    time.Time               `json:"since,omitzero" doc:"since when the oldest of the backlog is due"`
	Growth   float64                 `json:"growth" doc:"of the backlog over the last minutes, in executions a second; negative if it shrinks"`
	DoneAt   time.Time               `json:"done_at,omitzero" doc:"when the backlog ends at that pace; absent unless it shrinks"`
	Running  int                     `json:"running" doc:"executions that a node runs"`
	Retrying int                     `json:"retrying" doc:"executions that wait for the time of a retry"`
	Sleeping int                     `json:"sleeping" doc:"executions whose handlers sleep"`
	Booked   int                     `json:"booked" doc:"triggers for a later time"`

	LastMinutes activityJSON `json:"last_minutes" doc:"what has happened in the present minute and the four before it"`
	LastHour    activityJSON `json:"last_hour" doc:"in the last hour"`
	LastDay     activityJSON `json:"last_day" doc:"in the last 24 hours"`
	LastWeek    activityJSON `json:"last_week" doc:"in the week up to a day ago, for comparison"`
}

// kindsJSON has all kinds of work.
type kindsJSON struct {
	Items []kindJSON `json:"items" doc:"by name"`
}

// listKinds answers with all kinds of work. Their numbers are totals of jobs, so the caller must be allowed to read all.
func listKinds(c *call) error {
	if err := c.requireForCluster(); err != nil {
		return err
	}
	kinds, err := c.sched().Kinds(c.ctx)
	if err != nil {
		return err
	}
	out := kindsJSON{Items: make([]kindJSON, len(kinds))}
	for i, k := range kinds {
		out.Items[i] = kindJSON{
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

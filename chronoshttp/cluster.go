package chronoshttp

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

func clusterStatus(c *call) error { return c.send(c.readableStatus()) }

// readableStatus returns the status of the node, without what it says of jobs that the caller may not read.
func (c *call) readableStatus() apijson.Cluster {
	st := c.sched().Status()
	st.Waiting = withFewKeys(st.Waiting, c.h.limits.keys)
	out := showStatus(st)
	hidden := func(job string) bool { return !c.canRead(job) }
	maps.DeleteFunc(out.Trouble, func(job, _ string) bool { return hidden(job) })
	out.OverdueJobs = slices.DeleteFunc(out.OverdueJobs, hidden)
	out.Partial = hidden(AllJobs)
	if out.Partial {
		out.Overdue = len(out.OverdueJobs)
		out.NextDue = time.Time{}
		out.Waiting = []apijson.Backlog{}
		if r := out.Restored; r != nil {
			r.Missed = 0
			r.Lost = 0
		}
	}
	hiddenHandler := func(name string) bool {
		job := bridge.Of(c.sched()).JobOfHandler(name)
		return job != "" && hidden(job)
	}
	out.Handlers = slices.DeleteFunc(out.Handlers, hiddenHandler)
	for i, m := range out.Members {
		out.Members[i].Handlers = slices.DeleteFunc(m.Handlers, hiddenHandler)
	}
	return out
}

// withFewKeys keeps the oldest backlogs of concurrency keys, up to most, and sums up the other keys in one row. Otherwise
// the status would grow with the customers, each of whom may have a key.
func withFewKeys(waiting []chronos.Backlog, most int) []chronos.Backlog {
	atKeys := slices.DeleteFunc(slices.Clone(waiting), func(b chronos.Backlog) bool { return b.Key == "" })
	if len(atKeys) <= most {
		return waiting
	}
	slices.SortStableFunc(atKeys, func(a, b chronos.Backlog) int { return a.Since.Compare(b.Since) })
	others := &atKeys[most]
	others.Key = fmt.Sprintf("(%d other keys)", len(atKeys)-most)
	for _, b := range atKeys[most+1:] {
		others.Count += b.Count
	}
	return append(slices.DeleteFunc(waiting, func(b chronos.Backlog) bool { return b.Key != "" }), atKeys[:most+1]...)
}

// sessionJSON is who asks, and what the dashboard may offer.
type sessionJSON struct {
	Actor   string    `json:"actor" doc:"who asks, as the host knows it"`
	Actions []Action  `json:"actions" doc:"what the caller may do with some job; a call may be refused all the same"`
	Node    string    `json:"node" doc:"who answers"`
	Now     time.Time `json:"now" doc:"the clock of the node that answers"`
}

// session answers with who the caller is and which actions it may take, so that the dashboard can
// offer only those.
func session(c *call) error {
	out := sessionJSON{Actor: c.actor, Actions: []Action{}, Node: c.sched().Status().Node, Now: time.Now().UTC()}
	for _, action := range actions {
		if c.h.config.disabled(action) != "" || (action == ActionPayload && !c.h.config.AllowPayloads) {
			continue
		}
		if _, refused := c.h.authorize(c.r, Access{Action: action, Probe: true}); refused == nil {
			out.Actions = append(out.Actions, action)
		}
	}
	return c.send(out)
}

func openAPI(c *call) error {
	c.w.Header().Set("Content-Type", "application/json")
	c.w.WriteHeader(c.route.status)
	_, _ = c.w.Write(openAPIFile)
	return nil
}

// statusMark is what of the status a stream reports when it changes.
type statusMark struct {
	leader   string
	term     uint64
	ready    bool
	running  bool
	stale    bool
	members  string
	warnings string
}

// statusSummary returns the parts of the cluster's status whose change an open dashboard must hear
// of at once.
func (c *call) statusSummary() statusMark {
	st := c.sched().Status()
	m := statusMark{leader: st.Leader, term: st.Term, ready: st.Ready, running: st.Running, stale: isStale(st)}
	for _, w := range st.Warnings {
		m.warnings += w.Problem
	}
	for _, n := range st.Members {
		m.members += fmt.Sprintln(n.Node, n.Voter, n.Removed, n.Held, n.Expired, n.Differs, n.Capacity > 0)
	}
	return m
}

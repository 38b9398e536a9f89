package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/internal/apijson"
)

// jobCounts is the part of apijson.Summary that --json shows.
type jobCounts struct {
	Total   int `json:"total"`
	Failing int `json:"failing"`
	Overdue int `json:"overdue"`
	Paused  int `json:"paused"`

	FailuresCut bool `json:"failures_cut,omitempty"` // Failing may be too low
}

// overview is the answer of "chronos status".
type overview struct {
	Stopped  bool            `json:"stopped"`           // it is read from a directory
	Cluster  json.RawMessage `json:"cluster,omitempty"` // absent then, because it would describe the copy
	Jobs     jobCounts       `json:"jobs"`
	Runs     apijson.Counts  `json:"runs"` // the unfinished ones, and those that have ended within recent
	Findings []finding       `json:"findings"`
	work

	scheduler status
}

const (
	recent         = 24 * time.Hour // as long as a failure counts against its job
	statusCountMax = 100_000        // where "chronos status" stops counting runs
)

// statusCommand shows the scheduler as a whole.
func (c *command) statusCommand() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the state of the scheduler, and what needs attention",
		Long: `Show the state of the scheduler: its nodes, jobs, runs, disk and backups, the
handlers, the oldest and the largest groups with what they wait for, and what
needs attention. In a cluster, the node that answers says what it knows.

"chronos kinds --help" explains the columns of the handlers. The line "Last 24h"
counts each failure, even after you have repaired it.

The exit code is 0 even if there are problems. In a script, test the findings,
as in the example. Those with on_list can wait until somebody looks.`,
		Example: `  chronos status
  chronos status --json | jq -e 'all(.findings[]; .on_list)'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			a, err := c.connect(cmd.Context())
			if err != nil {
				return err
			}
			defer a.close()
			o, err := c.readOverview(cmd.Context(), a)
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(o)
			}
			return c.printOverview(o)
		},
	}
}

func (c *command) readOverview(ctx context.Context, a *api) (o overview, err error) {
	o.Stopped = a.programStopped
	if !o.Stopped {
		if err := a.get(ctx, "/cluster", &o.Cluster); err != nil {
			return o, err
		}
		if err := json.Unmarshal(o.Cluster, &o.scheduler); err != nil {
			return o, err
		}
	}
	o.Findings, err = a.findings(ctx)
	if err == nil {
		err = o.complete(ctx, a)
	}
	if err != nil && len(o.Findings) > 0 { // a stopped scheduler may not read, and then its status matters most
		return o, fmt.Errorf("%w\n%s", err, o.Findings[0].Text)
	}
	return o, err
}

// complete reads the jobs and the work, and puts first what has a finding.
func (o *overview) complete(ctx context.Context, a *api) error {
	if err := o.readCounts(ctx, a); err != nil {
		return err
	}
	findingOf := func(l line) int {
		return slices.IndexFunc(o.Findings, func(f finding) bool { return f.Subject.Job == l.Job && f.Subject.Group == l.Group })
	}
	err := o.readWork(ctx, a, func(l line) bool { return findingOf(l) >= 0 })
	for i, l := range o.lines {
		if at := findingOf(l); at >= 0 {
			o.lines[i].finding = o.Findings[at]
		}
	}
	rankKinds(o.kinds, o.Findings)
	return err
}

// failingJobs counts the failing jobs. The server's number forgets a failed item after a day, but its findings do not.
func (o *overview) failingJobs() int {
	named := map[string]bool{}
	for _, f := range o.Findings {
		if f.Code == "failing" && f.Subject.Job != "" {
			named[f.Subject.Job] = true
		}
	}
	return max(o.Jobs.Failing, len(named))
}

func (o *overview) readCounts(ctx context.Context, a *api) (err error) {
	var n apijson.Summary
	if err := a.get(ctx, "/jobs:summary?limit=1", &n); err != nil {
		return err
	}
	o.Jobs = jobCounts{Total: n.Total, Failing: n.Failing, Overdue: n.Overdue, Paused: n.Paused, FailuresCut: n.FailuresCut}
	o.Runs, err = a.countRuns(ctx, url.Values{"ended_from": {timeParam(time.Now().Add(-recent))}}, statusCountMax)
	return err
}

func (c *command) printOverview(o overview) error {
	s := o.scheduler
	n := o.trueCounts(o.Runs)
	var lines [][2]string
	add := func(title, format string, args ...any) {
		lines = append(lines, [2]string{title, fmt.Sprintf(format, args...)})
	}
	if !o.Stopped {
		add("Node", "%s, feature level %d", s.Node, s.Level)
	}
	if s.Stale {
		add("As of", "%s: this node has lost its leader, so what follows may be old", c.lastContactText(s))
	}
	add("Jobs", "%d: %d failing, %d overdue, %d paused", o.Jobs.Total, o.failingJobs(), o.Jobs.Overdue, o.Jobs.Paused)
	if o.Jobs.FailuresCut {
		add("", "more may be failing: only the newest failures were counted")
	}
	add("Runs", "%s", o.runsText(n, o.Stopped))
	o.addLines(add)
	c.addHolds(o.Held, add)
	if n.Retrying.Count > 0 && !o.Stopped {
		add("Retries", "to start them now: chronos retry --all --status pending")
	}
	if s.Partial {
		add("Queues", "not shown to you; chronos why JOB says what a run waits for")
	}
	add("Last 24h", "%s succeeded, %s failed, %s canceled or not run", countText(n.Succeeded), countText(n.Failed), countText(n.Other))
	if s.DiskTotal > 0 {
		add("Disk", "%d of %d MiB free", s.DiskFree>>20, s.DiskTotal>>20)
	}
	switch b := s.Backup; {
	case o.Stopped:
	case b == nil:
		add("Backups", "this node writes none")
	case b.Newest.IsZero():
		add("Backups", "none is known")
	default:
		add("Backups", "the newest is of %s, %s", c.formatTime(b.Newest), fromNow(b.Newest))
	}
	if r := s.Restored; r != nil {
		add("Restored", "%s, from the backup of %s", c.formatTime(r.At), c.formatTime(r.Backup))
	}
	for _, line := range lines {
		if err := c.say("%-9s %s", line[0], line[1]); err != nil {
			return err
		}
	}
	if err := c.printMembers(s); err != nil {
		return err
	}
	if err := c.printWork(o.work); err != nil {
		return err
	}
	return c.printVerdict(o.Findings)
}

// printMembers prints a table of the cluster's nodes, if there is a cluster.
func (c *command) printMembers(s status) error {
	if len(s.Members) == 0 {
		return nil
	}
	t := c.table([]string{"ADDRESS"}, "NODE", "ADDRESS", "ZONE", "STATE", "ATTEMPTS")
	for _, m := range s.Members {
		t.add(cell{text: m.Node}, cell{text: m.Addr}, cell{text: m.Zone}, memberCell(m, s.Leader), attemptsCell(m, s))
	}
	if !slices.ContainsFunc(s.Members, func(m apijson.Member) bool { return m.Zone != "" }) {
		t.remove("ZONE")
	}
	if err := c.say(""); err != nil {
		return err
	}
	return t.print()
}

func (c *command) lastContactText(s status) string {
	if s.LastContact.IsZero() {
		return "before its start"
	}
	return c.formatTime(s.LastContact) + ", " + fromNow(s.LastContact)
}

// attemptsCell says how busy a node is, if that is known.
func attemptsCell(m apijson.Member, s status) cell {
	if m.Stale || s.Stale {
		return cell{"-", faint}
	}
	return cell{text: strconv.Itoa(m.Attempts) + " of " + strconv.Itoa(m.Capacity)}
}

// memberCell says what a node does. Without a leader, nobody notices that a node is down.
func memberCell(m apijson.Member, leader string) cell {
	role := "follower"
	if m.Node == leader {
		role = "leader"
	}
	switch {
	case m.Removed:
		return cell{"removed", faint}
	case m.Expired:
		return cell{"down", red}
	case leader == "", m.Stale && !m.Held:
		return cell{"unknown", yellow}
	case m.Differs:
		return cell{role + ", diverged", red}
	case m.Held:
		return cell{"not answering", yellow}
	case m.Capacity == 0:
		return cell{role + ", runs no jobs", yellow}
	}
	return cell{role, plain}
}

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos"
)

// jobCounts counts jobs by their state.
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
	Runs     runCounts       `json:"runs"` // the unfinished ones, and those that have ended within recent
	Findings []finding       `json:"findings"`
	work

	scheduler status
}

const (
	recent         = 24 * time.Hour // as long as a failure counts against its job
	statusCountMax = 100_000        // where "chronos status" stops counting runs
	problemsShown  = 5              // of each kind
)

// statusCommand shows the scheduler as a whole.
func (c *command) statusCommand() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the state of the scheduler, and what needs attention",
		Long: `Show the state of the scheduler: its nodes, jobs, runs, disk and backups, the
kinds of work, the oldest and the largest groups with what they wait for, and
what needs attention. In a cluster, the node that answers says what it knows.

"chronos kinds --help" explains the columns of the kinds.`,
		Example: `  chronos status
  chronos status --json | jq -e '.findings == []'`,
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
	e := &explanation{command: c, programStopped: o.Stopped, findings: []finding{}}
	e.aboutCluster(o.scheduler)
	e.aboutScheduler(o.scheduler)
	e.aboutNodes(o.scheduler)
	e.aboutLoad(o.scheduler)
	e.aboutStorage(o.scheduler)
	e.aboutRestore(o.scheduler)
	if err = a.get(ctx, "/jobs:summary?limit=1", &o.Jobs); err == nil {
		o.Runs, err = a.countRuns(ctx, url.Values{"ended_from": {timeParam(time.Now().Add(-recent))}}, statusCountMax)
	}
	if err == nil && o.scheduler.Restored != nil && o.Jobs.Paused > 0 {
		err = e.aboutHold(ctx, a)
	}
	if err == nil {
		o.work, err = e.readWork(ctx, a)
	}
	if err == nil {
		err = e.aboutJobsWithPausedGroups(ctx, a)
	}
	if err != nil && len(e.findings) > 0 { // a stopped scheduler may not read, and then its status matters most
		return o, fmt.Errorf("%w\n%s", err, e.findings[0].Text)
	}
	e.aboutJobs(o.Jobs, o.scheduler.Trouble)
	o.Findings = e.findings
	return o, err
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
	if s.isStale() {
		add("As of", "%s: this node has lost its leader, so what follows may be old", c.lastContactText(s))
	}
	add("Jobs", "%d: %d failing, %d overdue, %d paused", o.Jobs.Total, o.Jobs.Failing, o.Jobs.Overdue, o.Jobs.Paused)
	add("Runs", "%s", unfinishedText(n, o.Stopped))
	o.addLines(add)
	if n.Retrying.N > 0 && !o.Stopped { // no finding, because retries need no attention
		add("Retries", "to start them now: chronos retry --all --status pending")
	}
	if s.Partial {
		add("Queues", "not shown to you; chronos why JOB says what a run waits for")
	}
	add("Last 24h", "%s succeeded, %s failed, %s canceled or not run", n.Succeeded, n.Failed, n.Other)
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
	if len(o.Findings) == 0 {
		return c.say("\nNothing needs attention.")
	}
	if err := c.say(""); err != nil {
		return err
	}
	return c.printFindings(o.Findings)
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
	if !slices.ContainsFunc(s.Members, func(m member) bool { return m.Zone != "" }) {
		t.remove("ZONE")
	}
	if err := c.say(""); err != nil {
		return err
	}
	return t.print()
}

// isStale reports whether the answering node has lost its leader, so that its state may be old. Older servers do not set Stale.
func (s status) isStale() bool { return s.Stale || (s.Clustered && s.Leader == "") }

func (c *command) lastContactText(s status) string {
	if s.LastContact.IsZero() {
		return "before its start"
	}
	return c.formatTime(s.LastContact) + ", " + fromNow(s.LastContact)
}

// attemptsCell says how busy a node is, if that is known.
func attemptsCell(m member, s status) cell {
	if m.Stale || s.isStale() {
		return cell{"-", faint}
	}
	return cell{text: strconv.Itoa(m.Attempts) + " of " + strconv.Itoa(m.Capacity)}
}

// memberCell says what a node does. Without a leader, nobody notices that a node is down.
func memberCell(m member, leader string) cell {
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

// aboutCluster adds a finding for each warning.
func (e *explanation) aboutCluster(s status) {
	for _, w := range s.Warnings {
		_, size := utf8.DecodeRuneInString(w.Problem)
		e.addFinding(strings.ReplaceAll(string(w.Kind), "_", "-"), w.Advice, "%s%s.", strings.ToUpper(w.Problem[:size]), w.Problem[size:])
	}
}

// hasBlockedPort reports whether a node that is alive cannot be reached. Other nodes then seem to be down.
func (s status) hasBlockedPort() bool {
	return slices.ContainsFunc(s.Warnings, func(w warning) bool { return w.Kind == chronos.WarningUnreachable })
}

// lagMax is how far a node may be behind its leader before "chronos status" says so.
const lagMax = 10 * time.Second

func (e *explanation) aboutMemory(s status) {
	if s.ShortOfMemory > 0 {
		e.addFinding("memory", "wait, or raise Options.PayloadMemory", "Node %s has no memory for more payloads of %s.", s.Node, plural(s.ShortOfMemory, "job"))
	}
}

// aboutNodes adds findings about single nodes.
func (e *explanation) aboutNodes(s status) {
	e.aboutMemory(s)
	if s.Stuck > 0 {
		e.addFinding("stuck", "let the handlers return when their contexts end", "Node %s has given up %s whose handler has not returned.", s.Node, plural(s.Stuck, "attempt"))
	}
	for _, m := range s.Members {
		delay, _ := time.ParseDuration(m.Delay) // absent without a delay
		switch {
		case m.Removed:
		case (m.Expired || m.Held) && s.hasBlockedPort(): // the node only seems to be down, and a warning says why
		case m.Expired:
			e.addFinding("node-down", "restart or replace it", "Node %s is down.", m.Node)
		case m.Differs:
			e.addFinding("node-differs", "restart it", "The state of node %s differs from the leader's.", m.Node)
		case m.Held:
			e.addFinding("node-silent", "look at its network and load", "Node %s does not answer in time, and gets no new runs.", m.Node)
		case delay > lagMax && !m.Stale:
			e.addFinding("node-behind", "look at its disk", "Node %s is %s behind the leader.", m.Node, shortDuration(delay))
		}
	}
}

// queueAgeMax is how long a due run may wait before "chronos status" says so.
const queueAgeMax = 5 * time.Minute

// aboutLoad adds findings about due runs that wait for the leader, a node or a concurrency key.
func (e *explanation) aboutLoad(s status) {
	if s.BehindSeconds > 0 {
		e.addFinding("crowd", "spread the due times with jitter", "Jobs start %s late, because so many are due at once.", shortDuration(time.Duration(s.BehindSeconds*float64(time.Second))))
	}
	queues := slices.DeleteFunc(slices.Clone(s.Waiting), func(q queue) bool {
		isOld := !q.Since.IsZero() && time.Since(q.Since) >= queueAgeMax
		needsAttention := q.Nobody || isOld
		return q.Count == 0 || q.Kind != "" || !needsAttention
	})
	for _, q := range queues[:min(len(queues), problemsShown)] {
		waiting := runsAre(count{N: q.Count}) + " waiting"
		age := shortDuration(time.Since(q.Since))
		switch {
		case q.Nobody:
			e.addFinding("nobody", "start a program that has it", "%s for a running node%s.", waiting, q.needs())
		case q.Key != "":
			e.addFinding("concurrency-key", "wait, or raise the limit or rate of the key", "%s for the concurrency key %q, the first for %s.", waiting, q.Key, age)
		default:
			e.addFinding("capacity", "wait, or raise Options.Concurrency, or Job.Parallel if the job has it", "%s for capacity, the first for %s.", waiting, age)
		}
	}
	if others := len(queues) - problemsShown; others > 0 {
		e.addFinding("more-queues", "chronos runs --status pending", "Runs also wait in %s.", plural(others, "other queue"))
	}
}

// needs describes the node that a queue waits for, such as ` with handler "report"`.
func (q queue) needs() (text string) {
	if q.Node != "" {
		text = " named " + q.Node
	}
	if has := needsText(q.Handler, q.Labels); has != "" {
		text += " with " + has
	}
	return text
}

// aboutStorage adds findings about the disk and the backups.
func (e *explanation) aboutStorage(s status) {
	if !s.DiskFull && s.DiskFree < s.DiskTotal/20 {
		e.addFinding("disk-low", "free space", "Less than 5 %% of the disk is free.")
	}
	switch b := s.Backup; {
	case b == nil:
	case b.Taken:
		e.addFinding("backup-taken", "stop one of the two; the program's log says how to go on",
			"Another scheduler has taken the store of backups. This one writes none, and may not be ready.")
	case b.Overdue:
		e.addFinding("backup-overdue", "read the program's log", "Changes have had no backup for more than two intervals.")
	case b.Failing:
		e.addFinding("backup-failing", "read the program's log", "The last attempt to list or write backups has failed.")
	}
}

// aboutRestore adds findings about what a recent restore has left out.
func (e *explanation) aboutRestore(s status) {
	r := s.Restored
	if r == nil || time.Since(r.At) > recent {
		return
	}
	if !r.Complete {
		e.addFinding("restored", "repeat the program's calls since then", "A backup was restored. Triggers, edits and results after %s may be lost.", e.command.formatTime(r.RepeatFrom))
	}
	if r.Missed+r.Lost > 0 {
		e.addFinding("restore-left-out", "chronos runs --status missed --status lost --since "+r.At.Format(time.RFC3339),
			"The restore has recorded %s as missed, and %d as lost.", plural(r.Missed, "run"), r.Lost)
	}
}

// aboutHold adds a finding if jobs are still paused by RestoreOptions.Hold. That option pauses all jobs, so aboutHold
// reads only the first page of the paused jobs.
func (e *explanation) aboutHold(ctx context.Context, a *api) error {
	var held job
	err := eachItem(a.list(ctx, "/jobs", url.Values{"paused": {"true"}}, pageMax, new(bool)), func(j job) error {
		if strings.Contains(j.State.PauseNote, heldMark) {
			held = j
		}
		return nil
	})
	if held.ID != "" {
		e.addFinding("restore-held", "unless this is a copy, remove the option, and run: "+resumeHeld,
			"%s has paused the jobs at %s, and some still wait, such as %s.", heldMark, e.command.formatTime(held.State.PausedAt), held.ID)
	}
	return err
}

// aboutJobs adds findings about jobs that fail, are overdue or cannot be scheduled.
func (e *explanation) aboutJobs(n jobCounts, trouble map[string]string) {
	if n.Failing > 0 {
		e.addFinding("failing", "chronos jobs --failing", "%s failing.", jobsAre(n.Failing))
	}
	if n.FailuresCut {
		e.addFinding("many-failures", "chronos runs --failed", failuresCutText)
	}
	if n.Overdue > 0 {
		e.addFinding("overdue", "chronos jobs --overdue", "%s overdue.", jobsAre(n.Overdue))
	}
	ids := slices.Sorted(maps.Keys(trouble))
	for _, id := range ids[:min(len(ids), problemsShown)] {
		e.addFinding("trouble", "chronos why "+id, "Job %s cannot go on: %s", id, sentence(trouble[id]))
	}
	if others := len(ids) - problemsShown; others > 0 {
		e.addFinding("more-trouble", "chronos status --json", "%s cannot go on either.", plural(others, "other job"))
	}
}

func jobsAre(n int) string {
	if n == 1 {
		return "1 job is"
	}
	return plural(n, "job") + " are"
}

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"time"
)

// A line is the runs of one group that wait for their turn. Blocker is the run ahead of them.
type line struct {
	Job     string    `json:"job"`
	Group   string    `json:"group"` // "" for the runs without a group
	Node    string    `json:"node"`
	Backlog int       `json:"backlog"`
	Since   time.Time `json:"since"`
	Paused  bool      `json:"paused"`
	Blocker *run      `json:"blocker"`

	whole json.RawMessage // as the API has it
}

// hasFailed reports whether the failure of its blocker has paused the group.
func (l line) hasFailed() bool { return l.Blocker != nil && l.Blocker.Final }

// isHeld reports whether the line waits for the end of a pause, and not for a run.
func (l line) isHeld() bool { return l.Paused && !l.hasFailed() }

// isPoisoned reports whether the line waits for a run that fails.
func (l line) isPoisoned() bool {
	isRetrying := l.Blocker != nil && l.Blocker.Error != "" && !l.Blocker.Sleeping
	return l.hasFailed() || (isRetrying && !l.Paused)
}

func (l line) isOld() bool { return time.Since(l.Since) >= queueAgeMax }

// isStuck reports whether the line needs attention. A retry or two in a group are normal work.
func (l line) isStuck() bool { return l.hasFailed() || (l.isOld() && !l.isHeld()) }

func (l line) is(other line) bool {
	return l.Job == other.Job && l.Group == other.Group && l.Node == other.Node
}

// lines returns the largest or the oldest lines of a job, or of all jobs if job is "". It returns none for an older server.
func (a *api) lines(ctx context.Context, job string, oldest bool, limit int) (lines []line, err error) {
	query := url.Values{"oldest": {strconv.FormatBool(oldest)}}
	if job != "" {
		query.Set("job", job)
	}
	err = eachItem(a.list(ctx, "/groups", query, limit, new(bool)), func(whole json.RawMessage) error {
		lines = append(lines, line{whole: whole})
		return json.Unmarshal(whole, &lines[len(lines)-1])
	})
	if isUnknownCall(err) {
		return nil, nil
	}
	return lines, err
}

const (
	linesShown = 3  // how many of the largest, the oldest and the notable lines are shown, each
	linesRead  = 50 // how many of the largest and of the oldest lines are read, each
)

// oldestAndLargestLines returns the oldest and the largest lines of a job, or of all jobs if job is "".
func (a *api) oldestAndLargestLines(ctx context.Context, job string) (oldest, largest []line, err error) {
	oldest, err = a.lines(ctx, job, true, linesRead)
	if err != nil || len(oldest) < linesRead { // there are no other lines
		largest = slices.Clone(oldest)
		slices.SortStableFunc(largest, func(a, b line) int { return cmp.Compare(b.Backlog, a.Backlog) })
		return oldest, largest, err
	}
	largest, err = a.lines(ctx, job, false, linesRead)
	if err == nil && slices.ContainsFunc(oldest, line.isHeld) {
		oldest, err = a.lines(ctx, job, true, pageMax) // paused groups are old, and would hide a blocked group
	}
	return oldest, largest, err
}

// notableLines reads the lines of a job, or of all jobs if job is "". notable has the lines that meet the condition: first
// the poisoned lines, and then the others by age. shown has the first few of the notable, the oldest and the largest lines.
func (a *api) notableLines(ctx context.Context, job string, condition func(line) bool) (notable, shown []line, err error) {
	oldest, largest, err := a.oldestAndLargestLines(ctx, job)
	all := distinctLines(oldest, largest)
	poisoned := slices.DeleteFunc(slices.Clone(all), func(l line) bool { return !l.isPoisoned() })
	notable = slices.DeleteFunc(distinctLines(poisoned, all), func(l line) bool { return !condition(l) })
	return notable, distinctLines(firstLines(notable), firstLines(oldest), firstLines(largest)), err
}

func firstLines(lines []line) []line { return lines[:min(len(lines), linesShown)] }

// distinctLines joins lists, and drops each line that has occurred before.
func distinctLines(lists ...[]line) (lines []line) {
	for _, l := range slices.Concat(lists...) {
		if !slices.ContainsFunc(lines, l.is) {
			lines = append(lines, l)
		}
	}
	return lines
}

// linesTable makes a table with a row for each line.
func (c *command) linesTable(lines []line) *table {
	t := c.table([]string{"WAITS FOR", "JOB", "GROUP"}, "JOB", "GROUP", "NODE", "BACKLOG", "OLDEST", "WAITS FOR")
	for _, l := range lines {
		t.add(cell{text: l.Job}, cell{text: l.Group}, cell{text: l.Node}, cell{text: strconv.Itoa(l.Backlog)},
			cell{shortDuration(time.Since(l.Since)), yellowIf(l.isStuck())}, l.blockerCell())
	}
	t.removeEmpty()
	return t
}

// blockerCell says in a few words what a line waits for.
func (l line) blockerCell() cell {
	x := l.Blocker
	switch {
	case l.isHeld():
		return cell{text: "the end of a pause"}
	case x == nil:
		return cell{text: "its turn"}
	case l.hasFailed():
		return cell{"a redrive: " + errorText(*x), red}
	case l.isPoisoned():
		return cell{"a retry: " + errorText(*x), red}
	case x.Status == "running":
		return cell{text: "a run on node " + x.Node}
	default:
		return cell{text: "a run: " + pendingText(*x)}
	}
}

func errorText(x run) string { return cmp.Or(firstLine(x.Error), x.Status) }

// aboutStuckLines adds the findings of "chronos status" about stuck lines, and returns the lines for its table.
func (e *explanation) aboutStuckLines(ctx context.Context, a *api) (shown []line, err error) {
	stuck, shown, err := a.notableLines(ctx, "", line.isStuck)
	e.aboutLines(stuck)
	return shown, err
}

// aboutLinesOfJob adds the findings of "chronos why" about the lines of the job.
func (e *explanation) aboutLinesOfJob(ctx context.Context, a *api) error {
	if e.job.State.Buffered == 0 {
		return nil
	}
	notable, _, err := a.notableLines(ctx, e.job.ID, func(l line) bool { return l.isPoisoned() || l.isStuck() })
	e.aboutLines(notable)
	return err
}

// aboutLineOfRun adds a finding about what blocks a run, if the run waits in one of the oldest lines of its job.
func (e *explanation) aboutLineOfRun(ctx context.Context, a *api, x run) error {
	if x.Waiting != "overlap" {
		return nil
	}
	lines, err := a.lines(ctx, x.Job, true, pageMax)
	e.aboutLines(slices.DeleteFunc(lines, func(l line) bool { return l.Group != x.Group || l.Node != "" || l.isHeld() }))
	return err
}

func (e *explanation) aboutLines(lines []line) {
	for _, l := range firstLines(lines) {
		e.aboutLine(l)
	}
	if others := len(lines) - linesShown; others > 0 {
		e.addFinding("more-blocked", "chronos runs --status pending", "Runs are also held up in at least %s.", plural(others, "other group"))
	}
}

// aboutLine names the run that a line waits for, and the commands that let the line go on.
func (e *explanation) aboutLine(l line) {
	where := "job " + l.Job
	if l.Group != "" {
		where = fmt.Sprintf("group %q of %s", l.Group, l.Job)
	}
	text := fmt.Sprintf("In %s, %s waiting, the oldest for %s", where, runsAre(count{N: l.Backlog}), shortDuration(time.Since(l.Since)))
	x := l.Blocker
	if x == nil {
		e.addFinding("group-behind", "chronos why "+l.Job, "%s.", text)
		return
	}
	said := slices.IndexFunc(e.findings, func(f finding) bool { return f.Code == "group-failed" && f.Execution == x.ID })
	if said >= 0 {
		e.findings[said].Text += fmt.Sprintf(" Until then, %s waiting.", runsAre(count{N: l.Backlog}))
		return
	}
	advice := func(command string) string {
		if e.programStopped { // the commands need a running program
			return noAdvice
		}
		return command + " " + x.ID
	}
	at := len(e.findings)
	switch {
	case l.hasFailed():
		e.addBlocker("blocked", advice("fix the cause, then: chronos redrive"), "%s, behind one that has failed: %s", text, sentence(errorText(*x)))
	case !l.isPoisoned():
		e.addFinding("group-behind", "to see the one ahead: chronos why "+x.ID, "%s.", text)
	default:
		repair := "chronos why"
		if x.awaitsRetry() {
			repair = "fix the cause, then: chronos retry"
		}
		e.addBlocker("blocked", advice(repair), "%s, behind one that fails, last in attempt %d: %s", text, x.endedAttempts(), sentence(errorText(*x)))
		if !e.programStopped {
			e.addFinding("blocked-cancel", advice("chronos cancel"), "Or let them go on without it.")
		}
	}
	e.findings[at].Execution = x.ID
}

// endedAttempts returns the number of the newest attempt that has ended.
func (x run) endedAttempts() int {
	if x.Status == "running" {
		return x.Attempt - 1
	}
	return x.Attempt
}

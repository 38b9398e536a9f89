package main

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
)

// A line is the runs of one group that wait for their turn. Blocker is the run ahead of them.
type line struct {
	apijson.WaitingGroup

	whole json.RawMessage // as the API has it

	finding finding // the most urgent, if it has one; it gives the line its color
}

func (l line) blocker() *run { return (*run)(l.Blocker) }

// hasFailed reports whether the failure of its blocker has paused the group.
func (l line) hasFailed() bool { return l.Blocker != nil && l.Blocker.Final }

// isHeld reports whether the line waits for the end of a pause, and not for a run.
func (l line) isHeld() bool { return l.Paused && !l.hasFailed() }

// isFilling reports whether the line waits for a batch to fill, which may take days.
func (l line) isFilling() bool { return l.Blocker != nil && l.blocker().isFilling() }

// isPoisoned reports whether the line waits for a run that fails.
func (l line) isPoisoned() bool {
	isRetrying := l.Blocker != nil && l.Blocker.Error != "" && !l.Blocker.Sleeping
	return l.hasFailed() || (isRetrying && !l.Paused)
}

func (l line) is(other line) bool {
	return l.Job == other.Job && l.Group == other.Group && l.Node == other.Node
}

// lines returns the largest or the oldest lines of a job, or of all jobs if job is "".
func (a *api) lines(ctx context.Context, job string, oldest bool, limit int) (lines []line, err error) {
	query := url.Values{"oldest": {strconv.FormatBool(oldest)}}
	if job != "" {
		query.Set("job", job)
	}
	err = eachItem(a.list(ctx, "/groups", query, limit, new(bool)), func(whole json.RawMessage) error {
		lines = append(lines, line{whole: whole})
		return json.Unmarshal(whole, &lines[len(lines)-1])
	})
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

// linesTable makes a table with a row for each line, and marks the stuck lines.
func (c *command) linesTable(lines, stuck []line) *table {
	t := c.table([]string{"WAITS FOR", "JOB", "GROUP"}, "JOB", "GROUP", "NODE", "BACKLOG", "OLDEST", "WAITS FOR")
	for _, l := range lines {
		oldest := cell{text: shortDuration(time.Since(l.Since))}
		if slices.ContainsFunc(stuck, l.is) {
			oldest.tone = l.finding.tone()
		}
		t.add(cell{text: l.Job}, cell{text: l.Group}, cell{text: l.Node}, cell{text: strconv.Itoa(l.Backlog)}, oldest, l.blockerCell())
	}
	t.removeEmpty()
	return t
}

// blockerCell says in a few words what a line waits for.
func (l line) blockerCell() cell {
	x := l.blocker()
	switch {
	case l.isHeld():
		return cell{text: "the end of a pause"}
	case x == nil:
		return cell{text: "its turn"}
	case l.hasFailed():
		return cell{"a redrive: " + errorText(*x), l.finding.tone()}
	case l.isPoisoned():
		return cell{"a retry: " + errorText(*x), l.finding.tone()}
	case l.isFilling():
		return cell{text: fillingText(*x)}
	case x.Status == "running" && x.CallSize > 0:
		return cell{text: "a call of " + plural(x.CallSize, "item") + " on node " + x.Node}
	case x.Status == "running":
		return cell{text: "a run on node " + x.Node}
	default:
		return cell{text: "a run: " + pendingText(*x)}
	}
}

func errorText(x run) string { return cmp.Or(firstLine(x.Error), string(x.Status)) }

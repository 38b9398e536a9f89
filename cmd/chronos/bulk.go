package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronos-go/chronos/internal/apijson"
)

// bulk has the flags of a command that changes one run or, with --all, each one that is selected.
type bulk struct {
	selection
	all, dryRun bool
	note        string
}

func (b *bulk) addTo(cmd *cobra.Command, statuses []string, statusUsage string) {
	b.selection.addTo(cmd, statuses, statusUsage)
	cmd.Flags().BoolVar(&b.all, "all", false, cmd.Name()+" all runs that the job and the other flags select")
	cmd.Flags().BoolVar(&b.dryRun, "dry-run", false, "only show what is selected; also works with --dir")
	cmd.Flags().StringVar(&b.note, "note", "", "with --all: why; \"chronos changes\" shows it")
}

// isExecution reports whether an ID is that of an execution. Those of jobs have no colon.
func isExecution(id string) bool { return strings.Contains(id, ":") }

// check refuses arguments and flags that do not fit together. In particular, a filter is never ignored. alsoForOne names
// the filters that the command applies to a single run, too.
func (b *bulk) check(args []string, alsoForOne ...string) error {
	name := b.cmd.Name()
	filters := b.given()
	onlyForMany := slices.DeleteFunc(b.given(), func(flag string) bool { return slices.Contains(alsoForOne, flag) })
	switch {
	case !b.all && len(onlyForMany) > 0:
		return usageError(fmt.Sprintf("--%s selects many runs, and needs --all", onlyForMany[0]))
	case !b.all && b.note != "":
		return usageError("--note is kept for a change of many runs, and needs --all")
	case !b.all && len(args) == 0:
		return usageError(fmt.Sprintf("%s needs the ID of a job or an execution; see %s --help", name, b.cmd.CommandPath()))
	case b.all && len(args) == 0 && !slices.ContainsFunc(filters, selectsFew):
		return usageError(fmt.Sprintf("%s --all needs a job, or a flag that selects runs, such as --group", name))
	case b.all && len(args) == 1 && isExecution(args[0]):
		return usageError(fmt.Sprintf("%q is one execution; --all takes a job", args[0]))
	}
	return refuseEmptyFilters(b.cmd, args, filters...)
}

// selectsFew reports whether a filter can stand in for a job. Nearly all runs are unexpired, and the job may be an unset variable.
func selectsFew(flag string) bool { return flag != "unexpired" }

// connect returns the API. Only a dry run can use a directory.
func (b *bulk) connect(ctx context.Context, c *command) (*api, error) {
	if b.dryRun {
		return c.connect(ctx)
	}
	a, err := c.connectToServer()
	if err == nil {
		a.note = b.note
	}
	return a, err
}

// A runChange is what cancel, dismiss, redrive or retry does once it has the API.
type runChange struct {
	one func(ctx context.Context, a *api, id string) error
	all func(ctx context.Context, a *api, f *bulk, query url.Values) error // also makes the dry run of --all

	// purposeOfAll, such as "to dismiss all failures of a job", is the advice for a job without --all. If it is empty, one
	// takes a job, too, and so makes its own dry run.
	purposeOfAll string
}

// changeRuns checks the command line, connects, and makes a change. alsoForOne is as for bulk.check.
func (c *command) changeRuns(f *bulk, args []string, change runChange, alsoForOne ...string) (err error) {
	if err := f.check(args, alsoForOne...); err != nil {
		return err
	}
	ctx := f.cmd.Context()
	takesJob := change.purposeOfAll == ""
	var query url.Values
	if f.all {
		query, err = f.query(c, args)
	} else if !takesJob && !isExecution(args[0]) {
		err = usageError(fmt.Sprintf("%q is no execution; %s, add --all", args[0], change.purposeOfAll))
	}
	if err != nil {
		return err
	}
	a, err := f.connect(ctx, c)
	if err != nil {
		return err
	}
	defer a.close()
	switch {
	case f.all:
		return change.all(ctx, a, f, query)
	case f.dryRun && !takesJob:
		return c.previewOne(ctx, a, args[0])
	}
	return change.one(ctx, a, args[0])
}

// emptyText is emptyListText for the command line of b.
func (b *bulk) emptyText(message string) string {
	return emptyListText(message, b.cmd, b.cmd.Flags().Args())
}

// batch is the runs that --all has selected.
type batch struct {
	query   url.Values
	matched apijson.Count
	counts  apijson.Counts
	phases  *phases // set by cancel

	needNeverRan, replaced, dismissed, unwanted, expired, expiredLeftOut int // see batchResult

	// With --never-ran, a dismissal changes so many records, and leaves so many of the matched runs.
	records, inCutRanges int
}

// countMax is the highest number that the API counts to.
const countMax = 10_000_000

// selectBatch counts the runs that a query selects. If the query names no status, the statuses in standard apply.
func (c *command) selectBatch(ctx context.Context, a *api, query url.Values, standard []string) (b batch, err error) {
	b.query = query
	if !query.Has("status") && !query.Has("never_ran") {
		b.query = with(query, "status", standard...)
	}
	if b.counts, err = a.countRuns(ctx, with(b.query, "sync", "true"), countMax); err != nil {
		return b, err
	}
	c.suggestErrorPart(ctx, a, b.query)
	b.matched = total(b.counts)
	c.explainPayloadSearch(query, b.matched.Count == 0, b.counts.PayloadsHidden)
	if b.matched.Count == 0 && query.Has("job") {
		// A wrong ID is reported as such. A job with runs need not exist: a redrive brings a removed job back.
		err = a.get(ctx, jobPath(query.Get("job"), ""), nil)
	}
	return b, err
}

// changeOne posts an action, such as ":cancel", for a run, and decodes the changed run into out.
func (a *api) changeOne(ctx context.Context, id, action string, body, out any) error {
	return a.call(ctx, http.MethodPost, "/executions/"+escaped(id)+action, body, out)
}

// changeBatch posts an action, such as ":cancel", for a batch, and returns how many runs have changed.
func (a *api) changeBatch(ctx context.Context, b batch, action string) (int, error) {
	if b.matched.Count == 0 {
		return 0, nil
	}
	return a.changeSelected(ctx, b.query, action)
}

// changeSelected posts an action for the runs that a query selects, and returns how many have changed.
func (a *api) changeSelected(ctx context.Context, query url.Values, action string) (int, error) {
	if a.note != "" {
		query = with(query, "note", a.note)
	}
	var changed apijson.Changed
	err := a.call(ctx, http.MethodPost, "/executions"+action+"?"+query.Encode(), nil, &changed)
	return changed.Count, explainPartialChange(err)
}

// explainPartialChange adds advice to an error that may have interrupted the change of a batch.
func explainPartialChange(err error) error {
	var refused *apiError
	changedNothing := errors.As(err, &refused) && refused.Status < http.StatusInternalServerError
	if err != nil && !changedNothing {
		return fmt.Errorf("%w; some runs may have changed, and the same command continues with the rest", err)
	}
	return err
}

// batchResult is what --all writes as JSON.
type batchResult struct {
	DryRun  bool `json:"dry_run"`
	Matched int  `json:"matched"`
	Changed int  `json:"changed"`
	// NeedNeverRan is how many of the matched runs redrive takes only with --never-ran. Scripts rely on its key.
	NeedNeverRan int `json:"need_backfill,omitempty"`
	// Replaced is how many further runs redrive leaves out, because newer triggers have replaced them.
	Replaced int `json:"replaced,omitempty"`
	// Dismissed is how many further runs redrive leaves out, because they need no repair.
	Dismissed int `json:"dismissed,omitempty"`
	// Unwanted is how many further records are left out, because no bulk repair runs them.
	Unwanted int `json:"unwanted,omitempty"`
	// Expired is how many of the matched runs of a redrive have expired.
	Expired int `json:"expired,omitempty"`
	// ExpiredLeftOut is how many further runs redrive leaves out, because they have expired.
	ExpiredLeftOut int `json:"expired_left_out,omitempty"`
	// PayloadsHidden reports whether --payload-part has left out jobs whose payloads the user may not read.
	PayloadsHidden bool `json:"payloads_hidden,omitempty"`
	// Phases is set by cancel.
	Phases *phases `json:"phases,omitempty"`
	// Unsuccessful is set by redrive --wait.
	Unsuccessful *int `json:"unsuccessful,omitempty"`
}

// result returns the counts of a batch, before anything has changed.
func (b batch) result() batchResult {
	return batchResult{
		Matched: b.matched.Count, NeedNeverRan: b.needNeverRan, Replaced: b.replaced, Dismissed: b.dismissed, Unwanted: b.unwanted,
		Expired: b.expired, ExpiredLeftOut: b.expiredLeftOut, Phases: b.phases, PayloadsHidden: b.counts.PayloadsHidden,
	}
}

// runsPreviewed is how many runs a dry run lists.
const runsPreviewed = 3

// preview is the dry run of --all. It prints the number of runs, the lines of a summary, and the newest runs.
func (c *command) preview(ctx context.Context, a *api, b batch, summary []string) error {
	if c.json {
		result := b.result()
		result.DryRun = true
		return c.printJSON(result)
	}
	selected := runsAre(b.matched.Count)
	if b.matched.IsFloor {
		selected = "over " + selected
	}
	if err := c.say("Dry run: %s selected.", selected); err != nil || b.matched.Count == 0 {
		return err
	}
	if err := c.printBelow(summary); err != nil {
		return err
	}
	more := false
	t, err := c.runsTable(a.list(ctx, "/executions", b.query, runsPreviewed, &more), b.query.Has("job"), false, a.programStopped)
	if err := c.printTable(t, err, "they have changed meanwhile", false); err != nil || !more {
		return err
	}
	if b.query.Has("never_ran") { // a line may stand for many runs
		return c.say("and more")
	}
	return c.say("and %d more", b.matched.Count-runsPreviewed)
}

// previewWithCauses is preview with a summary that counts the errors of the runs, and then has further lines.
func (c *command) previewWithCauses(ctx context.Context, a *api, b batch, further ...string) (err error) {
	var causes []string
	if !b.query.Has("never_ran") { // such work has no errors
		if causes, err = a.errorLines(ctx, b.query); err != nil {
			return err
		}
	}
	return c.preview(ctx, a, b, append(causes, further...))
}

// runsAre returns the subject and the verb of a sentence about some runs.
func runsAre(n int) string {
	if n == 1 {
		return "1 run is"
	}
	return strconv.Itoa(n) + " runs are"
}

// previewOne is the dry run for one execution. It prints the run, whose status shows what would happen.
func (c *command) previewOne(ctx context.Context, a *api, id string) error {
	var whole json.RawMessage
	if err := a.get(ctx, "/executions/"+escaped(id), &whole); err != nil {
		return err
	}
	if c.json {
		return c.printJSON(whole)
	}
	if err := c.say("Dry run: %s is selected.", id); err != nil {
		return err
	}
	t, err := c.runsTable(func(yield func(json.RawMessage, error) bool) { yield(whole, nil) }, false, false, a.programStopped)
	return c.printTable(t, err, "", false)
}

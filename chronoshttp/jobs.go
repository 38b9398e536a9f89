package chronoshttp

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

// jobFilter picks jobs beyond what a chronos.Selector does.
type jobFilter struct {
	labels                               chronos.Selector
	query                                chronos.LabelQuery
	text, handler, kind                  string
	paused, failing, overdue, unfinished *bool
	pausedGroups                         *bool
	byLabels                             bool // labels or query is set

	unrepaired map[string]chronos.JobFailures // of all jobs
	ask        func(Access) error
}

// jobFilter reads from the parameters of a request which jobs it asks for.
func (c *call) jobFilter() (f jobFilter, err error) {
	f = jobFilter{labels: chronos.Selector{}, text: strings.ToLower(c.param("q")), handler: c.param("handler"), kind: c.param("kind"), ask: c.ask}
	for _, l := range c.params("label") {
		key, value, ok := strings.Cut(l, "=")
		if !ok || key == "" {
			return f, invalid("label", "has to be a key, a '=' and a value")
		}
		f.labels[key] = value
	}
	if f.query, err = chronos.ParseLabels(c.param("labels")); err != nil {
		return f, err
	}
	f.byLabels = len(f.labels) > 0 || c.param("labels") != ""
	if f.paused, err = c.flag("paused"); err != nil {
		return f, err
	}
	if f.pausedGroups, err = c.flag("paused_groups"); err != nil {
		return f, err
	}
	if f.failing, err = c.flag("failing"); err != nil {
		return f, err
	}
	if f.overdue, err = c.flag("overdue"); err != nil {
		return f, err
	}
	if f.unfinished, err = c.flag("unfinished"); err != nil {
		return f, err
	}
	f.unrepaired, err = c.sched().UnrepairedFailures(c.ctx, "")
	return f, err
}

// wants reports whether a job matches the filter, and the caller may read it.
func (f jobFilter) wants(j chronos.Job) bool {
	switch {
	case !f.hasState(j) || !f.hasLabels(j.Labels):
		return false
	case f.handler != "" && f.handler != j.Handler:
		return false
	case f.kind != "" && f.kind != j.State.Kind:
		return false
	case f.text != "" && !strings.Contains(strings.ToLower(j.ID+"\n"+j.Description), f.text):
		return false
	}
	return f.ask(Access{Action: ActionRead, Job: j.ID}) == nil
}

// hasState reports whether a job is in the states that the filter asks for.
func (f jobFilter) hasState(j chronos.Job) bool {
	is := func(want *bool, got bool) bool { return want == nil || *want == got }
	return is(f.paused, j.State.Paused) &&
		is(f.failing, isFailing(j, f.unrepaired[j.ID])) &&
		is(f.overdue, j.State.Overdue) &&
		is(f.unfinished, j.State.Unfinished+j.State.Buffered > 0) &&
		is(f.pausedGroups, j.State.PausedGroups > 0)
}

// hasLabels reports whether a job has the labels that the filter asks for.
func (f jobFilter) hasLabels(labels map[string]string) bool {
	for key, want := range f.labels {
		if got, ok := labels[key]; !ok || got != want {
			return false
		}
	}
	return f.query.Matches(labels)
}

// candidates lists the jobs after an ID that may match a filter; the caller still has to check each. It chooses the
// shortest of the scheduler's lists that has all matches.
func (c *call) candidates(f jobFilter, after string) iter.Seq2[chronos.Job, error] {
	is := func(flag *bool) bool { return flag != nil && *flag }
	switch {
	case c.isSmallKind(f.kind):
		return c.sched().JobsOfKind(c.ctx, f.kind, after)
	case is(f.pausedGroups):
		return c.sched().JobsWith(c.ctx, bridge.JobHasPausedGroups, after)
	case is(f.overdue):
		return c.sched().JobsWith(c.ctx, chronos.JobOverdue, after)
	case is(f.failing):
		return c.sched().JobsWith(c.ctx, chronos.JobFailing, after)
	case is(f.paused):
		return c.sched().JobsWith(c.ctx, chronos.JobPaused, after)
	case is(f.unfinished):
		return c.sched().JobsWith(c.ctx, chronos.JobActive, after)
	case f.text != "" || f.byLabels:
		return c.searchJobs(f, after)
	case f.kind != "":
		return c.sched().JobsOfKind(c.ctx, f.kind, after)
	case f.handler != "":
		return c.searchJobs(f, after)
	}
	return c.sched().JobsAfter(c.ctx, nil, after)
}

// listJobs answers with one page of jobs.
func listJobs(c *call) error {
	limit, err := c.pageSize()
	if err != nil {
		return err
	}
	filter, err := c.jobFilter()
	if err != nil {
		return err
	}
	out := apijson.Jobs{Items: []apijson.Job{}, FailuresCut: c.bounds.FailuresCut}
	size := 0
	for j, err := range c.foldedCandidates(filter, c.param("cursor")) {
		if err != nil {
			return renameField(err, "id", "cursor")
		}
		if !filter.wants(j) {
			continue
		}
		if len(out.Items) == limit || size >= pageBytes {
			out.NextCursor = out.Items[len(out.Items)-1].ID
			break
		}
		size += len(j.Payload)
		shown, err := c.showJobWithError(j, filter.unrepaired[j.ID])
		if err != nil {
			return err
		}
		out.Items = append(out.Items, shown)
	}
	return c.send(out)
}

// renameField lets an error be about another field.
func renameField(err error, from, to string) error {
	var bad *chronos.FieldError
	if errors.As(err, &bad) && bad.Field == from {
		return invalid(to, bad.Reason)
	}
	return err
}

func getJob(c *call) error {
	j, err := c.sched().Get(c.ctx, c.id)
	if err != nil {
		return err
	}
	return c.sendJob(j)
}

// sendJob answers with a job, and with its version as the ETag.
func (c *call) sendJob(j chronos.Job) error { return c.sendJobWith(j, nil, nil) }

// sendJobWith is sendJob with what a pause has skipped, and whether the job was paused before. Both may be nil.
func (c *call) sendJobWith(j chronos.Job, skipped *apijson.Skipped, wasPaused *bool) error {
	if j.Version != 0 { // 0 means that the job is not stored
		c.w.Header().Set("ETag", etag(j.Version))
	}
	shown, err := c.showWholeJob(j, skipped)
	if err != nil {
		return err
	}
	shown.WasPaused = wasPaused
	return c.send(shown)
}

// showWholeJob adds what only the answers about single jobs have. skipped may be nil.
func (c *call) showWholeJob(j chronos.Job, skipped *apijson.Skipped) (apijson.Job, error) {
	unrepaired, err := c.sched().UnrepairedFailures(c.ctx, j.ID)
	if err != nil {
		return apijson.Job{}, err
	}
	shown, err := c.showJobWithError(j, unrepaired[j.ID])
	shown.Skipped = skipped
	return shown, err
}

// putJob adds or replaces the job that a request describes, if the stored one is at the version that the headers
// If-Match and If-None-Match ask for.
func putJob(c *call) error {
	var body apijson.Put
	if err := c.readBody(&body); err != nil {
		return err
	}
	j, err := toJob(body.Definition, c.id)
	if err != nil {
		return err
	}
	j.Note = body.Note
	if err := c.recognizeRepeats(); err != nil {
		return err
	}
	match := strings.Join(c.r.Header.Values("If-Match"), ", ")
	none := c.r.Header.Get("If-None-Match")
	switch {
	case match == "" && none == "":
		return c.put(j, false)
	case match != "" && none != "":
		return invalid("If-Match", "and If-None-Match exclude each other; send one")
	case none == "*":
		j.Version = chronos.MustNotExist
	case none != "":
		return invalid("If-None-Match", "has to be *, which lets the job be put only if there is none")
	case match != "*":
		if j.Version, err = c.expectedVersion(match, j.ID); err != nil {
			return err
		}
	}
	err = c.put(j, match == "*")
	err = c.asFailedPrecondition(err, j.ID)
	return c.noteIfUnchanged(err, j)
}

// noteIfUnchanged marks a failed precondition as unchanged if the stored job already has the definition j. So a caller
// that repeats a put can tell its own change from another caller's.
func (c *call) noteIfUnchanged(err error, j chronos.Job) error {
	var p problem
	if !errors.As(err, &p) || p.Version == 0 {
		return err
	}
	j.Version = p.Version
	_, changes, err := c.sched().Check(c.ctx, j)
	p.Unchanged = err == nil && !changes
	return p
}

// expectedVersion returns the version that a job must have according to If-Match. If the header
// lists several, it picks the job's current one, or else the first, which then causes a conflict.
func (c *call) expectedVersion(match, id string) (uint64, error) {
	versions, ok := parseIfMatch(match)
	if !ok {
		return 0, invalid("If-Match", `has to be ETags as the API gives them, such as "3", or *`)
	}
	if len(versions) > 1 {
		if now, err := c.sched().Get(c.ctx, id); err == nil && slices.Contains(versions, now.Version) {
			return now.Version, nil
		}
	}
	return versions[0], nil
}

// put stores a job, and answers with it. Even a put without a version may depend on the stored version: with mustExist,
// or when keeps has waived a permission. If the job changes meanwhile, put begins again, and asks Config.Authorize again.
func (c *call) put(asked chronos.Job, mustExist bool) error {
	tried := asked.Version
	for {
		j := asked
		if mustExist {
			now, err := c.sched().Get(c.ctx, j.ID)
			if err != nil {
				return err
			}
			j.Version = now.Version
		}
		err := c.storeIfAllowed(&j, func() (chronos.Job, error) { return c.sched().Put(c.ctx, j) })
		if !errors.Is(err, chronos.ErrConflict) || j.Version == tried {
			return err
		}
		tried = j.Version
	}
}

// asFailedPrecondition converts ErrConflict and ErrNotFound of a conditional request to status 412,
// with the job's current version. Other errors, and nil, pass through.
func (c *call) asFailedPrecondition(err error, id string) error {
	if !errors.Is(err, chronos.ErrConflict) && !errors.Is(err, chronos.ErrNotFound) {
		return err
	}
	p := problemOf(err)
	p.Status = http.StatusPreconditionFailed
	p.Code = codePrecondition
	if now, err := c.sched().Get(c.ctx, id); err == nil {
		p.Version = now.Version
	}
	return p
}

func deleteJob(c *call) error {
	drop, err := c.isTrue("drop_triggers")
	if err != nil {
		return err
	}
	if err := c.recognizeRepeats(); err != nil {
		return err
	}
	if err := c.compareAndDelete(chronos.DeleteOptions{DropTriggers: drop}); err != nil {
		return err
	}
	return c.done()
}

// compareAndDelete deletes a job, if that is at the version that the header If-Match asks for.
func (c *call) compareAndDelete(o chronos.DeleteOptions) (err error) {
	match := strings.Join(c.r.Header.Values("If-Match"), ", ")
	switch match {
	case "":
		return c.sched().DeleteWith(c.ctx, c.id, o)
	case "*":
	default:
		if o.Version, err = c.expectedVersion(match, c.id); err != nil {
			return err
		}
	}
	err = c.sched().DeleteWith(c.ctx, c.id, o)
	switch {
	case errors.Is(err, chronos.ErrTriggersWaiting): // a conflict, but not about the version
		return err
	case o.Erase && errors.Is(err, chronos.ErrNotFound): // so that a repeat learns that nothing is left
		return err
	}
	return c.asFailedPrecondition(err, c.id)
}

// pauseJob pauses a job, indefinitely or until the time in the body.
func pauseJob(c *call) error {
	var body apijson.Note
	if err := c.readBody(&body); err != nil {
		return err
	}
	before, _ := c.sched().Get(c.ctx, c.id) // this node may be behind, so PauseWith decides about errors
	if err := c.sched().PauseWith(c.ctx, c.id, chronos.PauseOptions{Until: body.Until, HoldAll: body.HoldAll, Note: body.Note}); err != nil {
		return err
	}
	j, err := c.sched().Get(c.ctx, c.id)
	if err != nil {
		return err
	}
	return c.sendJobWith(j, nil, new(before.State.Paused && before.State.PausedAt.Equal(j.State.PausedAt)))
}

func skipRun(c *call) error {
	var body apijson.Skip
	if err := c.readBody(&body); err != nil {
		return err
	}
	return c.sendJobAfter(c.sched().SkipRun(c.ctx, c.id, body.Due))
}

func unskipRun(c *call) error {
	var body apijson.Skip
	if err := c.readBody(&body); err != nil {
		return err
	}
	return c.sendJobAfter(bridge.CallsOf(c.sched()).UnskipRun(c.ctx, c.id, body.Due))
}

// sendJobAfter answers with the job as it is after a call.
func (c *call) sendJobAfter(err error) error {
	if err != nil {
		return err
	}
	return getJob(c)
}

// nextDue answers with the next due times of a job.
func nextDue(c *call) error {
	n, err := c.number("limit", 10, 1, 1000)
	if err != nil {
		return err
	}
	from, err := c.timeParam("from")
	if err != nil {
		return err
	}
	j, err := c.sched().Get(c.ctx, c.id)
	if err != nil {
		return err
	}
	if from.IsZero() {
		from = time.Now()
	}
	triggers, err := c.firstTriggers(c.id, n)
	if err != nil {
		return err
	}
	return c.send(apijson.Next{Items: firstN(n, simulatedDue(c.ctx, j, from.Add(time.Nanosecond), time.Time{}, 0)), Triggers: triggers})
}

// firstN returns the first n times of a sequence.
func firstN(n int, of iter.Seq[time.Time]) []time.Time {
	out := []time.Time{}
	for at := range of {
		if len(out) == n {
			break
		}
		out = append(out, at)
	}
	return out
}

// simulatedDue returns the times at which a job would be due if nothing changes. A job that is
// paused, has ended or has no schedule has none. For a fixed delay, each execution is assumed to
// take the time takes.
func simulatedDue(ctx context.Context, j chronos.Job, from, to time.Time, takes time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		until := j.State.PausedUntil
		pausedIndefinitely := j.State.Paused && until.IsZero()
		if pausedIndefinitely || j.State.Exhausted || j.Schedule.IsZero() {
			return
		}
		if j.State.Paused && from.Before(until) {
			from = until
		}
		left := j.MaxRuns - j.State.Runs
		for at := range dueTimes(j, from, to, takes) {
			if (j.MaxRuns > 0 && left <= 0) || ctx.Err() != nil {
				return
			}
			left-- // runs before from count against MaxRuns, too
			if at.Before(from) {
				continue
			}
			if !yield(at) {
				return
			}
		}
	}
}

// dueTimes returns a job's due times up to to. A job with MaxRuns or a fixed delay begins at its
// next due time, even before from, because later runs depend on earlier ones. For a fixed delay,
// each run is assumed to last for takes.
func dueTimes(j chronos.Job, from, to time.Time, takes time.Duration) iter.Seq[time.Time] {
	if !fixedDelay(j) {
		if next := j.State.NextDue; j.MaxRuns != 0 && !next.IsZero() && next.Before(from) {
			from = next
		}
		return func(yield func(time.Time) bool) {
			for at := range j.Schedule.Between(from, to) {
				// After a move to another zone, the job skips the local times at which it has already been due.
				omitted := at.After(j.State.UpdatedAt) && at.After(j.State.LastDue) && at.Before(j.State.NextDue) && !j.State.LastDue.IsZero()
				if !omitted && !yield(at) {
					return
				}
			}
		}
	}
	return func(yield func(time.Time) bool) {
		at := j.State.NextDue
		ok := true
		if at.IsZero() {
			at, ok = j.Schedule.Next(from)
		}
		for ok && (to.IsZero() || !at.After(to)) && yield(at) {
			at, ok = j.Schedule.Next(at.Add(takes))
		}
	}
}

func fixedDelay(j chronos.Job) bool { return strings.HasPrefix(j.Schedule.String(), "@after") }

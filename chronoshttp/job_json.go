package chronoshttp

import (
	"encoding/json"
	"time"

	"github.com/chronos-go/chronos"
)

// jobJSON is a job as it is shown.
type jobJSON struct {
	ID         string         `json:"id" doc:"the name of the job"`
	Version    uint64         `json:"version" doc:"the version of the definition; the ETag has it, too"`
	Note       string         `json:"note,omitempty" doc:"what the one who made this version said about it"`
	InWords    string         `json:"schedule_in_words,omitempty" doc:"when the job is due, in plain English"`
	Definition definitionJSON `json:"definition" doc:"what the job is"`
	State      stateJSON      `json:"state" doc:"how it stands"`

	Skipped *skippedJSON `json:"skipped,omitempty" doc:"in the answer to a resume: what the pause has skipped. To run it, pass its times, the job and the group to executions:redrive, with never_ran=true and status=skipped"`
}

// putJSON is the body of a put.
type putJSON struct {
	Definition definitionJSON `json:"definition" doc:"the whole definition; what is left out gets its default, also in a job that exists"`
	Note       string         `json:"note,omitempty" doc:"why; kept with the version; at most 1 KiB"`
}

// definitionJSON is what a job is. Fields that are not there have their default.
type definitionJSON struct {
	Schedule       string            `json:"schedule,omitempty" doc:"when to run, in the text form of https://github.com/chronos-go/chronos/blob/main/docs/schedules.md, such as CRON_TZ=Europe/Berlin 0 9 * * MON-FRI; default: only when triggered"`
	Handler        string            `json:"handler,omitempty" doc:"the name of the function to call; set either handler or webhook"`
	Webhook        *webhookJSON      `json:"webhook,omitempty" doc:"the request to send instead of calling a function"`
	Payload        *string           `json:"payload,omitempty" doc:"what the handler or the webhook receives, as text"`
	PayloadJSON    json.RawMessage   `json:"payload_json,omitempty" doc:"the same as any JSON value, for a handler that decodes JSON; reads show it in payload"`
	PayloadBase64  string            `json:"payload_base64,omitempty" doc:"the same in base64, for a payload that is not text"`
	Labels         map[string]string `json:"labels,omitempty" doc:"keys and values to select jobs by"`
	Description    string            `json:"description,omitempty" doc:"free text"`
	Overlap        chronos.Overlap   `json:"overlap,omitempty" doc:"what to do when the job is due while it still runs; default skip, but the late runs of misfire all wait for their turn"`
	TriggerOverlap chronos.Overlap   `json:"trigger_overlap,omitempty" doc:"the same for triggers; default: as overlap says"`
	Parallel       int               `json:"parallel,omitempty" doc:"how many attempts run at once on each node; with it, triggers without a group run side by side, and none is skipped; default: the overlap policy applies"`
	BufferMax      int               `json:"buffer_max,omitempty" doc:"how many executions may wait for their turn; default and maximum 1000"`
	Misfire        chronos.Misfire   `json:"misfire,omitempty" doc:"which due times to run late that were missed while no scheduler ran; default latest"`
	CatchUpMax     int               `json:"catch_up_max,omitempty" doc:"how many due times misfire all runs late; default 100"`
	CatchUpWindow  duration          `json:"catch_up_window,omitzero" doc:"due times that were missed longer ago than this are not run late; default: no limit, but 24 hours with misfire all. It does not apply to @at and @after schedules, which run however late"`
	StartDeadline  duration          `json:"start_deadline,omitzero" doc:"an execution that cannot start within this time is missed; default: no limit"`
	Expires        duration          `json:"expires,omitzero" doc:"no attempt starts later than this after an item's at, or else its due time, unless it is redriven; default: no limit"`
	Retry          *retryJSON        `json:"retry,omitempty" doc:"when to repeat a failed attempt; default: never"`
	Delivery       chronos.Delivery  `json:"delivery,omitempty" doc:"whether to repeat an attempt whose process died; default at_least_once"`
	Timeout        duration          `json:"timeout,omitzero" doc:"ends an attempt that takes longer; default: no limit"`
	Placement      *placementJSON    `json:"placement,omitempty" doc:"which nodes may run it; default: any"`
	Follow         *followJSON       `json:"follow,omitempty" doc:"runs the job after executions of other jobs have ended; default: after none"`
	Concurrency    *concurrencyJSON  `json:"concurrency,omitempty" doc:"limits how many executions of several jobs run at once"`
	Priority       int               `json:"priority,omitempty" doc:"from -100 to 100; when capacity is short, higher ones start first; default 0"`
	MaxRuns        int               `json:"max_runs,omitempty" doc:"ends the schedule after this many scheduled executions; default: no limit"`
	RemoveAfter    bool              `json:"remove_after,omitempty" doc:"deletes the job when its schedule and its executions have ended"`
	PauseOnFailure bool              `json:"pause_on_failure,omitempty" doc:"pauses the job when an execution failed after all retries"`
	PauseAfter     int               `json:"pause_after_failures,omitempty" doc:"pauses the job when this many executions in a row failed after all retries; default: never"`
	PauseGroup     bool              `json:"pause_group_on_failure,omitempty" doc:"pauses the group of a trigger that failed after all retries, until that is redriven or the group is resumed"`
	RunAtStart     bool              `json:"run_at_start,omitempty" doc:"also runs the job whenever a node starts to run jobs"`
	RunOnFullDisk  bool              `json:"run_on_full_disk,omitempty" doc:"lets the job start while the disk is so full that no other job does"`
	SucceedWithin  duration          `json:"succeed_within,omitzero" doc:"the job is overdue when it has not succeeded for this long; default: never"`
	Retention      *retentionJSON    `json:"retention,omitempty" doc:"how long to keep its history; default: as the scheduler does"`
}

type webhookJSON struct {
	URL             string                    `json:"url" optional:"true" doc:"absolute, http or https; set either url or secret_url. Empty in answers if secret_url is set"`
	SecretURL       chronos.Secret            `json:"secret_url,omitempty" doc:"in place of url; never shown"`
	Method          string                    `json:"method,omitempty" doc:"default POST"`
	Headers         map[string]string         `json:"headers,omitempty" doc:"shown to everybody who may read"`
	SecretHeaders   map[string]chronos.Secret `json:"secret_headers,omitempty" doc:"never shown: reads have [secret], and a put with [secret] keeps what is stored"`
	BasicUser       string                    `json:"basic_user,omitempty" doc:"for basic authentication"`
	BasicPassword   chronos.Secret            `json:"basic_password,omitempty" doc:"never shown"`
	Bearer          chronos.Secret            `json:"bearer,omitempty" doc:"never shown"`
	Secrets         []chronos.Secret          `json:"secrets,omitempty" doc:"keys that sign the request; never shown"`
	SuccessCodes    []int                     `json:"success_codes,omitempty" doc:"default: 2xx"`
	RetryCodes      []int                     `json:"retry_codes,omitempty" doc:"status codes to retry in addition to 408, 425, 429 and 5xx"`
	MaxResponse     int                       `json:"max_response,omitempty" doc:"bytes of the answer that are kept"`
	FollowRedirects int                       `json:"follow_redirects,omitempty" doc:"default 0; at most 10"`
	PauseOnGone     bool                      `json:"pause_on_gone,omitempty" doc:"an answer of 410 pauses the job"`
	ContentType     string                    `json:"content_type,omitempty" doc:"default application/json"`
}

type retryJSON struct {
	MaxAttempts int      `json:"max_attempts,omitempty" doc:"counting the first; default 1"`
	Initial     duration `json:"initial,omitzero" doc:"default 1s"`
	Multiplier  float64  `json:"multiplier,omitempty" doc:"default 2"`
	Max         duration `json:"max,omitzero" doc:"default 1h"`
	MaxElapsed  duration `json:"max_elapsed,omitzero" doc:"no attempt later than this after the first failed or postponed one began; without max_attempts, a failure is still not retried"`
	NoJitter    bool     `json:"no_jitter,omitempty" doc:"take the whole delay, not a random share of it"`
	MaxLost     int      `json:"max_lost,omitempty" doc:"lost attempts after which the execution ends as lost; default: no limit"`
}

type placementJSON struct {
	Labels    map[string]string `json:"labels,omitempty" doc:"only nodes that have all of these"`
	EveryNode bool              `json:"every_node,omitempty" doc:"runs once on every node at each due time"`
	Sticky    bool              `json:"sticky,omitempty" doc:"prefers the node where it ran last"`
}

type followJSON struct {
	Job    string            `json:"job,omitempty" doc:"the job to follow; set either job or labels"`
	Labels map[string]string `json:"labels,omitempty" doc:"follows all jobs that have all of these"`
	On     chronos.Ending    `json:"on,omitempty" doc:"how an execution must end; default success"`
	Each   bool              `json:"each,omitempty" doc:"runs once for each execution, not once for all that ended while the job was busy"`
}

type concurrencyJSON struct {
	Key          string   `json:"key,omitempty" doc:"names what is shared, such as tenant-7; all jobs with this key share the limit"`
	Limit        int      `json:"limit,omitempty" doc:"how many executions with the key run at once; default 1, or no limit with a rate"`
	Rate         int      `json:"rate,omitempty" doc:"how many attempts with the key may start within any per; default: no limit"`
	Per          duration `json:"per,omitzero" doc:"the period for rate and rate_per_group; default 1m"`
	PerGroup     int      `json:"per_group,omitempty" doc:"how many triggers of one group run at once; default 1, or no limit with allow_all; needs no key"`
	RatePerGroup int      `json:"rate_per_group,omitempty" doc:"how many attempts of one group may start within any per; default: no limit; needs no key"`
}

type retentionJSON struct {
	Age      duration `json:"age,omitzero" doc:"removes a record this long after its end; negative: no limit"`
	Count    int      `json:"count,omitempty" doc:"how many records to keep; negative: no limit"`
	Versions int      `json:"versions,omitempty" doc:"how many versions of the definition to keep; default: all"`
}

// stateJSON is what the scheduler knows of a job.
type stateJSON struct {
	Kind            string         `json:"kind,omitempty" doc:"its kind of work, as /kinds names it"`
	CreatedAt       time.Time      `json:"created_at,omitzero" doc:"when this generation was put first"`
	UpdatedAt       time.Time      `json:"updated_at,omitzero" doc:"when this version was put"`
	Actor           string         `json:"actor,omitempty" doc:"who made this version"`
	Generation      uint64         `json:"generation" doc:"grows when the job is deleted and put again"`
	Paused          bool           `json:"paused" doc:"its schedule is paused"`
	PausedBy        string         `json:"paused_by,omitempty" doc:"who paused it"`
	PauseNote       string         `json:"pause_note,omitempty" doc:"and why"`
	PausedAt        time.Time      `json:"paused_at,omitzero" doc:"and when"`
	PausedUntil     time.Time      `json:"paused_until,omitzero" doc:"when it resumes by itself; absent: it does not"`
	HoldsAll        bool           `json:"holds_all,omitempty" doc:"the pause lets no attempt start"`
	PausedGroups    int            `json:"paused_groups,omitempty" doc:"how many of its groups are paused"`
	Schedules       int            `json:"schedules,omitempty" doc:"how many of its groups have a schedule; next_due and exhausted are only about the job's own"`
	SkipDue         time.Time      `json:"skip_due,omitzero" doc:"the next run that is skipped, as somebody asked; absent: none is"`
	NextDue         time.Time      `json:"next_due,omitzero" doc:"absent: nothing is due"`
	LastDue         time.Time      `json:"last_due,omitzero" doc:"the newest due time in the history"`
	Exhausted       bool           `json:"exhausted" doc:"the schedule has no further due time"`
	Retiring        bool           `json:"retiring,omitempty" doc:"no program declares the job any more; it is removed when its executions have ended"`
	Runs            int            `json:"runs" doc:"scheduled executions, counted against max_runs"`
	Unfinished      int            `json:"unfinished" doc:"executions that are not final and not buffered"`
	Buffered        int            `json:"buffered" doc:"executions that wait in the overlap buffer"`
	Triggers        int            `json:"triggers" doc:"triggers that wait for their time"`
	NextTrigger     time.Time      `json:"next_trigger,omitzero" doc:"when the first of them runs; absent: none waits, or the job is paused"`
	Failures        int            `json:"failures" doc:"final failures in a row"`
	Failing         bool           `json:"failing,omitempty" doc:"failures or unrepaired is not 0"`
	Unrepaired      int            `json:"unrepaired,omitempty" doc:"executions that failed, timed out or were lost in the last 24 hours, and that nobody has redriven, dismissed or replaced"`
	UnrepairedError string         `json:"unrepaired_error,omitempty" doc:"the error of the one that ended last"`
	UnrepairedAt    time.Time      `json:"unrepaired_at,omitzero" doc:"when that one ended"`
	LastError       string         `json:"last_error,omitempty" doc:"the error of the newest failed execution; absent if there are no failures"`
	LastStatus      chronos.Status `json:"last_status,omitempty" doc:"how the newest execution that is over ended"`
	LastEnd         time.Time      `json:"last_end,omitzero" doc:"when"`
	LastSuccess     time.Time      `json:"last_success,omitzero" doc:"when one succeeded last"`
	SucceedBy       time.Time      `json:"succeed_by,omitzero" doc:"when it has to have succeeded again; absent: it does not have to"`
	Overdue         bool           `json:"overdue,omitempty" doc:"that has passed"`
}

// showJob converts a job to the form that the API returns.
func showJob(j chronos.Job) jobJSON {
	s := j.State
	return jobJSON{
		ID: j.ID, Version: j.Version, Note: j.Note, InWords: j.Schedule.Describe(), Definition: showDefinition(j),
		State: stateJSON{
			Kind: s.Kind, CreatedAt: s.CreatedAt, UpdatedAt: s.UpdatedAt, Actor: s.Actor, Generation: s.Generation,
			Paused: s.Paused, PausedBy: s.PausedBy, PauseNote: s.PauseNote, PausedAt: s.PausedAt,
			PausedUntil: s.PausedUntil, HoldsAll: s.HoldsAll, SkipDue: s.SkipDue, PausedGroups: s.PausedGroups, Schedules: s.Schedules,
			NextDue: s.NextDue, LastDue: s.LastDue, Exhausted: s.Exhausted, Retiring: s.Retiring, Runs: s.Runs,
			Unfinished: s.Unfinished, Buffered: s.Buffered, Triggers: s.Triggers, NextTrigger: s.NextTrigger, Failures: s.Failures,
			LastStatus: s.LastStatus, LastEnd: s.LastEnd, LastSuccess: s.LastSuccess,
			SucceedBy: s.SucceedBy, Overdue: s.Overdue,
		},
	}
}

// showDefinition converts what a program declares of a job to the form that the API returns.
func showDefinition(j chronos.Job) definitionJSON {
	d := definitionJSON{
		Schedule: j.Schedule.String(), Handler: j.Handler, Labels: j.Labels, Description: j.Description,
		Overlap: j.Overlap, TriggerOverlap: j.TriggerOverlap, Parallel: j.Parallel, BufferMax: j.BufferMax, Misfire: j.Misfire, CatchUpMax: j.CatchUpMax,
		CatchUpWindow: duration(j.CatchUpWindow), StartDeadline: duration(j.StartDeadline), Expires: duration(j.Expires), Delivery: j.Delivery,
		Timeout: duration(j.Timeout), Priority: j.Priority, MaxRuns: j.MaxRuns, RemoveAfter: j.RemoveAfter, PauseOnFailure: j.PauseOnFailure, PauseAfter: j.PauseAfterFailures, RunOnFullDisk: j.RunOnFullDisk, RunAtStart: j.RunAtStart,
		SucceedWithin: duration(j.SucceedWithin), PauseGroup: j.PauseGroupOnFailure,
	}
	d.Payload, d.PayloadBase64 = asText(j.Payload)
	if w := j.Webhook; w != nil {
		d.Webhook = &webhookJSON{
			URL: w.URL, SecretURL: w.SecretURL, Method: w.Method, Headers: w.Headers, SecretHeaders: w.SecretHeaders, BasicUser: w.BasicUser,
			BasicPassword: w.BasicPassword, Bearer: w.Bearer, Secrets: w.Secrets, SuccessCodes: w.SuccessCodes, RetryCodes: w.RetryCodes,
			MaxResponse: w.MaxResponse, FollowRedirects: w.FollowRedirects, PauseOnGone: w.PauseOnGone, ContentType: w.ContentType,
		}
	}
	if r := j.Retry; r != (chronos.Retry{}) {
		d.Retry = &retryJSON{r.MaxAttempts, duration(r.Initial), r.Multiplier, duration(r.Max), duration(r.MaxElapsed), r.NoJitter, r.MaxLost}
	}
	if p := j.Placement; len(p.Labels) > 0 || p.EveryNode || p.Sticky {
		d.Placement = &placementJSON{p.Labels, p.EveryNode, p.Sticky}
	}
	if f := j.Follow; f.Job != "" || len(f.Labels) > 0 {
		d.Follow = (*followJSON)(&f)
	}
	if c := j.Concurrency; c != (chronos.Concurrency{}) {
		d.Concurrency = &concurrencyJSON{c.Key, c.Limit, c.Rate, duration(c.Per), c.PerGroup, c.RatePerGroup}
	}
	if r := j.Retention; r != (chronos.Retention{}) {
		d.Retention = &retentionJSON{duration(r.Age), r.Count, r.Versions}
	}
	return d
}

// toJob converts a definition from a request to a job.
func (d definitionJSON) toJob(id string) (chronos.Job, error) {
	j := chronos.Job{
		ID: id, Handler: d.Handler, Labels: d.Labels, Description: d.Description,
		Overlap: d.Overlap, TriggerOverlap: d.TriggerOverlap, Parallel: d.Parallel, BufferMax: d.BufferMax, Misfire: d.Misfire, CatchUpMax: d.CatchUpMax,
		CatchUpWindow: time.Duration(d.CatchUpWindow), StartDeadline: time.Duration(d.StartDeadline), Expires: time.Duration(d.Expires), Delivery: d.Delivery,
		Timeout: time.Duration(d.Timeout), Priority: d.Priority, MaxRuns: d.MaxRuns, RemoveAfter: d.RemoveAfter, PauseOnFailure: d.PauseOnFailure, PauseAfterFailures: d.PauseAfter, RunOnFullDisk: d.RunOnFullDisk, RunAtStart: d.RunAtStart,
		SucceedWithin: time.Duration(d.SucceedWithin), PauseGroupOnFailure: d.PauseGroup,
	}
	var err error
	if d.Schedule != "" {
		if j.Schedule, err = chronos.ParseSchedule(d.Schedule); err != nil {
			return j, err
		}
	}
	if j.Payload, err = payloadFrom("definition.payload", d.Payload, d.PayloadJSON, d.PayloadBase64); err != nil {
		return j, err
	}
	if w := d.Webhook; w != nil {
		j.Webhook = &chronos.Webhook{
			URL: w.URL, SecretURL: w.SecretURL, Method: w.Method, Headers: w.Headers, SecretHeaders: w.SecretHeaders, BasicUser: w.BasicUser,
			BasicPassword: w.BasicPassword, Bearer: w.Bearer, Secrets: w.Secrets, SuccessCodes: w.SuccessCodes, RetryCodes: w.RetryCodes,
			MaxResponse: w.MaxResponse, FollowRedirects: w.FollowRedirects, PauseOnGone: w.PauseOnGone, ContentType: w.ContentType,
		}
	}
	if r := d.Retry; r != nil {
		j.Retry = chronos.Retry{MaxAttempts: r.MaxAttempts, Initial: time.Duration(r.Initial), Multiplier: r.Multiplier,
			Max: time.Duration(r.Max), MaxElapsed: time.Duration(r.MaxElapsed), NoJitter: r.NoJitter, MaxLost: r.MaxLost}
	}
	if p := d.Placement; p != nil {
		j.Placement = chronos.Placement{Labels: p.Labels, EveryNode: p.EveryNode, Sticky: p.Sticky}
	}
	if f := d.Follow; f != nil {
		j.Follow = chronos.Follow(*f)
	}
	if c := d.Concurrency; c != nil {
		j.Concurrency = chronos.Concurrency{Key: c.Key, Limit: c.Limit, Rate: c.Rate, Per: time.Duration(c.Per), PerGroup: c.PerGroup, RatePerGroup: c.RatePerGroup}
	}
	if r := d.Retention; r != nil {
		j.Retention = chronos.Retention{Age: time.Duration(r.Age), Count: r.Count, Versions: r.Versions}
	}
	return j, nil
}

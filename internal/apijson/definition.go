package apijson

import (
	"encoding/json"

	"github.com/chronos-go/chronos"
)

// Put is the body of a put.
type Put struct {
	Definition Definition `json:"definition" doc:"the whole definition; what is left out gets its default, also in a job that exists"`
	Note       string     `json:"note,omitempty" doc:"why; kept with the version; at most 1 KiB"`
}

// Definition is what a job is. Fields that are not there have their default.
type Definition struct {
	Schedule       string            `json:"schedule,omitempty" doc:"when to run, in the text form of https://github.com/chronos-go/chronos/blob/main/docs/schedules.md, such as CRON_TZ=Europe/Berlin 0 9 * * MON-FRI; default: only when triggered"`
	Handler        string            `json:"handler,omitempty" doc:"the name of the function to call; set either handler or webhook"`
	Webhook        *Webhook          `json:"webhook,omitempty" doc:"the request to send instead of calling a function"`
	Payload        *string           `json:"payload,omitempty" doc:"what the handler or the webhook receives, as text"`
	PayloadJSON    json.RawMessage   `json:"payload_json,omitempty" doc:"the same as any JSON value, for a handler that decodes JSON; reads show it in payload"`
	PayloadBase64  string            `json:"payload_base64,omitempty" doc:"the same in base64, for a payload that is not text"`
	Labels         map[string]string `json:"labels,omitempty" doc:"keys and values to select jobs by"`
	Description    string            `json:"description,omitempty" doc:"free text"`
	Overlap        chronos.Overlap   `json:"overlap,omitempty" doc:"what to do when the job is due while it still runs; default skip, but the late runs of misfire all wait for their turn"`
	TriggerOverlap chronos.Overlap   `json:"trigger_overlap,omitempty" doc:"the same for triggers; by default, one with a payload, a group or a time waits, and for others overlap applies"`
	Parallel       int               `json:"parallel,omitempty" doc:"how many attempts run at once on each node; with it, triggers without a group run side by side, whatever the overlap policies are; by default they run one by one"`
	Batch          *Batch            `json:"batch,omitempty" doc:"lets items share calls of a handler from BatchQueue; needs parallel, which then counts calls, as concurrency does; default, also if it is empty: one item in each call"`
	BufferMax      int               `json:"buffer_max,omitempty" doc:"how many executions may wait for their turn; default and maximum 1000"`
	Misfire        chronos.Misfire   `json:"misfire,omitempty" doc:"which due times to run late that were missed while no scheduler ran; default latest"`
	CatchUpMax     int               `json:"catch_up_max,omitempty" doc:"how many due times misfire all runs late; default 100"`
	CatchUpWindow  Duration          `json:"catch_up_window,omitzero" doc:"due times that were missed longer ago than this are not run late; default: no limit. It does not apply to @at and @after schedules, which run however late"`
	StartDeadline  Duration          `json:"start_deadline,omitzero" doc:"an execution that cannot start within this time is missed; default: no limit"`
	Expires        Duration          `json:"expires,omitzero" doc:"no attempt starts later than this after an item's at, or else its due time, unless it is redriven; default: no limit"`
	Retry          *Retry            `json:"retry,omitempty" doc:"when to repeat a failed attempt; default: never"`
	Delivery       chronos.Delivery  `json:"delivery,omitempty" doc:"whether to repeat an attempt whose process died; default at_least_once"`
	Timeout        Duration          `json:"timeout,omitzero" doc:"ends an attempt that takes longer; default: no limit"`
	Placement      *Placement        `json:"placement,omitempty" doc:"which nodes may run it; default: any"`
	Follow         *Follow           `json:"follow,omitempty" doc:"runs the job after executions of other jobs have ended; default: after none"`
	Concurrency    *Concurrency      `json:"concurrency,omitempty" doc:"limits how many executions of several jobs run at once"`
	Priority       int               `json:"priority,omitempty" doc:"from -100 to 100; when capacity is short, higher ones start first; default 0"`
	MaxRuns        int               `json:"max_runs,omitempty" doc:"ends the schedule after this many scheduled executions; default: no limit"`
	RemoveAfter    bool              `json:"remove_after,omitempty" doc:"deletes the job when its schedule and its executions have ended"`
	PauseOnFailure bool              `json:"pause_on_failure,omitempty" doc:"pauses the job when an execution failed after all retries"`
	PauseAfter     int               `json:"pause_after_failures,omitempty" doc:"pauses the job when this many executions in a row failed after all retries; default: never"`
	PauseGroup     bool              `json:"pause_group_on_failure,omitempty" doc:"pauses the group of a trigger that failed after all retries, until that is redriven or the group is resumed"`
	RunAtStart     bool              `json:"run_at_start,omitempty" doc:"also runs the job whenever a node starts to run jobs"`
	RunOnFullDisk  bool              `json:"run_on_full_disk,omitempty" doc:"lets the job start while the disk is so full that no other job does"`
	SucceedWithin  Duration          `json:"succeed_within,omitzero" doc:"the job is overdue when it has not succeeded for this long; default: never"`
	Retention      *Retention        `json:"retention,omitempty" doc:"how long to keep its history; default: as the scheduler does"`
}

// Webhook is the request that a job sends.
type Webhook struct {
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

// Retry says when a failed attempt is repeated.
type Retry struct {
	MaxAttempts int      `json:"max_attempts,omitempty" doc:"counting the first; default 20 if initial, multiplier or max is set, and otherwise 1"`
	Initial     Duration `json:"initial,omitzero" doc:"default 1s"`
	Multiplier  float64  `json:"multiplier,omitempty" doc:"default 2"`
	Max         Duration `json:"max,omitzero" doc:"default 1h"`
	MaxElapsed  Duration `json:"max_elapsed,omitzero" doc:"no attempt later than this after the first failed or postponed one began; it adds no attempts"`
	NoJitter    bool     `json:"no_jitter,omitempty" doc:"take the whole delay, not a random share of it"`
	MaxLost     int      `json:"max_lost,omitempty" doc:"lost attempts after which the execution ends as lost; default: no limit"`
}

// Placement says which nodes may run a job.
type Placement struct {
	Labels    map[string]string `json:"labels,omitempty" doc:"only nodes that have all of these"`
	EveryNode bool              `json:"every_node,omitempty" doc:"runs once on every node at each due time"`
	Sticky    bool              `json:"sticky,omitempty" doc:"prefers the node where it ran last"`
}

// Follow names the jobs after which a job runs.
type Follow struct {
	Job    string            `json:"job,omitempty" doc:"the job to follow; set either job or labels"`
	Labels map[string]string `json:"labels,omitempty" doc:"follows all jobs that have all of these"`
	On     chronos.Ending    `json:"on,omitempty" doc:"how an execution must end; default success"`
	Each   bool              `json:"each,omitempty" doc:"runs once for each execution, not once for all that ended while the job was busy"`
}

// Concurrency limits how many executions run at once.
type Concurrency struct {
	Key          string   `json:"key,omitempty" doc:"names what is shared, such as tenant-7; all jobs with this key share the limit"`
	Limit        int      `json:"limit,omitempty" doc:"how many executions with the key run at once; default 1, or no limit with a rate"`
	Rate         int      `json:"rate,omitempty" doc:"how many attempts with the key may start within any per; default: no limit"`
	Per          Duration `json:"per,omitzero" doc:"the period for rate and rate_per_group; default 1m"`
	PerGroup     int      `json:"per_group,omitempty" doc:"how many triggers of one group run at once; default 1, or no limit with allow_all; needs no key"`
	RatePerGroup int      `json:"rate_per_group,omitempty" doc:"how many attempts of one group may start within any per; default: no limit; needs no key"`
}

// Batch says how many items a handler gets in one call.
type Batch struct {
	Size    int      `json:"size,omitempty" doc:"the most items in one call; default 100, at most 1000"`
	Wait    Duration `json:"wait,omitzero" doc:"how long an item waits for others if fewer than size are ready; default 1s"`
	ByGroup bool     `json:"by_group,omitempty" doc:"a call has the items of one group; size and wait then apply to each group"`
}

// Retention says how long a job's history is kept.
type Retention struct {
	Age      Duration `json:"age,omitzero" doc:"removes a record this long after its end; negative: no limit"`
	Count    int      `json:"count,omitempty" doc:"how many records to keep; negative: no limit"`
	Versions int      `json:"versions,omitempty" doc:"how many versions of the definition to keep; default: all"`
}

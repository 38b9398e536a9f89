package apijson

import (
	"time"

	"github.com/chronos-go/chronos"
)

// WaitingBatch is what an item of a BatchQueue waits for until a call takes it along. Package chronos has no name for it.
const WaitingBatch chronos.Waiting = "batch"

// Execution is one row of the ledger.
type Execution struct {
	ID              string          `json:"id" doc:"the same on every node and in every attempt"`
	Job             string          `json:"job" doc:"whose execution it is"`
	Generation      uint64          `json:"generation" doc:"of the job"`
	Version         uint64          `json:"version" doc:"of the definition that the newest attempt had"`
	Due             time.Time       `json:"due" doc:"the instant it is for"`
	Origin          chronos.Origin  `json:"origin" doc:"where it came from"`
	Status          chronos.Status  `json:"status" doc:"where it stands"`
	Stage           chronos.Stage   `json:"stage,omitempty" doc:"the same, as executions:counts sorts it"`
	Final           bool            `json:"final" doc:"it is over"`
	Reason          chronos.Reason  `json:"reason,omitempty" doc:"why it ended as it did"`
	Waiting         chronos.Waiting `json:"waiting,omitempty" doc:"what a pending one waits for"`
	Sleeping        bool            `json:"sleeping,omitempty" doc:"its handler sleeps until ready_at, or waits at most until then for a signal or its children; a retry does not end that"`
	Signal          string          `json:"signal,omitempty" doc:"the name of the signal that it waits for; in the lists of executions and groups, in events, and when a single execution is read"`
	CallSize        int             `json:"call_size,omitempty" doc:"how many items the call has in which it runs, if its job has a batch; in the lists of executions and groups, in events, and when a single execution is read"`
	CallAt          time.Time       `json:"call_at,omitzero" doc:"with waiting batch: until when its call fills at most; absent once the call is due; where call_size is"`
	CallWaiting     chronos.Waiting `json:"call_waiting,omitempty" doc:"with waiting batch: what its call waits for once it is due, room or key; where call_size is"`
	Missing         string          `json:"missing,omitempty" doc:"the handler or label that it, or the one before it, waits for and no running node has"`
	Attempt         int             `json:"attempt" doc:"number of the current or newest attempt; 0: nothing was called"`
	FencingToken    uint64          `json:"fencing_token" doc:"of the newest attempt"`
	Node            string          `json:"node,omitempty" doc:"who runs it, or ran it last"`
	Target          string          `json:"target,omitempty" doc:"the node it is for, of a job for every node"`
	Output          *string         `json:"output,omitempty" doc:"of the last attempt, or so far of the running one, if it is text; only of a single execution, not in lists"`
	OutputBase64    string          `json:"output_base64,omitempty" doc:"the same, if it is no text"`
	OutputTruncated bool            `json:"output_truncated,omitempty" doc:"the output was longer"`
	Error           string          `json:"error,omitempty" doc:"of the newest attempt"`
	CreatedAt       time.Time       `json:"created_at,omitzero" doc:"when it was committed"`
	ReadyAt         time.Time       `json:"ready_at,omitzero" doc:"when its current or next attempt may start; in a wait for a signal, the timeout; absent in a wait without one"`
	EndedAt         time.Time       `json:"ended_at,omitzero" doc:"when its end was committed"`
	Attempts        []Attempt       `json:"attempts" doc:"the first and the newest nine"`
	RunningLog      string          `json:"running_log,omitempty" doc:"what the running attempt has logged, a few seconds late; not in lists"`
	Elided          int             `json:"elided,omitempty" doc:"how many attempts are left out between those"`
	RangeTo         time.Time       `json:"range_to,omitzero" doc:"the last instant that the row accounts for, if there are several"`
	Count           int             `json:"count" doc:"how many instants the row accounts for"`
	CountIsFloor    bool            `json:"count_is_floor,omitempty" doc:"there may be more"`
	Progress        *Progress       `json:"progress,omitempty" doc:"how far it has come, if its handler says so"`
	HasCheckpoint   bool            `json:"has_checkpoint,omitempty" doc:"its next attempt continues from a checkpoint, or after its steps"`
	Steps           []Step          `json:"steps,omitempty" doc:"the steps that it has finished, and its sleeps and waits, oldest first; not in lists, and not after a success"`
	HasPayload      bool            `json:"has_payload,omitempty" doc:"a trigger with a payload of its own, which is kept"`
	PayloadPreview  *Preview        `json:"payload_preview,omitempty" doc:"in a list with payloads=true, if the caller may read it; absent once the payloads of a page exceed 32 MiB"`
	Parents         int             `json:"parents,omitempty" doc:"how many executions it follows"`
	At              time.Time       `json:"at,omitzero" doc:"when a trigger was to run, if it named a time"`
	Key             string          `json:"key,omitempty" doc:"idempotency key of a trigger"`
	Group           string          `json:"group,omitempty" doc:"what a trigger is about"`
	MaxAttempts     int             `json:"max_attempts,omitempty" doc:"if its trigger has set that in place of the job's"`
	Timeout         Duration        `json:"timeout,omitzero" doc:"of each attempt, if its trigger has set that in place of the job's"`
	Duplicate       bool            `json:"duplicate,omitempty" doc:"in the answer to a trigger: its key was in use, or unique has found an unfinished one, so this is the earlier execution"`
	Actor           string          `json:"actor,omitempty" doc:"who asked, for triggers and backfills"`
	Note            string          `json:"note,omitempty" doc:"and why"`
	CanceledBy      string          `json:"canceled_by,omitempty" doc:"who has canceled or terminated it, since its last redrive"`
	RedrivenBy      string          `json:"redriven_by,omitempty" doc:"who has asked for its last redrive"`
	Dismissed       bool            `json:"dismissed,omitempty" doc:"somebody has noted that it needs no repair"`
	DismissedBy     string          `json:"dismissed_by,omitempty" doc:"who has done so"`
	Expired         bool            `json:"expired,omitempty" doc:"the filter expired selects it, so a redrive would run it too late; only when a single execution is read"`
	KeptSteps       bool            `json:"kept_steps,omitempty" doc:"the filter kept_steps selects it; only when a single execution is read"`
}

// Progress is how far an execution has come.
type Progress struct {
	Done  int64     `json:"done" doc:"of total"`
	Total int64     `json:"total,omitempty" doc:"absent: unknown"`
	At    time.Time `json:"at" doc:"when it was committed"`
}

// Step is a step that an execution has finished, or a sleep or a wait that it has begun.
type Step struct {
	Name      string          `json:"name" doc:"as the handler calls it"`
	At        time.Time       `json:"at" doc:"when the step ended, or the sleep or wait began"`
	Until     time.Time       `json:"until,omitzero" doc:"the end of a sleep, or the timeout of a wait; absent for a step, and without a timeout"`
	Waiting   chronos.Waiting `json:"waiting,omitempty" doc:"marks a wait, also one that is over: signal for Await, and children for AwaitAll"`
	Failed    bool            `json:"failed,omitempty" doc:"the step has failed for good"`
	Error     string          `json:"error,omitempty" doc:"the text of a failed step's error; at most 4 KiB, or 200 bytes if the steps need the room"`
	Unhandled bool            `json:"unhandled,omitempty" doc:"its error has ended an attempt, so a redrive repeats it; absent for a failed step: the handler has gone on, and only failed_steps repeats it"`
}

// Attempt is one call of an execution's handler.
type Attempt struct {
	Number       int            `json:"number" doc:"from 1"`
	Node         string         `json:"node" doc:"where it ran"`
	FencingToken uint64         `json:"fencing_token" doc:"grows with every attempt of the job"`
	Version      uint64         `json:"version" doc:"of the definition"`
	Started      time.Time      `json:"started,omitzero" doc:"when the handler was called; for a lost or terminated attempt, when it was ready to begin"`
	Ended        time.Time      `json:"ended,omitzero" doc:"when it was over"`
	Status       chronos.Status `json:"status" doc:"how it ended, or that it runs"`
	Reason       chronos.Reason `json:"reason,omitempty" doc:"why it ended so"`
	Error        string         `json:"error,omitempty" doc:"what the handler said"`
	HTTPStatus   int            `json:"http_status,omitempty" doc:"what the webhook's receiver answered"`
	Stuck        bool           `json:"stuck,omitempty" doc:"the handler ignored its context and was given up"`
	CallSize     int            `json:"call_size,omitempty" doc:"how many items its call had, if its job has a batch; lists may leave it out"`
	Spared       bool           `json:"spared,omitempty" doc:"its call has failed and was halved, so it does not count toward max_attempts; lists may leave it out"`
	Log          string         `json:"log,omitempty" doc:"what its handler has logged (chronos.NewLogHandler); not in lists"`
	Stack        string         `json:"stack,omitempty" doc:"of a panic; not in lists"`
}

// Executions is a page of the ledger.
type Executions struct {
	Items      []Execution `json:"items" doc:"newest due instant first"`
	NextCursor string      `json:"next_cursor,omitempty" doc:"for the next page; absent: this is the last one"`

	PrunedUpTo    time.Time `json:"pruned_up_to,omitzero" doc:"retention may have removed executions of this list that ended up to then; absent: it has removed none since feature level 6"`
	PrunedUnknown bool      `json:"pruned_unknown,omitempty" doc:"pruned_up_to is left out: the caller may not read all jobs and names no existing one"`

	PayloadsHidden bool `json:"payloads_hidden,omitempty" doc:"the parameter payload has left out jobs whose payloads the caller may not read"`
}

// Redrive is the body of a redrive.
type Redrive struct {
	StartOver   bool `json:"start_over,omitempty" doc:"remove its checkpoint or steps, and start from the beginning; by default it continues from there"`
	FailedSteps bool `json:"failed_steps,omitempty" doc:"repeat all steps that have failed, even one whose fallback has succeeded; excludes start_over"`
}

// Followers is a page of the executions that follow another one.
type Followers struct {
	Items      []Execution `json:"items" doc:"by job"`
	NextCursor string      `json:"next_cursor,omitempty" doc:"for the next page; absent: this is the last one"`
}

// Parent is the end of an execution that another one follows.
type Parent struct {
	ID              string         `json:"id" doc:"of the execution"`
	Job             string         `json:"job" doc:"whose execution it is"`
	Status          chronos.Status `json:"status" doc:"how it ended"`
	Reason          chronos.Reason `json:"reason,omitempty" doc:"why it ended so"`
	Error           string         `json:"error,omitempty" doc:"of its last attempt"`
	Output          *string        `json:"output,omitempty" doc:"of its last attempt, if it is text"`
	OutputBase64    string         `json:"output_base64,omitempty" doc:"the same, if it is not text"`
	OutputTruncated bool           `json:"output_truncated,omitempty" doc:"the output was longer"`
	EndedAt         time.Time      `json:"ended_at" doc:"when its end was committed"`
}

// Parents is a page of parents.
type Parents struct {
	Items      []Parent `json:"items" doc:"oldest first"`
	NextCursor string   `json:"next_cursor,omitempty" doc:"for the next page; absent: this is the last one"`
}

// Payload is the payload of a trigger. It has neither field if none is kept.
type Payload struct {
	Payload       *string `json:"payload,omitempty" doc:"if it is text"`
	PayloadBase64 string  `json:"payload_base64,omitempty" doc:"if it is no text"`
}

// Preview is the beginning of a payload.
type Preview struct {
	Text  string `json:"text,omitempty" doc:"its first 200 bytes, in whole characters; absent if it is no text"`
	Cut   bool   `json:"cut,omitempty" doc:"the text goes on"`
	Bytes int    `json:"bytes" doc:"the size of the whole payload"`
}

// Changed is the answer to a call for many executions.
type Changed struct {
	Count int `json:"count" doc:"how many executions the call has changed; a redrive counts each due time of a range, and a dismissal counts the range once"`

	PayloadsHidden bool `json:"payloads_hidden,omitempty" doc:"the parameter payload has left out jobs whose payloads the caller may not read"`
}

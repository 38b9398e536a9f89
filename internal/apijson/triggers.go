package apijson

import (
	"encoding/json"
	"time"

	"github.com/chronos-go/chronos"
)

// Trigger is the body of a trigger.
type Trigger struct {
	Payload       *string         `json:"payload,omitempty" doc:"in place of the job's, if it is text; in each form, a payload has at most 1,000,000 bytes after decoding"`
	PayloadJSON   json.RawMessage `json:"payload_json,omitempty" doc:"in place of the job's, as any JSON value: what a function of chronos.Define decodes"`
	PayloadBase64 string          `json:"payload_base64,omitempty" doc:"in place of the job's, if it is no text"`
	Overlap       chronos.Overlap `json:"overlap,omitempty" doc:"in place of the job's policy"`
	At            time.Time       `json:"at,omitzero" doc:"when to run it; default: now"`
	Note          string          `json:"note,omitempty" doc:"kept with the execution; at most 1 KiB"`
	Key           string          `json:"key,omitempty" doc:"the idempotency key; a single trigger may have it in the header Idempotency-Key instead. One that begins with chronos.temp: keeps the execution for 15 minutes after its end, and not for the age limit"`
	Group         string          `json:"group,omitempty" doc:"what it is about, such as an order or a tenant; a group's triggers run in order, and groups take turns; at most 256 bytes"`
	Replace       bool            `json:"replace,omitempty" doc:"replaces the group's earlier triggers; a running one finishes its attempt, and one with a checkpoint is completed"`
	MaxDelay      Duration        `json:"max_delay,omitzero" doc:"how long after the first call replacements may postpone it; default: no limit"`
	Unique        bool            `json:"unique,omitempty" doc:"while the group has an unfinished execution, also a delayed one, answers with that as a duplicate; needs a group, and excludes replace"`
	MaxAttempts   int             `json:"max_attempts,omitempty" doc:"in place of the job's retry.max_attempts, counting the first; at most 10,000"`
	Timeout       Duration        `json:"timeout,omitzero" doc:"of each attempt, in place of the job's"`
}

// Triggers is the body of a request for many triggers.
type Triggers struct {
	Triggers []Trigger `json:"triggers" doc:"they take effect in this order; at most 10,000 for each MiB of Config.MaxBody"`
}

// Move is the body of a request to move a trigger.
type Move struct {
	At time.Time `json:"at" doc:"when to run it; a time that has passed: now"`
}

// Triggered is the answer to a request for many triggers.
type Triggered struct {
	Executions []Execution `json:"executions" doc:"one for each trigger, in the same order. After 8 MiB of attempts and errors, the others have their attempts elided, and 200 bytes of their error"`
}

package apijson

import "encoding/json"

// Signal is the body of a signal to an execution.
type Signal struct {
	Name        string          `json:"name" doc:"as the handler's Await calls it; at most 128 bytes"`
	PayloadJSON json.RawMessage `json:"payload_json,omitempty" doc:"any JSON value, which Await decodes; default: the zero value. The signals of an execution have at most 256 KiB in all"`
}

// ItemSignal is the body of a signal to the item of a job.
type ItemSignal struct {
	Key         string          `json:"key" doc:"the idempotency key of the item's trigger"`
	Name        string          `json:"name" doc:"as the handler's Await calls it; at most 128 bytes"`
	PayloadJSON json.RawMessage `json:"payload_json,omitempty" doc:"any JSON value, which Await decodes; default: the zero value. The signals of an execution have at most 256 KiB in all"`
}

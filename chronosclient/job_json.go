package chronosclient

import (
	"cmp"
	"encoding/json"
	"maps"
	"time"
)

// duration is a time.Duration that is written as text: "1m30s".
type duration time.Duration

func (d duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

func (d *duration) UnmarshalText(text []byte) error {
	v, err := time.ParseDuration(string(text))
	*d = duration(v)
	return err
}

// definitionJSON has the parts of a definition for which Job has a field of its own.
type definitionJSON struct {
	Schedule    string            `json:"schedule,omitempty"`
	Handler     string            `json:"handler,omitempty"`
	Labels      map[string]string `json:"labels,omitempty"`
	Description string            `json:"description,omitempty"`
	Overlap     Overlap           `json:"overlap,omitempty"`
	Retry       retryJSON         `json:"retry,omitzero"`
	Timeout     duration          `json:"timeout,omitzero"`
	Expires     duration          `json:"expires,omitzero"`
	MaxRuns     int               `json:"max_runs,omitempty"`
	RemoveAfter bool              `json:"remove_after,omitempty"`
	payloadJSON
}

// namedFields are the names in definitionJSON. All others go into Job.More.
var namedFields = []string{"schedule", "handler", "labels", "description", "overlap", "retry", "timeout", "expires", "max_runs", "remove_after", "payload", "payload_base64"}

type retryJSON struct {
	MaxAttempts int      `json:"max_attempts,omitempty"`
	Initial     duration `json:"initial,omitzero"`
	Multiplier  float64  `json:"multiplier,omitempty"`
	Max         duration `json:"max,omitzero"`
	MaxElapsed  duration `json:"max_elapsed,omitzero"`
	NoJitter    bool     `json:"no_jitter,omitempty"`
	MaxLost     int      `json:"max_lost,omitempty"`
}

// encodeJob returns the body of a put. A field of Job that is set overrides the entry of the same name in Job.More.
func encodeJob(j Job) ([]byte, error) {
	r := j.Retry
	retry := retryJSON{r.MaxAttempts, duration(r.Initial), r.Multiplier, duration(r.Max), duration(r.MaxElapsed), r.NoJitter, r.MaxLost}
	named, err := json.Marshal(definitionJSON{j.Schedule, j.Handler, j.Labels, j.Description, j.Overlap, retry, duration(j.Timeout), duration(j.Expires), j.MaxRuns, j.RemoveAfter, payloadFor(j.Payload)})
	put := struct {
		Definition map[string]json.RawMessage `json:"definition"`
		Note       string                     `json:"note,omitempty"`
	}{maps.Clone(j.More), j.Note}
	if err == nil {
		err = json.Unmarshal(named, &put.Definition)
	}
	var body []byte
	if err == nil {
		body, err = json.Marshal(put)
	}
	if err != nil {
		return nil, invalid("Job", "cannot be sent as JSON: "+err.Error())
	}
	return body, nil
}

// jobJSON is a job in an answer.
type jobJSON Job

func (j *jobJSON) isComplete() bool { return j.ID != "" }

func (j *jobJSON) UnmarshalJSON(data []byte) error {
	var shown struct {
		ID, Note   string
		Version    uint64
		Definition definitionJSON
		State      JobState
	}
	var all struct{ Definition map[string]json.RawMessage }
	if err := cmp.Or(json.Unmarshal(data, &shown), json.Unmarshal(data, &all)); err != nil {
		return err
	}
	for _, name := range namedFields {
		delete(all.Definition, name)
	}
	d := shown.Definition
	r := shown.Definition.Retry
	*j = jobJSON{
		ID: shown.ID, Note: shown.Note, Version: shown.Version, State: shown.State, More: all.Definition,
		Schedule: d.Schedule, Handler: d.Handler, Payload: d.data(), Labels: d.Labels, Description: d.Description,
		Overlap: d.Overlap, Timeout: time.Duration(d.Timeout), Expires: time.Duration(d.Expires), MaxRuns: d.MaxRuns, RemoveAfter: d.RemoveAfter,
		Retry: Retry{r.MaxAttempts, time.Duration(r.Initial), r.Multiplier, time.Duration(r.Max), time.Duration(r.MaxElapsed), r.NoJitter, r.MaxLost},
	}
	return nil
}

package jobfile

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/chronos-go/chronos"
)

// WriteOptions say how to write jobs. The zero value suits jobs that were read from a
// scheduler.
type WriteOptions struct {
	// Secret says where a secret is. It receives the job's ID and the path of the field, such
	// as webhook.bearer or webhook.secret_headers[Authorization].
	//
	// Without it, a secret that a read shows as SecretKept is written as {"keep": true}. Any
	// other secret is an error, because the file must not contain it.
	Secret func(job, path string) Reference
}

// Write writes jobs as JSON that Parse can read. It keeps their order, and leaves out defaults
// and secrets. It also leaves out State, Version and the owner's label, which Reconcile sets.
func Write(w io.Writer, jobs []chronos.Job, o WriteOptions) error {
	file := struct {
		Jobs []jobJSON `json:"jobs"`
	}{[]jobJSON{}}
	for _, j := range jobs {
		out, err := jobToJSON(j, o)
		if err != nil {
			return fmt.Errorf("chronos: job file: job %q: %w", j.ID, err)
		}
		file.Jobs = append(file.Jobs, out)
	}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	if err := e.Encode(file); err != nil {
		return fmt.Errorf("chronos: job file: %w", err)
	}
	_, err := w.Write(b.Bytes())
	return err
}

// jobJSON is the written form of a job. decodeJob reads the same names.
type jobJSON struct {
	ID             string            `json:"id"`
	Description    string            `json:"description,omitempty"`
	Schedule       string            `json:"schedule,omitempty"`
	Handler        string            `json:"handler,omitempty"`
	Webhook        *webhookJSON      `json:"webhook,omitempty"`
	Payload        string            `json:"payload,omitempty"`
	PayloadJSON    json.RawMessage   `json:"payload_json,omitempty"`
	PayloadBase64  string            `json:"payload_base64,omitempty"`
	Labels         map[string]string `json:"labels,omitempty"`
	Overlap        chronos.Overlap   `json:"overlap,omitempty"`
	TriggerOverlap chronos.Overlap   `json:"trigger_overlap,omitempty"`
	Parallel       int               `json:"parallel,omitempty"`
	Batch          batchJSON         `json:"batch,omitzero"`
	BufferMax      int               `json:"buffer_max,omitempty"`
	Misfire        chronos.Misfire   `json:"misfire,omitempty"`
	CatchUpMax     int               `json:"catch_up_max,omitempty"`
	CatchUpWindow  durationJSON      `json:"catch_up_window,omitzero"`
	StartDeadline  durationJSON      `json:"start_deadline,omitzero"`
	Expires        durationJSON      `json:"expires,omitzero"`
	Retry          retryJSON         `json:"retry,omitzero"`
	Delivery       chronos.Delivery  `json:"delivery,omitempty"`
	Timeout        durationJSON      `json:"timeout,omitzero"`
	Placement      *placementJSON    `json:"placement,omitempty"`
	Follow         *followJSON       `json:"follow,omitempty"`
	Concurrency    concurrencyJSON   `json:"concurrency,omitzero"`
	Priority       int               `json:"priority,omitempty"`
	MaxRuns        int               `json:"max_runs,omitempty"`
	RemoveAfter    bool              `json:"remove_after,omitempty"`
	PauseOnFailure bool              `json:"pause_on_failure,omitempty"`
	PauseAfter     int               `json:"pause_after_failures,omitempty"`
	PauseGroup     bool              `json:"pause_group_on_failure,omitempty"`
	RunAtStart     bool              `json:"run_at_start,omitempty"`
	RunOnFullDisk  bool              `json:"run_on_full_disk,omitempty"`
	SucceedWithin  durationJSON      `json:"succeed_within,omitzero"`
	Retention      retentionJSON     `json:"retention,omitzero"`
	Note           string            `json:"note,omitempty"`
}

type webhookJSON struct {
	URL             string               `json:"url,omitempty"`
	SecretURL       *Reference           `json:"secret_url,omitempty"`
	Method          string               `json:"method,omitempty"`
	Headers         map[string]string    `json:"headers,omitempty"`
	SecretHeaders   map[string]Reference `json:"secret_headers,omitempty"`
	BasicUser       string               `json:"basic_user,omitempty"`
	BasicPassword   *Reference           `json:"basic_password,omitempty"`
	Bearer          *Reference           `json:"bearer,omitempty"`
	Secrets         []Reference          `json:"secrets,omitempty"`
	SuccessCodes    []int                `json:"success_codes,omitempty"`
	RetryCodes      []int                `json:"retry_codes,omitempty"`
	MaxResponse     int                  `json:"max_response,omitempty"`
	FollowRedirects int                  `json:"follow_redirects,omitempty"`
	PauseOnGone     bool                 `json:"pause_on_gone,omitempty"`
	ContentType     string               `json:"content_type,omitempty"`
}

type retryJSON struct {
	MaxAttempts int          `json:"max_attempts,omitempty"`
	Initial     durationJSON `json:"initial,omitzero"`
	Multiplier  float64      `json:"multiplier,omitempty"`
	Max         durationJSON `json:"max,omitzero"`
	MaxElapsed  durationJSON `json:"max_elapsed,omitzero"`
	NoJitter    bool         `json:"no_jitter,omitempty"`
	MaxLost     int          `json:"max_lost,omitempty"`
}

type placementJSON struct {
	Labels    map[string]string `json:"labels,omitempty"`
	EveryNode bool              `json:"every_node,omitempty"`
	Sticky    bool              `json:"sticky,omitempty"`
}

type followJSON struct {
	Job    string            `json:"job,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
	On     chronos.Ending    `json:"on,omitempty"`
	Each   bool              `json:"each,omitempty"`
}

type concurrencyJSON struct {
	Key          string       `json:"key,omitempty"`
	Limit        int          `json:"limit,omitempty"`
	Rate         int          `json:"rate,omitempty"`
	Per          durationJSON `json:"per,omitzero"`
	PerGroup     int          `json:"per_group,omitempty"`
	RatePerGroup int          `json:"rate_per_group,omitempty"`
}

type batchJSON struct {
	Size    int          `json:"size,omitempty"`
	Wait    durationJSON `json:"wait,omitzero"`
	ByGroup bool         `json:"by_group,omitempty"`
}

type retentionJSON struct {
	Age      durationJSON `json:"age,omitzero"`
	Count    int          `json:"count,omitempty"`
	Versions int          `json:"versions,omitempty"`
}

// durationJSON is a duration as text.
type durationJSON time.Duration

func (s durationJSON) MarshalText() ([]byte, error) { return []byte(time.Duration(s).String()), nil }

// jobToJSON converts a job to the form that it has in a job file.
func jobToJSON(j chronos.Job, o WriteOptions) (jobJSON, error) {
	if err := j.Schedule.Err(); err != nil {
		return jobJSON{}, err // Parse would not read it back
	}
	text, err := j.Schedule.MarshalText()
	if err != nil {
		return jobJSON{}, err
	}
	out := jobJSON{
		ID: j.ID, Description: j.Description, Schedule: string(text), Handler: j.Handler, Labels: j.Labels, Note: j.Note,
		Overlap: j.Overlap, TriggerOverlap: j.TriggerOverlap, Parallel: j.Parallel, BufferMax: j.BufferMax, Misfire: j.Misfire, CatchUpMax: j.CatchUpMax, Delivery: j.Delivery,
		CatchUpWindow: durationJSON(j.CatchUpWindow), StartDeadline: durationJSON(j.StartDeadline), Expires: durationJSON(j.Expires), Timeout: durationJSON(j.Timeout), SucceedWithin: durationJSON(j.SucceedWithin),
		Retry: retryJSON{
			MaxAttempts: j.Retry.MaxAttempts, Initial: durationJSON(j.Retry.Initial), Multiplier: j.Retry.Multiplier,
			Max: durationJSON(j.Retry.Max), MaxElapsed: durationJSON(j.Retry.MaxElapsed), NoJitter: j.Retry.NoJitter, MaxLost: j.Retry.MaxLost,
		},
		Concurrency: concurrencyJSON{j.Concurrency.Key, j.Concurrency.Limit, j.Concurrency.Rate, durationJSON(j.Concurrency.Per), j.Concurrency.PerGroup, j.Concurrency.RatePerGroup},
		Batch:       batchJSON{j.Batch.Size, durationJSON(j.Batch.Wait), j.Batch.ByGroup},
		Retention:   retentionJSON{durationJSON(j.Retention.Age), j.Retention.Count, j.Retention.Versions},
		Priority:    j.Priority, MaxRuns: j.MaxRuns, RemoveAfter: j.RemoveAfter, PauseOnFailure: j.PauseOnFailure, PauseAfter: j.PauseAfterFailures, PauseGroup: j.PauseGroupOnFailure, RunOnFullDisk: j.RunOnFullDisk, RunAtStart: j.RunAtStart,
	}
	if _, owned := j.Labels[OwnerLabel]; owned {
		out.Labels = maps.Clone(j.Labels)
		delete(out.Labels, OwnerLabel)
	}
	if p := j.Placement; len(p.Labels) > 0 || p.EveryNode || p.Sticky {
		out.Placement = (*placementJSON)(&p)
	}
	if f := j.Follow; f.Job != "" || len(f.Labels) > 0 {
		out.Follow = (*followJSON)(&f)
	}
	out.leaveOutDefaults()
	out.setPayload(j.Payload)
	if j.Webhook != nil {
		out.Webhook, err = webhookToJSON(j.ID, j.Webhook, o)
	}
	return out, err
}

// leaveOutDefaults clears the fields that have their default value, so that the written file omits
// them.
func (j *jobJSON) leaveOutDefaults() {
	if j.Overlap == chronos.OverlapSkip && j.Misfire != chronos.MisfireAll { // with MisfireAll, the default skips no late runs
		j.Overlap = ""
	}
	if j.Misfire == chronos.MisfireLatest {
		j.Misfire = ""
	}
	if j.Delivery == chronos.AtLeastOnce {
		j.Delivery = ""
	}
	defaultRetry := retryJSON{MaxAttempts: 1, Initial: durationJSON(time.Second), Multiplier: 2, Max: durationJSON(time.Hour)}
	if j.Retry == defaultRetry {
		j.Retry = retryJSON{}
	}
	if j.Follow != nil && j.Follow.On == chronos.FollowSuccess {
		j.Follow.On = ""
	}
	if (j.Concurrency.Rate != 0 || j.Concurrency.RatePerGroup != 0) && j.Concurrency.Per == durationJSON(time.Minute) {
		j.Concurrency.Per = 0 // a rate is per minute by default
	}
	if j.Concurrency.Key != "" && j.Concurrency.Limit == 1 && j.Concurrency.Rate == 0 {
		j.Concurrency.Limit = 0 // a key without a rate allows one run at a time by default
	}
}

// setPayload writes the payload in the most readable form that preserves its bytes.
func (j *jobJSON) setPayload(b []byte) {
	switch {
	case len(b) == 0:
	case !utf8.Valid(b):
		j.PayloadBase64 = base64.StdEncoding.EncodeToString(b)
	case roundTripsAsJSON(b):
		j.PayloadJSON = b
	default:
		j.Payload = string(b)
	}
}

// roundTripsAsJSON reports whether b is a JSON object or list that gives the same bytes when it is read and
// written again. Then the payload can be written as JSON.
func roundTripsAsJSON(b []byte) bool {
	v, err := parseJSON(b, nil)
	if err != nil || (v.Kind != Object && v.Kind != List) {
		return false
	}
	if _, bad := duplicateName(v); bad {
		return false
	}
	var again bytes.Buffer
	v.appendJSON(&again)
	return bytes.Equal(again.Bytes(), b)
}

// references finds the references for the secrets of a job, and keeps the first error.
type references struct {
	job     string
	options WriteOptions
	err     error
}

// referenceTo returns what a job file has in place of the secret field at path, such as the name of
// an environment variable. The callback WriteOptions.Secret supplies it. The first error is saved in
// r.err.
func (r *references) referenceTo(path string, value chronos.Secret) Reference {
	if value == chronos.SecretKept && r.options.Secret == nil {
		// The scheduler has masked the value, so the file can say to keep the stored secret.
		return Reference{Keep: true}
	}
	if r.options.Secret == nil {
		if r.err == nil {
			r.err = fmt.Errorf("%s is a secret, which is not written; say with WriteOptions.Secret where it is", path)
		}
		return Reference{}
	}
	ref := r.options.Secret(r.job, path)
	if err := ref.check(); err != nil && r.err == nil {
		r.err = fmt.Errorf("%s: %w", path, err)
	}
	return ref
}

// optional is referenceTo for a secret that may be unset. Then it returns nil.
func (r *references) optional(path string, s chronos.Secret) *Reference {
	if s == "" {
		return nil
	}
	ref := r.referenceTo(path, s)
	return &ref
}

// webhookToJSON converts a webhook to the form that it has in a job file, with references in place
// of secrets.
func webhookToJSON(job string, w *chronos.Webhook, o WriteOptions) (*webhookJSON, error) {
	refs := &references{job: job, options: o}
	out := &webhookJSON{
		URL: w.URL, Method: w.Method, Headers: w.Headers, BasicUser: w.BasicUser, SuccessCodes: w.SuccessCodes, RetryCodes: w.RetryCodes,
		MaxResponse: w.MaxResponse, FollowRedirects: w.FollowRedirects, PauseOnGone: w.PauseOnGone, ContentType: w.ContentType,
		SecretURL:     refs.optional("webhook.secret_url", w.SecretURL),
		BasicPassword: refs.optional("webhook.basic_password", w.BasicPassword), Bearer: refs.optional("webhook.bearer", w.Bearer),
	}
	if out.Method == "POST" { // the default is not written
		out.Method = ""
	}
	for _, name := range slices.Sorted(maps.Keys(w.SecretHeaders)) {
		if out.SecretHeaders == nil {
			out.SecretHeaders = map[string]Reference{}
		}
		out.SecretHeaders[name] = refs.referenceTo("webhook.secret_headers["+name+"]", w.SecretHeaders[name])
	}
	for i, s := range w.Secrets {
		out.Secrets = append(out.Secrets, refs.referenceTo(fmt.Sprintf("webhook.secrets[%d]", i), s))
	}
	return out, refs.err
}

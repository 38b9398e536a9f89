package chronosclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// TriggerRequest has the options of a Trigger. They mean the same as those of chronos.TriggerRequest.
type TriggerRequest struct {
	// At is when the execution starts. Default: now.
	At time.Time
	// Key makes the call idempotent: calls with the same key for the same job return the same execution. The key lasts
	// for the job's Retention.Age after the execution has ended, by default 30 days. Set it if your program repeats the
	// call. At most 256 bytes.
	//
	// Default: a random key for this call, which keeps the execution for 15 minutes after its end.
	Key string
	// Group says what the item is about, such as an order. A group's items run in order. At most 256 bytes.
	Group string
	// Replace replaces the earlier items of the Group. If the client repeats the request, later items stay.
	Replace bool
	// MaxDelay limits how far Replace postpones an item. Default: no limit.
	MaxDelay time.Duration
	// Unique adds the item only if its Group has no unfinished one, not even a delayed one. Otherwise the call returns
	// that item, with Execution.Duplicate. It excludes Replace.
	Unique bool
	// Payload replaces the job's payload if it is not nil. At most 1,000,000 bytes. It travels in base64, so a proxy
	// must accept a body that is a third larger.
	Payload []byte
	// Overlap replaces the job's policy for items.
	Overlap Overlap
	// MaxAttempts replaces the job's Retry.MaxAttempts for this item, and counts the first attempt. At most 10,000.
	MaxAttempts int
	// Timeout replaces the job's Timeout for each attempt of this item.
	Timeout time.Duration
	// Note is stored with the execution. At most 1 KiB.
	Note string
}

// These are the limits of chronos.TriggerRequest.
const (
	maxItemPayload = 1_000_000
	maxAttempts    = 10_000
	maxTimeout     = 100 * 365 * 24 * time.Hour
)

// check refuses a request with a missing, malformed or oversized field. So TriggerAll fails before it stores a part of its list.
func (req TriggerRequest) check() error {
	switch {
	case req.Replace && req.Group == "":
		return invalid("TriggerRequest.Group", "is required with Replace")
	case req.Unique && req.Group == "":
		return invalid("TriggerRequest.Group", "is required with Unique")
	case req.Unique && req.Replace:
		return invalid("TriggerRequest.Unique", "excludes Replace; set Unique to keep the earlier item, or Replace to keep the new one")
	case req.MaxAttempts < 0 || req.MaxAttempts > maxAttempts:
		return invalid("TriggerRequest.MaxAttempts", fmt.Sprintf("%d is not between 0 and %d", req.MaxAttempts, maxAttempts))
	case req.Timeout < 0 || req.Timeout > maxTimeout:
		return invalid("TriggerRequest.Timeout", fmt.Sprintf("%v is not between 0 and %v", req.Timeout, maxTimeout))
	case len(req.Payload) > maxItemPayload:
		return invalid("TriggerRequest.Payload", fmt.Sprintf("has %d bytes; at most %d are allowed: store it elsewhere and pass a reference", len(req.Payload), maxItemPayload))
	}
	return cmp.Or(
		checkText("TriggerRequest.Key", req.Key), checkSize("TriggerRequest.Key", len(req.Key), 256),
		checkText("TriggerRequest.Group", req.Group), checkSize("TriggerRequest.Group", len(req.Group), 256),
		checkSize("TriggerRequest.Note", len(req.Note), 1<<10),
	)
}

// temporaryKeyPrefix equals chronos.TemporaryKeyPrefix.
const temporaryKeyPrefix = "chronos.temp:"

// triggerJSON is a trigger in a request.
type triggerJSON struct {
	At          time.Time `json:"at,omitzero"`
	Key         string    `json:"key,omitempty"`
	Group       string    `json:"group,omitempty"`
	Replace     bool      `json:"replace,omitempty"`
	MaxDelay    duration  `json:"max_delay,omitzero"`
	Unique      bool      `json:"unique,omitempty"`
	Overlap     Overlap   `json:"overlap,omitempty"`
	MaxAttempts int       `json:"max_attempts,omitempty"`
	Timeout     duration  `json:"timeout,omitzero"`
	Note        string    `json:"note,omitempty"`
	payloadJSON
}

// payloadJSON is a payload in a request or an answer.
type payloadJSON struct {
	Text   *string `json:"payload,omitempty"`
	Binary []byte  `json:"payload_base64,omitempty"`
}

// data returns the payload, nil if there is none.
func (p payloadJSON) data() []byte {
	if p.Text != nil {
		return []byte(*p.Text)
	}
	return p.Binary
}

// payloadFor encodes a payload in base64, because the escapes of a JSON string could exceed the limit of a body. An empty
// payload goes as an empty string, because empty base64 means no payload.
func payloadFor(b []byte) payloadJSON {
	if b != nil && len(b) == 0 {
		return payloadJSON{Text: new(string)}
	}
	return payloadJSON{Binary: b}
}

// encodeTrigger returns the JSON of a trigger. It adds and returns a random key if the client may repeat a request that
// has no key.
func (c *Client) encodeTrigger(req TriggerRequest) (body []byte, randomKey string, err error) {
	if err := req.check(); err != nil {
		return nil, "", err
	}
	if req.Key == "" && c.repeats {
		randomKey = temporaryKeyPrefix + rand.Text()
		req.Key = randomKey
	}
	body, err = json.Marshal(triggerJSON{req.At.UTC(), req.Key, req.Group, req.Replace, duration(req.MaxDelay), req.Unique, req.Overlap, req.MaxAttempts, duration(req.Timeout), req.Note, payloadFor(req.Payload)})
	if err != nil {
		return nil, "", invalid("TriggerRequest.At", err.Error()) // nothing else can fail
	}
	return body, randomKey, nil
}

// triggered returns the execution of a trigger. It is no duplicate if the random key has led to it, because that can
// only match an earlier request of the same call.
func (x executionJSON) triggered(req TriggerRequest, randomKey string) Execution {
	if randomKey != "" && (!req.Unique || x.Key == randomKey) {
		x.Duplicate = false
	}
	return x.execution()
}

// Trigger stores one item of a job, and returns its execution. The item is on disk when the call returns. By default,
// it waits while the job is busy, unless it only asks to run the job: Status says whether it was skipped. It needs the
// action trigger.
func (c *Client) Trigger(ctx context.Context, job string, req TriggerRequest) (Execution, error) {
	body, randomKey, err := c.encodeTrigger(req)
	if err = cmp.Or(checkJob("job", job), err); err != nil {
		return Execution{}, err
	}
	var x executionJSON
	r := request{method: http.MethodPost, path: jobPath(job) + ":trigger", body: body, status: http.StatusAccepted}
	if err := c.newCall().do(ctx, r, &x); err != nil {
		return Execution{}, err
	}
	return x.triggered(req, randomKey), nil
}

const (
	// A part of a list of triggers is one request. It fits the default limit of nginx, 1 MiB, unless it is one large item.
	partMaxTriggers = 400
	partMaxBytes    = 512 << 10
)

// TriggerAll stores any number of items of a job, much faster than a Trigger for each. It stores them in order, and
// returns an execution for each request, in the same order.
//
// It first checks the sizes of all requests, and then sends up to 400 at a time, so it may store only some. After an
// error, requests[len(result):] remain to be stored. If the error matches ErrUncertain, up to 400 of these may be stored
// already.
func (c *Client) TriggerAll(ctx context.Context, job string, requests []TriggerRequest) ([]Execution, error) {
	if err := checkJob("job", job); err != nil {
		return nil, err
	}
	encoded := make([][]byte, len(requests))
	randomKeys := make([]string, len(requests))
	for i, req := range requests {
		var err error
		if encoded[i], randomKeys[i], err = c.encodeTrigger(req); err != nil {
			return nil, fmt.Errorf("trigger %d: %w", i, err)
		}
	}
	out := make([]Execution, 0, len(requests))
	most := partMaxTriggers
	call := c.newCall()
	unsure := 0 // a failed request may have stored the triggers below this index
	for len(out) < len(requests) {
		part := firstPart(encoded[len(out):], most)
		stored, err := call.triggerPart(ctx, job, part)
		if call.isUncertain() {
			unsure = max(unsure, len(out)+len(part))
		}
		if refusal(err, http.StatusRequestEntityTooLarge) != nil && len(part) > 1 { // the server has a lower limit
			most = len(part) / 2
			continue
		}
		if err != nil {
			return out, fmt.Errorf("after %d of %d triggers: %w", len(out), len(requests), err)
		}
		for _, x := range stored {
			out = append(out, x.triggered(requests[len(out)], randomKeys[len(out)]))
		}
		if len(out) >= unsure { // no request is in doubt, so the rest is no repeat
			call = c.newCall()
		}
	}
	return out, nil
}

// firstPart returns the triggers from the beginning of a list that fit into a request, at least one.
func firstPart(triggers [][]byte, most int) [][]byte {
	n := 1
	size := len(triggers[0])
	for ; n < min(len(triggers), most); n++ {
		size += len(triggers[n])
		if size > partMaxBytes {
			break
		}
	}
	return triggers[:n]
}

// triggerPart stores triggers with one request. A repeat sends them all again, and the server recognizes the stored
// triggers by their keys.
func (c *call) triggerPart(ctx context.Context, job string, part [][]byte) ([]executionJSON, error) {
	body := slices.Concat([]byte(`{"triggers":[`), bytes.Join(part, []byte(",")), []byte("]}"))
	stored := triggeredJSON{sent: len(part)}
	err := c.do(ctx, request{method: http.MethodPost, path: jobPath(job) + ":trigger-all", body: body, status: http.StatusAccepted}, &stored)
	return stored.Executions, err
}

// triggeredJSON is the answer to a part.
type triggeredJSON struct {
	Executions []executionJSON
	sent       int
}

func (t triggeredJSON) isComplete() bool { return len(t.Executions) == t.sent }

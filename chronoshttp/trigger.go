package chronoshttp

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
)

// triggerJSON is the body of a trigger.
type triggerJSON struct {
	Payload       *string         `json:"payload,omitempty" doc:"in place of the job's, if it is text; in each form, a payload has at most 1,000,000 bytes after decoding"`
	PayloadJSON   json.RawMessage `json:"payload_json,omitempty" doc:"in place of the job's, as any JSON value: what a function of chronos.Define decodes"`
	PayloadBase64 string          `json:"payload_base64,omitempty" doc:"in place of the job's, if it is no text"`
	Overlap       chronos.Overlap `json:"overlap,omitempty" doc:"in place of the job's policy"`
	At            time.Time       `json:"at,omitzero" doc:"when to run it; default: now"`
	Note          string          `json:"note,omitempty" doc:"kept with the execution; at most 1 KiB"`
	Key           string          `json:"key,omitempty" doc:"the idempotency key; a single trigger may have it in the header Idempotency-Key instead. One that begins with chronos.temp: keeps the execution for 15 minutes after its end, and not for the age limit"`
	Group         string          `json:"group,omitempty" doc:"what it is about, such as an order or a tenant; a group's triggers run in order, and groups take turns; at most 256 bytes"`
	Replace       bool            `json:"replace,omitempty" doc:"replaces the group's earlier triggers; a running one finishes its attempt, and one with a checkpoint is completed"`
	MaxDelay      duration        `json:"max_delay,omitzero" doc:"how long after the first call replacements may postpone it; default: no limit"`
	Unique        bool            `json:"unique,omitempty" doc:"while the group has an unfinished execution, also a delayed one, answers with that as a duplicate; needs a group, and excludes replace"`
	MaxAttempts   int             `json:"max_attempts,omitempty" doc:"in place of the job's retry.max_attempts, counting the first; at most 10,000"`
	Timeout       duration        `json:"timeout,omitzero" doc:"of each attempt, in place of the job's"`
}

// request converts the body to a request. path precedes the fields in errors.
func (t triggerJSON) request(path string) (chronos.TriggerRequest, error) {
	payload, err := payloadFrom(path+"payload", t.Payload, t.PayloadJSON, t.PayloadBase64)
	return chronos.TriggerRequest{
		Key: t.Key, Payload: payload, Overlap: t.Overlap, At: t.At, Note: t.Note,
		Group: t.Group, Replace: t.Replace, MaxDelay: time.Duration(t.MaxDelay), Unique: t.Unique,
		MaxAttempts: t.MaxAttempts, Timeout: time.Duration(t.Timeout),
	}, err
}

var headerRepeating = param{name: "Chronos-Repeating-For", kind: "string", doc: "in a repeat: the time since the first request, such as 20m. The answer is then 409 if a temporary key is unknown and may have expired"}

// noteIfRepeated tells the scheduler for how long the caller has been repeating a request. The header has a duration
// instead of a time, because the caller's clock may differ.
func (c *call) noteIfRepeated() error {
	text := c.r.Header.Get(headerRepeating.name)
	if text == "" {
		return nil
	}
	age, err := time.ParseDuration(text)
	if err != nil || age < 0 {
		return invalid(headerRepeating.name, fmt.Sprintf("is %q; use a duration such as 20m", text))
	}
	c.ctx = bridge.WithScope(c.ctx, func(s *bridge.Scope) { s.RepeatAge = age })
	return nil
}

// triggerJob runs a job now, outside its schedule.
func triggerJob(c *call) error {
	var body triggerJSON
	if err := cmp.Or(c.readBody(&body), c.noteIfRepeated(), c.recognizeRepeats()); err != nil {
		return err
	}
	inHeader := c.r.Header.Get("Idempotency-Key")
	body.Key = cmp.Or(body.Key, inHeader)
	if inHeader != "" && inHeader != body.Key {
		return invalid("key", "differs from the header Idempotency-Key; send only one of them")
	}
	req, err := body.request("")
	if err != nil {
		return err
	}
	wait, err := c.waitAfterTrigger()
	if err != nil {
		return err
	}
	x, err := c.sched().Trigger(c.ctx, c.id, keepingResult(req, wait))
	if err != nil {
		return err
	}
	x = c.afterWait(wait, x)[0]
	return c.send(showExecution(x, true))
}

// triggersJSON is the body of a request for many triggers.
type triggersJSON struct {
	Triggers []triggerJSON `json:"triggers" doc:"they take effect in this order; at most 10,000 for each MiB of Config.MaxBody"`
}

// triggerAll stores many triggers of a job.
func triggerAll(c *call) error {
	var body triggersJSON
	if err := cmp.Or(c.readBody(&body), c.noteIfRepeated(), c.recognizeRepeats()); err != nil {
		return err
	}
	wait, err := c.waitAfterTrigger()
	if err != nil {
		return err
	}
	requests := make([]chronos.TriggerRequest, len(body.Triggers))
	for i, t := range body.Triggers {
		req, err := t.request(fmt.Sprintf("triggers[%d].", i))
		if err != nil {
			return err
		}
		requests[i] = keepingResult(req, wait)
	}
	c.bounds.Triggered = func(x any) { c.trimForList(x.(*chronos.Execution)) }
	stored, err := c.sched().TriggerAll(c.ctx, c.id, requests)
	if err != nil {
		return triggersProblem(err, stored)
	}
	return c.sendTriggered(c.afterWait(wait, stored...))
}

// triggersProblem explains why a list of triggers has failed, and which of them are stored.
func triggersProblem(err error, stored []chronos.Execution) problem {
	p := problemOf(err)
	for _, x := range stored {
		p.Stored = append(p.Stored, x.ID)
	}
	if bad, ok := errors.AsType[*chronos.FieldError](err); ok {
		if name, ofTrigger := strings.CutPrefix(bad.Field, "TriggerRequest."); ofTrigger {
			p.Errors[0].Field = "triggers." + snakeCase(name)
			p.Detail = err.Error() // the text has the index
		}
	}
	return p
}

// moveJSON is the body of a request to move a trigger.
type moveJSON struct {
	At time.Time `json:"at" doc:"when to run it; a time that has passed: now"`
}

func moveTrigger(c *call) error {
	var body moveJSON
	if err := c.readBody(&body); err != nil {
		return err
	}
	_, err := c.sched().MoveTrigger(c.ctx, c.id, body.At)
	return c.sendExecutionAfter(err)
}

package chronoshttp

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

// toTriggerRequest converts the body to a request. path precedes the fields in errors.
func toTriggerRequest(t apijson.Trigger, path string) (chronos.TriggerRequest, error) {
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
	var body apijson.Trigger
	if err := cmp.Or(c.readBody(&body), c.noteIfRepeated(), c.recognizeRepeats()); err != nil {
		return err
	}
	inHeader := c.r.Header.Get("Idempotency-Key")
	body.Key = cmp.Or(body.Key, inHeader)
	if inHeader != "" && inHeader != body.Key {
		return invalid("key", "differs from the header Idempotency-Key; send only one of them")
	}
	req, err := toTriggerRequest(body, "")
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

// triggerAll stores many triggers of a job.
func triggerAll(c *call) error {
	var body apijson.Triggers
	if err := cmp.Or(c.readBody(&body), c.noteIfRepeated(), c.recognizeRepeats()); err != nil {
		return err
	}
	wait, err := c.waitAfterTrigger()
	if err != nil {
		return err
	}
	requests := make([]chronos.TriggerRequest, len(body.Triggers))
	for i, t := range body.Triggers {
		req, err := toTriggerRequest(t, fmt.Sprintf("triggers[%d].", i))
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

func moveTrigger(c *call) error {
	var body apijson.Move
	if err := c.readBody(&body); err != nil {
		return err
	}
	_, err := c.sched().MoveTrigger(c.ctx, c.id, body.At)
	return c.sendExecutionAfter(err)
}

package chronoshttp

import (
	"time"

	"github.com/chronos-go/chronos"
)

// triggerJSON is the body of a trigger.
type triggerJSON struct {
	Payload       *string         `json:"payload,omitempty" doc:"in place of the job's, if it is text"`
	PayloadBase64 string          `json:"payload_base64,omitempty" doc:"in place of the job's, if it is no text"`
	Overlap       chronos.Overlap `json:"overlap,omitempty" doc:"in place of the job's policy"`
	At            time.Time       `json:"at,omitzero" doc:"when to run it; default: now"`
	Note          string          `json:"note,omitempty" doc:"kept with the execution; at most 1 KiB"`
}

// triggerJob runs a job now, outside its schedule.
func triggerJob(c *call) error {
	var body triggerJSON
	if err := c.readBody(&body); err != nil {
		return err
	}
	payload, err := textOrBase64("payload", body.Payload, body.PayloadBase64)
	if err != nil {
		return err
	}
	x, err := c.sched().Trigger(c.ctx, c.id, chronos.TriggerRequest{
		Key: c.r.Header.Get("Idempotency-Key"), Payload: payload, Overlap: body.Overlap, At: body.At, Note: body.Note,
	})
	if err != nil {
		return err
	}
	return c.send(showExecution(x, true))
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

package chronoshttp

import (
	"net/http"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/store"
)

const signalRules = "The first signal of a name counts, and a repeat succeeds. 409 if the handler will not see it, because its wait has timed out or it has ended. " +
	"404 if there is no such execution, perhaps not yet"

var signalRoutes = []route{
	{
		method: "POST", path: base + "/jobs/{id}:signal", action: ActionTrigger, name: "signalItem", doc: "Send a signal to the item with a key, for its handler's Await. " + signalRules,
		body: apijson.ItemSignal{}, status: http.StatusNoContent, run: signalItem,
	},
	{
		method: "POST", path: base + "/executions/{id}:signal", action: ActionTrigger, name: "signalExecution", doc: "Send a signal to an execution, for its handler's Await. " + signalRules,
		body: apijson.Signal{}, status: http.StatusNoContent, run: signalExecution,
	},
}

func signalItem(c *call) error {
	var body apijson.ItemSignal
	if err := c.readBody(&body); err != nil {
		return err
	}
	value, err := payloadFrom("payload", nil, body.PayloadJSON, "")
	if err != nil {
		return err
	}
	err = bridge.CallsOf(c.sched()).SignalItem(c.ctx, c.id, body.Key, body.Name, value)
	return c.answerSignal(renameField(err, "job", "id"))
}

func signalExecution(c *call) error {
	var body apijson.Signal
	if err := c.readBody(&body); err != nil {
		return err
	}
	value, err := payloadFrom("payload", nil, body.PayloadJSON, "")
	if err != nil {
		return err
	}
	return c.answerSignal(c.sched().Signal(c.ctx, c.id, body.Name, value))
}

// answerSignal answers after a signal. The state machine's refusals describe the execution, so only a caller who may read
// the job gets their texts.
func (c *call) answerSignal(err error) error {
	if err == nil {
		return c.done()
	}
	err = renameField(err, "payload", "payload_json")
	p := problemOf(err)
	switch {
	case p.Code == codeConflict && !c.canRead(c.jobID()):
		p.Detail = "the handler will not see this signal: its wait has timed out, or the execution has ended or is about to"
	case p.Code == codeInvalid && len(p.Errors) == 0 && !c.canRead(c.jobID()):
		p.Detail = "the execution would exceed its limits for signals, or its job runs on every node"
	default:
		return err
	}
	return p
}

// showWithSignal is showExecution for a list, with the name of the signal that the execution waits for, and its call.
func (c *call) showWithSignal(x chronos.Execution) apijson.Execution {
	out := showExecution(x, false)
	out.Signal = c.awaitedSignal(x)
	c.addPresentCall(&out)
	return out
}

// awaitedSignal returns the name of the signal that an execution waits for, "" if there is none.
func (c *call) awaitedSignal(x chronos.Execution) (name string) {
	if x.Waiting != chronos.WaitingSignal {
		return ""
	}
	job, exec, _ := store.SplitID(x.ID)
	_ = bridge.Of(c.sched()).Source.View(func(r *store.Reader) error { // the answer is right without the name
		record, err := r.Execution(job, exec)
		if record.GetAwaited() == store.Awaited_AWAITED_SIGNAL {
			name = record.GetAwaitedName()
		}
		return err
	})
	return name
}

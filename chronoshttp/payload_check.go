package chronoshttp

import (
	"bytes"
	"cmp"
	"errors"
	"net/http"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp/internal/payloadcheck"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

var payloadCheckRoutes = []route{{
	method: "POST", path: base + "/jobs/{id}:check-payload", action: ActionRead, name: "checkPayload",
	doc: "Find the mistakes in a payload that a person has typed, as far as the answering node knows the handler's type; changes nothing. " +
		"It also needs the action trigger or put. No other call checks payloads",
	body: apijson.PayloadCheck{}, triggers: true, status: http.StatusOK, result: apijson.PayloadMistakes{}, run: checkPayload,
}}

func checkPayload(c *call) error {
	var body apijson.PayloadCheck
	if err := c.readBody(&body); err != nil {
		return err
	}
	if body.Handler != nil || c.ask(Access{Action: ActionTrigger, Job: c.id}) != nil {
		if err := c.require(Access{Action: ActionPut, Job: c.id}); err != nil {
			return err
		}
	}
	j, err := c.sched().Get(c.ctx, c.id)
	if err != nil && (body.Handler == nil || !errors.Is(err, chronos.ErrNotFound)) {
		return err
	}
	mayKnowType := true
	if body.Handler != nil && *body.Handler != j.Handler {
		j = chronos.Job{ID: c.id, Handler: *body.Handler}
		owner := bridge.Of(c.sched()).JobOfHandler(j.Handler)
		mayKnowType = c.ask(Access{Action: ActionPut, Job: cmp.Or(owner, c.id), Definition: &j}) == nil
	}
	out := apijson.PayloadMistakes{Items: []apijson.PayloadMistake{}}
	for _, m := range c.mistakesIn([]byte(body.Payload), j, mayKnowType) {
		m.Detail = bridge.Shorten(m.Detail)
		out.Items = append(out.Items, apijson.PayloadMistake(m))
	}
	return c.send(out)
}

// mistakesIn checks a payload by the type of a job's handler. Without a type, it checks the syntax if the payload is
// probably meant to be JSON, because a webhook or a handler of Handle may take any text.
func (c *call) mistakesIn(payload []byte, j chronos.Job, mayKnowType bool) []payloadcheck.Mistake {
	t, isRegistered := bridge.Of(c.sched()).PayloadTypeOf(j.Handler)
	if t != nil && mayKnowType {
		return payloadcheck.Against(t, payload)
	}
	takesText := payloadcheck.Syntax(j.Payload) != nil
	mayBeTyped := j.Handler != "" && (!isRegistered || !mayKnowType)
	if !takesText && (mayBeTyped || beginsLikeJSON(payload) || beginsLikeJSON(j.Payload)) {
		return payloadcheck.Syntax(payload)
	}
	return nil
}

func beginsLikeJSON(payload []byte) bool {
	return bytes.IndexAny(bytes.TrimSpace(payload), "{[") == 0
}

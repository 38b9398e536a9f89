package chronoshttp

import (
	"errors"
	"net/http"
	"unicode/utf8"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
)

// previewBytes is how much of a payload a list shows.
const previewBytes = 200

var paramPreviews = param{name: "payloads", kind: "boolean", doc: "true: with the beginnings of the payloads that the caller may read"}

var errPayloadsDisabled = problem{Status: http.StatusForbidden, Code: codeForbidden,
	Detail: "payloads of triggers may have the data of customers, so the program has to allow reading them: Config.AllowPayloads of chronoshttp"}

// getPayload answers with the payload of a trigger, if Config.AllowPayloads is set.
func getPayload(c *call) error {
	if !c.h.config.AllowPayloads {
		return errPayloadsDisabled
	}
	payload, err := c.sched().Payload(c.ctx, c.id)
	if err != nil {
		return err
	}
	var out apijson.Payload
	out.Payload, out.PayloadBase64 = asText(payload)
	if payload != nil && len(payload) == 0 {
		out.Payload = new(string)
	}
	return c.send(out)
}

// previewOf returns the beginning of a payload, nil if it is empty. The result shares no memory with the payload.
func previewOf(payload []byte) *apijson.Preview {
	if len(payload) == 0 {
		return nil
	}
	if !utf8.Valid(payload) {
		return &apijson.Preview{Bytes: len(payload)}
	}
	end := min(len(payload), previewBytes)
	for end < len(payload) && !utf8.RuneStart(payload[end]) {
		end--
	}
	return &apijson.Preview{Text: string(payload[:end]), Cut: end < len(payload), Bytes: len(payload)}
}

// A previewer shows the executions of one list, with the beginnings of their payloads. It holds one payload at a time.
type previewer struct {
	*call
	left int // bytes of payloads that it may still read
}

// newPreviewer returns a previewer that reads payloads only if the request asks for them, and the program allows that.
func (c *call) newPreviewer() (*previewer, error) {
	asked, err := c.isTrue(paramPreviews.name)
	if !asked || !c.h.config.AllowPayloads {
		return &previewer{call: c}, err
	}
	return &previewer{call: c, left: c.h.limits.previewed}, nil
}

func (c *call) canReadPayload(x chronos.Execution) bool {
	return c.ask(Access{Action: ActionPayload, Job: x.Job, Execution: x.ID}) == nil
}

// show converts an execution for a list.
func (p *previewer) show(x chronos.Execution) (apijson.Execution, error) {
	out := p.showWithSignal(x)
	if p.left <= 0 || !x.HasPayload || !p.canReadPayload(x) {
		return out, nil
	}
	payload, err := p.sched().Payload(p.ctx, x.ID)
	if errors.Is(err, chronos.ErrNotFound) { // retention or an erasure has just removed it
		return out, nil
	}
	p.left -= len(payload)
	out.PayloadPreview = previewOf(payload)
	return out, err
}

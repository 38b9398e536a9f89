package chronoshttp

import "net/http"

// payloadJSON is the payload of a trigger. It has neither field if none is kept.
type payloadJSON struct {
	Payload       *string `json:"payload,omitempty" doc:"if it is text"`
	PayloadBase64 string  `json:"payload_base64,omitempty" doc:"if it is no text"`
}

// getPayload answers with the payload of a trigger, if Config.AllowPayloads is set.
func getPayload(c *call) error {
	if !c.h.config.AllowPayloads {
		return problem{Status: http.StatusForbidden, Code: codeForbidden,
			Detail: "payloads of triggers may have the data of customers, so the program has to allow reading them: Config.AllowPayloads of chronoshttp"}
	}
	payload, err := c.sched().Payload(c.ctx, c.id)
	if err != nil {
		return err
	}
	var out payloadJSON
	out.Payload, out.PayloadBase64 = asText(payload)
	if payload != nil && len(payload) == 0 {
		out.Payload = new(string)
	}
	return c.send(out)
}

package chronoshttp

import (
	"fmt"
	"net/http"
)

const (
	// maxItemPayload is the limit of chronos.TriggerRequest.Payload.
	maxItemPayload = 1_000_000
	// defaultMaxTriggerBody takes the largest payload even if each of its bytes is an escape such as \u003c.
	defaultMaxTriggerBody = 6 << 20
)

// maxBody returns how many bytes the body of the request may have.
func (c *call) maxBody() int64 {
	if c.route.triggers {
		return c.h.maxTriggerBody
	}
	return c.h.config.MaxBody
}

// bodyTooLarge refuses a body of more than limit bytes.
func (c *call) bodyTooLarge(limit int64) error {
	detail := fmt.Sprintf("the body may have %d bytes (Config.MaxBody)", limit)
	if c.route.triggers {
		detail += fmt.Sprintf(", and a payload %d; send fewer items, or store the data elsewhere and pass a reference", maxItemPayload)
	}
	return problem{Status: http.StatusRequestEntityTooLarge, Code: codeTooLarge, Detail: detail}
}

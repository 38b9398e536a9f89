package chronoshttp

import (
	"fmt"
	"net/http"
	"sync"
	"time"
)

const (
	// maxItemPayload is the limit of chronos.TriggerRequest.Payload.
	maxItemPayload = 1_000_000
	// defaultMaxTriggerBody takes the largest payload even if each of its bytes is an escape such as \u003c.
	defaultMaxTriggerBody = 6 << 20

	// A request needs several times the size of its body in memory, so large bodies take turns. The parts in which
	// chronosclient sends a list of small items stay below largeBody.
	largeBody         = 520 << 10
	largeBodiesAtOnce = 2
	// uploadPatience is how long a slow sender keeps the others waiting.
	uploadPatience = time.Second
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

// readTriggers is readBody for a request with triggers. The caller calls releaseBody, also after an error.
func (c *call) readTriggers(into any) error {
	if err := c.receiveInTurn(); err != nil {
		return err
	}
	if len(c.body) > largeBody && c.endTurn == nil {
		if err := c.awaitTurn(); err != nil {
			return err
		}
	}
	return c.decodeBody(into)
}

// receiveInTurn leaves a body that is announced as large in the network until its turn. HTTP/2 does not allow that: an
// unread body fills the window of its connection, which stalls the other requests.
func (c *call) receiveInTurn() error {
	if c.r.ContentLength <= largeBody || c.r.ProtoMajor > 1 {
		return c.receiveBody()
	}
	if err := c.awaitTurn(); err != nil {
		return err
	}
	slow := time.AfterFunc(uploadPatience, c.endTurn)
	err := c.receiveBody()
	if !slow.Stop() {
		c.endTurn = nil
	}
	return err
}

func (c *call) awaitTurn() error {
	select {
	case c.h.largeBodies <- struct{}{}:
		c.endTurn = sync.OnceFunc(func() { <-c.h.largeBodies })
		return nil
	case <-c.ctx.Done():
		return c.ctx.Err()
	}
}

// releaseBody frees a large body, and ends its turn. It may be repeated.
func (c *call) releaseBody() {
	if c.endTurn != nil {
		c.body = nil
		c.r.Body = http.NoBody // it may refer to the bytes, for Config.Authorize
		c.endTurn()
	}
}

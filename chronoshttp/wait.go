package chronoshttp

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/chronos-go/chronos"
)

// maxWait bounds how long a caller that has vanished holds a connection. Few proxies wait longer.
const maxWait = time.Minute

var paramWait = param{name: "wait", kind: "string", doc: "first wait for the end, at most this long, such as 20s; up to 1m. final in the answer says whether it has come. It needs the action read"}

// waitParam reads how long a request waits, 0 if it does not.
func (c *call) waitParam() (time.Duration, error) {
	text := c.param(paramWait.name)
	if text == "" {
		return 0, nil
	}
	wait, err := time.ParseDuration(text)
	if err != nil || wait < 0 || wait > maxWait {
		return 0, invalid(paramWait.name, fmt.Sprintf("is %q; use a duration of up to 1m, such as 20s", text))
	}
	return wait, nil
}

// beginWait returns a context that ends after a wait, or when the handler closes. It moves the deadline of the
// connection, which the host's http.Server may have set for answers that come at once.
func (c *call) beginWait(wait time.Duration) (_ context.Context, stop func()) {
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(wait + writeTimeout)) // not every writer can
	ctx, cancel := context.WithTimeout(c.ctx, wait)
	stopWatching := context.AfterFunc(c.h.closed, cancel)
	return ctx, func() {
		stopWatching()
		cancel()
	}
}

// awaitExecution answers with an execution. With the parameter wait, it first waits up to that long for the execution's end.
func awaitExecution(c *call) error {
	wait, err := c.waitParam()
	if err != nil || wait == 0 {
		return c.sendExecutionAfter(err)
	}
	ctx, stop := c.beginWait(wait)
	defer stop()
	_, err = c.sched().Execution(c.ctx, c.id)
	if errors.Is(err, chronos.ErrNotFound) {
		err = c.sched().Sync(c.ctx) // another node may have stored it just now
	}
	if err != nil {
		return err
	}
	x, err := c.sched().Wait(ctx, c.id)
	if err != nil && ctx.Err() == nil {
		return err
	}
	err = getExecution(c)
	if errors.Is(err, chronos.ErrNotFound) && x.Status == chronos.StatusSucceeded { // its key has outlived its record
		return c.send(showExecution(x, true))
	}
	return err
}

// waitAfterTrigger returns how long a trigger's request waits for the result. It refuses a waiting caller who may not read
// the result, so call it before the trigger is stored.
func (c *call) waitAfterTrigger() (time.Duration, error) {
	wait, err := c.waitParam()
	if wait == 0 {
		return 0, err
	}
	return wait, c.require(Access{Action: ActionRead, Job: c.id})
}

// keepingResult adds a temporary key to a trigger whose caller waits, unless it has a key. The key keeps retention from
// removing the result of a busy job before a caller whose wait was too short asks again.
func keepingResult(req chronos.TriggerRequest, wait time.Duration) chronos.TriggerRequest {
	if wait > 0 && req.Key == "" {
		req.Key = chronos.TemporaryKeyPrefix + rand.Text()
	}
	return req
}

// afterWait waits up to wait for executions to end, and returns their newest states. It returns no error, because the
// triggers are stored, and an error would make the caller send them again.
func (c *call) afterWait(wait time.Duration, stored ...chronos.Execution) []chronos.Execution {
	if wait == 0 {
		return stored
	}
	c.forgetBody()
	if !c.claim.park(int64(len(stored))*executionSize + c.history) { // in its turn, it would block all requests of its size
		return stored
	}
	ctx, stop := c.beginWait(wait)
	defer stop()
	for i, x := range stored {
		if x.Final() && len(stored) > 1 {
			continue
		}
		now, err := c.sched().Wait(ctx, x.ID)
		if err != nil {
			now, err = c.sched().Execution(c.ctx, x.ID)
		}
		if err == nil {
			now.Duplicate = x.Duplicate
			if len(stored) > 1 {
				c.history -= historyOf(&x)
				c.trimForList(&now)
			}
			stored[i] = now
		}
	}
	return stored
}

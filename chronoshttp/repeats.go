package chronoshttp

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strconv"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
)

// A proxy may repeat a request at the next node, and tells neither that node nor the caller. So the caller names its request.

var (
	headerRequestID = param{name: "Chronos-Request-Id", kind: "string", doc: "a random text, the same in each repeat: the request then takes effect once. If a node dies during an erasure or a change of schedules, the repeat makes that change again. To recognize a repeat, the nodes remember the last 16384 changes"}
	headerPosition  = param{name: "Chronos-Position", kind: "integer", doc: "with Chronos-Request-Id: the header of this name from an earlier read with sync=true. A cancellation leaves newer items, and a refusal can say unapplied"}
)

// headerOutbox tells chronosclient that a group may have work which no list of executions shows.
const headerOutbox = "Chronos-Outbox"

func (c *call) requests() bridge.Requests { return bridge.Of(c.sched()).Requests }

// namedRequest returns the request as its headers name it, nil if they do not. Read the body first: it is a part of
// the name, so that an ID which is used again by mistake does not swallow another call.
func (c *call) namedRequest() (*bridge.Request, error) {
	id := c.r.Header.Get(headerRequestID.name)
	if id == "" {
		return nil, nil
	}
	r := &bridge.Request{}
	hash := sha256.New()
	_, _ = fmt.Fprintf(hash, "%q", []string{id, c.route.name, c.id, c.r.URL.RawQuery, c.r.Header.Get("If-Match"), c.r.Header.Get(headerKey.name)})
	hash.Write(c.body)
	copy(r.ID[:], hash.Sum(nil))
	if text := c.r.Header.Get(headerPosition.name); text != "" {
		var err error
		if r.Since, err = strconv.ParseUint(text, 10, 64); err != nil {
			return nil, invalid(headerPosition.name, fmt.Sprintf("is %.40q; send the number that a read with sync=true has returned", text))
		}
	}
	return r, nil
}

// recognizeRepeats passes the name of the request to the scheduler.
func (c *call) recognizeRepeats() error {
	r, err := c.namedRequest()
	c.ctx = bridge.WithScope(c.ctx, func(s *bridge.Scope) { s.Request = r })
	return err
}

// once does work of many steps, unless an earlier copy of the request has completed it.
func (c *call) once(work func() error) error {
	r, err := c.namedRequest()
	switch {
	case err != nil:
		return err
	case r == nil:
		return work()
	}
	return c.requests().Once(c.ctx, r, work)
}

// refuseIfForgotten refuses a request with a position if the scheduler cannot tell what is newer than that.
func (c *call) refuseIfForgotten() error {
	r := bridge.ScopeOf(c.ctx).Request
	if r == nil || r.Since == 0 {
		return nil
	}
	if effect, err := c.requests().EffectOf(r); err != nil || effect != bridge.EffectUnknown {
		return err
	}
	return fmt.Errorf("%w: too much has changed since %s to leave newer items; read it again (%w)", chronos.ErrConflict, headerPosition.name, chronos.ErrUncertain)
}

// withEarlierEffect adds to a refusal whether an earlier copy of the request has taken effect.
func (c *call) withEarlierEffect(err error) error {
	r := bridge.ScopeOf(c.ctx).Request
	p := problemOf(err)
	if r == nil || p.Uncertain || p.Status >= http.StatusInternalServerError {
		return err
	}
	// Without a position, the search is long. Only a conflict that the state machine has not seen is worth it.
	if r.Since == 0 && (p.Code != codeConflict || r.Commands > 0) {
		return err
	}
	effect, err := c.requests().EffectOf(r)
	if err != nil {
		return err
	}
	p.Uncertain = effect == bridge.EffectBegun
	p.Unapplied = effect == bridge.EffectNone && p.Code == codePrecondition
	return p
}

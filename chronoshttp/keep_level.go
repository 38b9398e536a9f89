package chronoshttp

import (
	"fmt"
	"net/http"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

var headerKeepLevel = param{name: "Chronos-Keep-Level", kind: "boolean", doc: "true: 409 raises-level, and no change, if the call would raise the feature level, which ends the time for going back to the previous release"}

// keepLevelIfAsked has the scheduler refuse what would raise the feature level, if the request asks for that.
// The scheduler decides, so a new call needs nothing here.
func (c *call) keepLevelIfAsked() error {
	switch text := c.r.Header.Get(headerKeepLevel.name); text {
	case "", "false":
	case "true":
		c.ctx = bridge.WithScope(c.ctx, func(s *bridge.Scope) { s.KeepLevel = true })
	default:
		return invalid(headerKeepLevel.name, fmt.Sprintf("is %q; use true or false", text))
	}
	return nil
}

func levelProblem(err *bridge.LevelError) problem {
	return problem{
		Status: http.StatusConflict, Code: codeRaisesLevel, Detail: err.Error(),
		Level: &apijson.LevelRise{From: int(err.InUse), To: int(err.Needed), Cause: err.Cause},
	}
}

var levelRoutes = []route{{
	method: "POST", path: base + "/cluster:raise-level", action: ActionPut, name: "raiseLevel",
	doc:    "Use the newest feature level now, which ends the time for going back to the previous release; it needs the action for all jobs",
	status: http.StatusNoContent, run: raiseLevel,
}}

func raiseLevel(c *call) error {
	if err := c.requireForCluster(); err != nil {
		return err
	}
	if err := c.sched().RaiseLevel(c.ctx); err != nil {
		return err
	}
	return c.done()
}

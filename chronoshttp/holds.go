package chronoshttp

import (
	"net/http"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

var holdRoutes = []route{{
	method: "GET", path: base + "/jobs:held", action: ActionRead, name: "listHolds", status: http.StatusOK, result: apijson.Holds{}, run: listHolds,
	doc:   "List the jobs in which a pause holds due work: their own pause, or those that somebody has given their groups. The effort is bounded",
	query: []param{paramKind, paramLimit, paramSync},
}}

// listHolds answers with the held work of the jobs that the caller may read.
func listHolds(c *call) error {
	limit, err := c.pageSize()
	if err != nil {
		return err
	}
	holds, isFloor, err := bridge.CallsOf(c.sched()).Holds(c.ctx)
	if err != nil {
		return err
	}
	out := apijson.Holds{Items: []apijson.Hold{}, Kinds: map[string]int{}, IsFloor: isFloor}
	kind := c.param(paramKind.name)
	for _, hold := range holds {
		if (kind != "" && hold.Kind != kind) || !c.canRead(hold.Job) {
			continue
		}
		out.Jobs++
		out.Count += hold.Count
		out.Kinds[hold.Kind] += hold.Count
		if len(out.Items) == limit {
			continue
		}
		shown := apijson.Hold{Job: hold.Job, Count: hold.Count, Groups: hold.Groups, Group: hold.Group, PausedAt: time.Unix(0, hold.At).UTC(), PausedBy: hold.Actor, PauseNote: hold.Note}
		if hold.Until != 0 {
			shown.PausedUntil = time.Unix(0, hold.Until).UTC()
		}
		out.Items = append(out.Items, shown)
	}
	return c.send(out)
}

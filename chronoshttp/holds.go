package chronoshttp

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/ledger/backlog"
	"github.com/chronos-go/chronos/store"
)

// holdsBudget is how many records a request reads of each list of pauses.
const holdsBudget = 5000

var holdRoutes = []route{{
	method: "GET", path: base + "/jobs:held", action: ActionRead, name: "listHolds", status: http.StatusOK, result: apijson.Holds{}, run: listHolds,
	doc:   "List the jobs in which a pause holds due work: their own pause, or those that somebody has given their groups. The effort is bounded",
	query: []param{paramKind, paramLimit, paramSync},
}}

// listHolds answers with the held work of the jobs that the caller may read.
func listHolds(c *call) error {
	limit, err := c.pageSize()
	source := bridge.Of(c.sched()).Source
	if err := cmp.Or(err, source.CheckOpen(c.ctx)); err != nil {
		return err
	}
	var holds []backlog.Hold
	counter := backlog.Counter{Now: source.Now().UnixNano(), Budget: holdsBudget}
	err = source.View(func(r *store.Reader) (err error) {
		counter.Reader = r
		holds, err = counter.Holds()
		return err
	})
	if err != nil {
		return err
	}
	slices.SortFunc(holds, func(a, b backlog.Hold) int { return cmp.Or(b.Count-a.Count, cmp.Compare(a.Job, b.Job)) })
	out := apijson.Holds{Items: []apijson.Hold{}, Kinds: map[string]int{}, IsFloor: counter.IsFloor}
	kind := c.param(paramKind.name)
	for _, hold := range holds {
		if (kind != "" && hold.Kind != kind) || !c.canRead(hold.Job) {
			continue
		}
		out.Jobs++
		out.Count += hold.Count
		out.Kinds[hold.Kind] += hold.Count
		if len(out.Items) < limit {
			out.Items = append(out.Items, showHold(hold))
		}
	}
	return c.send(out)
}

func showHold(h backlog.Hold) apijson.Hold {
	out := apijson.Hold{Job: h.Job, Count: h.Count, Groups: h.Groups, Group: h.Group, PausedAt: time.Unix(0, h.At).UTC(), PausedBy: h.Actor, PauseNote: h.Note}
	if h.Until != 0 {
		out.PausedUntil = time.Unix(0, h.Until).UTC()
	}
	return out
}

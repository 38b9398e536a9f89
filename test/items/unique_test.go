package items

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

func TestUniqueItems(t *testing.T) {
	unique := []operation{{60, (*world).triggerUnique}}
	playEach(t, testlong.Size(1, 20), []string{"n1"}, func(w *world) {
		w.putJobs(limits{})
		w.runAll()
		for range 150 {
			w.do(calls, resultsWithSleeps, events, unique)
		}
	})
}

func (w *world) triggerUnique() {
	job := w.job()
	req := w.request(job, false)
	req.Unique = req.Group != ""
	inWay := w.m.where(func(x *item) bool { return req.Unique && x.lane == lane{job, req.Group} && x.state != ended })
	x, err := w.node().Trigger(w.Context(), job, req)
	w.must(err)
	w.same(fmt.Sprint("Duplicate beside ", inWay), x.Duplicate, len(inWay) > 0)
	if x.Duplicate {
		w.same("the duplicate is unfinished", slices.Contains(inWay, w.m.item(x.ID)), true)
		return
	}
	w.must(w.m.trigger(job, req, x.ID, time.Now()))
}

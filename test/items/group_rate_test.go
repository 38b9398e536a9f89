package items

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// ratePeriod ends between two calls, which come a whole number of steps apart.
const ratePeriod = 6*time.Second + step/2

func TestGroupRates(t *testing.T) {
	edits := []operation{{4, func(w *world) { w.editRate(w.job()) }}}
	playEach(t, testlong.Size(2, 40), []string{"n1"}, func(w *world) {
		w.putJobs(limits{})
		for _, id := range jobs {
			w.editRate(id)
		}
		w.runAll()
		for range 150 {
			w.do(calls, resultsWithSleeps, events, edits)
		}
	})
}

func (w *world) editRate(id string) {
	j := w.m.jobs[id]
	j.ratePerGroup = 1 + w.rand.IntN(2)
	w.put(id, j)
}

// usedRateSince reports whether a lane has had as many starts after a time as its rate allows.
func (m *model) usedRateSince(l lane, since time.Time) bool {
	rate, starts := m.jobs[l.job].ratePerGroup, m.starts[l]
	return l.group != "" && rate > 0 && len(starts) >= rate && starts[len(starts)-rate].After(since)
}

// mayAwaitRate allows for a start that counts a sixtieth of the period too long, which is less than a step.
func (m *model) mayAwaitRate(x *item) bool {
	return x.state == ready && m.usedRateSince(x.lane, time.Now().Add(-ratePeriod-step))
}

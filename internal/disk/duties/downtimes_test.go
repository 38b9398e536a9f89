package duties

import (
	"testing"
	"time"
)

func TestDowntimesStayFew(t *testing.T) {
	began := time.Unix(1e9, 0)
	for lasts, wantFrom := range map[time.Duration]time.Time{time.Second: began, 10 * time.Minute: began.Add(6*time.Hour + 10*time.Minute)} {
		var b Notebook
		b.NotePreviousLife(began, began)
		now := began
		for range downtimesMax + 6 {
			now = now.Add(time.Hour)
			b.BeginRunning(now, true)
			b.EndRunning(now.Add(lasts))
		}
		if all := b.Downtimes(now, 0, false); len(all) != downtimesMax || !all[0].From.Equal(wantFrom) || !all[len(all)-1].To.Equal(now) {
			t.Errorf("after runs of %v: %v", lasts, all)
		}
	}
}

func TestDowntimesThatDoNotCount(t *testing.T) {
	stop := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		start          time.Time
		othersWereDown bool
	}{"other nodes": {stop.Add(time.Hour), false}, "a clock that was set back": {stop.Add(-time.Hour), true}} {
		var b Notebook
		b.NotePreviousLife(stop, stop)
		b.BeginRunning(c.start, c.othersWereDown)
		if all := b.Downtimes(c.start, time.Minute, c.othersWereDown); len(all) > 0 {
			t.Errorf("%s: %v", name, all)
		}
	}
}

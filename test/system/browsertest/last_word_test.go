package browsertest

import (
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestChangesEndWithThePresentState(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	s.put(chronos.Job{ID: "report", Handler: "nobody", Schedule: chronos.Every(24 * time.Hour)})
	s.put(chronos.Job{ID: "mail", Handler: "nobody", Parallel: 1})
	shop := chronos.WithActor(t.Context(), "shop")
	_, err := s.Trigger(shop, "mail", chronos.TriggerRequest{Payload: []byte("1")})
	s.must(err)
	s.must(s.Pause(shop, "mail", ""))
	s.must(s.Resume(shop, "mail"))
	s.must(s.Pause(shop, "mail", ""))

	b.open(s.base, "jobs/report")
	for _, label := range []string{"Skip next run", "Do not skip next run", "Skip next run", "Run now"} {
		b.wait("(() => { const e = [...document.querySelectorAll('.head button')].find((e) => e.innerText === " + quote(label) + "); e?.click(); return e; })()")
		b.confirm()
	}
	b.visit("changes")
	b.has("#changelist", "Triggered report by hand")
	listed := eval[[]string](b, "[...document.querySelectorAll('#changelist .strong')].map((e) => e.innerText).filter((text) => !text.startsWith('Deployed'))")
	want := []string{
		"Triggered report by hand", "Asked to skip the next run of report", "Took back the skip of report", "Asked to skip the next run of report",
		"Paused mail", "Resumed mail", "Paused mail",
	}
	if !slices.Equal(listed, want) {
		t.Errorf("the changes are %q, want %q", listed, want)
	}
	b.click(`[data-view="jobs"]`)
	b.has("#changelist", "Took back the skip of report")
	b.quiet()
}

package browsertest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/chronos-go/chronos"
)

func TestChangesAcrossJobs(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{Release: "v1.4.2"}, nil)
	ann := chronos.WithActor(t.Context(), "ann")
	_, err := s.Declare(t.Context(), "shop", []chronos.Job{{ID: "mail", Handler: "nobody"}, {ID: "invoices", Handler: "nobody"}})
	s.must(err)
	items, err := s.TriggerAll(t.Context(), "mail", slices.Repeat([]chronos.TriggerRequest{{Group: "<b>ada</b>"}}, 1_200))
	s.must(err)
	_, err = s.CancelGroup(chronos.WithNote(ann, "sent twice by mistake"), "mail", "<b>ada</b>")
	s.must(err)
	var signUps []chronos.Job
	for i := range 200 {
		signUps = append(signUps, chronos.Job{ID: fmt.Sprint("digest/", i), Handler: "nobody", Labels: map[string]string{"plan": "free"}})
	}
	_, err = s.PutAll(t.Context(), signUps)
	s.must(err)
	_, err = s.PauseAll(ann, chronos.Selector{"plan": "free"}, "the database moves")
	s.must(err)

	b.open(s.base, "changes")
	for _, text := range []string{"Deployed v1.4.2", "Declared 2 changes of the jobs of shop", "Canceled 1,200 executions of the group <b>ada</b>", "sent twice by mistake", "ann", "Paused 200 jobs", "plan=free"} {
		b.has("#changelist", text)
	}
	b.inspect("changes", 800)
	b.click(`[data-view="deployments"]`)
	b.lacks("#changelist", "Canceled")
	b.has("#changelist", "Deployed")
	b.set("#until", "2001-01-01T00:00")
	b.has("#changelist", "No changes")
	b.click(`[data-view="each"]`)
	b.has("#changelist", "Paused digest/99")
	b.visit(executionPage(items[0].ID))
	b.has("main", "Canceled by")
	b.quiet()
}

func TestListsSayHowFarBackTheyReach(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	s.put(chronos.Job{ID: "mail", Handler: "nobody"})
	b.open(s.base, "executions?key=welcome")
	b.has("#runs", "None")
	b.lacks("#runs", "Retention")
	b.rewrite("/executions?", `{ pruned_up_to: '2020-06-15T12:00:00Z' }`)
	for _, page := range []string{"jobs/mail", "timeline", "executions?key=welcome"} {
		b.visit(page)
		b.has("#pruned", "complete back to 2020-06-1")
	}
	b.inspect("pruned", 800)
	b.quiet()
}

// rewrite adds fields to the answers whose address has a text.
func (b *browser) rewrite(inAddress, fields string) {
	b.says(`((real) => { window.fetch = async (url, options) => {
		const answer = await real(url, options);
		return String(url).includes(` + quote(inAddress) + `) ? Response.json({ ...await answer.json(), ...` + fields + ` }) : answer;
	}; return ''; })(window.fetch)`)
}

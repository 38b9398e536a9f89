package browsertest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// TestBadHour gives a new operator five tasks. Each begins at the first page, and takes at most three clicks.
func TestBadHour(t *testing.T) {
	testlong.SkipUnlessAsked(t) // shorter tests visit its pages
	b := newBrowser(t)
	s := newShop(t)
	b.look(1280, 800, "light")
	b.open(s.base, "")
	for _, part := range []struct {
		name string
		test func(*testing.T, *browser, *single)
	}{
		{"the first page", lookAtFirstPage}, {"the other pages", lookAtOtherPages}, {"find the poisoned item", findPoisonedItem}, {"say when the backlog ends", sayWhenBacklogEnds},
		{"say what changed", sayWhatChanged}, {"name the kind that got slower", nameSlowerKind}, {"repair an outage", selectFailuresOfOutage}, {"stop one tenant", stopTenant},
	} {
		t.Run(part.name, func(t *testing.T) {
			b.t = t
			b.visit("")
			part.test(t, b, s)
			b.quiet()
		})
	}
}

// kindRow selects the row of a kind on the first page.
func kindRow(name string) string { return fmt.Sprintf("#kinds tr:has([data-key='kind %s'])", name) }

func lookAtFirstPage(t *testing.T, b *browser, _ *single) {
	b.has("h1", "entries on the list")
	b.has("#scheduled tr:has(.finding)", fmt.Sprint(customers, " group schedules"))
	b.lacks("#kinds", "digest")
	b.inspect("overview", 800)
	if bottom := eval[float64](b, "document.querySelector('#scheduled').getBoundingClientRect().bottom"); bottom > 800 {
		t.Errorf("on a desktop, the page ends at %v", bottom)
	}
	b.look(390, 844, "light")
	if height := eval[int](b, "document.documentElement.scrollHeight"); height > 2*844 {
		t.Errorf("on a phone, the page is %d tall", height)
	}
	b.look(1280, 800, "light")
	b.drawn()
	at := eval[[]float64](b, "((r) => [r.left + r.width * 0.8, r.top + r.height / 2])(document.querySelector('#activity .u-over').getBoundingClientRect())")
	b.run(chromedp.MouseEvent(chromedp.MouseMoved, at[0], at[1]))
	b.has("#activity .tip", "Highest backlog")
	b.keep("overview-tip-light")
	b.click("[data-last='7d']")
	b.wait("document.querySelector('#activity .graph').ariaLabel.includes('7 days')")
	b.set("#find", "acme")
	eval[bool](b, "(document.querySelector('#find').form.requestSubmit(), true)")
	b.has("h1", "Group acme")
}

func lookAtOtherPages(_ *testing.T, b *browser, _ *single) {
	b.visit("kinds/booking")
	b.has("#groups", "31.02.")
	b.inspect("kind", 1205)
	b.click("[data-figure=queue]")
	b.has("h1", "Groups of booking")
	b.visit("groups")
	b.has("#groups tbody tr:first-child", "hotel-17")
	b.inspect("groups", 600)
	b.visit("plots?kind=export")
	b.has("h1", "export")
	b.wait(`/^Lateness.* max \d\d min/.test(document.querySelector('#times .graph').ariaLabel)`) // all of them are triggers
	b.inspect("plots", 640)
	b.visit("jobs/export")
	b.wait(`[...document.querySelectorAll('figcaption')].some((c) => /^Lateness.* max \d\d min/.test(c.innerText))`)
	b.visit("jobs")
	b.has("#list", "booking")
	b.has("#list tr:has([data-key='job digest'])", "per group")
	b.visit("jobs/digest")
	b.has("main", "customer-4700")
	b.visit("kinds/none")
	b.has("main", "There is no such handler")
}

func findPoisonedItem(_ *testing.T, b *browser, _ *single) {
	b.has("#attention", "hotel-17")
	b.has("#attention", `cannot parse the arrival "31.02."`)
	b.click("#attention a[href^='#/executions/booking']")
	b.has("main .facts", poison)
}

func sayWhenBacklogEnds(_ *testing.T, b *browser, _ *single) {
	b.wait(fmt.Sprintf(`/done in \d+ min, at \d\d:\d\d/.test(document.querySelector(%s).innerText)`, quote(kindRow("export"))))
	b.has(kindRow("booking"), "blocked")
}

func sayWhatChanged(_ *testing.T, b *browser, _ *single) {
	b.has("#marks li", "Paused the group hotel-23, by bob")
	b.has("#marks li", "Deployed v2.42.0")
	b.click("#activity .flag[title*='Deployed v2.42.0']")
	b.has("#changelist", "invoice") // the job that it has changed
	b.lacks("#changelist", "hotel-23")
}

func nameSlowerKind(t *testing.T, b *browser, _ *single) {
	b.has("#attention [data-code=slower]", "invoice")
	b.has(kindRow("invoice"), "slower")
	if text := eval[string](b, "document.querySelector('#kinds').innerText"); strings.Count(text, "slower") != 1 {
		t.Errorf("the kinds are:\n%s", text)
	}
}

func selectFailuresOfOutage(t *testing.T, b *browser, s *single) {
	n, err := s.CountExecutions(t.Context(), chronos.Query{Stage: chronos.StageFailed})
	s.must(err)
	b.has("[data-figure=fault]", fmt.Sprint(n))
	b.has("#scheduled", fmt.Sprint(n, " failed in 1 h"))
	b.click("#attention a[href*='stage=failed']")
	b.has("#all", fmt.Sprint("Run all ", n, " again"))
	b.has(".listhead", "of the job digest")
	b.visit("executions?stage=failed&kind=digest")
	b.set("#ended", "24h")
	b.has("#true-counts", fmt.Sprint(n, " failed"))
	b.visit("executions?stage=failed&kind=export")
	b.has("#found", "0 failed executions")
}

func stopTenant(t *testing.T, b *browser, s *single) {
	b.click(kindRow("export") + " a")
	b.has("#groups tbody tr:first-child", "acme")
	b.button("Pause group acme")
	b.confirm()
	b.has("#groups tbody tr:first-child", "paused")
	var paused []string
	for g, err := range s.PausedGroups(t.Context(), "export") {
		s.must(err)
		paused = append(paused, g.Group+" by "+g.PausedBy)
	}
	if fmt.Sprint(paused) != "[acme by ann]" {
		t.Errorf("paused are %v", paused)
	}
}

func TestVerdictComesFromFindings(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	b.look(1280, 800, "light")
	b.open(s.base, "")
	b.has("h1", "All is well")
	b.has("main", "There are no jobs yet")
	b.inspect("overview-empty", 500)

	b.interfere("/findings", `Response.json({ items: [{ code: 'of-a-newer-release', severity: 'dire', subject: { node: 'c' }, text: 'Node <b>c</b> smokes.' }] })`)
	b.visit("")
	b.has("h1.bad", "1 thing needs attention")
	b.has("#attention li:has([href='#/cluster'])", "Node <b>c</b> smokes.")

	b.interfere("/findings", `Response.json({ title: 'Broken' }, { status: 500 })`)
	b.visit("")
	b.has("h1", "The state is unknown")
	b.says("(window.fetch = window.realFetch, '')")
	b.quiet()

	s.must(s.Close())
	b.visit("")
	b.has("h1", "The state is unknown")
}

func TestKindsKeepTheirNames(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	s.put(chronos.Job{ID: "a", Handler: "constructor"}, chronos.Job{ID: "b", Handler: "what?"})
	b.open(s.base, "")
	b.has(kindRow("constructor"), "constructor")
	b.visit("groups?kind=what?") // as a person types it
	b.has("h1", "Groups of what?")
	b.quiet()
}

func TestHeaderOfATablet(t *testing.T) {
	b := newBrowser(t)
	b.open(newSingle(t, chronos.Options{}, nil).base, "")
	for _, width := range []int64{810, 1024, 1280} {
		b.look(width, 800, "light")
		if !eval[bool](b, "document.querySelector('.tools').offsetTop < document.querySelector('.brand').getBoundingClientRect().bottom") {
			t.Errorf("at a width of %d, the choice of the theme has a row of its own", width)
		}
	}
}

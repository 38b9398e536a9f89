package browsertest

import (
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
)

func TestPhoneShowsTheFirstResult(t *testing.T) {
	b := newBrowser(t)
	s, _ := newBusyDay(t)
	b.look(375, 667, "light")
	b.open(s.base, "cluster")
	const firstRow = "#runs tbody tr:first-child > :nth-child(2)"
	for page, first := range map[string]string{
		"executions": firstRow, "executions?stage=failed": firstRow, "executions?payload=ann@": firstRow, "executions?stage=failed&text=mailbox": firstRow,
		"executions?job=mail&group=ann": firstRow, "jobs": "#list tbody td", "jobs?q=an": "#results a", "groups": "#groups tbody td", "changes": "#changelist tbody td",
		"timeline": ".chart .lanename", "week": ".heat tbody td",
	} {
		b.visit(page)
		b.wait("document.querySelector(" + quote(first) + ")?.checkVisibility()")
		if bottom := eval[float64](b, "document.querySelector("+quote(first)+").getBoundingClientRect().bottom + scrollY"); bottom > 667 {
			t.Errorf("the first result of %s ends at %v", page, bottom)
		}
		b.rightLooks(page, 375)
		b.keep("phone-" + strings.NewReplacer("?", "-", "&", "-").Replace(page))
	}

	b.visit("executions?stage=failed")
	b.click(".by-error .unfold")
	b.click(".head .unfold")
	b.search("#group", "bob")
	b.has("#found", "1 failed execution")
	b.wait("document.querySelector('#causes .pattern').checkVisibility()")
	b.keep("phone-unfolded")
	b.quiet()
}

// tap touches the middle of an element.
func (b *browser) tap(selector string) {
	b.t.Helper()
	b.wait("document.querySelector(" + quote(selector) + ")")
	at := eval[[]float64](b, `((e) => { e.scrollIntoView({ block: 'center', behavior: 'instant' }); const r = e.getBoundingClientRect();
		return [r.left + r.width / 2, r.top + r.height / 2]; })(document.querySelector(`+quote(selector)+`))`)
	b.call(input.DispatchTouchEvent, input.DispatchTouchEventParams{Type: "touchStart", TouchPoints: []*input.TouchPoint{{X: at[0], Y: at[1]}}})
	b.call(input.DispatchTouchEvent, input.DispatchTouchEventParams{Type: "touchEnd", TouchPoints: []*input.TouchPoint{}})
}

func TestNoFactNeedsAMouse(t *testing.T) {
	b := newBrowser(t)
	s, _ := newBusyDay(t)
	b.look(375, 667, "dark")
	b.call(emulation.SetTouchEmulationEnabled, emulation.SetTouchEmulationEnabledParams{Enabled: true})
	b.open(s.base, "cluster")
	for _, page := range []string{"", "jobs", "jobs/report", "jobs/digest", "jobs/mail", "groups/ann"} {
		b.visit(page)
		b.wait("document.querySelector('time[data-relative]')")
		for _, text := range eval[[]string](b, `[...document.querySelectorAll('time[data-relative]')]
			.filter((e) => e.checkVisibility() && !e.parentElement.innerText.includes(new Date(e.dateTime).toTimeString().slice(0, 5))).map((e) => e.parentElement.parentElement.innerText)`) {
			t.Errorf("on the page %q, this lacks its clock time: %s", page, text)
		}
		b.rightLooks(page, 375)
		b.keep("clock-" + strings.ReplaceAll(page, "/", "-"))
	}
	for _, c := range [][3]string{{"week", ".heat td[title]", "due time"}, {"jobs", "#label", "selector in Kubernetes"}, {"executions?stage=failed", "#runs .short", "its last word"}} {
		b.visit(c[0])
		b.tap(c[1])
		b.has("#title-note:popover-open", c[2])
	}
	b.keep("tapped")
	b.tap("#found")
	b.wait("!document.querySelector(':popover-open')")
	b.quiet()
}

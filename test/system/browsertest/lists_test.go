package browsertest

import (
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestListsShowPayloadsInPlaceOfMadeUpKeys(t *testing.T) {
	const payload = `{"to": "<b>ann</b>"}`
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	s.put(chronos.Job{ID: "mail", Handler: "mail", Parallel: 1})
	xs := s.trigger("mail", chronos.TriggerRequest{Key: chronos.TemporaryKeyPrefix + "XQ7", Payload: []byte(payload)}, chronos.TriggerRequest{Key: "order-1", Payload: []byte{0xff, 0}})
	b.open(s.base, "executions")
	b.has(".ledger", "order-1")
	b.lacks(".ledger", payload)
	s.payloads.Store(true)
	b.open(s.base, "")
	for _, page := range []string{"executions", "jobs/mail", "kinds/mail", "timeline"} {
		b.visit(page)
		b.has(".ledger", payload)
		b.has(".ledger", "binary, 2 bytes")
		b.lacks("main", "XQ7")
	}
	b.visit("jobs?q=" + url.QueryEscape(xs[0].ID))
	b.click("#results a")
	b.has("main .facts", xs[0].ID)
	b.quiet()
}

// selectText selects a text where it first stands in an element, and remembers its node in window.selected.
func (b *browser) selectText(selector, text string) {
	b.t.Helper()
	b.wait(fmt.Sprintf(`((text) => {
		const walker = document.createTreeWalker(document.querySelector(%s), NodeFilter.SHOW_TEXT);
		while (walker.nextNode() && !walker.currentNode.data.includes(text));
		const node = window.selected = walker.currentNode; const at = node.data.indexOf(text);
		getSelection().setBaseAndExtent(node, at, node, at + text.length);
		return true; })(%s)`, quote(selector), quote(text)))
}

func TestRefreshKeepsSelectedText(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	later := time.Now().Add(time.Hour)
	s.put(chronos.Job{ID: "mail", Handler: "mail"})
	x := s.trigger("mail", reminders(0, 1, later)...)[0]
	b.open(s.base, "")
	for i, at := range []struct{ page, selector, text string }{
		{"", "h1", "is well"}, {executionPage(x.ID), ".facts", x.ID}, {"executions", "#runs", "1000"},
	} {
		b.visit(at.page)
		b.selectText(at.selector, at.text)
		s.trigger("mail", reminders(i+1, i+2, later)...)
		b.wait("!window.selected.isConnected && String(getSelection()) === " + quote(at.text))
	}
	s.trigger("mail", reminders(4, 100, later)...) // they push its row off the page
	b.has("#found", "100 executions")
	b.wait("String(getSelection()) === '1000'")
	b.says("(getSelection().removeAllRanges(), '')")
	b.has("#runs", "order-1099")
	b.quiet()
}

func TestListHidesTheDefaultOwner(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	for _, owner := range []string{"program", "billing"} {
		_, err := s.Declare(t.Context(), owner, []chronos.Job{{ID: "of-" + owner, Handler: "h"}})
		s.must(err)
	}
	b.open(s.base, "jobs")
	b.has("#list", "chronos.owner=billing")
	b.lacks("#list", "chronos.owner=program")
}

package browsertest

import (
	"context"
	"errors"
	"net/url"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/chronos-go/chronos"
)

// reversed lists the places where a Latin letter or a digit stands to the left of the one before it, and the titles and
// labels that have a control character outside a closed isolate.
const reversed = `(() => {
	const wrong = new Set(); const range = document.createRange(); let last;
	const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
	for (let n = texts.nextNode(); n; n = texts.nextNode()) {
		let block = n.parentElement;
		if (!block.checkVisibility() || block.closest('.hidden')) continue;
		while (getComputedStyle(block).display === 'inline') block = block.parentElement;
		for (const { index } of n.data.matchAll(/[a-z0-9\u05d0]/gi)) {
			range.setStart(n, index); range.setEnd(n, index + 1);
			const box = range.getBoundingClientRect();
			if (last?.block === block && Math.abs(last.box.top - box.top) < 5 && box.left < last.box.left) wrong.add(block.textContent);
			last = { block, box };
		}
	}
	const labels = [document.title, ...[...document.querySelectorAll('[title], [aria-label]')].flatMap((e) => [e.getAttribute('title'), e.ariaLabel])];
	for (const text of labels) if (/[\u202a-\u202e\u2066-\u2069\u05d0]/.test(text?.replace(/\u2067[^\u202a-\u202e\u2066-\u2069]*\u2069/g, ''))) wrong.add(text);
	return [...wrong];
})()`

func TestUsersTextReversesNoWords(t *testing.T) {
	texts := map[string]string{ // by job
		"override":   "ann\u202eevil",
		"unbalanced": "ann\u2069\u2069\u202eevil",
		"letters":    "\u05d0\u05d1 7", // the digit is drawn to the left of them, as a count after the name would be
	}
	b := newBrowser(t)
	handlers := map[string]chronos.Handler{}
	for _, text := range texts {
		handlers[text] = func(ctx context.Context, _ chronos.Execution) error {
			_, err := chronos.Step(ctx, text, func(context.Context) (bool, error) { return false, chronos.Permanent(errors.New(text)) })
			return err
		}
	}
	s := newSingle(t, chronos.Options{}, handlers)
	s.payloads.Store(true)
	failures := map[string]string{}
	for job, text := range texts {
		ctx := chronos.WithActor(t.Context(), text)
		s.put(chronos.Job{ID: job, Handler: text, Description: text, PauseGroupOnFailure: true})
		x, err := s.Trigger(ctx, job, chronos.TriggerRequest{Group: text, Key: text, Note: text, Payload: []byte(text)})
		s.must(err)
		s.must(s.PauseGroup(ctx, job, text+"2", text))
		failures[job] = x.ID
	}
	s.reaches(len(texts), chronos.Query{Stage: chronos.StageFailed})
	look := func(where string) {
		t.Helper()
		for _, wrong := range eval[[]string](b, reversed) {
			t.Errorf("%s: %+q", where, wrong)
		}
	}
	lookAt := func(pages ...string) {
		t.Helper()
		for _, page := range pages {
			b.visit(page)
			look(page)
		}
	}
	b.look(1280, 900, "light")
	b.open(s.base, "")
	for job := range texts {
		b.has("#attention", job)
	}
	look("the overview")
	lookAt("changes", "cluster")
	for job, text := range texts {
		inPath, inQuery := url.PathEscape(text), url.QueryEscape(text)
		lookAt("jobs?q="+inQuery, "jobs/"+job, "kinds/"+inPath, executionPage(failures[job]), "executions?stage=failed&job="+job+"&group="+inQuery+"&key="+inQuery)
		b.click("#all")
		b.has("dialog", "in the group")
		look("the dialog")
		b.keys(kb.Escape)
		b.dialogClosed()
		lookAt("groups/" + inPath)
		b.click("#end-all")
		b.has("dialog", "For the group")
		look("the end of the group")
		b.keys(kb.Escape)
		b.dialogClosed()
	}
	b.quiet()
}

package browsertest

import (
	"context"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
)

func TestTypedPayloadIsChecked(t *testing.T) {
	type bill struct {
		Customer int `json:"customer"`
	}
	l := newBadLine(t, map[string]chronos.Handler{"raw": func(context.Context, chronos.Execution) error { return nil }})
	l.s.put(chronos.Job{ID: "text", Handler: "raw"})
	l.s.must(chronos.Queue(l.s.Scheduler, "bill", func(context.Context, bill) error { return nil }).Enqueue(t.Context(), bill{1}))
	objects := func(field, payload, button, want, marked string) {
		t.Helper()
		l.set(field, payload)
		l.click(button)
		l.has(".wrong", want)
		if got := eval[string](l.browser, "((e) => e.value.slice(e.selectionStart, e.selectionEnd))(document.activeElement)"); got != marked {
			t.Errorf("%s: %q is marked, want %q", payload, got, marked)
		}
	}

	l.open(l.base, "edit/bill")
	objects("[name='definition.payload']", `{"customer": "1"}`, "#save", "Line 1, column 14", `"1"`)
	if *images != "" {
		l.inspect("payload-form", 800)
	}
	l.click(anywayButton)
	l.says("good", "Saved version 2")

	// Support may run jobs, but neither edit them nor read payloads.
	l.refuses.Store(new(func(a chronoshttp.Access) bool {
		return a.Action != chronoshttp.ActionRead && a.Action != chronoshttp.ActionTrigger
	}))
	l.button("Run now bill")
	objects("#dialog-payload", `{"customer": 1`, confirmButton, "Line 1, column 15: this is not JSON", "")
	objects("#dialog-payload", "{\"customer\": 1,\n \"😀\": 1, \"custmer\": 1}", confirmButton, `Line 2, column 10: the handler does not know the field "custmer"`, `"😀"`)
	l.inspect("payload", 900)
	l.s.reaches(1, chronos.Query{Job: "bill"})
	l.click(anywayButton)
	l.says("good", "Triggered bill")
	l.s.reaches(2, chronos.Query{Job: "bill"})

	for job, payload := range map[string]string{"bill": `{"customer": 2}`, "text": "plain words"} {
		l.visit("jobs/" + job)
		l.button("Run now " + job)
		l.set("#dialog-payload", payload)
		l.confirm()
		l.says("good", "Triggered "+job)
	}
	l.quiet()
}

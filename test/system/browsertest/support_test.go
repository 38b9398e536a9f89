package browsertest

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// helpDesk is the shop with the customers who write to its support.
type helpDesk struct {
	*single
	bankIsUp atomic.Bool
	reserved atomic.Int64
}

const leaver = "customer-4711"

func newHelpDesk(t *testing.T) *helpDesk {
	d := &helpDesk{single: newShop(t)}
	d.payloads.Store(true)
	d.must(d.Handle("mail", func(_ context.Context, x chronos.Execution) error {
		if strings.Contains(string(x.Payload), "ada@") {
			return errors.New("550 the mailbox is full")
		}
		return nil
	}))
	d.must(d.Handle("order", d.order))
	d.put(chronos.Job{ID: "mail", Handler: "mail", Parallel: 4}, chronos.Job{ID: "order", Handler: "order", Parallel: 4})
	d.trigger("mail", reminders(0, 20, time.Time{})...)
	d.trigger("mail", chronos.TriggerRequest{Group: "customer-4702", Payload: []byte(`{"to": "ada@example.com", "subject": "Your invoice"}`)})
	d.trigger("order", chronos.TriggerRequest{Group: "customer-4705", Key: "order-88", Payload: []byte(`{"order": 88}`)})
	for _, job := range []string{"invoice", "mail"} {
		d.trigger(job, chronos.TriggerRequest{Group: leaver, At: time.Now().Add(48 * time.Hour)})
	}
	for _, job := range []string{"mail", "order"} {
		d.reaches(1, chronos.Query{Job: job, Stage: chronos.StageFailed})
	}
	return d
}

// order is a workflow whose own error does not say what has gone wrong.
func (d *helpDesk) order(ctx context.Context, _ chronos.Execution) error {
	if _, err := chronos.Step(ctx, "reserve", func(context.Context) (int64, error) { return d.reserved.Add(1), nil }); err != nil {
		return err
	}
	if err := chronos.Sleep(ctx, "fraud check", 10*time.Millisecond); err != nil {
		return err
	}
	_, err := chronos.Step(ctx, "charge", func(context.Context) (bool, error) {
		if !d.bankIsUp.Load() {
			return false, chronos.Permanent(errors.New("the bank has declined the card"))
		}
		return true, nil
	})
	if err != nil {
		return errors.New("order 88 is not paid")
	}
	return nil
}

// search pastes a text into a field, and presses Enter.
func (b *browser) search(field, text string) {
	b.t.Helper()
	b.run(chromedp.Focus(chromedp.CSS(field)))
	b.call(input.InsertText, input.InsertTextParams{Text: text})
	b.keys(kb.Enter)
}

// TestSupport does the chores of a help desk. Each begins with a search on the first page, and takes at most three clicks
// and a confirmation.
func TestSupport(t *testing.T) {
	testlong.SkipUnlessAsked(t) // shorter tests visit its pages
	b := newBrowser(t)
	d := newHelpDesk(t)
	b.look(1280, 800, "light")
	b.open(d.base, "cluster")
	eval[bool](b, `(addEventListener('click', (e) => clicks.push(e.target.id), true), true)`)
	for _, chore := range []struct {
		name, search string
		do           func(*testing.T, *browser, *helpDesk)
	}{
		{"find a failed mail", "Ada@example.com", findFailedMail}, {"end a customer", leaver, endCustomer},
		{"read why a workflow has failed", "order-88", readWhyOrderFailed}, {"repeat its failed step", "order-88", repeatFailedStep},
	} {
		t.Run(chore.name, func(t *testing.T) {
			b.t = t
			b.visit("")
			eval[bool](b, "(window.clicks = [], true)")
			b.search("#find", chore.search)
			chore.do(t, b, d)
			confirmations := eval[int](b, "clicks.filter((id) => id === 'dialog-confirm').length")
			clicks := eval[int](b, "clicks.length") - confirmations
			t.Logf("clicks: %d, confirmations: %d", clicks, confirmations)
			if clicks > 3 || confirmations > 1 {
				t.Error("that is too many")
			}
			b.quiet()
		})
	}
}

func findFailedMail(_ *testing.T, b *browser, _ *helpDesk) {
	b.has("#found", "1 execution")
	b.has("#runs", "ada@example.com")
	b.inspect("payload-search", 800)
	b.click("#runs tbody th a")
	b.has("#error", "the mailbox is full")
	b.onFirstScreen("#error", "#remedy")
}

func endCustomer(t *testing.T, b *browser, d *helpDesk) {
	b.has("[data-job=digest]", "Its schedule")
	b.has("[data-job=invoice]", "1 is booked for later")
	b.inspect("group", 800)
	b.has("#end-all", "End in all jobs")
	b.click("#end-all")
	for _, line := range []string{"digest: the schedule", "invoice: 1 unfinished execution", "mail: 1 unfinished execution"} {
		b.has("dialog li", line)
	}
	b.inspect("group-end", 800)
	b.confirm()
	b.has("#ending", "Ended the group in 3 jobs")
	d.reaches(0, chronos.Query{Group: leaver, Stage: chronos.StageWaiting})
	if _, err := d.ScheduleOf(t.Context(), "digest", leaver); !errors.Is(err, chronos.ErrNotFound) {
		t.Errorf("the schedule is not gone: %v", err)
	}
	b.inspect("group-ended", 800)
}

func readWhyOrderFailed(_ *testing.T, b *browser, _ *helpDesk) {
	b.has("#error", "order 88 is not paid")
	b.has("#outcome .short", "The step charge has failed: the bank has declined the card")
	b.onFirstScreen("#error", "#outcome .short", "#remedy")
	b.has("#story", "Sleep fraud check")
	b.inspect("execution", 900)
}

func repeatFailedStep(t *testing.T, b *browser, d *helpDesk) {
	d.bankIsUp.Store(true)
	b.has("#remedy", "Repeat the failed step")
	b.click("#remedy")
	b.confirm()
	b.has(".head", "succeeded")
	if n := d.reserved.Load(); n != 1 {
		t.Errorf("the goods were reserved %d times", n)
	}
}

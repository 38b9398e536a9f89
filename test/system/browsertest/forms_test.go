package browsertest

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/testhook"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/raftfsm"
)

var formImages = flag.String("forms", "", "the directory for screenshots of each form, in all sizes and themes")

// markup is a text that must stay one.
const markup = `<img src=x onerror=alert(1)><b>bold</b>`

// desk is a browser in Berlin with the dashboard of a scheduler that has just been upgraded to the next release, and runs nothing.
type desk struct {
	*browser
	s        *chronos.Scheduler
	server   *httptest.Server
	viewer   atomic.Bool
	newField atomic.Value             // a string: the field for which each write needs the next feature level
	obstacle atomic.Pointer[obstacle] // in the way of events
}

// TestForms shares one page among its parts, because loading one takes most of the time.
func TestForms(t *testing.T) {
	d := newDesk(t)
	for _, part := range []struct {
		name string
		test func(*testing.T, *desk)
	}{
		{"feature level", askBeforeLevelRises},
		{"create with the keyboard", createWithKeyboard}, {"errors at their fields", errorsAtFields}, {"edit keeps the rest", editKeepsTheRest},
		{"concurrent edit", concurrentEdit}, {"delete", deleteJob}, {"backfill", startBackfill}, {"move", moveTrigger},
		{"ids", reachEveryID}, {"behind a middleware", pollBehindMiddleware}, {"behind a proxy", pollBehindProxy}, {"viewer", viewerGetsNoForms},
	} {
		passed := t.Run(part.name, func(t *testing.T) {
			d.t = t
			part.test(t, d)
			if said := unexpected(d.complaints(), "Failed to load resource"); len(said) > 0 { // refusals are a part of these tests
				t.Errorf("the console says:\n%s", strings.Join(said, "\n"))
			}
		})
		if !passed {
			return // a dialog may be open
		}
	}
}

func newDesk(t *testing.T) *desk {
	d := &desk{browser: newBrowser(t)}
	upgraded := chronos.Options{Dir: t.TempDir(), Logger: quiet}
	s, err := chronos.New(upgraded)
	d.must(err)
	d.must(s.Close())
	d.newField.Store("")
	testhook.Of(&upgraded).Raft = func(c *raftfsm.Config) { c.MaxLevel = raftfsm.Level + 1 }
	testhook.Of(&upgraded).NeedsNextLevel = func() string { return d.newField.Load().(string) }
	d.s, err = chronos.New(upgraded)
	d.must(err)
	t.Cleanup(func() { _ = d.s.Close() })

	h, err := chronoshttp.New(chronoshttp.Config{Scheduler: d.s, Logger: quiet, Authorize: func(_ *http.Request, a chronoshttp.Access) (string, error) {
		if d.viewer.Load() && a.Action != chronoshttp.ActionRead {
			return "", errors.New("no")
		}
		return "ann", nil
	}})
	d.must(err)
	mux := http.NewServeMux()
	mux.Handle("/ops/", http.StripPrefix("/ops", d.obstructed(h)))
	d.server = httptest.NewServer(mux)
	t.Cleanup(func() { h.Close(); d.server.Close() })
	d.call(emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: "Europe/Berlin"})
	d.run(chromedp.Navigate(d.server.URL + "/ops/#/cluster"))
	d.look(1280, 800, "light")
	d.settled()
	return d
}

// visit goes to another page of the dashboard, as a link does.
func (d *desk) visit(fragment string) {
	d.t.Helper()
	eval[bool](d.browser, "window.before = document.querySelector('main > *'); location.hash = "+quote("#/"+fragment)+"; true")
	d.wait("!window.before.isConnected")
	d.settled()
}

func (d *desk) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *desk) put(j chronos.Job) {
	d.t.Helper()
	_, err := d.s.Put(chronos.WithActor(d.t.Context(), "bob "+markup), j)
	d.must(err)
}

func (d *desk) job(id string) chronos.Job {
	d.t.Helper()
	j, err := d.s.Get(d.t.Context(), id)
	d.must(err)
	return j
}

func control(name string) string { return `[name="` + name + `"]` }

// enter waits for a field, and sets it.
func (d *desk) enter(name, value string) {
	d.t.Helper()
	d.wait("document.querySelector(" + quote(control(name)) + ")")
	d.set(control(name), value)
}

// fill sets a field of the definition.
func (d *desk) fill(name, value string) { d.t.Helper(); d.enter("definition."+name, value) }

// complains waits until a field has an error and the focus.
func (d *desk) complains(name, text string) {
	d.t.Helper()
	d.has(".field:has("+control(name)+"[aria-invalid]) .complaint", text)
	d.wait("document.activeElement.name === " + quote(name))
}

func (d *desk) tabToControl(name string) {
	d.t.Helper()
	for range 40 {
		if eval[string](d.browser, "document.activeElement.name || ''") == name {
			return
		}
		d.keys(kb.Tab)
	}
	d.t.Fatalf("no way to %s by the tab key", name)
}

// save waits until the form has led to the page of the job.
func (d *desk) save() {
	d.t.Helper()
	d.click("#save")
	d.wait("!document.querySelector('.editor')")
}

func (d *desk) closed(dialog string) {
	d.t.Helper()
	d.wait("!document.getElementById('" + dialog + "')")
}

// inspect checks a page as it is. In long tests, it tries a wide and a narrow screen in both themes, and with
// -forms it also photographs them.
func (d *desk) inspect(name string) {
	d.t.Helper()
	if eval[bool](d.browser, "Boolean(document.querySelector('main img, main b, dialog img, dialog b'))") {
		d.t.Errorf("%s: a text has become markup", name)
	}
	if *formImages == "" && os.Getenv("CHRONOS_LONG_TESTS") == "" {
		for _, wrong := range eval[[]string](d.browser, audit) {
			d.t.Errorf("%s: %s", name, wrong)
		}
		return
	}
	for _, width := range []int64{390, 1280} {
		for _, theme := range []string{"dark", "light"} {
			d.look(width, 800, theme)
			d.rightLooks(name, int(width))
			for _, wrong := range eval[[]string](d.browser, audit) {
				d.t.Errorf("%s, %s: %s", name, theme, wrong)
			}
			if eval[bool](d.browser, "[...document.querySelectorAll('dialog[open]')].some((e) => e.scrollWidth > e.clientWidth)") {
				d.t.Errorf("%s: a dialog is cut off at %d", name, width)
			}
			if *formImages != "" {
				if !eval[bool](d.browser, "Boolean(document.querySelector('dialog[open]'))") {
					d.look(width, eval[int64](d.browser, "document.documentElement.scrollHeight"), theme)
				}
				d.must(os.WriteFile(filepath.Join(*formImages, fmt.Sprintf("form-%s-%d-%s.png", name, width, theme)), d.shot(), 0o644))
			}
		}
	}
	d.look(1280, 800, "light")
}

func createWithKeyboard(t *testing.T, d *desk) {
	d.put(chronos.Job{ID: "b", Handler: "other"})
	d.visit("jobs")
	d.tabTo("New job")
	d.keys(kb.Enter)
	d.has("#schedule-preview", "No schedule")
	d.tabToControl("id")
	d.keys("a/../b")
	d.tabToControl("definition.schedule")
	d.keys("0 9 * * TUE")
	d.has("#schedule-preview li", "Tue")
	d.tabTo("Use Europe/Berlin instead of UTC")
	d.keys(kb.Enter)
	d.has("#schedule-preview", "At 09:00, Tuesday, Europe/Berlin")
	d.wait("[...document.querySelectorAll('#schedule-preview li')].filter((e) => e.innerText.includes('09:00:00')).length === 5")
	d.tabToControl("definition.handler")
	d.keys("mail" + kb.Tab)
	d.has(".remark", "No running node has this handler")
	d.inspect("new")
	d.tabToControl("definition.retry.max_attempts")
	d.keys(kb.Enter)
	d.has("h1", "a/../b")
	d.has("main", "CRON_TZ=Europe/Berlin 0 9 * * TUE")
	if j := d.job("a/../b"); j.Handler != "mail" || j.State.Actor != "ann" || d.job("b").Version != 1 {
		t.Errorf("created: %+v", j)
	}
	d.tabTo("Delete a/../b")
	d.keys(kb.Enter)
	d.tabTo("Delete job")
	d.keys(kb.Enter)
	d.has("main", "was deleted")
	d.job("b")
}

// TestFormPicture takes the picture for the documentation.
func TestFormPicture(t *testing.T) {
	if *images == "" {
		t.Skip("needs -images")
	}
	d := newDesk(t)
	_, err := d.s.Declare(t.Context(), "billing", []chronos.Job{{ID: "billing/invoices", Description: "Sends what is due today", Handler: "work"}})
	d.must(err)
	d.look(1200, 836, "light")
	d.visit("edit/billing/invoices")
	d.fill("schedule", "CRON_TZ=Europe/Berlin 0 9 * * MON-FRI")
	d.has("#schedule-preview", "Monday to Friday")
	d.keep("form-light")
}

func errorsAtFields(t *testing.T, d *desk) {
	d.put(chronos.Job{ID: "taken", Handler: "first"})
	d.visit("new-job")
	d.click("#save")
	d.complains("id", "is required")
	d.enter("id", "taken")
	d.fill("handler", "second")
	d.fill("schedule", "* */5 * * *")
	d.has("#schedule-preview .remark", "0 */5 * * *")
	for _, c := range [][3]string{
		{"schedule", "61 * * * *", "61"}, {"timeout", markup, "is not a duration"}, {"retry.max_attempts", "many", "whole number"},
		{"priority", "101", "between -100 and 100"}, {"labels", "team", "line 1"}, {"labels", "team=" + strings.Repeat("x", 300), "[team] has 300 bytes"},
	} {
		d.fill(c[0], c[1])
		d.click("#save")
		d.complains("definition."+c[0], c[2])
		if c[0] == "priority" {
			d.inspect("error")
		}
		d.fill(c[0], "")
	}
	d.click("#save")
	d.complains("id", "is taken")
	if d.job("taken").Handler != "first" {
		t.Error("the form has replaced a job")
	}
}

func editKeepsTheRest(t *testing.T, d *desk) {
	declared := []chronos.Job{{
		ID: "hook", Description: markup, Schedule: chronos.Cron("H 9 * * *"), Payload: []byte{0xff, 0}, Timeout: time.Minute,
		Labels:    map[string]string{"team": markup, "a=b": "two\nlines"},
		Placement: chronos.Placement{Sticky: true}, Retention: chronos.Retention{Count: math.MaxInt}, Retry: chronos.Retry{MaxAttempts: 3, Multiplier: 1.5},
		Follow: chronos.Follow{Labels: map[string]string{"x": "y"}, Each: true},
		Webhook: &chronos.Webhook{
			URL: d.server.URL + "/receiver", Bearer: "hush-1", SecretHeaders: map[string]chronos.Secret{"X-Key": "hush-2"},
			Secrets: []chronos.Secret{"whsec_" + chronos.Secret(strings.Repeat("hush", 8))},
		},
	}, {ID: "text", Handler: "h", Payload: []byte("a\r\nb")}}
	_, err := d.s.Declare(t.Context(), "billing", declared)
	d.must(err)

	d.visit("edit/hook")
	d.has(".declared", "The next start of its program undoes this edit")
	d.has("#kept", "webhook.secret_headers")
	d.fill("timeout", "5m")
	d.fill("labels", "team=shop")
	d.has("#changes", "2 changes")
	d.has("#schedule-preview li", ":")
	d.inspect("edit")
	d.save()
	d.visit("edit/text")
	d.save()

	if d.job("text").Version != 1 {
		t.Error("saving without a change has made a version")
	}
	declared[0].Timeout, declared[0].Labels["team"] = 5*time.Minute, "shop"
	if got, err := d.s.Declare(t.Context(), "billing", declared); err != nil || got.Unchanged != 2 { // it compares secrets, too
		t.Errorf("the edits have changed more: %v, %v", got, err)
	}
}

func concurrentEdit(t *testing.T, d *desk) {
	d.put(chronos.Job{ID: "report", Handler: "h", Timeout: time.Minute})
	d.visit("edit/report")
	d.fill("timeout", "5m")
	d.fill("description", "mine")
	d.put(chronos.Job{ID: "report", Handler: "h", Timeout: time.Minute, Priority: 7, Description: markup})
	d.click("#save")
	d.wait("document.activeElement.closest('#conflict')")
	d.has("#conflict", "It changes: Description, Priority")
	if j := d.job("report"); j.Version != 2 {
		t.Fatalf("the form has overwritten an edit: %+v", j)
	}
	d.inspect("conflict")
	d.keys(kb.Enter)
	d.has(".remark", "Version 2 has “"+markup)
	d.save()
	if j := d.job("report"); j.Priority != 7 || j.Timeout != 5*time.Minute || j.Description != "mine" {
		t.Errorf("after both edits: %+v", j)
	}
}

func deleteJob(t *testing.T, d *desk) {
	testlong.SkipUnlessAsked(t) // createWithKeyboard deletes a plain job
	_, err := d.s.Declare(t.Context(), "shop", []chronos.Job{{ID: "remind", Handler: "h"}})
	d.must(err)
	_, err = d.s.Trigger(t.Context(), "remind", chronos.TriggerRequest{At: time.Now().Add(time.Hour)})
	d.must(err)
	d.visit("jobs/remind")
	d.button("Delete remind")
	d.has("#delete", "The next start of its program brings it back")
	d.click("#delete [type=submit]")
	d.complains("drop_triggers", "Triggers wait")
	d.inspect("delete")
	d.keys(" ")
	d.put(chronos.Job{ID: "remind", Handler: "other"})
	d.click("#delete [type=submit]")
	d.has("#delete", "changed or deleted the job meanwhile")
	d.keys(kb.Escape)
	d.closed("delete")
	d.has("main", "other")
	d.button("Delete remind")
	d.click(control("drop_triggers"))
	d.click("#delete [type=submit]")
	d.has("main", "was deleted")
}

func (d *desk) count(job string) (n int) {
	for _, err := range d.s.Executions(d.t.Context(), chronos.Query{Job: job}) {
		d.must(err)
		n++
	}
	return n
}

// reachEveryID reads jobs with the dashboard's own functions, because a browser cleans paths as no other client does.
func reachEveryID(t *testing.T, d *desk) {
	seed, err := strconv.ParseUint(os.Getenv("CHRONOS_TEST_SEED"), 10, 64)
	if err != nil {
		seed = 1
	}
	random, parts := rand.New(rand.NewPCG(seed, 0)), []string{"i", "", ".", "..", "..."}
	ids := []string{"i", "i/", "i/.", "i/..", "i/i"}
	for range 10 {
		ids = append(ids, "i/"+parts[random.IntN(len(parts))]+"/"+parts[random.IntN(len(parts))])
	}
	for _, id := range ids {
		d.put(chronos.Job{ID: id, Handler: "h"})
	}
	eval[bool](d.browser, `Promise.all([import('./assets/api.js'), import('./assets/dom.js')])
		.then(([api, dom]) => Promise.all(`+quote(strings.Join(ids, " "))+`.split(' ').map((id) => api.get('/jobs/' + dom.path(id)).then((job) => job.id, () => 'none'))))
		.then((got) => { window.reached = got; }); true`)
	d.wait("window.reached")
	if got := eval[[]string](d.browser, "window.reached"); !slices.Equal(got, ids) {
		t.Errorf("seed %d: %v has led to %v", seed, ids, got)
	}
	d.visit("jobs/i/i") // as a person types it
	d.has("h1", "i/i")
}

func startBackfill(t *testing.T, d *desk) {
	d.put(chronos.Job{ID: "export", Handler: "h", Schedule: chronos.Cron("0 * * * *"), Overlap: chronos.OverlapBufferAll, BufferMax: 5})
	d.visit("jobs/export")
	d.button("Run for past times export")
	d.enter("from", "2020-01-01T00:00")
	d.has(".field:has("+control("to")+") .complaint", "more than 1000")
	d.wait("document.querySelector('#backfill [type=submit]').disabled")
	d.enter("to", "2020-01-01T09:00")
	d.has("#backfill .preview", "Wed 2020-01-01 09:00:00")
	d.has("#backfill .preview", "no room for 4 of them")
	d.inspect("backfill")
	if n := d.count("export"); n != 0 {
		t.Errorf("the preview has made %d executions", n)
	}
	d.tabTo("Run 10 due times")
	d.keys(kb.Enter)
	d.closed("backfill")
	progress, err := d.s.Backfills(t.Context(), "export")
	if err != nil || len(progress) != 1 || progress[0].Waiting != 6 || progress[0].Skipped != 4 || !progress[0].First.Equal(time.Date(2019, 12, 31, 23, 0, 0, 0, time.UTC)) {
		t.Errorf("backfills: %+v, %v", progress, err)
	}
}

func moveTrigger(t *testing.T, d *desk) {
	d.put(chronos.Job{ID: "x//y", Handler: "h"})
	at := time.Date(time.Now().Year()+2, 1, 5, 8, 0, 0, 0, time.UTC)
	x, err := d.s.Trigger(t.Context(), "x//y", chronos.TriggerRequest{At: at, Group: markup})
	d.must(err)
	d.visit("executions/" + url.PathEscape(x.ID))
	d.button("Change time " + x.ID)
	d.has("#move", markup)
	d.tabTo("An hour later")
	d.keys(kb.Enter)
	d.inspect("move")
	d.keys(kb.Enter)
	d.closed("move")
	if x, err = d.s.Execution(t.Context(), x.ID); err != nil || !x.At.Equal(at.Add(time.Hour)) {
		t.Errorf("moved to %v, %v", x.At, err)
	}
}

func viewerGetsNoForms(t *testing.T, d *desk) {
	d.put(chronos.Job{ID: "seen", Handler: "h", Schedule: chronos.Every(time.Hour)})
	_, err := d.s.Trigger(t.Context(), "seen", chronos.TriggerRequest{At: time.Now().Add(time.Hour)})
	d.must(err)
	d.viewer.Store(true)
	d.open(d.server.URL+"/ops/", "cluster")
	for page, loaded := range map[string]string{"jobs": "seen", "jobs/seen": "Every hour", "edit/seen": "You may not"} {
		d.visit(page)
		d.wait("document.querySelector('main').textContent.includes(" + quote(loaded) + ")")
		offered := eval[[]string](d.browser, "[...document.querySelectorAll('main :is(button, a.button)')].map((e) => e.textContent)")
		if slices.ContainsFunc(offered, func(s string) bool {
			return slices.Contains([]string{"New job", "Edit", "Delete", "Run for past times", "Change time", "Save"}, s)
		}) {
			t.Errorf("%s offers %v", page, offered)
		}
	}
}

func askBeforeLevelRises(t *testing.T, d *desk) {
	inUse := d.s.Status().Level
	d.put(chronos.Job{ID: "a", Handler: "h"})

	x, err := d.s.Trigger(t.Context(), "a", chronos.TriggerRequest{})
	d.must(err)
	_, err = d.s.Trigger(t.Context(), "a", chronos.TriggerRequest{}) // it is skipped
	d.must(err)
	d.must(d.s.Cancel(t.Context(), x.ID))
	d.newField.Store("Job.Future")
	d.visit("executions?stage=other")
	d.click("#all")
	d.click("#dialog-confirm")
	d.has("#level", "Job.Future")
	d.keys(kb.Escape)
	d.has("#bulk", "Nothing was changed")

	d.visit("jobs/a")
	d.button("Pause a")
	d.click("#dialog-all")
	d.click("#dialog-confirm")
	d.has("#level", fmt.Sprintf("from %d to %d", inUse, inUse+1))
	d.inspect("level")
	d.keys(kb.Enter) // the focus is on the harmless button
	d.has("#dialog", "you can still go back")
	if d.s.Status().Level != inUse || d.job("a").State.Paused {
		t.Fatal("the user has declined, and the change was made")
	}
	d.click("#dialog-confirm")
	d.click("#level [type=submit]")
	d.dialogClosed()
	if d.s.Status().Level != inUse+1 || !d.job("a").State.HoldsAll {
		t.Error("the user has agreed, and the change was not made")
	}
}

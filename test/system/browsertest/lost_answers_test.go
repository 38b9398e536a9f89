package browsertest

import (
	"context"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

const (
	confirmButton = "#dialog-confirm"
	dismissButton = "dialog[open] form > .buttons > button"
	anywayButton  = ".anyway:not([hidden])"
)

func TestLostAnswers(t *testing.T) {
	l := newBadLine(t, map[string]chronos.Handler{"h": func(context.Context, chronos.Execution) error { return nil }})
	l.s.put(chronos.Job{ID: "mail", Handler: "h", Parallel: 1}, chronos.Job{ID: "report", Handler: "h", Schedule: chronos.Cron("0 0 1 1 *")})
	l.open(l.base, "jobs/mail")

	// The same request runs once.
	l.button("Run now mail")
	l.set("#dialog-payload", "one")
	l.loseAnswer(":trigger", confirmButton)
	l.confirm()
	l.says("good", "once, by the earlier request")
	l.s.reaches(1, chronos.Query{Job: "mail"})

	// Another payload is another run, and both are reported.
	l.button("Run now mail")
	l.set("#dialog-payload", "two")
	l.loseAnswer(":trigger", confirmButton)
	l.set("#dialog-payload", "three")
	l.confirm()
	l.says("warn", "The request without an answer has triggered mail")
	l.s.reaches(3, chronos.Query{Job: "mail"})

	l.visit("jobs/report")
	l.button("Run for past times report")
	l.set("#backfill [name=from]", time.Now().AddDate(-2, 0, 0).Format("2006-01-02T15:04"))
	l.has("#backfill [type=submit]", "Run 2 due times")
	l.loseAnswer(":backfill", "#backfill [type=submit]")
	l.click("#backfill [type=submit]")
	l.says("warn", "already started this backfill")

	l.visit("edit/report")
	l.set("[name='definition.description']", "new")
	l.loseAnswer("PUT ", "#save")
	l.has("#conflict", "may be your own save")
	l.click("#save")
	l.says("good", "already saved")

	l.button("Roll back to version 1")
	l.loseAnswer(":rollback", confirmButton)
	l.confirm()
	l.says("warn", "already has the definition of version 1, as version 3")

	l.has("main", "back to 1")
	l.button("Delete report")
	l.loseAnswer("DELETE ", "#delete [type=submit]")
	l.click("#delete [type=submit]")
	l.says("good", "Deleted report")
}

func TestSlowAnswers(t *testing.T) {
	l := newBadLine(t, nil)
	l.s.put(chronos.Job{ID: "a", Handler: "h"}, chronos.Job{ID: "b", Handler: "h"})
	l.open(l.base, "jobs")

	// A closed dialog reports its success, and leaves the next one alone.
	arrived, release := l.hold(":pause")
	l.button("Pause a")
	l.click(confirmButton)
	arrived()
	l.has("dialog", "Closing does not take this back")
	l.keep("saving-light")
	l.click(dismissButton)
	l.button("Run now b")
	release()
	l.says("good", "Paused a")
	l.has("dialog[open]", "Run b once?")

	// Before anything is sent, Cancel cancels.
	arrived, release = l.hold(":check-payload")
	l.set("#dialog-payload", "{}")
	l.click(confirmButton)
	arrived()
	l.click(dismissButton)
	release()

	// Back closes a dialog, which then reports its failure.
	l.click("[data-key='job b']")
	l.button("Delete b")
	arrived, release = l.hold("DELETE ")
	l.click("#delete [type=submit]")
	arrived()
	eval[bool](l.browser, "history.back(), true")
	l.wait("document.querySelector('#list') && !document.querySelector('dialog[open]')")
	l.s.put(chronos.Job{ID: "b", Handler: "other"})
	release()
	l.says("failed", "Somebody has changed or deleted the job")

	// A question that comes late does not open over another page.
	l.click("[data-key='job b']")
	l.has("main", "other")
	arrived, release = l.hold(":unfinished")
	l.button("Delete b")
	arrived()
	l.visit("cluster")
	release()
	l.wait("performance.getEntriesByType('resource').filter((e) => e.name.includes(':unfinished')).length === 2")
	l.visit("jobs")
	l.button("Pause b")
	l.has("dialog[open]", "Pause b?")
	l.click(dismissButton)

	// The form of a job reports, too, after the user has left it.
	l.visit("edit/b")
	l.set("[name='definition.description']", "mine")
	arrived, release = l.hold("PUT ")
	l.click("#save")
	arrived()
	l.visit("jobs")
	l.s.put(chronos.Job{ID: "b", Handler: "third"})
	release()
	l.says("failed", "Saving b")
	l.s.reaches(0, chronos.Query{Job: "b"})
}

func TestHangingAnswers(t *testing.T) {
	l := newBadLine(t, map[string]chronos.Handler{"h": func(context.Context, chronos.Execution) error { return chronos.Permanent(context.Canceled) }})
	l.s.put(chronos.Job{ID: "a", Handler: "h"})
	l.open(l.base, "")
	l.has(".verdict", "All is well")
	l.has("#live", "live")

	// The whole server hangs, and the stream of events stays open.
	_, release := l.hold("/api/")
	l.has("#unanswered", "This is not current")
	l.has(".verdict", "The state is unknown")
	l.has("#live", "reconnecting")
	if *images != "" {
		l.inspect("unanswered", 500)
	}
	release()
	l.has(".verdict", "All is well")
	l.wait("document.querySelector('#unanswered').hidden")

	// Only the stream hangs.
	hangs := make(chan bool, 10)
	l.fault.Store(&fault{"/events", func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = io.WriteString(w, "event: beat\ndata: {}\n\n")
		w.(http.Flusher).Flush()
		hangs <- true
		<-r.Context().Done()
	}})
	eval[bool](l.browser, "dispatchEvent(new Event('online'))")
	<-hangs
	l.s.put(chronos.Job{ID: "b", Handler: "h"})
	l.has(".overview .head", "2 jobs")

	// One answer stops halfway for good.
	l.shorten("{ read: 500, write: 500 }")
	l.cut("/findings", true)
	eval[bool](l.browser, "dispatchEvent(new Event('online'))") // the new stream has the page read again
	l.has(".verdict", "The state is unknown")
	l.mend()
	l.has(".verdict", "All is well")
	l.shorten("{ read: 10000 }")

	l.visit("jobs")
	l.cut(":pause", true)
	l.button("Pause b")
	l.click(confirmButton)
	l.has("dialog .wrong", "The server does not answer")
	l.has("dialog .wrong", "may have taken effect")
	l.click(dismissButton)

	// A change of many executions may take longer than that.
	l.s.trigger("a", chronos.TriggerRequest{})
	l.s.reaches(1, chronos.Query{Stage: chronos.StageFailed})
	l.visit("executions?stage=failed")
	l.delay("POST /api/v1/executions:dismiss", 600*time.Millisecond)
	l.click("#dismiss-all")
	l.confirm()
	l.has("#bulk", "Dismissed: 1 of 1")
}

package browsertest

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestJobShowsItsAlarmLabel(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	labeled := func(id, value string, within time.Duration) chronos.Job {
		return chronos.Job{ID: id, Handler: "h", Labels: map[string]string{chronos.AlarmLabel: value}, SucceedWithin: within}
	}
	s.put(labeled("push", "off", 2*time.Hour), labeled("import", "off", 0), labeled("mail", "Off", 0), labeled("sms", "", 0), chronos.Job{ID: "plain", Handler: "h"})
	b.open(s.base, "jobs/push")
	for _, text := range []string{"This job does not page", "Its findings stay on the list", "It still pages after 2h without a success"} {
		b.has("#alarm-label", text)
	}
	b.inspect("alarm-off", 700)
	b.visit("jobs/import")
	b.has("#alarm-label", "set SucceedWithin")
	for job, label := range map[string]string{"mail": "chronos.alarm=Off", "sms": "chronos.alarm="} {
		b.visit("jobs/" + job)
		b.has("#alarm-label", label+" has no effect")
		b.lacks("main", "does not page")
	}
	b.visit("jobs/plain")
	b.wait("!document.querySelector('#alarm-label')")
	b.quiet()
}

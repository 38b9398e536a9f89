package browsertest

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestRunOnceWithOwnLimits(t *testing.T) {
	b := newBrowser(t)
	s := newSingle(t, chronos.Options{}, nil)
	s.put(chronos.Job{ID: "import", Handler: "import"})
	b.open(s.base, "jobs/import")
	b.click(".head [data-key$='import']")
	b.wait("document.querySelector('#dialog-attempts')")
	b.set("#dialog-attempts", "7")
	b.set("#dialog-timeout", "soon")
	b.inspect("trigger", 800)
	b.click("#dialog-confirm")
	b.has("dialog .wrong", "timeout")
	b.set("#dialog-timeout", "90s")
	b.confirm()
	s.reaches(1, chronos.Query{Job: "import"})
	for x, err := range s.Executions(t.Context(), chronos.Query{Job: "import"}) {
		if err != nil || x.MaxAttempts != 7 || x.Timeout != 90*time.Second {
			t.Errorf("%d attempts of %v, %v", x.MaxAttempts, x.Timeout, err)
		}
	}
}

//go:build campaign

package field

import (
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// A declaration is what the owner of a healthy service says of a job that has raised an alarm: it does not page, and it
// succeeds within some time.
type declaration struct {
	job    string
	within time.Duration
}

// declarations has one for each healthy service among the knownMisses.
var declarations = map[string]declaration{
	"Mastodon delivers to servers of which a few are gone":           {"deliver", 6 * hour},
	"RubyGems verifies homepages, of which some never link back":     {"verify-link", 2 * hour},
	"pgBackRest's differential backup waits for the weekly full one": {"differential", 50 * hour},
	"BackupPC tries again each hour until a laptop is back":          {"backup", 26 * hour},
	"Postal's newsletter is greylisted by many of its recipients":    {"deliver", 2 * hour},
}

func TestOwnerHasTheLastWord(t *testing.T) {
	for _, one := range slices.Concat(firstHealthy, secondHealthy, thirdHealthy) {
		if knownMisses[one.name] == "" {
			continue
		}
		t.Run(one.name, func(t *testing.T) {
			said, exists := declarations[one.name]
			if !exists {
				t.Fatal("it lacks a declaration")
			}
			if c := watch(t, said.applyTo(one, never)); c.minutes[troubles.Red]+c.minutes[troubles.Yellow] > 0 {
				t.Error("it", c.miss(one, true))
			}
			outage := said.applyTo(one, day+hour)
			outage.begins = day + hour
			outage.lasts = outage.begins + said.within + 2*pagesAfter
			if c := watch(t, outage); !c.pages || c.last[0].Subject.Job != said.job {
				t.Errorf("its total outage does not page: %+v", c.last)
			}
		})
	}
}

const never = 1000 * day

// applyTo returns the situation with the declaration, and with all attempts of the job failing from a time on.
func (d declaration) applyTo(one situation, failsFrom time.Duration) situation {
	stage := one.stage
	one.stage = func(s *service) {
		s.isInOutage = func(x chronos.Execution) bool { return x.Job == d.job && elapsed() >= failsFrom }
		stage(s)
		job := s.MustGet(d.job)
		job.Labels = map[string]string{chronos.AlarmLabel: "off"}
		job.SucceedWithin = d.within
		s.MustPut(job)
	}
	return one
}

//go:build campaign

package field

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// The aim is that no healthy service is ever yellow or red, that a finding names each incident at its end, and that those
// with mustPage page. knownMisses has the situations that fall short of it, and how.
var knownMisses = map[string]string{
	"Mastodon delivers to servers of which a few are gone":           "is yellow",
	"immich-go dies and leaves a queue paused":                       "does not page",
	"Nextcloud starts more copies of a job that never ends":          "does not page",
	"RubyGems verifies homepages, of which some never link back":     "pages",
	"pgBackRest's differential backup waits for the weekly full one": "pages",
	"BackupPC tries again each hour until a laptop is back":          "is red",
	"Postal's newsletter is greylisted by many of its recipients":    "is red",
	"a small PeerTube can transcode none of its few uploads":         "does not page",
}

func TestFirstSet(t *testing.T)  { judge(t, firstHealthy, firstIncidents) }
func TestSecondSet(t *testing.T) { judge(t, secondHealthy, secondIncidents) }
func TestThirdSet(t *testing.T)  { judge(t, thirdHealthy, thirdIncidents) }

// This is the control of judge's look at the log.
func TestTrapsAreSeen(t *testing.T) {
	for _, trap := range troubles.Traps {
		if c := watch(t, situation{stage: func(s *service) { trap.Cause(s.Service) }}); len(c.traps) != 1 {
			t.Errorf("%s: the lines are %q", trap.Warning, c.traps)
		}
	}
}

func judge(t *testing.T, healthy, incidents []situation) {
	for i, one := range slices.Concat(healthy, incidents) {
		t.Run(one.name, func(t *testing.T) {
			isHealthy := i < len(healthy)
			c := watch(t, one)
			if isHealthy && len(c.traps) > 0 {
				t.Error("the log warns of traps:", c.traps)
			}
			miss := c.miss(one, isHealthy)
			if miss != "" && miss != knownMisses[one.name] {
				t.Error("it", miss)
			} else if miss != "" {
				t.Log("a known miss: it", miss)
			}
		})
	}
}

// miss says how a situation falls short of the aim, "" if it does not.
func (c course) miss(one situation, isHealthy bool) string {
	switch {
	case isHealthy && c.pages:
		return "pages"
	case isHealthy && c.minutes[troubles.Red] > 0:
		return "is red"
	case isHealthy && c.minutes[troubles.Yellow] > 0:
		return "is yellow"
	case !isHealthy && !slices.ContainsFunc(c.last, one.isNamedBy):
		return "is not named"
	case one.mustPage && !c.pages:
		return "does not page"
	}
	return ""
}

// pagesAfter is the "for" of the alert ChronosFinding.
const pagesAfter = 5 * minute

func (s situation) isNamedBy(f chronos.Finding) bool {
	return s.job == "" || f.Subject.Job == s.job || strings.Contains(f.Text, "job "+s.job+" ")
}

// A course is what a look each minute has seen of a situation.
type course struct {
	minutes map[troubles.Urgency]int // by the color of the most urgent finding
	pages   bool
	last    []chronos.Finding
	traps   []string // the lines of the log that warn of one
}

// watch plays a situation. It logs an example of each finding, and when the first page turns red and back.
func watch(t *testing.T, one situation) course {
	c := course{minutes: map[troubles.Urgency]int{}}
	examples := map[string]string{}
	var turns []time.Duration
	c.traps = play(t, one, func(s *service) {
		for range one.lasts / minute {
			s.Pass(minute)
			if s.isDown.Load() {
				continue
			}
			found := s.Verdict()
			c.last = found
			color := troubles.Urgency("green")
			if len(found) > 0 {
				color = troubles.UrgencyOf(found[0])
			}
			c.minutes[color]++
			if wasRed := len(turns)%2 == 1; wasRed != (color == troubles.Red) {
				turns = append(turns, elapsed()-one.begins)
			}
			c.pages = c.pages || (color == troubles.Red && elapsed()-one.begins-turns[len(turns)-1] >= pagesAfter)
			for _, f := range found {
				examples[fmt.Sprint(troubles.UrgencyOf(f), " ", f.Code)] = f.Text
			}
		}
	})
	t.Logf("minutes: %v; red from and until: %v", c.minutes, turns)
	for _, sort := range slices.Sorted(maps.Keys(examples)) {
		t.Logf("%s: %s", sort, examples[sort])
	}
	return c
}

//go:build campaign

package field

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

// A score counts healthy services in which no look finds anything, those in which one finds something critical, and
// incidents that a finding names.
type score struct{ green, critical, named int }

// The aim is ten green, none critical and eleven named. These tests only keep the rules from falling below what they reach.
func TestFirstSet(t *testing.T) {
	judge(t, firstHealthy, firstIncidents, score{green: 2, critical: 0, named: 12})
}
func TestSecondSet(t *testing.T) {
	judge(t, secondHealthy, secondIncidents, score{green: 1, critical: 2, named: 12})
}

func judge(t *testing.T, healthy, incidents []situation, worst score) {
	var green, critical, named int
	for _, one := range healthy {
		t.Run(one.name, func(t *testing.T) {
			looks := watch(t, one)
			critical += min(looks[chronos.SeverityCritical], 1)
			green += 1 - min(len(looks), 1)
		})
	}
	for _, one := range incidents {
		t.Run(one.name, func(t *testing.T) {
			if isNamed(t, one) {
				named++
			}
		})
	}
	t.Logf("score: %d green, %d critical, %d named", green, critical, named)
	if green < worst.green || critical > worst.critical || named < worst.named {
		t.Errorf("the score is worse than %+v", worst)
	}
}

// watch looks at a service every ten minutes, and counts the looks by their most urgent finding.
func watch(t *testing.T, one situation) map[chronos.Severity]int {
	const every = 10 * time.Minute
	looks := map[chronos.Severity]int{}
	examples := map[string]string{}
	play(t, one, func(s *service) {
		for range one.lasts / every {
			s.Pass(every)
			found, err := s.Findings(s.Ctx)
			s.Must(err)
			if len(found) == 0 || s.isDown.Load() {
				continue
			}
			looks[found[0].Severity]++
			for _, f := range found {
				examples[string(f.Severity)+" "+string(f.Code)] = f.Text
			}
		}
	})
	for _, kind := range slices.Sorted(maps.Keys(examples)) {
		t.Logf("%v of %d looks; %s: %s", looks, one.lasts/every, kind, examples[kind])
	}
	return looks
}

// isNamed reports whether a finding is about the job of an incident when that has lasted.
func isNamed(t *testing.T, one situation) (named bool) {
	play(t, one, func(s *service) {
		s.Pass(one.lasts)
		found, err := s.Findings(s.Ctx)
		s.Must(err)
		for _, f := range found {
			t.Logf("%s %s: %s", f.Severity, f.Code, f.Text)
			named = named || one.job == "" || f.Subject.Job == one.job || strings.Contains(f.Text, "job "+one.job+" ")
		}
	})
	if !named {
		t.Log("no finding names it")
	}
	return named
}

// Package findings tests Scheduler.Findings and its log lines with whole schedulers.
package findings

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// logOf has the lines by which a finding may reach an urgency.
var logOf = map[troubles.Urgency][]string{
	troubles.OnList: {"listed"}, troubles.Yellow: {"begins", "listed begins"}, troubles.Red: {"begins", "listed begins", "begins begins"},
}

func TestTroubles(t *testing.T) {
	t.Parallel()
	var all report
	defer all.compare(t, "troubles.txt")
	for _, trouble := range troubles.All {
		t.Run(trouble.Name, func(t *testing.T) {
			all.begin(trouble.Name)
			log, opts := withLog()
			troubles.Play(t, opts, func(s *troubles.Service) {
				trouble.Cause(s)
				f := want(s.T, s.Scheduler, strings.TrimSpace(fmt.Sprint(trouble.Code, " ", trouble.Job, " ", trouble.Group)))[0]
				all.addWords(f)
				hasError := f.Error == troubles.ErrRefused.Error()
				if troubles.UrgencyOf(s.Verdict()[0]) != trouble.Urgency || hasError != trouble.HasError || f.Repair == "" || time.Since(f.Since) < 10*time.Minute || f.Since.Before(rig.Epoch) {
					t.Errorf("the finding is %+v", f)
				}
				before := linesAbout(log.String(), f.Code)
				if !slices.Contains(logOf[trouble.Urgency], before) {
					t.Errorf("before the repair, the log has %q:\n%s", before, log)
				}

				trouble.Repair(s)
				s.Pass(troubles.EndsWithin)
				want(s.T, s.Scheduler)
				if lines := linesAbout(log.String(), f.Code); lines != before+" ends" || strings.Contains(log.String(), troubles.Payload) {
					t.Errorf("after the repair, the log has %q:\n%s", lines, log)
				}
			})
		})
	}
}

func TestHealthyServices(t *testing.T) {
	t.Parallel()
	for _, healthy := range troubles.Healthy {
		t.Run(healthy.Name, func(t *testing.T) {
			log, opts := withLog()
			troubles.Play(t, opts, func(s *troubles.Service) {
				healthy.Live(s, time.Duration(testlong.Size(97, 1))*time.Minute+time.Second, func() {
					if found, err := s.Findings(s.Ctx); (len(found) > 0 || err != nil) && !t.Failed() {
						t.Errorf("at %v: %+v, %v", time.Now(), found, err)
					}
				})
			})
			if strings.Contains(log.String(), " code=") {
				t.Errorf("the log has a finding:\n%s", log)
			}
			for _, line := range troubles.TrapsIn(log.String()) {
				t.Error(line)
			}
		})
	}
}

// This is the control of the tests that find no trap in a log.
func TestEachTrapIsInTheLog(t *testing.T) {
	t.Parallel()
	for _, trap := range troubles.Traps {
		log, opts := withLog()
		troubles.Play(t, opts, trap.Cause)
		lines := troubles.TrapsIn(log.String())
		if len(lines) != 1 || !strings.Contains(lines[0], trap.Warning) || strings.Contains(log.String(), troubles.Payload) {
			t.Errorf("%s: the log is:\n%s", trap.Warning, log)
		}
	}
}

func withLog() (*rig.SafeBuffer, chronos.Options) {
	log := new(rig.SafeBuffer)
	return log, chronos.Options{Logger: slog.New(slog.NewTextHandler(log, nil))}
}

// linesAbout returns "listed", "begins" or "ends" for each line that a log has about a code.
func linesAbout(log string, code chronos.FindingCode) string {
	var lines []string
	for line := range strings.SplitSeq(log, "\n") {
		switch {
		case !strings.Contains(line+" ", " code="+string(code)+" "):
		case strings.Contains(line, "level=INFO") && strings.Contains(line, "on the list"):
			lines = append(lines, "listed")
		case strings.Contains(line, "level=INFO"):
			lines = append(lines, "ends")
		default:
			lines = append(lines, "begins")
		}
	}
	return strings.Join(lines, " ")
}

// want ends the test unless a scheduler has exactly these findings, each as "code job group".
func want(t *testing.T, s *chronos.Scheduler, wanted ...string) []chronos.Finding {
	t.Helper()
	return wantIn(context.Background(), t, s, wanted...)
}

func wantIn(ctx context.Context, t *testing.T, s *chronos.Scheduler, wanted ...string) []chronos.Finding {
	t.Helper()
	found, err := s.Findings(ctx)
	var got []string
	for _, f := range found {
		got = append(got, strings.TrimSpace(fmt.Sprint(f.Code, " ", f.Subject.Job, " ", f.Subject.Group)))
	}
	if err != nil || strings.Join(got, ",") != strings.Join(wanted, ",") {
		t.Fatalf("at %s the findings are %q, want %q: %v\n%+v", rig.ClockText(time.Now()), got, wanted, err, found)
	}
	return found
}

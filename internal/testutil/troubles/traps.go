package troubles

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
)

// A Trap is a likely mistake of a program. It causes no finding, only a warning in the log.
type Trap struct {
	Warning string // a part of the message
	Cause   func(*Service)
}

// Traps lists them all. No healthy service may get one of their warnings.
var Traps = []Trap{
	{"handler returned nil after its context ended", func(s *Service) {
		s.define(chronos.Job{ID: "convert", Timeout: time.Second}, func(ctx context.Context, _ chronos.Execution) error {
			<-ctx.Done()
			return nil
		})
		s.enqueue("convert", 1, chronos.TriggerRequest{})
		s.Pass(time.Minute)
	}},
	{"step returned nil after its context ended", func(s *Service) {
		s.define(chronos.Job{ID: "convert", Timeout: time.Second}, func(ctx context.Context, _ chronos.Execution) error {
			_, err := chronos.Step(ctx, "pages", func(ctx context.Context) (string, error) {
				<-ctx.Done()
				return Payload, nil
			})
			return cmp.Or(err, ctx.Err())
		})
		s.enqueue("convert", 1, chronos.TriggerRequest{})
		s.Pass(time.Minute)
	}},
	{"the label chronos.alarm has an unknown value", func(s *Service) {
		for _, description := range []string{"first", "edited"} {
			s.MustPut(chronos.Job{ID: "sync", Description: description, Labels: map[string]string{chronos.AlarmLabel: "false"}})
		}
		s.Pass(time.Minute)
	}},
	{"Schedule has changed the payload of a group that has used up MaxRuns", func(s *Service) {
		s.define(chronos.Job{ID: "remind", MaxRuns: 1}, func(context.Context, chronos.Execution) error { return nil })
		for _, invoice := range []string{"1", "2"} {
			s.must(s.Schedule(s.Ctx, "remind", "acme", chronos.Every(time.Minute), []byte(Payload+invoice)))
			s.Pass(2 * time.Minute)
		}
	}},
}

// TrapsIn returns the lines of a log that warn of a trap.
func TrapsIn(log string) (lines []string) {
	for line := range strings.Lines(log) {
		if slices.ContainsFunc(Traps, func(trap Trap) bool { return strings.Contains(line, trap.Warning) }) {
			lines = append(lines, line)
		}
	}
	return lines
}

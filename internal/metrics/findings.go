package metrics

import (
	"context"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/findings"
)

// FindingCounts counts the findings of a scheduler. It is nil while they are not known.
type FindingCounts map[findingLabels]int

type findingLabels struct{ code, severity string }

// countFindings has an entry for each code and severity. So the series are always the same, and the end of a finding
// is a sample, also where metrics are pushed.
func countFindings(ctx context.Context, s *chronos.Scheduler) (FindingCounts, error) {
	found, err := s.Findings(ctx)
	if err != nil {
		return nil, err
	}
	counts := FindingCounts{}
	for _, code := range findings.Codes {
		for _, severity := range findings.Severities {
			counts[findingLabels{string(code), string(severity)}] = 0
		}
	}
	for _, f := range found {
		counts[findingLabels{string(f.Code), string(f.Severity)}]++
	}
	return counts, nil
}

// Findings counts the findings. Unlike Choose, it also works after an error has stopped the scheduler.
func (c *Chooser) Findings(ctx context.Context) FindingCounts {
	c.mu.Lock()
	defer c.mu.Unlock()
	refresh(ctx, c.findings)
	return c.findings.found
}

func reportFindings(s *State, report Report) {
	for labels, n := range s.Findings {
		report(float64(n), labels.code, labels.severity)
	}
}

package metrics

import (
	"cmp"
	"context"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/findings"
)

// FindingCounts counts the findings of a scheduler. It is nil while they are not known.
type FindingCounts map[findingLabels]findingCount

// findingCount counts findings, and those of them that are on the list.
type findingCount struct{ all, onList int }

func (c FindingCounts) add(labels findingLabels, f chronos.Finding) {
	n := c[labels]
	n.all++
	if f.OnList {
		n.onList++
	}
	c[labels] = n
}

// findingLabels names a series of chronos.findings or, with isByKind, of chronos.kind.findings.
type findingLabels struct {
	code, severity, kind string
	isByKind             bool
}

const (
	// findingSeriesMax is the number of series of chronos.kind.findings from which further kinds count as
	// chronos.KindOther. It stays below the 2,000 at which OpenTelemetry's SDK may drop all labels.
	findingSeriesMax = 1000
	// endReportedFor is how long such a series stays at 0. That is longer than the alert rules look back for a sample.
	endReportedFor = 10 * time.Minute
)

// A findingCounter counts findings so that the end of each is a sample, because a pushed series that merely stops keeps
// its last value. Each code and severity always has a series. With kinds, those would be too many, so the counter
// remembers the series that it has reported. It is not safe for concurrent use.
type findingCounter struct {
	endedAt map[findingLabels]time.Time // zero while the series has findings
}

func (c *findingCounter) count(found []chronos.Finding, now time.Time) FindingCounts {
	counts := c.countByKind(found, now)
	for _, code := range findings.Codes {
		for _, severity := range findings.Severities {
			counts[findingLabels{code: string(code), severity: string(severity)}] = findingCount{}
		}
	}
	for _, f := range found {
		counts.add(findingLabels{code: string(f.Code), severity: string(f.Severity)}, f)
	}
	return counts
}

func (c *findingCounter) countByKind(found []chronos.Finding, now time.Time) FindingCounts {
	counts := FindingCounts{}
	for labels, at := range c.endedAt {
		if at.IsZero() || now.Sub(at) < endReportedFor {
			counts[labels] = findingCount{}
		}
	}
	for i, f := range found {
		if i > 0 && countsTheRest(f, found[i-1]) {
			continue
		}
		labels := findingLabels{code: string(f.Code), severity: string(f.Severity), kind: labelOfKind(f.Subject.Kind), isByKind: true}
		if _, ok := counts[labels]; !ok && labels.kind != "" && len(counts) >= findingSeriesMax {
			labels.kind = chronos.KindOther
		}
		counts.add(labels, f)
	}
	endedAt := make(map[findingLabels]time.Time, len(counts))
	for labels, n := range counts {
		if n.all > 0 {
			endedAt[labels] = time.Time{}
		} else {
			endedAt[labels] = cmp.Or(c.endedAt[labels], now)
		}
	}
	c.endedAt = endedAt
	return counts
}

// countsTheRest reports whether a finding only ends a shortened answer. That already has each of its kinds, so a series
// for it would raise a second alert for the same trouble.
func countsTheRest(f, previous chronos.Finding) bool {
	return f.Subject == chronos.Subject{} && f.Code == previous.Code && f.Severity == previous.Severity
}

// searchFindings returns the search that counts the findings of a scheduler.
func searchFindings(ctx context.Context, s *chronos.Scheduler) *search[FindingCounts] {
	var counter findingCounter
	return &search[FindingCounts]{find: func() (FindingCounts, error) {
		found, err := s.Findings(ctx)
		if err != nil {
			return nil, err
		}
		return counter.count(found, time.Now()), nil
	}}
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
		if !labels.isByKind {
			report(float64(n.all), labels.code, labels.severity)
		}
	}
}

func reportFindingsByKind(s *State, report Report) {
	for labels, n := range s.Findings {
		if labels.isByKind {
			report(float64(n.all), labels.kind, labels.code, labels.severity)
		}
	}
}

func reportFindingsOnList(s *State, report Report) {
	for labels, n := range s.Findings {
		if labels.isByKind && labels.severity == string(findings.Warning) {
			report(float64(n.onList), labels.kind, labels.code)
		}
	}
}

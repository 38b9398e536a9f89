package metrics

import (
	"github.com/chronos-go/chronos/internal/ledger/backlog"
)

// nobody is the part of backlog.Room that no running node can take. NodeStatus.Waiting reports it; the survey
// does not.
const nobody backlog.Cause = "nobody"

func length(p backlog.Part) float64 { return float64(p.Count) }
func age(p backlog.Part) float64    { return p.Age.Seconds() }

// causes returns the causes of waiting that the survey counts. A series for another cause would always be 0,
// however many executions wait.
func (w *workByKind) causes() []backlog.Cause {
	switch {
	case w.counted:
		return []backlog.Cause{backlog.Room, backlog.Key, backlog.Overlap, backlog.Instant, backlog.Paused, backlog.Failure}
	case w.hasSurvey:
		return []backlog.Cause{backlog.Overlap, backlog.Paused, backlog.Failure}
	}
	return nil
}

// ofBacklog returns a reader of the backlog of each kind, by what it waits for.
func ofBacklog(value func(backlog.Part) float64) reader {
	return func(s *State, report Report) {
		for _, cause := range s.kinds.causes() {
			for name, k := range s.kinds.byName {
				report(value(k.Backlog[cause]), name, string(cause))
			}
		}
	}
}

// ofQueues returns a reader of the whole backlog, by what it waits for. All concurrency keys share a series, to
// limit the number of series. The queues for nodes and at keys come from the status, which has them even
// while the kinds are being counted. The other causes come from the survey, because the status does not say whether a person has
// paused the work.
func ofQueues(value func(backlog.Part) float64) reader {
	return func(s *State, report Report) {
		parts := backlog.Parts{backlog.Room: {}, backlog.Key: {}, nobody: {}}
		for _, b := range s.Waiting {
			part := backlog.Part{Count: b.Count}
			if !b.Since.IsZero() {
				part.Age = max(s.Now.Sub(b.Since), 0)
			}
			switch {
			case b.Kind != "": // counted from the survey, below
			case b.Key != "":
				parts.Add(backlog.Key, part)
			case b.Nobody:
				parts.Add(nobody, part)
			default:
				parts.Add(backlog.Room, part)
			}
		}
		for _, cause := range s.kinds.causes() {
			if _, fromStatus := parts[cause]; fromStatus {
				continue
			}
			parts[cause] = backlog.Part{}
			for _, k := range s.kinds.byName {
				parts.Add(cause, k.Backlog[cause])
			}
		}
		for cause, part := range parts {
			report(value(part), string(cause))
		}
	}
}

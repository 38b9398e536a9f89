package ledger

import "github.com/chronos-go/chronos/store"

// mayHavePayload reports whether an execution may have a payload of its own, or of a group's schedule. x may be nil.
func mayHavePayload(x *store.Execution) bool {
	return x != nil && (x.HasPayload || x.PayloadKept || store.IsGroupRun(x))
}

// scheduledJobsMax is how many jobs with schedules of groups a successPayloads looks up.
const scheduledJobsMax = 64

// successPayloads tells without their records which successes have no payload. A success loses its own, so only the run of
// a group's schedule has one. It serves one view.
type successPayloads struct {
	scheduled map[string]bool // the jobs whose groups have schedules; nil until they are needed
}

// mayExist reports whether the success at a position may have a payload.
func (s *successPayloads) mayExist(r *store.Reader, at store.Position) (_ bool, err error) {
	if !at.MayHaveOrigin(store.Origin_ORIGIN_SCHEDULE) {
		return false, nil
	}
	if s.scheduled == nil {
		err = s.readScheduled(r)
	}
	return len(s.scheduled) > scheduledJobsMax || s.scheduled[at.Job()], err
}

func (s *successPayloads) readScheduled(r *store.Reader) (err error) {
	s.scheduled = map[string]bool{}
	for job := ""; len(s.scheduled) <= scheduledJobsMax; {
		if job, err = r.NextJobWithGroupSchedule(job); job == "" {
			break
		}
		s.scheduled[job] = true
	}
	return err
}

package planner

import (
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// The rules for due times are written for jobs. This file lets them serve the schedule of a group, too: it reads that
// as a job whose ID is the store.SeriesID, and which has the policies of the real job. So H and jitter differ between
// groups. Code that can get such an ID reads the state through these functions.

// isGroupTick reports whether an entry of the due index is the next due time of a group.
func isGroupTick(e store.DueEntry) bool { return e.Kind == store.DueTick && e.Exec != "" }

// isOfGroup reports whether an ID names the series of a group.
func isOfGroup(id string) bool {
	_, group := store.SplitSeriesID(id)
	return group != ""
}

// seriesOf returns the ID of the series that a command is about.
func seriesOf(fire *raftfsm.Fire) string { return store.SeriesID(fire.Job, fire.Group) }

// A SeriesReader reads series. For consecutive groups of one job, it reads the job once.
type SeriesReader struct {
	Reader *store.Reader

	jobID string
	job   *store.Job // nil if there is no such job
	state *store.Schedule
}

func (r *SeriesReader) readJob(id string) error {
	if id == r.jobID {
		return nil
	}
	*r = SeriesReader{Reader: r.Reader}
	job, err := r.Reader.Job(id)
	if err != nil || job == nil || job.Deleted {
		return err
	}
	if r.state, err = r.Reader.Schedule(id); err != nil {
		return err
	}
	r.jobID = id
	r.job = job
	return nil
}

// readGroup reads the schedule of a group, nil if there is none.
func (r *SeriesReader) readGroup(job, group string) (*store.GroupSchedule, error) {
	if err := r.readJob(job); err != nil || r.state.GetGroupSchedules() == 0 {
		return nil, err
	}
	g, err := r.Reader.GroupSchedule(job, group)
	if g.GetRemoved() {
		return nil, err
	}
	return g, err
}

// asJob returns a series as a job and its state. The job is nil if the series does not exist. The state of a
// group's series knows of no pause; see GroupSeries.
func (r *SeriesReader) asJob(id string) (*store.Job, *store.Schedule, error) {
	job, group := store.SplitSeriesID(id)
	if group == "" {
		err := r.readJob(job)
		return r.job, r.state, err
	}
	g, err := r.readGroup(job, group)
	if g == nil {
		return nil, nil, err
	}
	return asJob(g, r.job.Definition), g.State, nil
}

// asJob returns the schedule of a group as a job with some policies.
func asJob(g *store.GroupSchedule, policies *store.Definition) *store.Job {
	return &store.Job{
		Generation: g.State.Generation, Version: g.Version, CreatedAt: g.CreatedAt, UpdatedAt: g.Timing.Since,
		Definition: definitionOf(g.Timing, policies),
	}
}

// definitionOf returns the fields of a definition that decide about due times. policies may be nil.
func definitionOf(t *store.Timing, policies *store.Definition) *store.Definition {
	return &store.Definition{
		Schedule: t.Schedule, FixedDelay: t.FixedDelay, Until: t.Until,
		Overlap: policies.GetOverlap(), QueueLateRuns: policies.GetQueueLateRuns(), Priority: policies.GetPriority(),
		Misfire: policies.GetMisfire(), CatchUpMax: policies.GetCatchUpMax(), CatchUpWindow: policies.GetCatchUpWindow(),
		StartDeadline: policies.GetStartDeadline(), Expires: policies.GetExpires(), MaxRuns: policies.GetMaxRuns(),
	}
}

// readVersion reads an earlier version of a series, nil if it is not kept.
func readVersion(r *store.Reader, id string, n uint64) (*store.Version, error) {
	job, group := store.SplitSeriesID(id)
	if group == "" {
		return r.Version(job, n)
	}
	g, err := r.GroupSchedule(job, group)
	if g == nil || n >= g.Version || g.Version-n > uint64(len(g.Former)) {
		return nil, err
	}
	t := g.Former[g.Version-n-1]
	return &store.Version{Generation: g.State.Generation, At: t.Since, Definition: definitionOf(t, nil)}, nil
}

// readExecution reads an execution from the ledger that has the runs of a series.
func readExecution(r *store.Reader, id, exec string) (*store.Execution, error) {
	job, _ := store.SplitSeriesID(id)
	return r.Execution(job, exec)
}

// eachExecution calls fn with the executions of a series' job or group, earliest first, from a due time on.
func eachExecution(r *store.Reader, id string, from int64, fn func(exec string, x *store.Execution) (bool, error)) error {
	job, group := store.SplitSeriesID(id)
	if group == "" {
		return r.Executions(job, store.KeyFloor(from), fn)
	}
	return r.ExecutionsOfGroup(job, group, from, fn)
}

// listSomeSeries lists the next series: first those of jobs, and then those of groups. from is "" or the next of an
// earlier call. next is "" after the last series.
func listSomeSeries(r *store.Reader, from string) (ids []string, next string, err error) {
	job, group := store.SplitSeriesID(from)
	if group == "" {
		next, err = visitSomeJobs(r, from, func(id string, _ func() (*store.Job, error)) error {
			ids = append(ids, id)
			return nil
		})
		if err != nil || next != "" {
			return ids, next, err
		}
		job = "" // before all jobs
	}
	groups, err := r.ScheduledGroups(job, group, jobsPerScan)
	if err == nil && len(groups) == 0 {
		if job, err = r.NextJobWithGroupSchedule(job); err == nil {
			groups, err = r.ScheduledGroups(job, "", jobsPerScan)
		}
	}
	for _, group := range groups {
		next = store.SeriesID(job, group)
		ids = append(ids, next)
	}
	return ids, next, err
}

package chronoshttp

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

const (
	simulateSpan     = 366 * 24 * time.Hour
	maxBusiest       = 10
	maxFirstDue      = 5
	maxShifts        = 1000
	frequentAfter    = 60     // due times within as many minutes
	historyBudget    = 20_000 // rows of the ledger that are read for how long jobs take
	maxHistoryPerJob = 200    // and of one job
	minHistoryPerJob = 10     // however many jobs there are
)

// simulate answers with what jobs will do in a time to come: stored ones, and drafts that the
// request describes.
func simulate(c *call) error {
	var body apijson.Simulate
	if err := c.readBody(&body); err != nil {
		return err
	}
	if err := checkAndFillSimulation(&body); err != nil {
		return err
	}
	parts, err := c.partsToSimulate(body)
	if err != nil {
		return err
	}
	out := apijson.Simulation{
		From: body.From, To: body.To, Bucket: body.Bucket, Complete: true, Jobs: []apijson.SimulatedJob{},
		Load: []apijson.Load{}, Busiest: []apijson.Load{}, Clock: []apijson.Shift{},
	}
	minutes := map[int64]int{}
	for _, part := range parts {
		if err := c.addPart(&out, minutes, body, part, len(parts)); err != nil {
			return err
		}
	}
	expectsSample := body.Sample > 0 && !namesJobs(&body)
	if out.Sampled && !expectsSample { // the caller may not know the field sampled
		out.Complete = false
	}
	if !expectsSample && slices.ContainsFunc(parts, simulatedPart.isSample) {
		out.Cut = append(out.Cut, fmt.Sprintf("all but a sample of the %d jobs, because at most %d are simulated; the totals are estimates", out.AllJobs, c.h.limits.simulated))
	}
	addLoad(&out, minutes)
	slices.SortStableFunc(out.Jobs, func(a, b apijson.SimulatedJob) int { return cmp.Compare(b.Count, a.Count) })
	slices.SortStableFunc(out.Clock, func(a, b apijson.Shift) int { return a.At.Compare(b.At) })
	out.Clock = out.Clock[:min(len(out.Clock), maxShifts)]
	return c.send(out)
}

// A simulatedPart is a list of jobs that are simulated together. In a sample, each of them stands for weight jobs.
type simulatedPart struct {
	jobs   []chronos.Job
	of     int // how many jobs they stand for in all
	weight float64
}

func (p simulatedPart) isSample() bool { return p.weight != 1 }

func (p simulatedPart) scaled(n int) int { return int(math.Round(float64(n) * p.weight)) }

// addPart simulates one part, and adds the result to out. It adds the due times to minutes, which counts them by Unix
// minute. parts is the number of all parts, which share the budget for triggers.
func (c *call) addPart(out *apijson.Simulation, minutes map[int64]int, body apijson.Simulate, part simulatedPart, parts int) error {
	out.AllJobs += part.of
	ctx := c.onlyReadable() // a draft may have the ID of a job that the caller may not read
	jobs := part.jobs
	var skips scheduleFilter
	if body.SkipFrequent {
		jobs = c.withoutFrequentSchedules(body, jobs)
		out.Frequent += part.scaled(len(part.jobs) - len(jobs))
		skips = frequentSchedules(body, func(groups int) { out.FrequentSchedules += part.scaled(groups) })
	}
	past, err := c.recentExecutions(jobs)
	if err != nil {
		return err
	}
	sim, refused := bridge.CallsOf(c.sched()).Simulate(ctx, jobs, body.From, body.To.Add(-time.Nanosecond), past, skips)
	if err := c.ctx.Err(); err != nil {
		return err
	}
	if refused != nil && !errors.Is(refused, chronos.ErrInvalid) {
		return refused
	}
	out.Sampled = out.Sampled || part.isSample() || slices.ContainsFunc(sim.Jobs, func(j chronos.SimulatedJob) bool { return j.Sampled })
	triggers, err := c.readTriggerLoad(body, jobs, triggerBudget/parts)
	if err != nil {
		return err
	}
	own := showSimulation(sim)
	if refused != nil { // some jobs are invalid, and sim covers the others
		own.Cut = append(own.Cut, refused.Error())
	}
	own.Jobs = c.showSimulatedJobs(body, sim, jobs)
	triggers.addTo(&own)
	for _, m := range triggers.addedToMinutes(sim.Load) {
		minutes[m.At.Unix()/60] += part.scaled(m.Due)
	}
	out.Total += part.scaled(own.Total)
	out.Triggers += part.scaled(own.Triggers)
	out.Jobs = append(out.Jobs, own.Jobs...)
	out.Clock = append(out.Clock, own.Clock...)
	out.Cut = append(out.Cut, own.Cut...)
	if !own.Complete {
		out.Complete = false
		out.CountedTo = earlierEnd(out.CountedTo, own.CountedTo)
	}
	return nil
}

// withoutFrequentSchedules returns the jobs apart from those that are due more than once a minute.
func (c *call) withoutFrequentSchedules(body apijson.Simulate, jobs []chronos.Job) []chronos.Job {
	return slices.DeleteFunc(slices.Clone(jobs), func(j chronos.Job) bool { return isFrequent(simulatedDue(c.ctx, j, body.From, body.To, 0)) })
}

// A scheduleFilter decides about a schedule that stands for so many groups. next returns its first due time after a time.
type scheduleFilter = func(next func(time.Time) (time.Time, bool), groups int) bool

// frequentSchedules selects the schedules of groups that are due more than once a minute, and counts them.
func frequentSchedules(body apijson.Simulate, count func(groups int)) scheduleFilter {
	return func(next func(time.Time) (time.Time, bool), groups int) bool {
		frequent := isFrequent(func(yield func(time.Time) bool) {
			at, ok := next(body.From)
			for ok && at.Before(body.To) && yield(at) {
				at, ok = next(at)
			}
		})
		if frequent {
			count(groups)
		}
		return frequent
	}
}

// isFrequent reports whether the first frequentAfter due times come more than once a minute.
func isFrequent(due iter.Seq[time.Time]) bool {
	var first time.Time
	n := 0
	for at := range due {
		if n == 0 {
			first = at
		}
		if at.Sub(first) >= frequentAfter*time.Minute {
			break
		}
		n++
		if n > frequentAfter {
			return true
		}
	}
	return false
}

// checkAndFillSimulation sets defaults for the range and the buckets of a simulation, and refuses invalid
// ones.
func checkAndFillSimulation(b *apijson.Simulate) error {
	if b.From.IsZero() {
		b.From = time.Now().UTC()
	}
	if b.To.IsZero() {
		b.To = b.From.Add(7 * 24 * time.Hour)
	}
	b.Bucket = cmp.Or(b.Bucket, apijson.Duration(time.Hour))
	switch d := time.Duration(b.Bucket); {
	case b.Sample < 0:
		return invalid("sample", "is negative")
	case !b.To.After(b.From):
		return invalid("to", "is not after from")
	case b.To.Sub(b.From) > simulateSpan:
		return invalid("to", "is more than 366 days after from")
	case d < time.Minute || d%time.Minute != 0:
		return invalid("bucket", "has to be a number of whole minutes, such as 1m or 1h0m0s")
	}
	return nil
}

// namesJobs reports whether a request names or describes its jobs. Otherwise it is about all stored jobs.
func namesJobs(b *apijson.Simulate) bool { return len(b.Jobs)+len(b.Drafts) > 0 }

// partsToSimulate returns the jobs that a request names or describes. If it does neither, these are all jobs that the
// caller may read. Of too many jobs, it returns a sample.
func (c *call) partsToSimulate(body apijson.Simulate) (parts []simulatedPart, err error) {
	limit := c.h.limits.simulated
	var strata []*stratum
	if namesJobs(&body) {
		strata, err = c.sampleNamedJobs(body, limit)
	} else {
		strata, err = c.sampleStoredJobs(min(limit, cmp.Or(body.Sample, limit)))
	}
	if err != nil {
		return nil, err
	}
	drafts := map[string]*apijson.Draft{}
	for i, d := range body.Drafts {
		drafts[d.ID] = &body.Drafts[i]
	}
	for _, s := range strata {
		part, err := c.readPart(s, drafts)
		if err != nil {
			return nil, err
		}
		parts = append(parts, part)
	}
	return parts, nil
}

// readPart reads the jobs of a stratum from the drafts, or else from the scheduler.
func (c *call) readPart(s *stratum, drafts map[string]*apijson.Draft) (part simulatedPart, err error) {
	part.weight = 1
	if s.level > 0 {
		part.weight = float64(s.jobs) / float64(max(1, len(s.ids)))
	}
	deleted := 0
	for _, id := range s.ids {
		var j chronos.Job
		if draft := drafts[id]; draft != nil {
			j, err = draftToJob(*draft)
		} else {
			j, err = c.sched().Get(c.ctx, id)
		}
		if errors.Is(err, chronos.ErrNotFound) {
			deleted++
			continue
		}
		if err != nil {
			return part, err
		}
		j.Payload = nil // it may be large, and changes no due time
		part.jobs = append(part.jobs, j)
	}
	part.of = s.jobs - part.scaled(deleted)
	return part, nil
}

// draftToJob converts a draft to a job. It refuses a draft that cannot be simulated.
func draftToJob(d apijson.Draft) (chronos.Job, error) {
	if d.ID == "" {
		return chronos.Job{}, invalid("drafts.id", "is required")
	}
	j, err := toJob(d.Definition, d.ID)
	if err != nil {
		return j, err
	}
	j.Schedule = j.Schedule.HashKey(d.ID)
	now := time.Now()
	_, err = chronos.Simulate([]chronos.Job{j}, now, now) // only to validate the job
	return j, err
}

// recentExecutions returns the newest executions of jobs, reduced to the fields that show their durations. It reads
// equally many of each job, so that a job that runs all the time does not hide the other jobs.
func (c *call) recentExecutions(jobs []chronos.Job) (out []chronos.Execution, err error) {
	each := min(maxHistoryPerJob, max(minHistoryPerJob, historyBudget/max(1, len(jobs))))
	for _, j := range jobs {
		isDraft := j.Version == 0
		if isDraft && !c.canRead(j.ID) { // a draft may have the ID of a job that the caller may not read
			continue
		}
		for x, err := range c.sched().Executions(c.ctx, chronos.Query{Job: j.ID, Limit: each}) {
			if err != nil {
				return nil, err
			}
			if x.Final() && len(x.Attempts) > 0 { // Simulate would predict the few waiting triggers among them
				out = append(out, chronos.Execution{Job: x.Job, Status: x.Status, EndedAt: x.EndedAt, Attempts: []chronos.Attempt{{Started: x.Attempts[0].Started}}})
			}
		}
	}
	return out, nil
}

// showSimulation converts the total, the cuts and the clock changes of a simulation to the form that the API returns.
func showSimulation(sim chronos.Simulation) apijson.Simulation {
	out := apijson.Simulation{Total: sim.Instants, Complete: true}
	if sim.Until.Before(sim.To) {
		out.Complete = false
		out.CountedTo = sim.Until.Add(time.Nanosecond)
	}
	for _, text := range sim.Cut {
		if !strings.HasSuffix(text, "are in Fires") { // skip the note that Fires was cut: the API omits that list
			out.Cut = append(out.Cut, text)
		}
	}
	for _, x := range sim.Clock {
		out.Clock = append(out.Clock, apijson.Shift{
			Job: x.Job, At: x.At, Zone: x.Zone, By: apijson.Duration(x.By), First: x.First, Times: x.Times, What: x.What,
		})
	}
	return out
}

// addLoad adds the due times of each minute to its bucket, and picks the busiest minutes.
func addLoad(s *apijson.Simulation, minutes map[int64]int) {
	size := int64(time.Duration(s.Bucket) / time.Minute)
	for _, at := range slices.Sorted(maps.Keys(minutes)) {
		due := minutes[at]
		if due == 0 { // the minute has only late starts
			continue
		}
		s.Busiest = append(s.Busiest, apijson.Load{At: time.Unix(at*60, 0).UTC(), Count: due})
		bucket := time.Unix((at-at%size)*60, 0).UTC()
		if n := len(s.Load); n == 0 || !s.Load[n-1].At.Equal(bucket) {
			s.Load = append(s.Load, apijson.Load{At: bucket})
		}
		s.Load[len(s.Load)-1].Count += due
	}
	slices.SortStableFunc(s.Busiest, func(a, b apijson.Load) int { return cmp.Compare(b.Count, a.Count) })
	s.Busiest = s.Busiest[:min(maxBusiest, len(s.Busiest))]
}

// showSimulatedJobs converts the results of a simulation for each job to the form that the API
// returns, busiest job first.
func (c *call) showSimulatedJobs(body apijson.Simulate, sim chronos.Simulation, jobs []chronos.Job) []apijson.SimulatedJob {
	byID := map[string]chronos.Job{}
	for _, j := range jobs {
		byID[j.ID] = j
	}
	listed := map[string][]time.Time{} // the different due times of each job
	for _, f := range sim.Fires {
		if first := listed[f.Job]; len(first) < maxFirstDue && !slices.ContainsFunc(first, f.Due.Equal) {
			listed[f.Job] = append(first, f.Due)
		}
	}
	out := []apijson.SimulatedJob{}
	for _, row := range sim.Jobs {
		j := byID[row.Job]
		line := apijson.SimulatedJob{
			ID: row.Job, Count: row.Instants, Paused: j.State.Paused, Estimated: fixedDelay(j), Note: row.Note,
			First:   firstN(min(maxFirstDue, row.Instants), simulatedDue(c.ctx, j, body.From, body.To.Add(-time.Nanosecond), row.Typical)),
			Typical: apijson.Duration(row.Typical), Slow: apijson.Duration(row.Slow), Overlaps: row.Overlaps, Lost: row.Lost,
			Schedules: row.Schedules, Sampled: row.Sampled,
		}
		if row.Schedules > 0 && row.Instants > 0 { // Fires may end before row.First
			line.First = slices.CompactFunc(append([]time.Time{row.First}, listed[row.Job]...), time.Time.Equal)
		}
		if row.Until.Before(sim.To) {
			line.CountedTo = row.Until.Add(time.Nanosecond)
		}
		out = append(out, line)
	}
	slices.SortStableFunc(out, func(a, b apijson.SimulatedJob) int { return cmp.Compare(b.Count, a.Count) })
	return out
}

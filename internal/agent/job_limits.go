package agent

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/base/logonce"
	"github.com/chronos-go/chronos/internal/base/payloadmem"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// Attempts that wait for memory use up their node's capacity, and a crash would lose them. So the node tells the
// state machine how many attempts of such a job it has room for, and gives the others back.

const (
	// limitsEvery is how often the limits are adjusted while memory is short.
	limitsEvery = 100 * time.Millisecond
	// liftAfter is how long a job uses less than half of its limit before that is lifted.
	liftAfter = 2 * time.Second
	// limitsMax bounds the size of a session. The attempts of further jobs wait on the node.
	limitsMax = 100
	// shortLong is how long memory is short before the log says so.
	shortLong = 10 * time.Second
)

// jobLimits has the limits that this node wants, by job.
type jobLimits map[string]jobLimit

type jobLimit struct {
	attempts int
	neededAt time.Time
}

// adjust follows what the jobs use. It ignores small changes, because each costs a command.
func (limits jobLimits) adjust(usages map[string]payloadmem.Usage, now time.Time) {
	for job, u := range usages {
		limit, isLimited := limits[job]
		if !isLimited && (u.Waiting == 0 || u.Fit == 0 || len(limits) >= limitsMax) {
			continue
		}
		if change := u.Fit + u.Free - limit.attempts; u.Fit > 0 && max(change, -change) > u.Fit/8 {
			limit.attempts += change
		}
		if u.Waiting > 0 || (u.Fit > 0 && 2*u.Paying >= u.Fit) {
			limit.neededAt = now
		}
		limits[job] = limit
	}
	maps.DeleteFunc(limits, func(_ string, l jobLimit) bool { return now.Sub(l.neededAt) >= liftAfter })
}

// records returns the limits as a session has them.
func (limits jobLimits) records() (out []*store.JobLimit) {
	for _, job := range slices.Sorted(maps.Keys(limits)) {
		out = append(out, &store.JobLimit{Job: job, Attempts: int64(limits[job].attempts)})
	}
	return out
}

// shortJobs names some of the jobs that are limited, or have attempts that wait for memory.
func (limits jobLimits) shortJobs(usages map[string]payloadmem.Usage) []string {
	jobs := slices.Collect(maps.Keys(limits))
	for job, u := range usages {
		if _, isLimited := limits[job]; !isLimited && u.Waiting > 0 && u.Loading == 0 && len(jobs) < limitsMax {
			jobs = append(jobs, job)
		}
	}
	slices.Sort(jobs)
	return jobs
}

// limitJobs keeps the limits in this node's session up to date, until the scheduler closes. It sleeps while memory
// suffices.
func (a *Agent) limitJobs() {
	shortage := logonce.Condition{Patience: shortLong}
	limits := jobLimits{}
	var nextLook <-chan time.Time
	for {
		var short <-chan struct{}
		if nextLook == nil {
			short = a.memory.Short()
		}
		select {
		case <-a.ctx.Done():
			return
		case <-short:
		case <-nextLook:
			if settled := a.adjustLimits(limits, &shortage); settled {
				nextLook = nil
				continue
			}
		}
		nextLook = time.After(limitsEvery)
	}
}

// adjustLimits commits the limits that are needed now, and gives back the attempts beyond them. It reports whether
// nothing is left to do until memory is short again.
func (a *Agent) adjustLimits(limits jobLimits, shortage *logonce.Condition) (settled bool) {
	usages := a.memory.Usages()
	limits.adjust(usages, time.Now())
	jobs := limits.shortJobs(usages)
	a.shortJobs.Store(&jobs)
	if len(jobs) > 0 {
		shortage.Warn(a.log, "chronos: payloads fill Options.PayloadMemory; starting further attempts as handlers return", "job", jobs[0],
			"advice", "if the backlog grows, add nodes or raise that option; see https://github.com/chronos-go/chronos/blob/main/docs/limits.md#payloads-in-memory")
	} else {
		shortage.End(a.log, "chronos: attempts no longer wait for memory")
	}
	if !a.commitLimits(limits.records()) {
		return false
	}
	for job, limit := range limits {
		a.memory.TurnAway(job, limit.attempts)
	}
	return len(limits) == 0 && !a.memory.HasWaiting()
}

// commitLimits reports whether this node's session has these limits, and commits them if it has others.
func (a *Agent) commitLimits(limits []*store.JobLimit) bool {
	sessions, err := a.ReadSessions()
	if err != nil {
		return false
	}
	same := func(x, y *store.JobLimit) bool { return x.Job == y.Job && x.Attempts == y.Attempts }
	if !a.limitsInDoubt && slices.EqualFunc(sessions[a.cfg.Name].GetLimits(), limits, same) {
		return true
	}
	ctx, cancel := context.WithTimeout(a.ctx, announceTimeout)
	defer cancel()
	body := &raftfsm.LimitJobs{Node: a.cfg.Name, Incarnation: a.Incarnation(), Limits: limits}
	res, err := a.cfg.Propose(ctx, &raftfsm.Command{Body: &raftfsm.Command_LimitJobs{LimitJobs: body}})
	a.limitsInDoubt = err != nil
	return err == nil && res.Code == raftfsm.Code_CODE_OK
}

// ShortJobs names up to 100 jobs of which this node would run more attempts if it had more memory.
func (a *Agent) ShortJobs() []string {
	if jobs := a.shortJobs.Load(); jobs != nil {
		return slices.Clone(*jobs)
	}
	return nil
}

// Memory is what the payloads of running attempts may use.
func (a *Agent) Memory() *payloadmem.Pool { return a.memory }

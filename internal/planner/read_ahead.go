package planner

import (
	"math"
	"math/bits"
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

const (
	// horizon is how long before their time the entries of the due index are lined up. That is enough to read
	// some millions, so that the ranks in a crowd are known when it comes due.
	horizon = int64(15 * time.Second)
	// readStep is how many entries one pass reads, and readStepWhenDue how many if they are due already. The
	// first must not make other jobs late. With the second, the most urgent job may be among those not read.
	readStep        = 2_000
	readStepWhenDue = 50_000
)

// lineUpNew lines up what the state machine has added to the due index within the horizon.
func (p *Planner) lineUpNew() {
	added := p.agenda.takeAdded()
	ranks := ranker{schedules: p.cfg.Schedules}
	tasks := make([]task, 0, len(added))
	for _, a := range added {
		if t := (task{a.Entry, ranks.of(a.Entry, a.Definition)}); !p.lineUpShared(t, a.Definition) {
			tasks = append(tasks, t)
		}
	}
	p.agenda.lineUp(tasks, int64(p.cfg.LookAhead))
}

// readAhead lines up the next entries of the due index that the horizon has reached. It reads each entry
// once, so it never passes the tombstones of those that are done.
func (p *Planner) readAhead(r *store.Reader, step readPosition, now int64) error {
	if restore, err := r.Loading(); err != nil {
		return err
	} else if restore != nil { // nothing is due until a backup is complete, which resets the agenda
		p.agenda.endRead(step, store.DueEntry{At: noneKnown})
		return nil
	}
	limit := readStep
	if step.from.At <= now+int64(p.cfg.LookAhead) {
		limit = readStepWhenDue
	}
	var tasks []task
	var jobID string
	var job *store.Job
	ranks := ranker{schedules: p.cfg.Schedules}
	next := store.DueEntry{At: noneKnown}
	err := r.DueFrom(step.from, func(e store.DueEntry) (bool, error) {
		if e.At > step.until || limit == 0 {
			next = e
			return false, nil
		}
		if e.Job != jobID {
			jobID = e.Job
			job, _ = r.Job(e.Job) // planning the task reports the error
		}
		limit--
		p.hold.noteEntry(e, now)
		def := definitionFor(r, e, job)
		if t := (task{e, ranks.of(e, def)}); !p.lineUpShared(t, def) {
			tasks = append(tasks, t)
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	p.agenda.lineUp(tasks, int64(p.cfg.LookAhead))
	p.agenda.endRead(step, next)
	return nil
}

// definitionFor returns the definition by which an entry of a job ranks.
func definitionFor(r *store.Reader, e store.DueEntry, job *store.Job) *store.Definition {
	if isGroupTick(e) {
		if g, _ := r.GroupSchedule(e.Job, e.Exec); g != nil { // planning the task reports the error
			return definitionOf(g.Timing, job.GetDefinition())
		}
	}
	return job.GetDefinition()
}

// A ranker ranks some entries whose times are close. It computes the period of each schedule once.
type ranker struct {
	schedules *schedule.Cache
	periods   map[string]uint8 // by the text of the schedule
}

// of returns the rank of an entry. def is the definition of its job, nil if it has none.
func (r *ranker) of(e store.DueEntry, def *store.Definition) rank {
	switch {
	case def == nil: // the timer of a concurrency key, at which jobs of any priority may wait
		return rank{priority: math.MaxInt16} // above all jobs, and too small to overflow raftfsm.Rank
	case e.Kind != store.DueTick: // work that has begun goes before new work
		return rank{priority: def.Priority}
	}
	period, known := r.periods[def.Schedule]
	if !known {
		period = uint8(bits.Len64(uint64(r.period(e, def) / int64(time.Second))))
		if r.periods == nil {
			r.periods = map[string]uint8{}
		}
		r.periods[def.Schedule] = period
	}
	return rank{def.Priority, period}
}

// period returns how long after an entry its job is due again, maxTime if it is not.
func (r *ranker) period(e store.DueEntry, def *store.Definition) int64 {
	if def.FixedDelay > 0 {
		return def.FixedDelay
	}
	sched, err := r.schedules.Get(def.Schedule, store.SeriesID(e.Job, e.Exec))
	if err != nil { // planning the task reports it
		return maxTime
	}
	if next := nextAfter(sched, e.At); next != 0 {
		return next - e.At
	}
	return maxTime
}

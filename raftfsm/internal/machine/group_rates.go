package machine

import (
	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A job can give each of its named groups a rate. Like a paused group, a group that has used up its rate has no
// contender. So its members wait in its line or among its retries, and hold nothing that other groups need. Only the
// contender can start, so no start has to be reserved.
//
// The starts are in a record like that of a concurrency key (rate_limits.go), with one window that no job claims. So
// the record always has a timer, which lets the group go on, or removes the record when its last start is too old.

func hasGroupRate(def *store.Definition, x *store.Execution) bool {
	return def.RatePerGroup > 0 && x.Group != ""
}

// loadGroupRate reads the recent starts of a group. They count under the period that the job has now.
func (e *entry) loadGroupRate(job *jobState, key string) (*keyState, error) {
	starts, err := e.keyStateOrEmpty(key)
	if len(starts.Windows) == 0 {
		starts.Windows = []*store.RateWindow{{}}
	}
	starts.Windows[0].Period = job.definition().RatePeriod
	e.clampFutureStarts(starts)
	return starts, err
}

// passOrAwaitGroupRate reports whether the rate of its group lets x start. If not, it sets the group's timer. The
// caller saves the group.
func (e *entry) passOrAwaitGroupRate(job *jobState, g groupState, x *store.Execution) (passes bool, _ error) {
	def := job.definition()
	g.RateAllowsAt = never
	if !hasGroupRate(def, x) {
		return true, nil
	}
	key := store.GroupRateKey(g.id)
	starts, err := e.loadGroupRate(job, key)
	if err != nil {
		return false, err
	}
	const reserved = 0
	g.RateAllowsAt = earliestUnderLimit(starts.Windows[0], uint64(def.RatePerGroup), reserved, e.startTime(x)).at
	if g.RateAllowsAt == never {
		return true, nil
	}
	if err := e.setRateTimer(key, starts, g.RateAllowsAt); err != nil {
		return false, err
	}
	return false, e.tx.putKeyState(key, starts)
}

// countStartForGroupRate counts an attempt that is assigned now.
func (e *entry) countStartForGroupRate(job *jobState, x *store.Execution) error {
	x.GroupRateCountedAt = never
	if !hasGroupRate(job.definition(), x) {
		return nil
	}
	key := store.GroupRateKey(groupOf(job, x))
	starts, err := e.loadGroupRate(job, key)
	if err != nil {
		return err
	}
	x.GroupRateCountedAt = e.startTime(x)
	return e.countStart(key, starts, x.GroupRateCountedAt)
}

// uncountStartForGroupRate gives a start back to a group, because the attempt was assigned and never started.
func (e *entry) uncountStartForGroupRate(job *jobState, x *store.Execution) error {
	at := x.GroupRateCountedAt
	if at == never {
		return nil
	}
	x.GroupRateCountedAt = never
	return e.uncountStart(store.GroupRateKey(groupOf(job, x)), at)
}

// recheckGroupRate saves or drops the starts of a group, and lets the group go on if it may.
func (e *entry) recheckGroupRate(id store.GroupID, starts *keyState) error {
	e.clampFutureStarts(starts) // or the record of an idle group would last until the time of a wrong clock
	if err := e.saveOrDropKeyState(store.GroupRateKey(id), starts); err != nil {
		return err
	}
	if g, err := e.loadGroup(id); err != nil || g.InLine+g.Retries == 0 {
		return err
	}
	job, err := e.loadJob(id.Job)
	if err != nil {
		return err
	}
	job.groupsToAdvance = append(job.groupsToAdvance, id)
	return e.saveAndReleaseJob(job)
}

// eraseGroupRate removes the recent starts of a group, and their timer, because both have its name.
func (e *entry) eraseGroupRate(key string) (*command.Result, error) {
	id, isOfGroup := store.GroupOfRateKey(key)
	if !isOfGroup {
		return &command.Result{Code: command.Code_CODE_INVALID, Text: "the command names no rate of a group"}, nil
	}
	starts, err := e.keyStateOrEmpty(key)
	if err != nil {
		return nil, err
	}
	if err := e.openErasureRound(); err != nil {
		return nil, err
	}
	starts.Windows = nil
	return &command.Result{Changed: true}, e.recheckGroupRate(id, starts)
}

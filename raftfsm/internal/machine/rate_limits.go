package machine

import (
	"slices"
	"strings"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A concurrency key can have a rate: at most so many attempts with the key start within any
// period. The record of the key counts attempts in windows when they are assigned to a node. There
// is a window for each period that a job has. An execution that may not start yet waits in a queue
// of the key. When the next attempt may start, a CheckRate command looks at that queue.
//
// Until then, Places.blocked says that the first execution has to wait. The answer does not depend
// on when a node looks at the queue. So a restarted node may look at all queues, and comes to the
// same result as the other nodes.

const (
	// rateParts is into how many parts a window divides its period. All attempts in a part count
	// until the newest of them has left the window.
	rateParts = 60
	// rateSlack is how far the log may have been ahead of the clock without consequences. If it was
	// further ahead, the clock was set back.
	rateSlack = minute
)

func hasRate(def *store.Definition) bool {
	return def.GetConcurrencyKey() != "" && def.GetRateLimit() > 0
}

// rateWindow returns the window in which a concurrency key counts the starts of the last period, nil
// if it has none of that length.
func rateWindow(p *store.Places, period int64) *store.RateWindow {
	for _, w := range p.GetWindows() {
		if w.Period == period {
			return w
		}
	}
	return nil
}

// startTime returns when an attempt starts that is assigned now. If it is ready far in the future,
// a clock that ran ahead has set that time, and the node does not wait for it.
func (e *entry) startTime(x *store.Execution) int64 {
	if x.ReadyAt > e.now+rateSlack {
		return e.now
	}
	return max(e.now, x.ReadyAt)
}

// earliestStart is the earliest start of another attempt under a rate.
type earliestStart struct {
	at      int64 // 0 = now
	unknown bool  // the time is not known: first, an execution that counts as started has to leave its queue
}

// nextStart finds when another attempt of a job may start under the job's rate, if it is ready at a
// time. admitted is how many executions count as started already, because they wait only for a
// node.
func nextStart(p *store.Places, def *store.Definition, admitted uint64, at int64) earliestStart {
	limit, count := uint64(def.RateLimit), admitted
	if count >= limit {
		return earliestStart{unknown: true}
	}
	started := rateWindow(p, def.RatePeriod).GetStarted()
	// Count back from the newest starts. Those that reach the limit have to leave the period first.
	for i := len(started) - 1; i >= 0 && started[i].Last > at-def.RatePeriod; i-- {
		if count += started[i].Count; count >= limit {
			return earliestStart{at: started[i].Last + def.RatePeriod}
		}
	}
	return earliestStart{}
}

// rateAllowsStart reports whether the rate of an execution's job allows another attempt now.
func (e *entry) rateAllowsStart(def *store.Definition, x *store.Execution, p *store.Places) bool {
	return !hasRate(def) || e.nextStart(def, x, p) == earliestStart{} // the zero value means now
}

// nextStart finds when the rate of its job lets an execution start. p is the record of the concurrency
// key. Executions that only wait for a node have reserved a start (Admitted); that of x itself does
// not count.
func (e *entry) nextStart(def *store.Definition, x *store.Execution, p *store.Places) earliestStart {
	e.clampFutureStarts(p)
	others := p.Admitted
	if x.Admitted {
		others--
	}
	return nextStart(p, def, others, e.startTime(x))
}

// rateStillAllows reports whether the job's rate still lets an execution start that has waited for a
// node. The rate allowed it when it was queued. But jobs with the same concurrency key and a higher
// rate may have used it up meanwhile.
func (e *entry) rateStillAllows(def *store.Definition, x *store.Execution) (bool, error) {
	if !hasRate(def) {
		return true, nil
	}
	p, err := e.loadKeyRecord(def.ConcurrencyKey)
	return err == nil && e.rateAllowsStart(def, x, p), err
}

// assignIfRateAllows gives the first execution in a queue to a node. If attempts of other jobs have used up
// its rate meanwhile, it goes back to its concurrency key.
func (e *entry) assignIfRateAllows(job *jobState, exec string, x *store.Execution, c class) error {
	allowed, err := e.rateStillAllows(job.live.Definition, x)
	if err != nil {
		return err
	}
	if err := e.dequeue(job, exec, x); err != nil {
		return err
	}
	if !allowed {
		return e.waitForKey(job, exec, x)
	}
	return e.assign(job, exec, x, e.chooseNode(c, job.preferredNode()))
}

// blockUntilAllowed has all executions at a key wait until the first one may start under its rate.
// A CheckRate command looks at them again then.
func (e *entry) blockUntilAllowed(def *store.Definition, x *store.Execution) error {
	key := def.ConcurrencyKey
	p, err := e.loadKeyRecord(key)
	if err != nil {
		return err
	}
	next := e.nextStart(def, x, p)
	if next.unknown { // executions that wait for a node have reserved all starts; leaveKey checks again
		return nil
	}
	p.Blocked = true
	if err := e.setKeyCheck(key, p, next.at); err != nil {
		return err
	}
	return e.tx.PutPlaces(key, p)
}

// clampFutureStarts repairs the starts that a concurrency key has counted for its rates, after a clock
// that ran ahead was set back. Starts in the future count as if they were now, or they would block the
// key until then.
func (e *entry) clampFutureStarts(p *store.Places) {
	for _, w := range p.Windows {
		n := len(w.Started)
		if n == 0 || w.Started[n-1].Last <= e.now+rateSlack {
			continue
		}
		ahead := &store.Started{Last: e.now}
		for n > 0 && w.Started[n-1].Last >= e.now {
			n--
			ahead.Count += w.Started[n].Count
		}
		w.Started = append(w.Started[:n], ahead)
	}
}

// setKeyCheck sets when a CheckRate command looks at a key again, in the key's record and in the
// due index. 0 means never.
func (e *entry) setKeyCheck(key string, p *store.Places, at int64) error {
	if at == p.CheckAt {
		return nil
	}
	if p.CheckAt != 0 {
		if err := e.tx.DeleteDue(store.DueEntry{At: p.CheckAt, Kind: store.DueRate, Exec: key}); err != nil {
			return err
		}
	}
	if p.CheckAt = at; at == 0 {
		return nil
	}
	e.wakePlannerAt(at)
	return e.tx.PutDue(store.DueEntry{At: at, Kind: store.DueRate, Exec: key})
}

// checkRate carries out the planner's notice that the rate of a concurrency key may allow another
// start. The executions that wait there are checked at the end of the log entry. The command is stale
// if the key no longer waits for that time.
func (e *entry) checkRate(c *command.CheckRate) (*command.Result, error) {
	p, err := e.tx.Places(c.Key)
	if err != nil {
		return nil, err
	}
	if p == nil || p.CheckAt != c.At || c.At == 0 {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	if err := e.setKeyCheck(c.Key, p, 0); err != nil {
		return nil, err
	}
	e.markForRecheck(c.Key, p)
	return &command.Result{Changed: true}, e.saveKeyRecord(c.Key, p)
}

// countStartForRate counts an attempt that is assigned now, for the rates of its job's concurrency key. It
// also forgets starts that are too old to count.
func (e *entry) countStartForRate(job *jobState, x *store.Execution) error {
	x.CountedAt = 0
	key := job.live.Definition.ConcurrencyKey
	if key == "" {
		return nil
	}
	p, err := e.tx.Places(key)
	if err != nil || len(p.GetWindows()) == 0 {
		return err
	}
	e.clampFutureStarts(p)
	x.CountedAt = e.startTime(x)
	for _, w := range p.Windows {
		w.Started = slices.DeleteFunc(w.Started, func(part *store.Started) bool { return part.Last <= e.now-w.Period })
		addStart(w, x.CountedAt)
	}
	return e.saveKeyRecord(key, p)
}

// addStart counts the start of an attempt for a rate. To keep the window small, its period is divided
// into rateParts parts. Starts in the same part share one counter, with the time of the last. The
// counters are sorted by time.
func addStart(w *store.RateWindow, at int64) {
	partLength := max(w.Period/rateParts, 1)
	i := len(w.Started)
	for i > 0 && w.Started[i-1].Last > at {
		i--
	}
	switch {
	case i > 0 && w.Started[i-1].Last/partLength == at/partLength:
		w.Started[i-1].Last = at
		w.Started[i-1].Count++
	case i < len(w.Started) && w.Started[i].Last/partLength == at/partLength:
		w.Started[i].Count++
	default:
		w.Started = slices.Insert(w.Started, i, &store.Started{Last: at, Count: 1})
	}
}

// uncountStartForRate gives a start back to the rates of a concurrency key, because the attempt was assigned
// and never started.
func (e *entry) uncountStartForRate(x *store.Execution) error {
	at, key := x.CountedAt, x.Slot
	x.CountedAt = 0
	if at == 0 || key == "" {
		return nil
	}
	p, err := e.tx.Places(key)
	if err != nil || p == nil {
		return err
	}
	// There is one window per rate period. Each groups its starts into counters, sorted by the time
	// of their last start.
	for _, w := range p.Windows {
		i := slices.IndexFunc(w.Started, func(s *store.Started) bool { return s.Last >= at })
		if i < 0 {
			continue // it does not count any more
		}
		if w.Started[i].Count--; w.Started[i].Count == 0 {
			w.Started = slices.Delete(w.Started, i, i+1)
		}
	}
	e.markForRecheck(key, p)
	return e.saveKeyRecord(key, p)
}

// reserveStart reserves a start under the job's rate for an execution that waits for a node. So no more
// executions wait for a node than may start when there is one.
func (e *entry) reserveStart(job *jobState, x *store.Execution) error {
	if !hasRate(job.live.Definition) {
		return nil
	}
	p, err := e.tx.Places(x.Slot) // the record of its concurrency key
	if err != nil {
		return err
	}
	x.Admitted = true
	p.Admitted++
	return e.tx.PutPlaces(x.Slot, p)
}

// leaveKey updates the concurrency key of an execution that leaves a queue. If it waited at the
// key, the next one there may start. If it waited for a node, it gives back the start that it had
// reserved under the key's rate.
func (e *entry) leaveKey(x *store.Execution) error {
	if x.Wait == store.Wait_WAIT_KEY {
		_, key, _ := strings.Cut(x.Class, ":") // after keyQueuePrefix or rateQueuePrefix
		return e.recheckKey(key)
	}
	if !x.Admitted {
		return nil
	}
	x.Admitted = false
	p, err := e.tx.Places(x.Slot)
	if err != nil {
		return err
	}
	p.Admitted--
	e.markForRecheck(x.Slot, p)
	return e.saveKeyRecord(x.Slot, p)
}

// changeRate notes that a job gets or loses a rate, because its definition has changed from old to
// def. The record of a concurrency key counts starts only for rates that some job has. old or def
// is nil if the job is created or deleted.
func (e *entry) changeRate(old, def *store.Definition) error {
	if hasRate(old) == hasRate(def) && old.GetConcurrencyKey() == def.GetConcurrencyKey() && old.GetRatePeriod() == def.GetRatePeriod() {
		return nil
	}
	if hasRate(def) { // first, so that a new window can copy the starts from the old rate's
		p, err := e.loadKeyRecord(def.ConcurrencyKey)
		if err != nil {
			return err
		}
		openWindow(p, def.RatePeriod).Jobs++
		if err := e.saveKeyRecord(def.ConcurrencyKey, p); err != nil {
			return err
		}
	}
	if !hasRate(old) {
		return nil
	}
	p, err := e.loadKeyRecord(old.ConcurrencyKey)
	if err != nil {
		return err
	}
	if w := rateWindow(p, old.RatePeriod); w != nil && w.Jobs > 0 {
		w.Jobs--
	}
	return e.saveKeyRecord(old.ConcurrencyKey, p)
}

// loadKeyRecord returns the record of a concurrency key, an empty one if there is none.
func (e *entry) loadKeyRecord(key string) (*store.Places, error) {
	p, err := e.tx.Places(key)
	if p == nil {
		p = &store.Places{}
	}
	return p, err
}

// openWindow returns the window in which a concurrency key counts the starts of a rate period, and
// creates it if needed. A new one copies the starts of the next longer window, or else of the longest,
// so that recent starts also count under the new rate.
func openWindow(p *store.Places, period int64) *store.RateWindow {
	// The windows are sorted by period. The comparison returns the sign of the difference.
	i, found := slices.BinarySearchFunc(p.Windows, period, func(w *store.RateWindow, period int64) int { return int(min(max(w.Period-period, -1), 1)) })
	if found {
		return p.Windows[i]
	}
	w := &store.RateWindow{Period: period}
	if n := len(p.Windows); n > 0 {
		for _, s := range p.Windows[min(i, n-1)].Started {
			w.Started = append(w.Started, &store.Started{Last: s.Last, Count: s.Count})
		}
	}
	p.Windows = slices.Insert(p.Windows, i, w)
	return w
}

// saveKeyRecord writes the record of a concurrency key, or removes it if nothing needs it any more. A
// rate that no job has any more keeps its window until all starts in it are too old to count,
// because another job may get that rate.
func (e *entry) saveKeyRecord(key string, p *store.Places) error {
	hasJobs, countsUntil := e.dropUnusedWindows(p)
	switch {
	case p.Taken > 0 || hasJobs: // a slot is taken, or a job has a rate
	case countsUntil == 0: // no start counts any more
		if err := e.setKeyCheck(key, p, 0); err != nil {
			return err
		}
		return e.tx.DeletePlaces(key)
	case p.CheckAt == 0: // look again when the record can be removed
		if err := e.setKeyCheck(key, p, countsUntil); err != nil {
			return err
		}
	}
	return e.tx.PutPlaces(key, p)
}

// dropUnusedWindows cleans up the windows in which a concurrency key counts starts, one per rate period.
// It drops those that no job uses and whose starts are too old to count. hasJobs reports whether a job
// uses any window. countsUntil is when the remaining unused ones can be dropped, 0 if there are none.
func (e *entry) dropUnusedWindows(p *store.Places) (hasJobs bool, countsUntil int64) {
	p.Windows = slices.DeleteFunc(p.Windows, func(w *store.RateWindow) bool {
		n := len(w.Started)
		if w.Jobs > 0 {
			hasJobs = true
			return false
		}
		if n == 0 || w.Started[n-1].Last <= e.now-w.Period {
			return true
		}
		countsUntil = max(countsUntil, w.Started[n-1].Last+w.Period)
		return false
	})
	return hasJobs, countsUntil
}

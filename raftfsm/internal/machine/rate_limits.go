package machine

import (
	"cmp"
	"slices"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/store"
)

// A concurrency key can have a rate: at most so many attempts with the key start within any
// period. The record of the key counts attempts in windows when they are assigned to a node. There
// is a window for each period that a job has. An execution that may not start yet waits in a queue
// of the key. When the next attempt may start, a CheckRate command looks at that queue.
//
// Until then, RateExceeded says that the first execution has to wait. The answer does not depend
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

// startGroup counts attempts that started close together, and has the time of the last.
type startGroup = store.Started

func hasRate(def *store.Definition) bool {
	return def.GetConcurrencyKey() != "" && def.GetRateLimit() > 0
}

// rateWindow returns the window in which a concurrency key counts the starts of the last period, nil
// if it has none of that length.
func rateWindow(keyRecord *keyState, period int64) *store.RateWindow {
	for _, w := range keyRecord.GetWindows() {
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

// earliestUnderLimit returns when a job's rate limit allows a start that is wanted at the time at. With a
// limit of 2 per minute and starts at 12:00:10 and 12:00:40, that is 12:01:10. reserved counts starts that
// are promised to other executions and have yet to happen.
func earliestUnderLimit(w *store.RateWindow, limit, reserved uint64, at int64) earliestStart {
	count := reserved
	if count >= limit { // it depends on when the reserved starts happen
		return earliestStart{unknown: true}
	}
	for _, group := range slices.Backward(w.GetStarted()) { // newest first
		if group.Last <= at-w.Period {
			break // too old to count
		}
		count += group.Count
		if count >= limit {
			return earliestStart{at: group.Last + w.Period}
		}
	}
	return earliestStart{} // without delay
}

// rateAllowsStart reports whether the rate of an execution's job allows another attempt now.
func (e *entry) rateAllowsStart(def *store.Definition, x *store.Execution, keyRecord *keyState) bool {
	return !hasRate(def) || e.nextStart(def, x, keyRecord) == earliestStart{} // the zero value means now
}

// nextStart returns the earliest time at which the job's rate limit lets x start. Executions that wait for
// a node have each reserved a start, which counts against the limit. The reservation of x
// itself must not block x.
func (e *entry) nextStart(def *store.Definition, x *store.Execution, keyRecord *keyState) earliestStart {
	e.clampFutureStarts(keyRecord) // in case a clock was set back
	others := keyRecord.ReservedStarts
	if x.StartReserved {
		others--
	}
	return earliestUnderLimit(rateWindow(keyRecord, def.RatePeriod), uint64(def.RateLimit), others, e.startTime(x))
}

// rateStillAllows reports whether the job's rate still lets an execution start that has waited for a
// node. The rate allowed it when it was queued. But jobs with the same concurrency key and a higher
// rate may have used it up meanwhile.
func (e *entry) rateStillAllows(def *store.Definition, x *store.Execution) (bool, error) {
	if !hasRate(def) {
		return true, nil
	}
	keyRecord, err := e.keyStateOrEmpty(def.ConcurrencyKey)
	return err == nil && e.rateAllowsStart(def, x, keyRecord), err
}

// assignIfRateAllows takes an execution out of the queue for free capacity, and gives it to a node that
// has the handler and labels it needs. Jobs with the same concurrency key may have used up its rate
// limit while it waited. Then it waits at that key again.
func (e *entry) assignIfRateAllows(job *jobState, exec string, x *store.Execution, needs nodeNeeds) error {
	allowed, err := e.rateStillAllows(job.definition(), x)
	if err != nil {
		return err
	}
	if err := e.stopWaiting(job, exec, x); err != nil {
		return err
	}
	if !allowed {
		return e.waitAtKey(job, exec, x)
	}
	return e.assign(job, exec, x, e.chooseNode(needs, job, x))
}

// scheduleRateRecheck blocks the queues of a concurrency key, and sets a timer for when the rate limit lets
// x, the first in line, start.
func (e *entry) scheduleRateRecheck(def *store.Definition, x *store.Execution) error {
	key := def.ConcurrencyKey
	keyRecord, err := e.keyStateOrEmpty(key)
	if err != nil {
		return err
	}
	next := e.nextStart(def, x, keyRecord)
	if next.unknown { // others have reserved all starts; the key is checked again when a reservation ends
		return nil
	}
	keyRecord.RateExceeded = true
	if err := e.setRateTimer(key, keyRecord, next.at); err != nil {
		return err
	}
	return e.tx.putKeyState(key, keyRecord)
}

// clampFutureStarts repairs the starts that a concurrency key has counted for its rates, after a clock
// that ran ahead was set back. Starts in the future count as if they were now, or they would block the
// key until then.
func (e *entry) clampFutureStarts(keyRecord *keyState) {
	for _, w := range keyRecord.Windows {
		clockWasSetBack := len(w.Started) > 0 && lastStart(w) > e.now+rateSlack
		if clockWasSetBack {
			moveStartsBackTo(w, e.now)
		}
	}
}

// moveStartsBackTo treats the starts that a rate limit has counted in the future as if they happened now.
// A clock that ran ahead leaves such starts, and they would block new ones for too long. w counts starts in
// groups, oldest first, so the groups at its end are merged into one.
func moveStartsBackTo(w *store.RateWindow, now int64) {
	merged := &startGroup{Last: now}
	n := len(w.Started)
	for ; n > 0 && w.Started[n-1].Last >= now; n-- {
		merged.Count += w.Started[n-1].Count
	}
	w.Started = append(w.Started[:n], merged)
}

// noTimer is the CheckAt of a concurrency key for which no CheckRate command is planned.
const noTimer = 0

// setRateTimer sets when the planner sends a CheckRate command for a concurrency key, in the key's
// record and in the due index. noTimer cancels that. The caller saves the record.
func (e *entry) setRateTimer(key string, keyRecord *keyState, at int64) error {
	if at == keyRecord.CheckAt {
		return nil
	}
	if keyRecord.CheckAt != noTimer {
		if err := e.tx.DeleteDue(store.DueEntry{At: keyRecord.CheckAt, Kind: store.DueRate, Exec: key}); err != nil {
			return err
		}
	}
	keyRecord.CheckAt = at
	if at == noTimer {
		return nil
	}
	return e.putDue(store.DueEntry{At: at, Kind: store.DueRate, Exec: key}, nil)
}

// checkRate carries out the planner's notice that the timer of a concurrency key (CheckAt) has run out,
// so its rate limit may allow another start. The executions that wait at the key are checked at the end
// of the log entry. The command is stale if the timer has changed since the planner read it.
func (e *entry) checkRate(c *command.CheckRate) (*command.Result, error) {
	keyRecord, err := e.tx.keyState(c.Key)
	if err != nil {
		return nil, err
	}
	if keyRecord == nil || keyRecord.CheckAt != c.At || c.At == noTimer {
		return &command.Result{Code: command.Code_CODE_STALE}, nil
	}
	if err := e.setRateTimer(c.Key, keyRecord, noTimer); err != nil {
		return nil, err
	}
	if id, ok := store.GroupOfRateKey(c.Key); ok {
		return &command.Result{Changed: true}, e.recheckGroupRate(id, keyRecord)
	}
	e.markForRecheck(c.Key, keyRecord)
	return &command.Result{Changed: true}, e.saveOrDropKeyState(c.Key, keyRecord)
}

// countStartForRate counts an attempt that is assigned now, for the rates of its job's concurrency key.
func (e *entry) countStartForRate(job *jobState, x *store.Execution) error {
	x.RateCountedAt = 0
	key := job.definition().ConcurrencyKey
	if key == "" {
		return nil
	}
	keyRecord, err := e.tx.keyState(key)
	if err != nil || len(keyRecord.GetWindows()) == 0 { // one window of starts per rate period; none without a rate
		return err
	}
	e.clampFutureStarts(keyRecord)
	x.RateCountedAt = e.startTime(x) // lets uncountStartForRate find this start
	return e.countStart(key, keyRecord, x.RateCountedAt)
}

// countStart adds a start to the windows of a record, and saves it. It also forgets starts that are too old to count.
func (e *entry) countStart(key string, keyRecord *keyState, at int64) error {
	for _, w := range keyRecord.Windows {
		w.Started = slices.DeleteFunc(w.Started, func(part *startGroup) bool { return part.Last <= e.now-w.Period })
		addStart(w, at)
	}
	return e.saveOrDropKeyState(key, keyRecord)
}

// addStart counts the start of an attempt for a rate limit. To save space, starts in the same part of the
// period share a counter, with the time of the last: for a period of one hour, those in the same minute.
func addStart(w *store.RateWindow, at int64) {
	partLength := max(w.Period/rateParts, 1)
	inSamePart := func(g *startGroup) bool { return g.Last/partLength == at/partLength }
	i := len(w.Started) // where at belongs among the counters, which are sorted by time
	for i > 0 && w.Started[i-1].Last > at {
		i--
	}
	switch {
	case i > 0 && inSamePart(w.Started[i-1]):
		w.Started[i-1].Last = at
		w.Started[i-1].Count++
	case i < len(w.Started) && inSamePart(w.Started[i]):
		w.Started[i].Count++
	default:
		w.Started = slices.Insert(w.Started, i, &startGroup{Last: at, Count: 1})
	}
}

// uncountStartForRate gives a start back to the rates of a concurrency key, because the attempt was
// assigned and never started.
func (e *entry) uncountStartForRate(x *store.Execution) error {
	at := x.RateCountedAt
	key := keyOfSlot(x)
	x.RateCountedAt = 0
	if at == 0 || key == "" {
		return nil
	}
	return e.uncountStart(key, at)
}

// uncountStart reverses countStart.
func (e *entry) uncountStart(key string, at int64) error {
	keyRecord, err := e.tx.keyState(key)
	if err != nil || keyRecord == nil {
		return err
	}
	for _, w := range keyRecord.Windows { // one per rate period
		// Starts are counted in groups, oldest first. This one is in the first group that reaches its time.
		i := slices.IndexFunc(w.Started, func(s *startGroup) bool { return s.Last >= at })
		if i < 0 || (at <= e.now-w.Period && e.follows(lateReturnFreesNoStart)) {
			continue // it does not count any more
		}
		w.Started[i].Count--
		if w.Started[i].Count == 0 {
			w.Started = slices.Delete(w.Started, i, i+1)
		}
	}
	e.markForRecheck(key, keyRecord)
	return e.saveOrDropKeyState(key, keyRecord)
}

// reserveStart reserves one start of the job's rate limit for an execution that waits for a node.
// Otherwise more executions could wait than the limit lets start when a node becomes free.
func (e *entry) reserveStart(job *jobState, x *store.Execution) error {
	key := keyOfSlot(x)
	if !hasRate(job.definition()) {
		return nil
	}
	keyRecord, err := e.tx.keyState(key)
	if err != nil {
		return err
	}
	x.StartReserved = true // until it leaves the queue
	keyRecord.ReservedStarts++
	return e.tx.putKeyState(key, keyRecord)
}

// releaseReservedStart gives back the start that an execution has reserved under the rate limit of its
// concurrency key, if any. Another one that waits at the key may then use it.
func (e *entry) releaseReservedStart(x *store.Execution) error {
	if !x.StartReserved {
		return nil
	}
	x.StartReserved = false
	key := keyOfSlot(x)
	keyRecord, err := e.tx.keyState(key)
	if err != nil {
		return err
	}
	keyRecord.ReservedStarts--
	e.markForRecheck(key, keyRecord)
	return e.saveOrDropKeyState(key, keyRecord)
}

// updateRateLimit replaces the rate limit of an edited job, if its concurrency key or period has changed.
func (e *entry) updateRateLimit(old, def *store.Definition) error {
	if hasRate(old) == hasRate(def) && old.GetConcurrencyKey() == def.GetConcurrencyKey() && old.GetRatePeriod() == def.GetRatePeriod() {
		return nil
	}
	if err := e.registerRateLimit(def); err != nil { // first, so that it can copy the recent starts of the old one
		return err
	}
	return e.unregisterRateLimit(old)
}

// registerRateLimit has a job's concurrency key count starts for the job's rate limit, if it has one. Jobs
// with the same period share a window of recent starts, which counts its users in Jobs.
func (e *entry) registerRateLimit(def *store.Definition) error {
	if !hasRate(def) {
		return nil
	}
	keyRecord, err := e.keyStateOrEmpty(def.ConcurrencyKey)
	if err != nil {
		return err
	}
	openWindow(keyRecord, def.RatePeriod).Jobs++
	return e.saveOrDropKeyState(def.ConcurrencyKey, keyRecord)
}

// unregisterRateLimit notes that a job no longer has the rate limit in def. Jobs with the same concurrency
// key and period share a window of recent starts, which now has one user fewer.
func (e *entry) unregisterRateLimit(def *store.Definition) error {
	if !hasRate(def) {
		return nil
	}
	keyRecord, err := e.keyStateOrEmpty(def.ConcurrencyKey)
	if err != nil {
		return err
	}
	if w := rateWindow(keyRecord, def.RatePeriod); w != nil && w.Jobs > 0 {
		w.Jobs--
	}
	return e.saveOrDropKeyState(def.ConcurrencyKey, keyRecord)
}

// keyStateOrEmpty returns the record of a concurrency key, an empty one if there is none.
func (e *entry) keyStateOrEmpty(key string) (*keyState, error) {
	keyRecord, err := e.tx.keyState(key)
	if keyRecord == nil {
		keyRecord = &keyState{}
	}
	return keyRecord, err
}

// openWindow returns the window in which a concurrency key counts the starts of a rate period, and
// creates it if needed. A new one copies the starts of the next longer window, or else of the longest,
// so that recent starts also count under the new rate.
func openWindow(keyRecord *keyState, period int64) *store.RateWindow {
	byPeriod := func(w *store.RateWindow, period int64) int { return cmp.Compare(w.Period, period) }
	i, found := slices.BinarySearchFunc(keyRecord.Windows, period, byPeriod)
	if found {
		return keyRecord.Windows[i]
	}
	w := &store.RateWindow{Period: period}
	if n := len(keyRecord.Windows); n > 0 {
		source := keyRecord.Windows[min(i, n-1)]
		for _, s := range source.Started {
			w.Started = append(w.Started, &startGroup{Last: s.Last, Count: s.Count})
		}
	}
	keyRecord.Windows = slices.Insert(keyRecord.Windows, i, w)
	return w
}

// saveOrDropKeyState writes the record of a concurrency key. If no execution has one of its slots and no
// job has a rate limit with it, the record is deleted, now or later.
func (e *entry) saveOrDropKeyState(key string, keyRecord *keyState) error {
	keyRecord.Windows = slices.DeleteFunc(keyRecord.Windows, e.isObsoleteWindow)
	if keyRecord.Taken > 0 || slices.ContainsFunc(keyRecord.Windows, usedByAnyJob) {
		return e.tx.putKeyState(key, keyRecord)
	}
	return e.dropKeyStateWhenExpired(key, keyRecord)
}

// dropKeyStateWhenExpired deletes the record of an unused concurrency key. If it has recent starts, it
// stays, with a timer to try again: they still count if a job gets a rate limit with this key.
func (e *entry) dropKeyStateWhenExpired(key string, keyRecord *keyState) error {
	var startsCountUntil int64
	for _, w := range keyRecord.Windows {
		startsCountUntil = max(startsCountUntil, lastStart(w)+w.Period)
	}
	if startsCountUntil == 0 { // no recent starts
		if err := e.setRateTimer(key, keyRecord, noTimer); err != nil {
			return err
		}
		return e.tx.deleteKeyState(key)
	}
	if keyRecord.CheckAt == noTimer {
		if err := e.setRateTimer(key, keyRecord, startsCountUntil); err != nil {
			return err
		}
	}
	return e.tx.putKeyState(key, keyRecord)
}

// isObsoleteWindow reports whether no job uses a rate window, and all its starts are too old to count.
func (e *entry) isObsoleteWindow(w *store.RateWindow) bool {
	return !usedByAnyJob(w) && (len(w.Started) == 0 || lastStart(w) <= e.now-w.Period)
}

func usedByAnyJob(w *store.RateWindow) bool { return w.Jobs > 0 }

// lastStart returns the time of the newest start in a rate window, which must not be empty.
func lastStart(w *store.RateWindow) int64 { return w.Started[len(w.Started)-1].Last }

package dispatch

import (
	"sync"
	"time"
)

// postponedResults are results of attempts that have ended but are not reported yet. They wait while due
// handlers still have to be called: so 10,000 handlers that are due at the same time all begin
// before the first result is reported. The outcome and the end time are already fixed.
type postponedResults struct {
	mu   sync.Mutex
	list []postponedResult
}

// postponedResult is one attempt that has ended.
type postponedResult struct {
	a   *Attempt
	at  time.Time
	res *Result // nil for a success, whose Result is made when it is reported
}

func (p postponedResult) result() *Result {
	if p.res != nil {
		return p.res
	}
	return newResult(p.a, callResult{}, p.at)
}

// postponedResultsMax and postponedResultsWait limit how many results wait, and how long, when handlers begin
// all the time.
const (
	postponedResultsMax  = 16_384
	postponedResultsWait = 100 * time.Millisecond
)

// postponeResult postpones the report of a result while other due handlers still have to be called, so
// that reporting does not delay their start. If it returns false, the caller must report the
// result. Postponed results are released early when they are too many or too old.
func (d *Dispatcher) postponeResult(result postponedResult) bool {
	if len(d.cfg.Around) > 0 { // its functions run in the attempt's goroutine, and may be slow
		return false
	}
	if result.a.holdsMuch() {
		return false
	}
	postponed := &d.postponed
	postponed.mu.Lock()
	defer postponed.mu.Unlock()
	pending := d.pendingCalls.Load()
	if pending == 0 {
		return false
	}
	if postponed.list == nil { // allocated at once, because growing it would delay other attempts
		postponed.list = make([]postponedResult, 0, min(pending+pending/8+16, postponedResultsMax)) // one for each pending call, and a margin
	}
	postponed.list = append(postponed.list, result)
	if len(postponed.list) >= postponedResultsMax || result.at.Sub(postponed.list[0].at) >= postponedResultsWait {
		go d.reportPostponed(postponed.list)
		postponed.list = nil
	}
	return true
}

// addPendingCalls changes the number of due attempts whose handlers are about to be called. Results are
// postponed while such calls are pending, so that reporting does not delay them. After the last one, it
// reports those results.
func (d *Dispatcher) addPendingCalls(change int) {
	if d.pendingCalls.Add(int64(change)) > 0 {
		return
	}
	d.postponed.mu.Lock()
	list := d.postponed.list
	d.postponed.list = nil
	d.postponed.mu.Unlock()
	if len(list) > 0 {
		go d.reportPostponed(list)
	}
}

// reportPostponed reports results one after the other. If Config.Report ends the goroutine (runtime.Goexit), a
// new goroutine reports the rest.
func (d *Dispatcher) reportPostponed(list []postponedResult) {
	taken := 0
	defer func() {
		if taken < len(list) {
			go d.reportPostponed(list[taken:])
		}
	}()
	for taken < len(list) {
		taken++ // before the call, so that no result is reported twice
		d.callAfterAndReport(list[taken-1].a, list[taken-1].result())
	}
}

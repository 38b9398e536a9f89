package dispatch

import (
	"sync"
	"time"
)

// heldResults are results of attempts that have ended but are not reported yet. They wait while due
// handlers still have to be called: so 10,000 handlers that are due at the same time all begin
// before the first result is reported. The outcome and the end time are already fixed.
type heldResults struct {
	mu   sync.Mutex
	list []heldResult
}

// heldResult is one attempt that has ended.
type heldResult struct {
	a   *Attempt
	at  time.Time
	res *Result // nil for a success, whose Result is made when it is reported
}

func (h heldResult) result() *Result {
	if h.res != nil {
		return h.res
	}
	return newResult(h.a, callResult{}, h.at)
}

// heldResultsMax and heldResultsWait limit how many results wait, and how long, when handlers begin
// all the time.
const (
	heldResultsMax  = 16_384
	heldResultsWait = 100 * time.Millisecond
)

// holdResult postpones the report of a result while other due handlers still have to be called, so
// that reporting does not delay their start. If it returns false, the caller must report the
// result. Held results are released early when they are too many or too old.
func (d *Dispatcher) holdResult(result heldResult) bool {
	if len(d.cfg.Around) > 0 { // its functions run in the attempt's goroutine, and may be slow
		return false
	}
	held := &d.held
	held.mu.Lock()
	defer held.mu.Unlock()
	pending := d.pendingCalls.Load()
	if pending == 0 {
		return false
	}
	if held.list == nil { // allocated at once, because growing it would delay other attempts
		held.list = make([]heldResult, 0, min(pending+pending/8+16, heldResultsMax)) // one for each pending call, and a margin
	}
	held.list = append(held.list, result)
	if len(held.list) >= heldResultsMax || result.at.Sub(held.list[0].at) >= heldResultsWait {
		go d.reportHeld(held.list)
		held.list = nil
	}
	return true
}

// addPendingCalls changes the number of due attempts whose handlers are about to be called. Results are
// held back while such calls are pending, so that reporting does not delay them. After the last one, it
// reports those results.
func (d *Dispatcher) addPendingCalls(change int) {
	if d.pendingCalls.Add(int64(change)) > 0 {
		return
	}
	d.held.mu.Lock()
	list := d.held.list
	d.held.list = nil
	d.held.mu.Unlock()
	if len(list) > 0 {
		go d.reportHeld(list)
	}
}

// reportHeld reports results one after the other. If Config.Report ends the goroutine
// (runtime.Goexit), another one reports the rest.
func (d *Dispatcher) reportHeld(list []heldResult) {
	taken := 0
	defer func() {
		if taken < len(list) {
			go d.reportHeld(list[taken:])
		}
	}()
	for taken < len(list) {
		taken++ // before the call, so that no result is reported twice
		d.callAfterAndReport(list[taken-1].a, list[taken-1].result())
	}
}

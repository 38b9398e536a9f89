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
	return newResult(h.a, returned{}, h.at)
}

// heldResultsMax and heldResultsWait limit how many results wait, and how long, when handlers begin
// all the time.
const (
	heldResultsMax  = 16_384
	heldResultsWait = 100 * time.Millisecond
)

// holdResult keeps a result while other due handlers still have to be called, and reports whether
// it did. If not, the caller reports the result.
func (d *Dispatcher) holdResult(one heldResult) bool {
	if len(d.cfg.Around) > 0 { // its functions run in the attempt's goroutine, and may be slow
		return false
	}
	h := &d.held
	h.mu.Lock()
	defer h.mu.Unlock()
	n := d.beginning.Load()
	if n == 0 {
		return false
	}
	if h.list == nil { // allocated at once, because growing it would delay other attempts
		h.list = make([]heldResult, 0, min(n+n/8+16, heldResultsMax))
	}
	h.list = append(h.list, one)
	if len(h.list) >= heldResultsMax || one.at.Sub(h.list[0].at) >= heldResultsWait {
		go d.reportHeld(h.list)
		h.list = nil
	}
	return true
}

// doneBeginning counts down the due attempts whose handlers still have to be called: one of them is
// being called now, or will not be. After the last one, it reports the held results.
func (d *Dispatcher) doneBeginning() {
	if d.beginning.Add(-1) > 0 {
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
	n := 0
	defer func() {
		if n < len(list) {
			go d.reportHeld(list[n:])
		}
	}()
	for n < len(list) {
		n++
		d.callAfterAndReport(list[n-1].a, list[n-1].result())
	}
}

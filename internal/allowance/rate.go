package allowance

import "time"

// Rate is how many attempts of a job may start in a period. The zero value has no limit.
type Rate struct {
	Starts int64
	Per    time.Duration
}

// rateWindow counts the starts of a job's attempts that have waited. The state machine has counted them when it
// assigned them, so they would all start at once when a server that has hung answers again.
type rateWindow struct {
	rate   Rate
	starts int64
	end    *time.Timer // nil before the first start
}

func (w *rateWindow) isFull() bool { return w.starts > 0 && w.starts >= w.rate.Starts }

// follow ends the period at once if the job's rate has changed.
func (w *rateWindow) follow(rate Rate) {
	if rate != w.rate && w.end != nil {
		w.end.Reset(0)
	}
	w.rate = rate
}

// countStart counts a start. The first one begins a period.
func (p *Pool) countStart(w *rateWindow) {
	if w.rate.Starts == 0 {
		return
	}
	w.starts++
	if w.starts > 1 {
		return
	}
	w.end = time.AfterFunc(w.rate.Per, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		w.starts = 0
		p.grantWaiting()
	})
}

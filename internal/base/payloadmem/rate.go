package payloadmem

import "time"

// Rate is how many attempts with a concurrency key may start in a period. Without Starts, there is no limit.
type Rate struct {
	Key    string
	Starts int64
	Per    time.Duration
}

// rateWindow counts the starts of the attempts that have waited. The state machine has counted them when it
// assigned them, so they would all start at once when a server that has hung answers again.
type rateWindow struct {
	rate   Rate
	jobs   int // that share it
	starts int64
	end    *time.Timer // nil before the first start
}

func (w *rateWindow) isFull() bool { return w.starts > 0 && w.starts >= w.rate.Starts }

// followRate has a job share the window of a rate, and leave the one that it had.
func (p *Pool) followRate(job *jobShare, rate Rate) {
	if job.window != nil {
		if job.window.rate == rate {
			return
		}
		p.leaveWindow(job.window)
	}
	if p.windows[rate] == nil {
		p.windows[rate] = &rateWindow{rate: rate}
	}
	job.window = p.windows[rate]
	job.window.jobs++
	if job.waiting.Len() > 0 { // perhaps only for the former rate
		p.grantWaiting()
	}
}

// leaveWindow removes a window when its last job leaves.
func (p *Pool) leaveWindow(w *rateWindow) {
	w.jobs--
	if w.jobs > 0 {
		return
	}
	if w.end != nil {
		w.end.Stop()
	}
	delete(p.windows, w.rate)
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

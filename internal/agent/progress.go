package agent

import (
	"sync"
	"time"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// progressEvery is how often a node commits how far its attempts have come.
const progressEvery = 3 * time.Second

// progress is how far an attempt has come.
type progress struct {
	mu           sync.Mutex
	newest       store.Progress
	everReported bool
	awaitsCommit bool
}

// set stores the newest values. mustQueue tells the caller to queue the attempt for the next commit
// of progress; it is false if the attempt is queued already.
func (p *progress) set(done, total int64) (mustQueue bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	alreadyQueued := p.awaitsCommit
	p.newest.Done = done
	p.newest.Total = total
	p.everReported = true
	p.awaitsCommit = true
	return !alreadyQueued
}

// addProgressAndLog adds to the result of an attempt how far it had come, and what it has logged.
func (a *Agent) addProgressAndLog(finish *raftfsm.Finish, res dispatch.Result) {
	state, ok := res.Tag.(*attemptState)
	if !ok {
		return
	}
	finish.Log = takeLog(res)
	finish.Progress = state.progress.takeLast(a.cfg.Now().UnixNano())
}

// LastProgress returns the newest progress of an attempt that has ended, nil if it has reported none.
func (a *Agent) LastProgress(at *dispatch.Attempt) *store.Progress {
	return at.Tag.(*attemptState).progress.takeLast(a.cfg.Now().UnixNano())
}

// takeLast returns the newest progress that the handler has reported, nil if none, to be sent with the
// attempt's result. It also returns values that were sent before, because their commit may have failed.
func (p *progress) takeLast(now int64) *store.Progress {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.everReported {
		return nil
	}
	return p.takeLocked(now)
}

// takeNew returns the newest values for a command, nil if they were taken before.
func (p *progress) takeNew(now int64) *store.Progress {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.awaitsCommit {
		return nil
	}
	return p.takeLocked(now)
}

// takeLocked returns a copy of the newest values. New ones get the time now, and no longer count as
// new. The caller holds p.mu.
func (p *progress) takeLocked(now int64) *store.Progress {
	if p.awaitsCommit {
		p.newest.At = now
		p.awaitsCommit = false
	}
	return &store.Progress{Done: p.newest.Done, Total: p.newest.Total, At: p.newest.At}
}

// progressReports commits how far the attempts of this node have come. Handlers can report that in a
// loop: the newest values of all attempts are committed together, at most once every progressEvery.
type progressReports struct {
	a    *Agent
	wake chan struct{}

	mu       sync.Mutex
	attempts []*dispatch.Attempt // with new values
	logging  []*dispatch.Attempt // with new lines or a new output
}

// ReportProgress notes how far an attempt has come. The values are committed in the background.
func (a *Agent) ReportProgress(at *dispatch.Attempt, done, total int64) {
	state, ok := at.Tag.(*attemptState) // the agent attaches it to each attempt that it dispatches
	if !ok {
		return
	}
	if mustQueue := state.progress.set(done, total); mustQueue {
		a.progress.enqueue(at)
	}
}

// enqueue adds an attempt to the next commit of progress, and wakes the goroutine that commits.
func (r *progressReports) enqueue(at *dispatch.Attempt) {
	r.mu.Lock()
	r.attempts = appendRunning(r.attempts, at)
	r.mu.Unlock()
	signal(r.wake)
}

// run commits the progress that handlers report, until the scheduler closes. After a report it waits for
// progressEvery, so that one commit carries the newest progress of many attempts.
func (r *progressReports) run() {
	for {
		select {
		case <-r.wake:
		case <-r.a.ctx.Done():
			return
		}
		if sleep.For(r.a.ctx, progressEvery) != nil {
			return
		}
		r.commit()
	}
}

// commit commits the progress that handlers have reported since the last call. It does not retry after a
// failure: the handler's next report, or the result of its attempt, brings the progress up to date.
func (r *progressReports) commit() {
	r.mu.Lock()
	attempts := r.attempts
	r.attempts = nil
	r.mu.Unlock()
	now := r.a.cfg.Now().UnixNano()
	var batch []*raftfsm.Command
	for _, at := range attempts {
		p := at.Tag.(*attemptState).progress.takeNew(now)
		if p == nil {
			continue // the attempt has ended
		}
		job, exec, _ := store.SplitID(at.ID)
		body := &raftfsm.ReportProgress{Job: job, Execution: exec, Token: at.Token, Progress: p}
		batch = append(batch, &raftfsm.Command{Now: now, Body: &raftfsm.Command_ReportProgress{ReportProgress: body}})
	}
	batch = append(batch, r.takeInterimLogs(now)...)
	if len(batch) == 0 {
		return
	}
	if _, err := r.a.node.Propose(r.a.ctx, batch); err != nil {
		r.a.log.Debug("chronos: cannot commit the progress of attempts", "count", len(batch), "error", err)
	}
}

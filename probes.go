package chronos

import (
	"errors"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/chronos-go/chronos/internal/errs"
)

// Probes answers the readiness and liveness probes of a platform such as Kubernetes. Serve its handlers
// first, and then pass it to New in Options.Probes: a node is alive while it waits for the others. The zero
// value is that of a scheduler that is starting. The handlers answer 200, or 503 with a reason that has no
// details.
type Probes struct {
	start atomic.Pointer[startResult]
}

// startResult is what New has returned. Both fields are nil until then.
type startResult struct {
	s   *Scheduler
	err error
}

// watch makes the probes answer for the result of New. p may be nil.
func (p *Probes) watch(s *Scheduler, err error) {
	if p != nil {
		p.start.Store(&startResult{s, err})
	}
}

// Ready is the handler for readiness. It answers 200 while Run takes work and writes are accepted
// (NodeStatus.Ready). A node that starts, drains, or has no leader is not ready.
func (p *Probes) Ready(w http.ResponseWriter, _ *http.Request) {
	start := p.start.Load()
	switch {
	case start == nil || start.s == nil:
		answerProbe(w, "not started")
	case !start.s.accepting.Load():
		answerProbe(w, "not running")
	case start.s.isDisplaced():
		answerProbe(w, "another scheduler has taken its store of backups")
	case !start.s.ready(start.s.node.Status(), start.s.node.Members()):
		answerProbe(w, "no leader, no free disk space, or stopped")
	default:
		answerProbe(w, "")
	}
}

// Live is the handler for liveness. It answers 503 only if a restart can help: New has failed, or the
// scheduler has stopped by itself (NodeStatus.Err). A node that starts, closes, or has no leader is alive.
func (p *Probes) Live(w http.ResponseWriter, _ *http.Request) {
	start := p.start.Load()
	switch {
	case start != nil && start.err != nil:
		answerProbe(w, "the start has failed")
	case start != nil && start.s != nil && errors.Is(errs.Translate(start.s.node.Err()), ErrStopped):
		answerProbe(w, "stopped")
	default:
		answerProbe(w, "")
	}
}

// answerProbe answers 503 with a problem, and 200 without one.
func answerProbe(w http.ResponseWriter, problem string) {
	w.Header().Set("Cache-Control", "no-store")
	if problem != "" {
		http.Error(w, problem, http.StatusServiceUnavailable)
		return
	}
	_, _ = io.WriteString(w, "ok\n")
}

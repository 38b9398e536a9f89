package agent

import (
	"bytes"
	"slices"

	"github.com/chronos-go/chronos/dispatch"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// What a running attempt has logged and set as its output is committed along with progress, so that every node
// can show it. An attempt that ends before the next commit costs no command.
const (
	interimOutputMax = 16 << 10
	// interimBytesMax limits one commit. The other attempts come first in the next.
	interimBytesMax = 128 << 10
)

// SetInterimOutput notes the output that an attempt has so far, up to most bytes.
func (a *Agent) SetInterimOutput(at *dispatch.Attempt, output []byte, most int) {
	state, ok := at.Tag.(*attemptState)
	if !ok {
		return
	}
	state.log.setOutput(output, min(most, interimOutputMax))
	a.noteInterim(at, &state.log)
}

// noteInterim queues an attempt whose log or output has changed for the next commit.
func (a *Agent) noteInterim(at *dispatch.Attempt, log *attemptLog) {
	if log.awaitsCommit.Swap(true) {
		return
	}
	r := a.progress
	r.mu.Lock()
	r.logging = appendRunning(r.logging, at)
	r.mu.Unlock()
	signal(r.wake)
}

func (l *attemptLog) setOutput(output []byte, most int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.taken {
		l.output = bytes.Clone(output[:min(len(output), most)])
		l.outputCut = len(output) > most
	}
}

// interim returns the log and the output so far, nil if the attempt has ended.
func (l *attemptLog) interim() *store.AttemptLog {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.awaitsCommit.Store(false)
	if l.taken {
		return nil
	}
	return &store.AttemptLog{Text: l.textLocked(), Output: l.output, Truncated: l.outputCut}
}

// takeInterimLogs returns the commands for the attempts that have waited longest.
func (r *progressReports) takeInterimLogs(now int64) (batch []*raftfsm.Command) {
	r.mu.Lock()
	attempts := r.logging
	r.logging = nil
	r.mu.Unlock()
	for size := 0; len(attempts) > 0 && size < interimBytesMax; attempts = attempts[1:] {
		at := attempts[0]
		log := at.Tag.(*attemptState).log.interim()
		if log == nil || r.a.IsRemoved(at) {
			continue
		}
		job, exec, _ := store.SplitID(at.ID)
		body := &raftfsm.ReportProgress{Job: job, Execution: exec, Token: at.Token, Log: log}
		batch = append(batch, &raftfsm.Command{Now: now, Body: &raftfsm.Command_ReportProgress{ReportProgress: body}})
		size += len(at.ID) + len(log.Text) + len(log.Output)
	}
	attempts = slices.DeleteFunc(attempts, hasEnded)
	if len(attempts) > 0 {
		r.mu.Lock()
		r.logging = append(attempts, r.logging...)
		r.mu.Unlock()
		signal(r.wake)
	}
	return batch
}

// IsRemoved reports whether the execution of an attempt is gone from the state, as after an erasure. The caller
// must then not propose data from the handler. The log keeps even a refused command, so a handler that outlasts
// the purge would write erased data to disk again.
func (a *Agent) IsRemoved(at *dispatch.Attempt) (removed bool) {
	job, exec, _ := store.SplitID(at.ID)
	_ = a.node.Store().View(func(r *store.Reader) error { // after an error, the state machine decides
		x, err := r.Execution(job, exec)
		removed = x == nil && err == nil
		return err
	})
	return removed
}

// appendRunning appends an attempt to a list. Before the list grows, it drops the attempts that have ended, because
// they keep their payloads and outputs in memory.
func appendRunning(list []*dispatch.Attempt, at *dispatch.Attempt) []*dispatch.Attempt {
	if len(list) == cap(list) {
		running := slices.DeleteFunc(list, hasEnded)
		list = append(make([]*dispatch.Attempt, 0, 2*len(running)+8), running...)
	}
	return append(list, at)
}

// hasEnded reports whether the log of an attempt has gone into its result.
func hasEnded(at *dispatch.Attempt) bool {
	l := &at.Tag.(*attemptState).log
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.taken
}

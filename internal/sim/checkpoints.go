package sim

import (
	"context"
	"strconv"

	"github.com/chronos-go/chronos"
)

// checkpoint is the newest one of an execution that was acknowledged.
type checkpoint struct {
	token uint64 // of the attempt that saved it
	step  int
}

// checkpoint finds how far earlier attempts had come, and saves that this one has come further.
// An attempt must find what was acknowledged to an earlier one, whatever has happened since.
func (p *proc) checkpoint(ctx context.Context, a *attempt) {
	known := p.w.log.acknowledged(a.exec)
	step := 0
	last, found := chronos.LastCheckpoint(ctx)
	if found {
		step, _ = strconv.Atoi(string(last.Data))
	}
	if known.token < a.token && step < known.step && !p.killed() {
		p.w.log.fault("checkpoint", a.job, now(), "step %d was acknowledged to token %d, and %s finds step %d", known.step, known.token, a, step)
	}
	if found {
		p.w.log.count("checkpoints found", 1)
	}
	step++
	// The goroutines of a killed process go on writing, to a directory that no later start reads.
	if err := chronos.Checkpoint(ctx, []byte(strconv.Itoa(step))); err == nil && !p.killed() {
		p.w.log.acknowledge(a.exec, checkpoint{a.token, step})
	}
}

func (l *log) acknowledged(exec string) checkpoint {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.checkpoints[exec]
}

func (l *log) acknowledge(exec string, c checkpoint) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.checkpoints[exec] = c
}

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

// checkpoint reads a counter from the execution's last checkpoint, and saves it increased by one. It
// reports a violation if the counter is below one that an earlier attempt saved successfully.
func (p *proc) checkpoint(ctx context.Context, a *attempt) {
	saved := p.w.log.acknowledged(a.exec)
	step := 0
	last, found := chronos.LastCheckpoint(ctx)
	if found {
		step, _ = strconv.Atoi(string(last.Data))
	}
	fromEarlierAttempt := saved.token < a.token
	if fromEarlierAttempt && step < saved.step && !p.killed() {
		p.w.log.violation("checkpoint", a.job, now(), "step %d was acknowledged to token %d, and %s finds step %d", saved.step, saved.token, a, step)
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

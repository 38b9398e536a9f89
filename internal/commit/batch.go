package commit

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
	"github.com/chronos-go/chronos/internal/errs"
	"github.com/chronos-go/chronos/internal/planner"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

const (
	// BatchSize is how many commands are proposed together.
	BatchSize = 1_000
	// BatchBytes is the size of jobs' payloads at which a batch ends sooner.
	BatchBytes = 2 << 20
	// MaxInFlight is how many batches wait for their answers at once.
	MaxInFlight = 2
)

// A batch is a part of many changes that is proposed together.
type batch struct {
	*Call
	changes   *Changes
	indexes   []int // which change each command is for
	cmds      []*raftfsm.Command
	proposing sync.WaitGroup
	results   []*raftfsm.Result
	err       error // with an error, results are what was applied before it
}

// build makes the commands for the changes from..to-1, except for those that are answered. end is
// where the next batch begins, which is before to if the jobs are large.
func (b *batch) build(from, to int, answered map[int]bool) (end int, err error) {
	var old []planner.StoredJob
	if b.changes.Read != nil {
		old = b.changes.Read[from:to]
	} else {
		old, err = b.readJobs(b.changes, from, to)
	}
	i := from
	for size := 0; i < from+len(old) && size < BatchBytes && err == nil; i++ {
		if answered[i] {
			continue
		}
		var cmd *raftfsm.Command
		if cmd, err = b.buildCommand(b.changes, i, old[i-from]); cmd != nil {
			b.indexes = append(b.indexes, i)
			b.cmds = append(b.cmds, cmd)
			size += len(cmd.GetPut().GetDefinition().GetPayload()) + len(cmd.GetScheduleGroup().GetPayload())
		}
	}
	return i, err
}

func (b *batch) propose(ctx context.Context) {
	if len(b.cmds) > 0 {
		results, err := b.log.Node().ProposeFrom(ctx, b.Source, b.cmds)
		b.results = results
		b.err = errs.Translate(err)
	}
}

// finish waits for the results of a batch, and answers each change. It repeats those that are stale.
func (b *batch) finish(ctx context.Context) (firstErr error) {
	b.proposing.Wait()
	b.awaitNodes(ctx)
	for n, res := range b.results {
		var err error
		switch {
		case res == nil: // the batch failed before this command had a result
		case res.Code != raftfsm.Code_CODE_STALE:
			err = b.answer(b.changes, b.indexes[n], b.cmds[n], res)
		case firstErr == nil && b.err == nil: // after an error, nothing more is proposed
			err = b.repeat(ctx, b.indexes[n], res)
		}
		firstErr = cmp.Or(firstErr, err)
	}
	return cmp.Or(firstErr, b.err)
}

// waitsForNode reports whether a command is stale because a node has yet to give its execution back.
func waitsForNode(res *raftfsm.Result) bool {
	return res.GetCode() == raftfsm.Code_CODE_STALE && res.Status == store.Status_STATUS_PENDING
}

// askAgainMax is the longest pause between two tries of a command that waits for a node.
const askAgainMax = 250 * time.Millisecond

// awaitNodes proposes the commands that wait for a node again, together and in order, until none is left. They keep
// their IDs, by which a copy of their request finds the answers.
func (b *batch) awaitNodes(ctx context.Context) {
	backoff := sleep.Backoff{First: time.Millisecond, Max: askAgainMax}
	for b.err == nil && slices.ContainsFunc(b.results, waitsForNode) {
		if sleep.For(ctx, backoff.Next()) != nil {
			b.err = ctx.Err()
			return
		}
		var places []int
		var cmds []*raftfsm.Command
		for n, res := range b.results {
			if waitsForNode(res) {
				places = append(places, n)
				cmds = append(cmds, b.cmds[n])
			}
		}
		results, err := b.log.Node().ProposeFrom(ctx, b.Source, cmds)
		b.err = errs.Translate(err)
		for i, res := range results {
			b.results[places[i]] = res
		}
	}
}

// repeat builds and proposes change i again while it is stale, because its job changed after it was read.
func (b *batch) repeat(ctx context.Context, i int, res *raftfsm.Result) error {
	var cmd *raftfsm.Command
	for res.Code == raftfsm.Code_CODE_STALE {
		err := ctx.Err()
		if err == nil && waitsForDeletion(res) {
			_, err = b.log.Propose(ctx, continueDeletion(b.changes.Job(i)))
		}
		if err != nil {
			return err
		}
		if cmd, err = b.rebuildCommand(b.changes, i); cmd == nil {
			return err
		}
		results, err := b.log.Node().ProposeFrom(ctx, b.Source, []*raftfsm.Command{cmd})
		if err != nil {
			return errs.Translate(err)
		}
		res = results[0]
	}
	return b.answer(b.changes, i, cmd, res)
}

package planner

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm"
)

// A command removes at most 500 records, and a busy log gives each caller one turn in a while. So with one call at a time,
// retention would fall behind a thousand callers of Trigger for good. It makes as many calls at once as it needs to remove
// records twice as fast as executions end. In a service that is not that busy, this is one call, and so it is while retention
// finishes a deletion.

const (
	commandsPerBatch = 100
	// callsMax is several times as many entries as the log's other callers have under way.
	callsMax = 32
	// sparedTurns is the number of its turns for which retention keeps a record that has just ended. In a busy log, more than
	// Retention.Count executions can end in one turn, and Wait would find no record.
	sparedTurns = 4
)

// flow counts the executions that have ended during a batch of retention, and the records that it has removed.
type flow struct {
	ended      int
	endedByJob map[string]int // nil outside of commitUntilDone
	pruned     int
}

func (f *flow) noteEnd(job string) {
	if f.endedByJob != nil {
		f.ended++
		f.endedByJob[job]++
	}
}

// nextCalls returns how many calls to make at once, after so many have led to this flow.
func (f *flow) nextCalls(calls int) int {
	if f.pruned == 0 { // the batch was about versions, audit records or bare keys
		return 1
	}
	needed := calls*2*f.ended/f.pruned + 1
	return min(needed, 2*calls, callsMax)
}

// sparingNewEnds returns the commands to send for a batch that follows this flow.
func (f *flow) sparingNewEnds(batch []*raftfsm.Command) []*raftfsm.Command {
	sent := slices.Clone(batch)
	for i, cmd := range batch {
		if prune := cmd.GetPrune(); prune.GetKeep() > 0 && f.endedByJob[prune.Job] > 0 {
			sent[i] = proto.CloneOf(cmd)
			sent[i].GetPrune().Keep += uint64(sparedTurns * f.endedByJob[prune.Job])
		}
	}
	return sent
}

// replaceFlow returns the flow so far, and goes on with next.
func (j *janitor) replaceFlow(next flow) (last flow) {
	j.mu.Lock()
	defer j.mu.Unlock()
	last, j.flow = j.flow, next
	return last
}

// commitUntilDone commits the commands of queue in batches. One command does limited work, so it goes to
// the end of the queue again while it has work left.
func (j *janitor) commitUntilDone(ctx context.Context, queue []*raftfsm.Command) error {
	var last flow
	for calls := 1; len(queue) > 0; {
		batch := queue[:min(len(queue), commandsPerBatch)]
		queue = queue[len(batch):]
		// A deletion ends executions itself, and so would speed itself up. Kept results have to go oldest first.
		if slices.ContainsFunc(batch, func(c *raftfsm.Command) bool { return c.GetPrune() == nil }) {
			calls = 1
		}
		began := time.Now()
		j.replaceFlow(flow{endedByJob: map[string]int{}})
		isDone, err := j.commitInCalls(ctx, last.sparingNewEnds(batch), calls)
		last = j.replaceFlow(flow{})
		if err != nil {
			return err
		}
		for i, cmd := range batch {
			if !isDone[i] {
				queue = append(queue, cmd)
			}
		}
		calls = last.nextCalls(calls)
		if j.patience > 0 && j.behind() > 0 { // as in giveWay, a crowd goes first
			j.patience -= time.Since(began)
			calls = 1
		}
	}
	return nil
}

// commitInCalls commits a batch in so many calls at once, and reports which of its commands have no work left. With fewer commands
// than calls, it sends each several times.
func (j *janitor) commitInCalls(ctx context.Context, batch []*raftfsm.Command, calls int) (isDone []bool, err error) {
	sent := slices.Repeat(batch, max(calls/len(batch), 1))
	results := make([][]*raftfsm.Result, min(calls, len(sent)))
	errs := make([]error, len(results))
	var calling sync.WaitGroup
	for i := range results {
		part := sent[i*len(sent)/len(results) : (i+1)*len(sent)/len(results)]
		calling.Go(func() { results[i], errs[i] = j.cfg.Propose(ctx, part) })
	}
	calling.Wait()
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	isDone = make([]bool, len(batch))
	for i, res := range slices.Concat(results...) {
		isDone[i%len(batch)] = isDone[i%len(batch)] || !hasWorkLeft(sent[i], res)
	}
	return isDone, nil
}

// hasWorkLeft reports whether a Prune or Delete command has to be sent again, because each does limited
// work. A Prune reports how many old records it removed; at its limit, more may remain. A Delete
// reports how many executions of its job are left.
func hasWorkLeft(cmd *raftfsm.Command, res *raftfsm.Result) bool {
	if prune := cmd.GetPrune(); prune != nil {
		removed := res.Count
		return removed > 0 && removed >= uint64(prune.Limit)
	}
	executionsLeft := res.Count
	return executionsLeft > 0
}

package raftfsm

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
	"github.com/chronos-go/chronos/raftfsm/internal/link"
)

// This file says what the code and the body of a link.Frame mean. The body of askCommands is a Batch, and the
// answer has the results of its commands or the text of an error. The body of askRenewLease is an incarnation
// and a Beat, and the answer has a Report.

// incarnationBytes is the size of an incarnation at the start of a body.
const incarnationBytes = 8

// Kinds of questions. Code 0 must stay unknown, because package link pings with it.
const (
	askCommands   byte = 1 + iota // commit these commands
	askStage                      // is there a cluster already?
	askRenewLease                 // renew the lease of this incarnation
	_                             // not used; the numbers of the others must stay
	askLeave                      // remove the node that asks, because it has lost its disk
	askRemove                     // remove the named node
	askChecksum                   // what is the checksum of your state after this entry?
	askContact                    // what happens if you connect to that node?
	askDepart                     // the node that asks is closing: may it go?
	askCanPlan                    // of how many of these jobs can you read the schedule?
	askClock                      // what does the clock of your machine show?
)

// askApplied asks the leader up to which entry it has applied the log.
const askApplied byte = 32

// askSeat has a seatRequest in JSON. A leader that does not take the node back answers with stageNotMember.
const askSeat byte = 40

// The questions about deferred results.
const (
	askDefer byte = 48 + iota // commit these results with the next entry; the answer does not wait for that
	askAwait                  // callers wait for executions of these jobs, one on each line
)

// The questions of a recovery of running survivors, with bodies in JSON.
const (
	askSurvivor byte = 64 + iota // do you have state, and how far does your log go?
	askRecover                   // plan a recovery, or lead it
	askPledge                    // agree to this recovery
	askTakeVote                  // take the vote of the node that asks, which is a worker
)

// askPermitted has a permit, and askCommands, askRemove or askOnlyTime with its body. A leader answers with replyTimed.
// The previous release refuses it, and gets the question without a permit.
const askPermitted byte = 80

// askOnlyTime, within askPermitted, asks for nothing but the leader's time. Its permit extends an earlier one.
const askOnlyTime byte = 0

// Kinds of answers.
const (
	replyDone      byte = 1 + iota // committed; the results follow
	replyTryAgain                  // not done, mostly because this node does not lead: ask again
	replyUncertain                 // perhaps committed, or later
	replyDiskFull                  // not committed: the leader's disk is full
	replyRefused                   // not committed, and never will be: the text says why
	replyStage                     // a stage follows
	replyTimed                     // the leader's time and another answer follow
	replyLate                      // within replyTimed: not done, because the permit has ended
)

// stageIn returns what an answer to askStage says: whether there is a cluster, and whether the node
// that asked is a member. Any other frame counts as stageUnknown.
func stageIn(f link.Frame) stage {
	if f.Code != replyStage || len(f.Body) != 1 {
		return stageUnknown
	}
	return stage(f.Body[0])
}

// encodeResults encodes the results of commands for decodeResults.
func encodeResults(results []*Result) ([]byte, error) {
	var b []byte
	for _, res := range results {
		one, err := command.EncodeResult(res)
		if err != nil {
			return nil, err
		}
		b = protowire.AppendBytes(b, one)
	}
	return b, nil
}

// decodeResults reads the results of commands, and returns them with the index of the last entry
// that they are from.
func decodeResults(b []byte) (results []*Result, index uint64, err error) {
	for len(b) > 0 {
		one, n := protowire.ConsumeBytes(b)
		if n < 0 {
			return nil, 0, link.ErrFrame
		}
		res, err := command.DecodeResult(one)
		if err != nil {
			return nil, 0, fmt.Errorf("%w: %v", link.ErrFrame, err)
		}
		results = append(results, res)
		b = b[n:]
		index = max(index, res.Index)
	}
	return results, index, nil
}

// maxForwardedWeight limits the weight of a request from another node. It is above command.MaxWeight,
// because another release may give the same commands a lower weight. The store accepts an entry of
// this size.
const maxForwardedWeight = 2 * command.MaxWeight

// decodeCommands reads and checks the commands that another node wants this leader to commit.
func decodeCommands(body []byte, supportedLevel uint32) (*request, error) {
	batch := &Batch{}
	if err := proto.Unmarshal(body, batch); err != nil {
		return nil, fmt.Errorf("%w: %v", link.ErrFrame, err)
	}
	if err := command.Validate(batch, body); err != nil {
		return nil, err
	}
	r := &request{body: body, commands: batch.Commands, commandCount: len(batch.Commands), done: make(chan answer, 1)}
	for _, c := range batch.Commands {
		// Once in the log, a Raise to an unsupported feature level would stop this node at every start.
		if err := command.CheckLevel(c.GetRaise().GetLevel(), supportedLevel); err != nil {
			return nil, err
		}
		r.weight += command.Weight(c, proto.Size(c)) // how many records it may write
	}
	if r.commandCount == 0 || r.exceedsForwardedLimits() {
		return nil, fmt.Errorf("%w: %d commands of %d bytes", ErrTooLarge, r.commandCount, len(body))
	}
	r.weight = min(r.weight, command.MaxWeight) // at MaxWeight it gets an entry of its own
	return r, nil
}

// exceedsForwardedLimits reports whether a request of another node has too many bytes for one log entry, or
// may write too many records (weight). That limit is above the sender's, whose release may count fewer.
func (r *request) exceedsForwardedLimits() bool {
	if r.commandCount == 1 { // it cannot be split
		return len(r.body) > command.MaxBytesOf(r.commands[0])
	}
	return len(r.body) > command.MaxBytes || r.weight > maxForwardedWeight
}

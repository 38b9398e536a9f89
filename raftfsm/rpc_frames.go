package raftfsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/raftfsm/internal/command"
)

// On a connection for commands, questions go one way and answers the other. An answer has the
// number of its question, so several can be open at once.
//
//	length (4 bytes)  number (8)  kind or verdict (1)  body
//
// The body of a question is a Batch, of an answer the results of its commands
// or the text of an error. The body of a lease renewal is an incarnation and a
// Beat, that of its answer a Report.
const (
	incarnationBytes = 8
	frameHeader      = 13
	// frameMax bounds the body of a frame. The largest that an intact node sends is a log entry, or
	// the results of its commands.
	frameMax = 2 << 20
)

// Kinds of questions.
const (
	askCommands   byte = 1 + iota // commit these commands
	askStage                      // is there a cluster already?
	askRenewLease                 // renew the lease of this incarnation
	askJoin                       // add the node that asks; the body is a role, and its traits
	askLeave                      // remove the node that asks, because it has lost its disk
	askRemove                     // remove the named node
	askChecksum                   // what is the checksum of your state after this entry?
	askContact                    // what happens if you connect to that node?
	askDepart                     // the node that asks is closing: may it go?
	askCanPlan                    // of how many of these jobs can you read the schedule?
	askClock                      // what does the clock of your machine show?
)

// askNothing is a question that no release knows. Each refuses it at once, which shows that the connection is
// alive.
const askNothing byte = 0

// askApplied asks the leader up to which entry it has applied the log. Older releases refuse it.
const askApplied byte = 32

// askSeat has a seatRequest in JSON. Older releases refuse it, and get askJoin instead. A leader that does not take
// the node back answers with stageNotMember.
const askSeat byte = 40

// Questions from feature level 6 on.
const (
	askDefer byte = 48 + iota // commit these results with the next entry; the answer does not wait for that
	askAwait                  // callers wait for executions of these jobs, one on each line
)

// The questions of a recovery of running survivors, with bodies in JSON. Older releases refuse them.
const (
	askSurvivor byte = 64 + iota // do you have state, and how far does your log go?
	askRecover                   // plan a recovery, or lead it
	askPledge                    // agree to this recovery
	askTakeVote                  // take the vote of the node that asks, which is a worker
)

// Kinds of answers.
const (
	replyDone      byte = 1 + iota // committed; the results follow
	replyTryAgain                  // not done, mostly because this node does not lead: ask again
	replyUncertain                 // perhaps committed, or later
	replyDiskFull                  // not committed: the leader's disk is full
	replyRefused                   // not committed, and never will be: the text says why
	replyStage                     // a stage follows
)

var errFrame = errors.New("malformed frame")

type frame struct {
	number uint64
	code   byte
	body   []byte
}

// encode returns the frame as it is sent: the length of the rest (4 bytes), the number of the
// question (8), the code (1), and the body.
func (f frame) encode() []byte {
	b := make([]byte, frameHeader, frameHeader+len(f.body))
	binary.BigEndian.PutUint32(b, uint32(frameHeader-4+len(f.body)))
	binary.BigEndian.PutUint64(b[4:], f.number)
	b[12] = f.code
	return append(b, f.body...)
}

// stage returns what an answer to askStage says: whether there is a cluster, and whether the node
// that asked is a member. Any other frame counts as stageUnknown.
func (f frame) stage() stage {
	if f.code != replyStage || len(f.body) != 1 {
		return stageUnknown
	}
	return stage(f.body[0])
}

// readFrame reads one question or answer. It refuses a body longer than frameMax.
func readFrame(r io.Reader) (f frame, err error) {
	var head [frameHeader]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return f, err
	}
	size := int64(binary.BigEndian.Uint32(head[:])) - (frameHeader - 4) // the 4-byte length includes the rest of the header
	if size < 0 || size > frameMax {
		return f, fmt.Errorf("%w: %d bytes", errFrame, size)
	}
	f.number, f.code = binary.BigEndian.Uint64(head[4:]), head[12]
	var body bytes.Buffer // it grows with what really comes
	if _, err := io.CopyN(&body, r, size); err != nil {
		return f, io.ErrUnexpectedEOF
	}
	f.body = body.Bytes()
	return f, nil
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
			return nil, 0, errFrame
		}
		res, err := command.DecodeResult(one)
		if err != nil {
			return nil, 0, fmt.Errorf("%w: %v", errFrame, err)
		}
		results, b = append(results, res), b[n:]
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
		return nil, fmt.Errorf("%w: %v", errFrame, err)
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
	canBeSplit := r.commandCount > 1
	return len(r.body) > command.MaxBytes || (canBeSplit && r.weight > maxForwardedWeight)
}

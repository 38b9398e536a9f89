package command

import (
	"encoding/binary"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// Each execution needs a Fire or a Trigger, and a Finish. Reflection takes several times as long for them as the code
// below, which returns the same bytes. Generated encoders would add code and public methods for all commands, and
// would accept texts that are not UTF-8. The tests fail if a field of command.proto is missing here.

// Append encodes c as an element of Batch.Commands (field 1), and appends it to b. Concatenated
// results are a valid Batch, so each caller can encode its own commands.
func Append(b []byte, c *Command) ([]byte, error) {
	e := encoder{out: b}
	e.command(c)
	if !e.declined {
		return e.out, nil
	}
	b = protowire.AppendTag(b, 1, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(deterministic.Size(c)))
	return measured.MarshalAppend(b, c)
}

// EncodeResult encodes the answer to a command, the same on every node.
func EncodeResult(res *Result) ([]byte, error) {
	const usualOverhead = 12 // for tags and numbers
	e := encoder{out: make([]byte, 0, len(res.GetText())+len(res.GetExecution())+usualOverhead)}
	e.result(res)
	if !e.declined {
		return e.out, nil
	}
	return deterministic.Marshal(res)
}

// encoder appends the fields of frequent messages, in the order of their numbers. It omits zero values.
type encoder struct {
	out      []byte
	declined bool // the message is rare or invalid, so it is left to reflection, and out is useless
}

func (e *encoder) command(c *Command) {
	isFrequent := c.GetFire() != nil || c.GetTrigger() != nil || c.GetFinish() != nil
	if e.declines(!isFrequent || c.PartOf != nil || c.Guard != nil || c.ByHand || len(c.unknownFields) > 0) {
		return
	}
	start := e.begin(1)
	e.bytes(1, c.Id)
	e.number(2, uint64(c.Now))
	e.text(3, c.Actor)
	e.text(4, c.Note)
	e.text(191, c.Sender)
	switch body := c.Body.(type) { // reflection puts a oneof last
	case *Command_Fire:
		e.fire(body.Fire)
	case *Command_Trigger:
		e.trigger(body.Trigger)
	case *Command_Finish:
		e.finish(body.Finish)
	}
	e.end(start)
}

func (e *encoder) fire(c *Fire) {
	if e.declines(len(c.Spans) > 0 || len(c.unknownFields) > 0) {
		return
	}
	start := e.begin(14)
	e.text(1, c.Job)
	e.number(2, c.Generation)
	e.number(3, c.Version)
	e.number(4, uint64(c.ExpectDue))
	for _, run := range c.Runs {
		e.run(run)
	}
	e.number(7, uint64(c.NextDue))
	e.flag(8, c.CatchingUp)
	e.number(9, c.BaseWithdrawn)
	e.flag(10, c.Queue)
	e.text(11, c.Group)
	e.number(12, uint64(c.PausedThrough))
	e.end(start)
}

func (e *encoder) run(r *Run) {
	if e.declines(r == nil || len(r.unknownFields) > 0) {
		return
	}
	start := e.begin(6)
	e.number(1, uint64(r.Due))
	e.number(2, uint64(r.StartAt))
	e.end(start)
}

func (e *encoder) trigger(c *Trigger) {
	if e.declines(c.Trace != nil || len(c.Payload) > smallData || len(c.unknownFields) > 0) {
		return
	}
	start := e.begin(15)
	e.text(1, c.Job)
	e.text(2, c.Key)
	e.text(3, c.Execution)
	e.flag(4, c.HasPayload)
	e.bytes(5, c.Payload)
	e.flag(6, c.HasOverlap)
	e.number(7, uint64(c.Overlap))
	e.number(8, uint64(c.At))
	e.text(20, c.Group)
	e.flag(21, c.Replace)
	e.number(22, uint64(c.MaxDelay))
	e.flag(26, c.TemporaryKey)
	e.number(27, uint64(c.RepeatsSince))
	e.flag(28, c.Unique)
	e.number(29, uint64(c.MaxAttempts))
	e.number(30, uint64(c.Timeout))
	e.flag(31, c.PayloadIsImplied)
	e.number(32, uint64(c.Due))
	e.end(start)
}

func (e *encoder) finish(c *Finish) {
	if e.declines(c.Progress != nil || c.Retry != nil || c.CallFailure != nil || len(c.Output)+len(c.Log) > smallData || len(c.unknownFields) > 0) {
		return
	}
	start := e.begin(18)
	e.text(1, c.Job)
	e.text(2, c.Execution)
	e.number(3, c.Token)
	e.number(4, uint64(c.Status))
	e.flag(5, c.Permanent)
	e.flag(6, c.Snooze)
	e.number(7, uint64(c.RetryAt))
	e.flag(8, c.PauseJob)
	e.text(9, c.Error)
	e.text(10, c.Stack)
	e.number(11, uint64(c.HttpStatus))
	e.bytes(12, c.Output)
	e.flag(13, c.Truncated)
	e.number(14, uint64(c.Started))
	e.number(15, uint64(c.Ended))
	e.flag(16, c.Stuck)
	e.bytes(18, c.Log)
	e.flag(19, c.Declined)
	e.flag(21, c.Sleep)
	e.flag(30, c.ShortHistory)
	e.number(31, uint64(c.StandbyFor))
	e.text(330, c.ContinuedFrom)
	e.number(370, uint64(c.Awaited))
	e.text(371, c.AwaitedName)
	e.number(380, uint64(c.CallSize))
	e.flag(381, c.Spared)
	e.end(start)
}

func (e *encoder) result(res *Result) {
	if e.declines(res == nil || len(res.unknownFields) > 0) {
		return
	}
	e.number(1, uint64(res.Code))
	e.text(2, res.Text)
	e.number(3, res.Version)
	e.flag(4, res.Changed)
	e.text(5, res.Execution)
	e.number(6, uint64(res.Status))
	e.number(7, res.Count)
	e.text(8, res.Cursor)
	e.number(9, res.Index)
	e.number(10, res.Token)
}

// smallData is the size above which measuring a message first is cheaper than moving it behind its length.
const smallData = 4 << 10

// declines leaves the whole message to reflection if rare is true, and returns rare.
func (e *encoder) declines(rare bool) bool {
	e.declined = e.declined || rare
	return rare
}

// head appends the tag of a field, and its value or length.
func (e *encoder) head(field protowire.Number, kind protowire.Type, n uint64) {
	e.out = protowire.AppendVarint(binary.AppendUvarint(e.out, protowire.EncodeTag(field, kind)), n)
}

func (e *encoder) number(field protowire.Number, n uint64) {
	if n != 0 {
		e.head(field, protowire.VarintType, n)
	}
}

func (e *encoder) flag(field protowire.Number, set bool) {
	if set {
		e.head(field, protowire.VarintType, 1)
	}
}

func (e *encoder) bytes(field protowire.Number, data []byte) {
	if len(data) > 0 {
		e.head(field, protowire.BytesType, uint64(len(data)))
		e.out = append(e.out, data...)
	}
}

func (e *encoder) text(field protowire.Number, s string) {
	if s == "" || e.declines(!utf8.ValidString(s)) {
		return
	}
	e.head(field, protowire.BytesType, uint64(len(s)))
	e.out = append(e.out, s...)
}

// begin starts a field that holds a message, with one byte for its length. It returns where the message starts.
func (e *encoder) begin(field protowire.Number) (start int) {
	e.head(field, protowire.BytesType, 0)
	return len(e.out)
}

// end writes the length of the message that begin has started.
func (e *encoder) end(start int) {
	var length [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(length[:], uint64(len(e.out)-start))
	e.out[start-1] = length[0]
	e.out = slices.Insert(e.out, start, length[1:n]...)
}

package chronoshttp

import (
	"errors"
	"io"
	"net/http"
	"os"
	"sync"
	"time"
)

// A request needs several times the size of its body in memory, so large bodies take turns. Where a body waits depends on
// the protocol:
//
//   - Over HTTP/1, it stays unread in the network.
//   - Over HTTP/2, an unread body is in net/http's memory, and fills the window of its connection, which blocks the other
//     streams. So the handler reads it at once, into a waiting room. If that is full and no turn is free, it refuses the body.
//
// If a middleware hides the deadlines of the connection, a wait would use them up. Then only triggers take turns, because
// they come in crowds.
const (
	// The parts in which chronosclient sends a list of small items stay below largeBody.
	largeBody         = 520 << 10
	largeBodiesAtOnce = 2
	// uploadPatience is how long a slow sender keeps its turn, or its place in a room.
	uploadPatience = time.Second

	waitingRoomSize = 16 << 20
	// unannouncedSize is what a large body of unknown length counts in the waiting room until it has arrived.
	unannouncedSize = 1 << 20

	// A body in chunks shows its size only while it is read, and any number of them may wait with what has been read. So
	// one is read beyond smallChunked only with a place in an anteroom, or in its turn.
	smallChunked = 128 << 10
	anteroomSize = 8 << 20
)

// receiveBody reads the bytes of the body into c.body. If it takes a turn, it keeps that until releaseBody.
func (c *call) receiveBody() error {
	in := &incoming{from: c.r.Body}
	var receive func(*incoming) error
	switch hidden := !canSetReadDeadline(c.w); {
	case hidden && !c.route.triggers:
		receive = c.receiveWithoutTurn
	case c.r.ProtoMajor > 1:
		receive = c.receiveOverHTTP2
	case hidden:
		receive = c.receiveBehindHiddenDeadlines
	default:
		receive = c.receiveOverHTTP1
	}
	if err := receive(in); err != nil {
		return err
	}
	c.body = in.bytes()
	return nil
}

func (c *call) receiveWithoutTurn(in *incoming) error {
	in.readRest()
	return c.refuseFailed(in)
}

// receiveOverHTTP2 reads a large body into the waiting room, or in a free turn if the room is full.
func (c *call) receiveOverHTTP2(in *incoming) error {
	if c.r.ContentLength > c.maxBody() { // a repeat would not help
		return c.bodyTooLarge(c.maxBody())
	}
	if c.r.ContentLength <= largeBody {
		in.readBeyond(largeBody)
		if in.size <= largeBody {
			return c.acceptReceived(in)
		}
	}
	size := c.r.ContentLength
	if size < 0 {
		size = unannouncedSize
	}
	place := c.h.waitingRoom.enter(size)
	if place == nil {
		if !c.takeFreeTurn() {
			return noRoom()
		}
		return c.receiveInTurn(in)
	}
	defer place.leave()
	readPatiently(in.readRest, place.leave)
	place.resize(in.size)
	return c.acceptReceived(in)
}

// receiveOverHTTP1 reads a small body at once, and a large one in its turn.
func (c *call) receiveOverHTTP1(in *incoming) error {
	if c.r.ContentLength < 0 {
		in.readBeyond(smallChunked)
	} else if c.r.ContentLength <= largeBody {
		in.readRest()
	}
	leaveAnteroom := func() {}
	if c.r.ContentLength < 0 && in.hasMore() {
		if place := c.h.anteroom.enter(largeBody); place != nil {
			defer place.leave()
			leaveAnteroom = place.leave
			readPatiently(func() { in.readBeyond(largeBody) }, place.leave)
			place.resize(largeBody)
		}
	}
	if !in.hasMore() {
		return c.acceptReceived(in)
	}
	if !c.takeFreeTurn() {
		resume, err := c.outsideWriteTimeout(func() error { return c.awaitTurnUnread(in) })
		defer resume() // after the upload, which a middleware may have allowed more time
		if err != nil {
			return err
		}
	}
	leaveAnteroom()
	return c.receiveInTurn(in)
}

// awaitTurnUnread leaves the rest of a body in the network until its turn. The read deadline stays during the wait: if
// the context ends, net/http reads on, and nothing else would end a stalled connection.
func (c *call) awaitTurnUnread(in *incoming) error {
	began := time.Now()
	if err := c.awaitTurn(); err != nil {
		return err
	}
	if c.needsNewDeadlines(time.Since(began)) {
		in.from = c.withNewDeadlines(in.from)
	}
	return nil
}

// receiveBehindHiddenDeadlines leaves a trigger in the network only if it is announced as large.
func (c *call) receiveBehindHiddenDeadlines(in *incoming) error {
	if c.r.ContentLength <= largeBody {
		in.readRest()
		return c.acceptReceived(in)
	}
	if c.takeFreeTurn() {
		return c.receiveInTurn(in)
	}
	if err := c.awaitTurn(); err != nil {
		return err
	}
	err := c.receiveInTurn(in)
	if errors.Is(in.err, os.ErrDeadlineExceeded) { // it may be the fault of the wait, so a repeat may succeed
		return noRoom()
	}
	return err
}

// receiveInTurn reads the rest of a body that has its turn. A slow sender loses the turn, and waits for another.
func (c *call) receiveInTurn(in *incoming) error {
	if !readPatiently(in.readRest, c.endTurn) {
		c.endTurn = nil
	}
	return c.acceptReceived(in)
}

// readPatiently calls read, and meanwhile giveWay if that takes uploadPatience. giveWay never runs after it has returned.
func readPatiently(read, giveWay func()) (wasInTime bool) {
	giveWay = sync.OnceFunc(giveWay)
	slow := time.AfterFunc(uploadPatience, giveWay)
	read()
	if slow.Stop() {
		return true
	}
	giveWay() // the timer's call may not have run yet
	return false
}

// acceptReceived refuses a body that has failed, and waits until a large one has a turn.
func (c *call) acceptReceived(in *incoming) error {
	if err := c.refuseFailed(in); err != nil {
		return err
	}
	if in.size <= largeBody || c.endTurn != nil || c.takeFreeTurn() {
		return nil
	}
	resume, err := c.outsideWriteTimeout(c.awaitTurn)
	resume()
	return err
}

// refuseFailed returns an error unless the whole body has arrived.
func (c *call) refuseFailed(in *incoming) error {
	var large *http.MaxBytesError
	switch {
	case errors.As(in.err, &large):
		return c.bodyTooLarge(large.Limit)
	case in.err != io.EOF: //nolint:errorlint // only a plain EOF ends a body; a broken connection may wrap one
		return problem{Status: http.StatusBadRequest, Code: codeInvalid, Detail: "the body cannot be read"}
	}
	return nil
}

// noRoom refuses a body that cannot wait for its turn.
func noRoom() problem {
	return problem{Status: http.StatusServiceUnavailable, Code: codeBusy, isRoutine: true,
		Detail: "too many large requests are waiting; this one had no effect, so send it again after Retry-After"}
}

// takeFreeTurn reports whether the call has got a turn without waiting.
func (c *call) takeFreeTurn() bool {
	select {
	case c.h.largeBodies <- struct{}{}:
		c.beginTurn()
		return true
	default:
		return false
	}
}

func (c *call) awaitTurn() error {
	select {
	case c.h.largeBodies <- struct{}{}:
		c.beginTurn()
		return nil
	case <-c.ctx.Done():
		return c.ctx.Err()
	}
}

func (c *call) beginTurn() {
	c.endTurn = sync.OnceFunc(func() { <-c.h.largeBodies })
}

// releaseBody frees a large body, and ends its turn. Call it before you wait for an execution, or for the caller to read
// the answer. It may be repeated.
func (c *call) releaseBody() {
	if c.endTurn != nil {
		c.body = nil
		c.r.Body = http.NoBody // it may refer to the bytes, for Config.Authorize
		c.endTurn()
	}
}

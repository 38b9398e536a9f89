package chronoshttp

import (
	"bytes"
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
// A body of unknown length has to be read until it ends or proves large. Over HTTP/1, none is refused, so any number of them
// may wait with what has been read. An anteroom bounds that memory.
const (
	// The parts in which chronosclient sends a list of small items stay below largeBody.
	largeBody         = 520 << 10
	largeBodiesAtOnce = 2
	// uploadPatience is how long a slow sender keeps its turn.
	uploadPatience = time.Second

	waitingRoomSize = 16 << 20
	anteroomSize    = 8 << 20
	// smallBody is how much of a chunked body is read even if the anteroom is full.
	smallBody = 128 << 10

	// streamBuffer is how much of a body net/http accepts over HTTP/2 before the handler reads it.
	streamBuffer = 1 << 20

	firstPiece = 512
	bodyPiece  = 32 << 10
)

// An incoming is a body that is being read. It is kept in pieces, because a growing slice would take more than its size.
type incoming struct {
	from     io.Reader
	pieces   [][]byte
	size     int64
	ended    bool
	timedOut bool
	place    place
}

// receiveBody reads the bytes of the body into c.body. A large body then has a turn, until releaseBody.
func (c *call) receiveBody() error {
	in := &incoming{from: c.r.Body}
	defer in.place.leave()
	var err error
	if c.r.ProtoMajor > 1 {
		err = c.receiveOverHTTP2(in)
	} else {
		err = c.receiveOverHTTP1(in)
	}
	if err == nil && in.size > largeBody && c.endTurn == nil {
		err = c.awaitTurn()
	}
	if err != nil {
		return err
	}
	c.body = in.pieces[0]
	if len(in.pieces) > 1 {
		c.body = bytes.Join(in.pieces, nil)
	}
	return nil
}

// mayBeSmall reports whether the body has more bytes, and is not known to be large.
func (c *call) mayBeSmall(in *incoming) bool {
	return !in.ended && max(in.size, c.r.ContentLength) <= largeBody
}

// receiveOverHTTP2 reads a large body into the waiting room, or in a free turn if the room is full.
func (c *call) receiveOverHTTP2(in *incoming) error {
	for c.mayBeSmall(in) {
		if err := in.readPiece(); err != nil {
			return c.unreadable(err)
		}
	}
	if in.ended && in.size <= largeBody {
		return nil
	}
	if c.r.ContentLength > c.maxBody() { // a repeat would not help
		return c.bodyTooLarge(c.maxBody())
	}
	in.place.room = &c.h.waitingRoom
	// The stream's buffer counts from the start, so that a crowd is refused before it has filled all its buffers.
	buffered := min(c.r.ContentLength, streamBuffer)
	for in.place.grow(max(in.size, buffered)) {
		if in.ended {
			return nil
		}
		if err := in.readPiece(); err != nil {
			return c.unreadable(err)
		}
	}
	if !c.takeFreeTurn() {
		return noRoom()
	}
	return c.receiveInTurn(in)
}

// receiveOverHTTP1 reads a small body at once, and a large one in its turn.
func (c *call) receiveOverHTTP1(in *incoming) error {
	in.place.room = &c.h.anteroom
	for c.mayBeSmall(in) {
		if c.r.ContentLength < 0 && in.size > smallBody && !in.place.grow(in.size) {
			break
		}
		if err := in.readPiece(); err != nil {
			return c.unreadable(err)
		}
	}
	if in.ended {
		return nil
	}
	return c.receiveAfterWait(in)
}

// receiveAfterWait leaves the rest of a body in the network until its turn. The wait must not count against the server's
// ReadTimeout.
func (c *call) receiveAfterWait(in *incoming) error {
	if c.takeFreeTurn() {
		return c.receiveInTurn(in)
	}
	if timeout := c.readTimeout(); timeout > 0 {
		connection := http.NewResponseController(c.w)
		if connection.SetReadDeadline(time.Time{}) != nil {
			return c.receiveBeforeDeadline(in)
		}
		in.from = &timedReader{from: in.from, connection: connection, timeout: timeout}
	}
	if err := c.awaitTurn(); err != nil {
		return err
	}
	return c.receiveInTurn(in)
}

// receiveBeforeDeadline reads the rest of a body whose deadline cannot be moved, so it does not wait first. The exception
// is a trigger with a Content-Length: those come in crowds, which would not fit into memory.
func (c *call) receiveBeforeDeadline(in *incoming) error {
	if !c.route.triggers || c.r.ContentLength <= largeBody {
		return c.receiveRest(in)
	}
	if err := c.awaitTurn(); err != nil {
		return err
	}
	err := c.receiveInTurn(in)
	if in.timedOut {
		return noRoom()
	}
	return err
}

// receiveInTurn reads the rest of a body that has its turn. A slow sender loses the turn.
func (c *call) receiveInTurn(in *incoming) error {
	in.place.leave()
	slow := time.AfterFunc(uploadPatience, c.endTurn)
	err := c.receiveRest(in)
	if !slow.Stop() {
		c.endTurn() // the timer's call may not have run yet
		c.endTurn = nil
	}
	return err
}

func (c *call) receiveRest(in *incoming) error {
	for !in.ended {
		if err := in.readPiece(); err != nil {
			return c.unreadable(err)
		}
	}
	return nil
}

// readPiece reads the next piece. Unlike io.ReadFull, it tells the end of a body from a broken connection.
func (in *incoming) readPiece() (err error) {
	piece := make([]byte, min(max(in.size, firstPiece), bodyPiece))
	filled := 0
	for err == nil && filled < len(piece) {
		var n int
		n, err = in.from.Read(piece[filled:])
		filled += n
	}
	in.pieces = append(in.pieces, piece[:filled])
	in.size += int64(filled)
	in.ended = err == io.EOF
	in.timedOut = errors.Is(err, os.ErrDeadlineExceeded)
	if in.ended {
		return nil
	}
	return err
}

// unreadable converts an error of reading the body to an answer.
func (c *call) unreadable(err error) error {
	var large *http.MaxBytesError
	if errors.As(err, &large) {
		return c.bodyTooLarge(large.Limit)
	}
	return problem{Status: http.StatusBadRequest, Code: codeInvalid, Detail: "the body cannot be read"}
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

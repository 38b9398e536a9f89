package chronoshttp

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"
)

// A request needs several times the size of its body in memory, so large bodies take turns. Where a body waits depends on
// the protocol:
//
//   - Over HTTP/1, it stays unread in the network.
//   - Over HTTP/2, an unread body is in net/http's memory, and fills the window of its connection, which blocks the other
//     streams. So the handler reads it at once, into a waiting room, and refuses it if that is full.
//
// A body of unknown length has to be read until it ends or proves large. An anteroom bounds the memory for that.
const (
	// The parts in which chronosclient sends a list of small items stay below largeBody.
	largeBody         = 520 << 10
	largeBodiesAtOnce = 2
	// uploadPatience is how long a slow sender keeps its turn.
	uploadPatience = time.Second

	// smallBody is how much of a body of unknown length is read without a place in a room.
	smallBody       = 64 << 10
	anteroomSize    = 4 << 20
	waitingRoomSize = 16 << 20
	// assumedSize is the first place of a body of unknown length in the waiting room.
	assumedSize = 1 << 20
	// overfullSize lets such bodies grow in a room that admits no others, so that some of them reach their end.
	overfullSize = waitingRoomSize * 3 / 2

	// A sender loses its place in a room while it takes longer than stallPatience for one piece.
	bodyPiece     = 32 << 10
	stallPatience = 5 * time.Second
)

// An incoming is a body that is being read. It is kept in pieces, because a growing slice would take more than its place.
type incoming struct {
	from   io.Reader
	pieces [][]byte
	size   int64
	ended  bool
	place  *place // nil if it is in no room
}

// receiveBody reads the bytes of the body into c.body. A large body then has a turn, until releaseBody.
func (c *call) receiveBody() error {
	in := &incoming{from: c.r.Body}
	defer func() { in.place.leave() }()
	if err := c.receiveIfSmall(in); err != nil {
		return err
	}
	var err error
	switch {
	case in.ended:
	case c.r.ProtoMajor > 1:
		err = c.receiveInRoom(in)
	default:
		err = c.receiveInTurn(in)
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

// receiveIfSmall reads a body that is not large. Of an unannounced one, it may read only the beginning.
func (c *call) receiveIfSmall(in *incoming) error {
	isAnnounced := c.r.ContentLength >= 0
	if c.r.ContentLength > largeBody {
		return nil
	}
	from := in.from
	if !isAnnounced {
		from = io.LimitReader(from, smallBody+1)
	}
	first, err := io.ReadAll(from)
	if err != nil {
		return c.unreadable(err)
	}
	in.add(first)
	in.ended = isAnnounced || in.size <= smallBody
	if in.ended {
		return nil
	}
	in.place = c.h.anteroom.enter(largeBody, anteroomSize)
	for in.place != nil && !in.ended && in.size <= largeBody {
		if err := in.readPiece(); err != nil {
			return c.unreadable(err)
		}
	}
	return nil
}

// receiveInRoom reads the rest of a body into the waiting room.
func (c *call) receiveInRoom(in *incoming) error {
	size := c.r.ContentLength
	if size > c.maxBody() { // a repeat would not help
		return c.bodyTooLarge(c.maxBody())
	}
	if size < 0 {
		size = assumedSize
	}
	in.place.leave()
	in.place = c.h.waitingRoom.enter(size, waitingRoomSize)
	if in.place == nil {
		return noRoom()
	}
	for !in.ended {
		if err := in.readPiece(); err != nil {
			return c.unreadable(err)
		}
		if in.size > in.place.size && !in.place.resize(in.size, overfullSize) {
			return noRoom()
		}
	}
	return nil
}

// receiveInTurn leaves the rest of a body in the network until its turn.
func (c *call) receiveInTurn(in *incoming) error {
	mustWait := len(c.h.largeBodies) == cap(c.h.largeBodies)
	if err := c.awaitTurn(); err != nil {
		return err
	}
	if mustWait {
		c.restartReadTimeout()
	}
	in.place.leave()
	in.place = nil
	slow := time.AfterFunc(uploadPatience, c.endTurn)
	var err error
	for err == nil && !in.ended {
		err = in.readPiece()
	}
	if !slow.Stop() {
		c.endTurn = nil
	}
	if err != nil {
		return c.unreadable(err)
	}
	return nil
}

// restartReadTimeout keeps the wait for a turn from counting against the sender.
func (c *call) restartReadTimeout() {
	if server, ok := c.ctx.Value(http.ServerContextKey).(*http.Server); ok && server.ReadTimeout > 0 {
		_ = http.NewResponseController(c.w).SetReadDeadline(time.Now().Add(server.ReadTimeout)) // not every writer can
	}
}

// readPiece reads the next piece. Unlike io.ReadFull, it tells the end of a body from a broken connection.
func (in *incoming) readPiece() (err error) {
	stalled := time.AfterFunc(stallPatience, in.place.leave)
	piece := make([]byte, bodyPiece)
	filled := 0
	for err == nil && filled < len(piece) {
		var n int
		n, err = in.from.Read(piece[filled:])
		filled += n
	}
	if !stalled.Stop() {
		in.place.comeBack()
	}
	in.add(piece[:filled])
	in.ended = err == io.EOF
	if in.ended {
		return nil
	}
	return err
}

func (in *incoming) add(piece []byte) {
	in.pieces = append(in.pieces, piece)
	in.size += int64(len(piece))
}

// unreadable converts an error of reading the body to an answer.
func (c *call) unreadable(err error) error {
	var large *http.MaxBytesError
	if errors.As(err, &large) {
		return c.bodyTooLarge(large.Limit)
	}
	return problem{Status: http.StatusBadRequest, Code: codeInvalid, Detail: "the body cannot be read"}
}

// noRoom refuses a body that could wait only by blocking the other streams of its connection.
func noRoom() problem {
	return problem{Status: http.StatusServiceUnavailable, Code: codeBusy, isRoutine: true,
		Detail: "too many large requests are waiting on HTTP/2 streams; this one had no effect, so send it again after Retry-After"}
}

func (c *call) awaitTurn() error {
	select {
	case c.h.largeBodies <- struct{}{}:
		c.endTurn = sync.OnceFunc(func() { <-c.h.largeBodies })
		return nil
	case <-c.ctx.Done():
		return c.ctx.Err()
	}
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

package chronoshttp

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"time"
)

// firstPiece is small, as most bodies are. A body is kept in pieces, because a growing slice would take more than its size.
const firstPiece = 512

// receiveBody reads the bytes of the body into c.body, and returns in a turn for that size.
//
// It parks the body while that fits, and reads the rest in a turn. Until then, the rest waits in the network. Over HTTP/2
// it cannot, because it would fill the window of its connection and block the other streams. Behind a middleware that
// hides the deadlines of the connection, it should not, because the wait would use them up.
func (c *call) receiveBody() error {
	hidesDeadlines := !canSetReadDeadline(c.w)
	must := c.r.ProtoMajor > 1 || hidesDeadlines
	var (
		from      io.Reader = c.r.Body
		size      int64
		hasWaited bool
		failure   error
	)
	for failure == nil {
		next := min(max(size, firstPiece), piece)
		expected, most := c.r.ContentLength, c.r.ContentLength
		if size > expected { // it is unknown, or a middleware unpacks the body
			expected, most = size+next, max(size+next, c.maxBody())
		}
		next = min(next, expected-size+1)
		for !c.claim.beginReading(min(size+next, expected), expected, must) {
			if c.claim.takeFreeTurn(most) {
				continue
			}
			if c.r.ProtoMajor > 1 {
				return c.noRoom()
			}
			began := time.Now()
			// The read deadline stays during the wait: if the context ends, net/http reads on, and nothing else would end
			// a stalled connection.
			resume, err := c.awaitTurn(most)
			defer resume() // after the upload, which a middleware may have allowed more time
			if err != nil {
				return err
			}
			hasWaited = true
			if c.needsNewDeadlines(time.Since(began)) {
				from = c.withNewDeadlines(c.r.Body)
			}
		}
		var read []byte
		read, failure = readPiece(from, next)
		c.claim.keep(read)
		size += int64(len(read))
	}
	pieces, isWhole := c.claim.endReading()
	if large, ok := errors.AsType[*http.MaxBytesError](failure); ok {
		return c.bodyTooLarge(large.Limit)
	}
	switch {
	case hidesDeadlines && hasWaited && errors.Is(failure, os.ErrDeadlineExceeded): // a repeat may succeed
		return c.noRoom()
	case failure != io.EOF: //nolint:errorlint // only a plain EOF ends a body; a broken connection may wrap one
		return problem{Status: http.StatusBadRequest, Code: codeInvalid, Detail: "the body cannot be read"}
	case !isWhole:
		return c.noRoom()
	}
	if err := c.enterTurn(size, size); err != nil {
		return err
	}
	c.body = bytes.Join(pieces, nil)
	return nil
}

// readPiece does not use io.ReadFull, which gives a broken connection the same error as the end of a body.
func readPiece(from io.Reader, size int64) (read []byte, err error) {
	read = make([]byte, 0, size)
	for err == nil && len(read) < cap(read) {
		var n int
		n, err = from.Read(read[len(read):cap(read)])
		read = read[:len(read)+n]
	}
	return read, err
}

// enterTurn returns when a request that holds size bytes has a turn for a weight.
func (c *call) enterTurn(weight, size int64) error {
	if c.claim.takeFreeTurn(weight) {
		return nil
	}
	c.claim.park(size) // or else it keeps its turn in a lower class
	resume, err := c.awaitTurn(weight)
	resume()
	return err
}

func (c *call) awaitTurn(weight int64) (resume func(), err error) {
	return c.outsideWriteTimeout(func() error { return c.claim.awaitTurn(c.ctx, weight) })
}

// noRoom refuses a body that cannot wait for its turn.
func (c *call) noRoom() error {
	if c.r.ContentLength > c.maxBody() { // a repeat would not help
		return c.bodyTooLarge(c.maxBody())
	}
	return problem{Status: http.StatusServiceUnavailable, Code: codeBusy, isRoutine: true,
		Detail: "too many large requests are waiting; this one had no effect, so send it again after Retry-After"}
}

// forgetBody frees the body. Call it before you wait for an execution, or for the caller to read the answer.
func (c *call) forgetBody() {
	if c.body != nil {
		c.body = nil
		c.r.Body = http.NoBody // it may refer to the bytes, for Config.Authorize
	}
}

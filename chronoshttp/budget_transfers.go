package chronoshttp

import (
	"bytes"
	"io"
	"net/http"
	"time"
)

// beginPiece notes that the claim waits for the network, with size bytes in memory.
func (c *claim) beginPiece(size int64) {
	c.size, c.since = size, time.Now()
	switch {
	case c.place != nil:
		c.budget.transfers.MoveToBack(c.place)
	case c.hasTurn || c.parked > 0: // to drop another would free nothing
		c.place = c.budget.transfers.PushBack(c)
	}
	if c.hasTurn && c.timer == nil {
		c.timer = time.AfterFunc(patience, c.giveWay)
	}
}

// pauseTransfer notes that the claim does not wait for the network.
func (c *claim) pauseTransfer() {
	if c.place != nil {
		c.budget.transfers.Remove(c.place)
		c.place = nil
	}
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
}

// giveWay takes the turn from a slow transfer. If its bytes cannot be parked, it keeps the turn unless it has stalled.
func (c *claim) giveWay() {
	defer c.lock()()
	if c.timer == nil || !c.hasTurn {
		return
	}
	c.isSlow = true
	switch {
	case c.parkIfFits(c.size, c.class, true), c.isDropped:
		c.timer = nil
	case time.Since(c.since) >= stall:
		c.drop()
	default:
		c.timer.Reset(patience)
	}
}

// drop frees the memory of a transfer. Its request notices that when the network lets it go on.
func (c *claim) drop() {
	c.pauseTransfer()
	c.leave()
	c.data, c.isDropped = nil, true
}

// beginReading reports whether a body may grow to size bytes without a further turn. expected is its size as far as
// that is known. must says that it cannot wait in the network.
func (c *claim) beginReading(size, expected int64, must bool) bool {
	defer c.lock()()
	class := classOf(expected)
	if !c.isDropped && (!c.hasTurn || c.class < class) && !c.parkIfFits(size, class, must || c.isSlow) {
		c.pauseTransfer()
		return c.isDropped
	}
	c.beginPiece(size)
	return true
}

// keep adds a piece to the body.
func (c *claim) keep(piece []byte) {
	defer c.lock()()
	if !c.isDropped {
		c.data = append(c.data, piece)
	}
}

// endReading returns the pieces of the body, or false if they were dropped.
func (c *claim) endReading() (pieces [][]byte, ok bool) {
	defer c.lock()()
	c.pauseTransfer()
	pieces, ok = c.data, !c.isDropped
	c.data, c.isDropped, c.isSlow = nil, false, false
	return pieces, ok
}

// A countedWriter counts an answer in the budget until the caller has read it. It takes the whole answer in one call.
type countedWriter struct {
	http.ResponseWriter
	claim *claim
}

func (w countedWriter) Write(answer []byte) (written int, err error) {
	defer w.claim.release()
	size := len(answer)
	w.claim.beginWriting(answer)
	buffer := bytes.NewBuffer(make([]byte, 0, min(size, piece))) // a part of the answer would keep all of it in memory
	for written < size && err == nil {
		if !w.claim.copyPiece(buffer, written) {
			return written, io.ErrShortWrite // net/http tells the caller, because the answer has a Content-Length
		}
		written += buffer.Len()
		_, err = buffer.WriteTo(w.ResponseWriter)
	}
	return written, err
}

// beginWriting parks an answer. One that does not fit stays in its turn. Without a turn it is parked all the same,
// because it is in memory already.
func (c *claim) beginWriting(answer []byte) {
	defer c.lock()()
	size := int64(len(answer))
	if !c.parkIfFits(size, classOf(size), true) && !c.hasTurn {
		c.parkAnyway(size, classOf(size))
	}
	c.data = [][]byte{answer}
}

// copyPiece copies the piece of the answer that begins at an offset. It reports false if the answer was dropped.
func (c *claim) copyPiece(to *bytes.Buffer, offset int) bool {
	defer c.lock()()
	if c.isDropped {
		return false
	}
	answer := c.data[0]
	to.Write(answer[offset:min(offset+piece, len(answer))])
	c.beginPiece(int64(len(answer)))
	return true
}

package link

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"
)

const (
	frameHeader = 13 // the bytes before the body
	// FrameMax bounds the body of a frame. The largest body that an intact node sends is a log entry, or
	// the results of the entry's commands.
	FrameMax = 2 << 20
	// QuestionsMax is how many questions on one connection a node answers at the same time.
	QuestionsMax = 16
	// WriteTimeout bounds how long a node may take to send a frame.
	WriteTimeout = 10 * time.Second
)

// askNothing is the code of a question that no release knows. Every node refuses it at once, which shows that
// the connection is alive.
const askNothing byte = 0

// ErrFrame means that a frame has a wrong length, or a body that cannot be decoded.
var ErrFrame = errors.New("malformed frame")

// Frame is a question or an answer. On a connection, questions go one way and answers the other.
type Frame struct {
	Number uint64 // an answer has the number of its question, so several questions can be open at once
	Code   byte   // the kind of question or answer
	Body   []byte
}

// Encode returns the frame as it is sent: the length of the rest (4 bytes), the number of the
// question (8), the code (1), and the body.
func (f Frame) Encode() []byte {
	b := make([]byte, frameHeader, frameHeader+len(f.Body))
	binary.BigEndian.PutUint32(b, uint32(frameHeader-4+len(f.Body)))
	binary.BigEndian.PutUint64(b[4:], f.Number)
	b[12] = f.Code
	return append(b, f.Body...)
}

// ReadFrame reads one question or answer. It refuses a body longer than FrameMax.
func ReadFrame(r io.Reader) (f Frame, err error) {
	var head [frameHeader]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return f, err
	}
	size := int64(binary.BigEndian.Uint32(head[:])) - (frameHeader - 4) // the 4-byte length includes the rest of the header
	if size < 0 || size > FrameMax {
		return f, fmt.Errorf("%w: %d bytes", ErrFrame, size)
	}
	f.Number = binary.BigEndian.Uint64(head[4:])
	f.Code = head[12]
	var body bytes.Buffer // it grows with what really comes
	if _, err := io.CopyN(&body, r, size); err != nil {
		return f, io.ErrUnexpectedEOF
	}
	f.Body = body.Bytes()
	return f, nil
}

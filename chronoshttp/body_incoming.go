package chronoshttp

import (
	"bytes"
	"io"
)

const (
	firstPiece = 512
	bodyPiece  = 32 << 10
)

// An incoming is a body that is being read. It is kept in pieces, because a growing slice would take more than its size.
type incoming struct {
	from   io.Reader
	pieces [][]byte
	size   int64
	err    error // io.EOF after the whole body
}

// hasMore reports whether the body has neither ended nor failed.
func (in *incoming) hasMore() bool { return in.err == nil }

// readBeyond reads until it has more than size bytes, unless the body ends or fails before.
func (in *incoming) readBeyond(size int64) {
	for in.hasMore() && in.size <= size {
		in.readPiece()
	}
}

func (in *incoming) readRest() {
	for in.hasMore() {
		in.readPiece()
	}
}

// readPiece does not use io.ReadFull, which gives a broken connection the same error as the end of a body.
func (in *incoming) readPiece() {
	piece := make([]byte, min(max(in.size, firstPiece), bodyPiece))
	filled := 0
	for in.hasMore() && filled < len(piece) {
		var n int
		n, in.err = in.from.Read(piece[filled:])
		filled += n
	}
	in.pieces = append(in.pieces, piece[:filled])
	in.size += int64(filled)
}

func (in *incoming) bytes() []byte {
	if len(in.pieces) == 1 {
		return in.pieces[0]
	}
	return bytes.Join(in.pieces, nil)
}

package jobfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/chronos-go/chronos/internal/schedule"
)

// maxFile is the maximum size of a file. 10,000 jobs take about 5 MB.
const maxFile = 64 << 20

// ReadText reads a whole file of up to 64 MiB and returns it as UTF-8. It removes a byte-order
// mark, decodes UTF-16, and converts the line ends of old Macs. Bytes that are not valid UTF-8
// stay as they are. Use it for formats other than JSON.
func ReadText(r io.Reader) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, maxFile+1))
	if err != nil {
		return nil, fmt.Errorf("chronos: job file: %w", err)
	}
	if len(b) > maxFile {
		return nil, fileError(0, 0, "has more than %d MiB; split it, and give each part an owner of its own", maxFile>>20)
	}
	if bytes.HasPrefix(b, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(b, []byte("\x00\x00\xfe\xff")) {
		return nil, fileError(1, 1, "is UTF-32; save the file as UTF-8")
	}
	return unixLines(toUTF8(b)), nil
}

// ParseDuration reads a duration as job files have it: in Go's form (1h30m), or in words (2
// days, 90 min), or as in ISO 8601 (PT15M). A day has 24 hours.
func ParseDuration(text string) (time.Duration, error) { return schedule.ParseDuration(text) }

// notUTF8 stands for half a character of UTF-16, so that the check of the encoding finds it.
const notUTF8 = 0xff

// toUTF8 removes a byte-order mark and converts UTF-16 to UTF-8. JSON and crontabs begin with
// ASCII, so a zero byte among the first two shows UTF-16 without a mark.
func toUTF8(b []byte) []byte {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(b, []byte("\xef\xbb\xbf")):
		return b[3:]
	case bytes.HasPrefix(b, []byte("\xff\xfe")):
		order = binary.LittleEndian
		b = b[2:]
	case bytes.HasPrefix(b, []byte("\xfe\xff")):
		order = binary.BigEndian
		b = b[2:]
	case len(b) >= 4 && b[0] != 0 && b[1] == 0 && b[3] == 0:
		order = binary.LittleEndian
	case len(b) >= 4 && b[0] == 0 && b[1] != 0 && b[2] == 0:
		order = binary.BigEndian
	default:
		return b
	}
	out := make([]byte, 0, len(b))
	for len(b) >= 2 {
		r := rune(order.Uint16(b))
		b = b[2:]
		if utf16.IsSurrogate(r) && len(b) >= 2 {
			if pair := utf16.DecodeRune(r, rune(order.Uint16(b))); pair != utf8.RuneError {
				r = pair
				b = b[2:]
			}
		}
		if utf16.IsSurrogate(r) { // half a pair: write an invalid byte, which the parser reports
			out = append(out, notUTF8)
			continue
		}
		out = utf8.AppendRune(out, r)
	}
	return out
}

// unixLines converts the line ends of old Macs (a single carriage return), which other programs
// do not recognize.
func unixLines(b []byte) []byte {
	for i, c := range b {
		if c == '\r' && (i+1 == len(b) || b[i+1] != '\n') {
			b[i] = '\n'
		}
	}
	return b
}

// onlyUTF8 refuses text in other encodings. The error has the position.
func onlyUTF8(b []byte) error {
	if i := invalidUTF8(b); i >= 0 {
		line, column := lineAndColumn(b, i)
		return fileError(line, column, "is not UTF-8: save the file as UTF-8, and write bytes that are not text as payload_base64")
	}
	return nil
}

// invalidUTF8 returns the offset of the first byte that is not valid UTF-8, or -1.
func invalidUTF8(b []byte) int {
	for i := 0; i < len(b); {
		r, n := utf8.DecodeRune(b[i:])
		if r == utf8.RuneError && n == 1 {
			return i
		}
		i += n
	}
	return -1
}

// lineAndColumn returns the line and the column of an offset. Columns count bytes.
func lineAndColumn(b []byte, offset int) (line, column int) {
	offset = min(offset, len(b))
	line = 1 + bytes.Count(b[:offset], []byte("\n"))
	return line, offset - bytes.LastIndexByte(b[:offset], '\n')
}

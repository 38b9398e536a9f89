package jobfile

import (
	"bytes"
	"fmt"
	"io"
	"time"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/chronos-go/chronos/internal/schedule"
)

// maxFile is the maximum size of a file. 10,000 jobs take about 5 MB.
const maxFile = 64 << 20

// ReadText reads a whole file of up to 64 MiB and returns it as UTF-8. It removes a byte-order
// mark, decodes UTF-16 that begins with one, and converts the line ends of old Macs. Bytes that are not
// valid UTF-8 stay as they are. Use it for formats other than JSON.
func ReadText(r io.Reader) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, maxFile+1))
	if err != nil {
		return nil, fmt.Errorf("chronos: job file: %w", err)
	}
	if len(b) > maxFile {
		return nil, fileError(0, 0, "has more than %d MiB; split it, and give each part an owner of its own", maxFile>>20)
	}
	text, problem := toUTF8(b)
	if problem != nil {
		return nil, &Error{Problems: []Problem{*problem}}
	}
	return unixLines(text), nil
}

// ParseDuration reads a duration as job files have it: in Go's form (1h30m), or in words (2
// days, 90 min), or as in ISO 8601 (PT15M). A day has 24 hours.
func ParseDuration(text string) (time.Duration, error) { return schedule.ParseDuration(text) }

// toUTF8 decodes a file as its byte-order mark says, and removes the mark. A file without one stays as it is.
func toUTF8(file []byte) ([]byte, *Problem) {
	switch {
	case bytes.HasPrefix(file, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(file, []byte("\x00\x00\xfe\xff")):
		return nil, &Problem{Line: 1, Column: 1, Reason: "is UTF-32; save the file as UTF-8"}
	case isUTF16WithoutMark(file):
		return nil, &Problem{Line: 1, Column: 1, Reason: "looks like UTF-16 without a byte-order mark; save the file as UTF-8, or with the mark"}
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), file)
	if err != nil {
		return nil, &Problem{Reason: "cannot be decoded; save the file as UTF-8"}
	}
	// The decoder turns half a character into U+FFFD, which would silently change a job.
	if i := bytes.Index(text, []byte("\ufffd")); i >= 0 && !isLossless(file, text) {
		line, column := lineAndColumn(text, i)
		return nil, &Problem{Line: line, Column: column, Reason: "has half a character of UTF-16; complete or remove it, and save the file as UTF-8"}
	}
	return text, nil
}

// isUTF16WithoutMark reports whether a file begins with two Latin characters of UTF-16. It only chooses the words of the
// refusal, since an editor shows nothing wrong with such a file.
func isUTF16WithoutMark(b []byte) bool {
	return len(b) >= 4 && (b[0] != 0 && b[1] == 0 && b[3] == 0 || b[0] == 0 && b[1] != 0 && b[2] == 0)
}

// isLossless reports whether a decoded text has exactly the characters of its file.
func isLossless(file, text []byte) bool {
	if bytes.Equal(bytes.TrimPrefix(file, []byte("\ufeff")), text) {
		return true
	}
	order := unicode.BigEndian
	if file[0] == 0xff {
		order = unicode.LittleEndian
	}
	again, err := unicode.UTF16(order, unicode.UseBOM).NewEncoder().Bytes(text)
	return err == nil && bytes.Equal(again, file)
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

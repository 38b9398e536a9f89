package jobfile

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// syntaxError says where a text that is not valid JSON goes wrong, and what to look for. It keeps no
// values, so a large file costs no memory.
func syntaxError(text []byte) error {
	for dec := tokensOf(text); ; {
		if dec.StackDepth() > maxDepth+1 {
			line, column := lineAndColumn(text, int(dec.InputOffset())-1)
			return tooDeep(line, column)
		}
		if _, err := dec.ReadToken(); err != nil {
			return locateError(text, int(dec.InputOffset()), err)
		}
		if dec.StackDepth() == 0 {
			rest := skipSeparators(text, int(dec.InputOffset()))
			if beginsWithComment(text[rest:]) {
				return locateError(text, rest, nil)
			}
			line, column := lineAndColumn(text, rest)
			return fileError(line, column, "goes on behind its end; a file is one object with the list \"jobs\"")
		}
	}
}

// locateError converts an error of the decoder, which has read the text up to at, to one that says
// at which token the mistake is. It leaves out the error's own text, which may quote a secret.
func locateError(text []byte, at int, err error) error {
	at = skipSeparators(text, at)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || at >= len(text) {
		line, column := lineAndColumn(text, len(text))
		if len(bytes.TrimSpace(text)) == 0 {
			return fileError(line, column, `is empty; no jobs at all are written as {"jobs": []}`)
		}
		return fileError(line, column, "ends too early: something is not closed")
	}
	line, column := lineAndColumn(text, at)
	if beginsWithHalfACharacter(text[at:]) {
		return fileError(line, column, `has half a character (\ud800 to \udfff without its partner); complete or remove it`)
	}
	return fileError(line, column, "is not JSON at column %d; %s", column, syntaxHint(text, at))
}

// skipSeparators returns the offset of the first token at or after i.
func skipSeparators(text []byte, i int) int {
	for i < len(text) && strings.IndexByte(" \t\r\n,:", text[i]) >= 0 {
		i++
	}
	return i
}

// syntaxHint says how to fix the mistake at an offset. It quotes no text, which may be a secret.
func syntaxHint(text []byte, offset int) string {
	switch c, _ := utf8.DecodeRune(text[offset:]); {
	case beginsWithComment(text[offset:]):
		return `remove the comment, which JSON does not allow; use "description", or YAML`
	case c == '`':
		return "remove the backticks of Markdown"
	case bytes.HasPrefix(text[offset:], []byte("NaN")) || bytes.HasPrefix(text[offset:], []byte("Infinity")):
		return "write a number in place of NaN or Infinity"
	case (c == '}' || c == ']') && bytes.HasSuffix(bytes.TrimSpace(text[:offset]), []byte(",")):
		return "remove the comma before the bracket"
	case c == '\'' || unicode.In(c, unicode.Pi, unicode.Pf): // single or typographic quotes
		return `use straight double quotes (")`
	case unicode.In(c, unicode.Zs, unicode.Cf): // such as a no-break or zero-width space
		return fmt.Sprintf("remove the invisible character %U", c)
	}
	return `look for a comma, a quote or a bracket that is missing, and write \ as \\`
}

// beginsWithHalfACharacter reports whether a text begins with a string whose only fault is an escape such as \ud800.
func beginsWithHalfACharacter(text []byte) bool {
	_, strict := tokensOf(text).ReadToken()
	_, lenient := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowInvalidUTF8(true)).ReadToken()
	return strict != nil && lenient == nil
}

func beginsWithComment(text []byte) bool {
	return bytes.HasPrefix(text, []byte("//")) || bytes.HasPrefix(text, []byte("/*")) || bytes.HasPrefix(text, []byte("#"))
}

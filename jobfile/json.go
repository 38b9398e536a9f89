package jobfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxDepth is how deep values may be nested. A job needs seven levels; the rest is for
// payloads.
const maxDepth = 100

// jsonReader converts JSON to Values. encoding/json alone accepts names that occur twice, and
// reports no lines.
type jsonReader struct {
	text        []byte
	dec         *json.Decoder
	countedUpTo int // the offset up to which lines were counted
	line        int
	lineStart   int // offset at which the line begins
	onJob       func(Value)
}

// parseJSON parses a text that consists of one JSON value. If onJob is not nil, it receives the
// items of the top-level list "jobs" one by one, and the result lacks them. That saves memory for
// large files.
func parseJSON(b []byte, onJob func(Value)) (Value, error) {
	r := &jsonReader{text: b, dec: json.NewDecoder(bytes.NewReader(b)), line: 1, onJob: onJob}
	r.dec.UseNumber()
	v, err := r.readValue(0, nil)
	if err != nil {
		return Value{}, r.locateError(err)
	}
	if _, err := r.dec.Token(); !errors.Is(err, io.EOF) {
		line, column := r.nextPosition()
		return Value{}, fileError(line, column, "goes on behind its end; a file is one object with the list \"jobs\"")
	}
	return v, nil
}

// nextPosition returns the line and column of the next token, both counted from 1. It continues
// counting line ends where the previous call stopped.
func (r *jsonReader) nextPosition() (line, column int) {
	tokenStart := r.skipSeparators(int(r.dec.InputOffset()))
	for ; r.countedUpTo < tokenStart; r.countedUpTo++ {
		if r.text[r.countedUpTo] == '\n' {
			r.line++
			r.lineStart = r.countedUpTo + 1
		}
	}
	return r.line, tokenStart - r.lineStart + 1
}

// skipSeparators returns the offset of the first token at or after i.
func (r *jsonReader) skipSeparators(i int) int {
	for i < len(r.text) && strings.IndexByte(" \t\r\n,:", r.text[i]) >= 0 {
		i++
	}
	return i
}

// locateError converts an error of encoding/json to one that says where in the file the mistake is,
// and what to look for.
func (r *jsonReader) locateError(err error) error {
	var known *Error
	if errors.As(err, &known) {
		return err
	}
	at := int(r.dec.InputOffset())
	var syntax *json.SyntaxError
	if errors.As(err, &syntax) && int(syntax.Offset) > 0 {
		at = max(at, int(syntax.Offset)-1)
	}
	at = r.skipSeparators(at) // versions of encoding/json differ in whether the offset includes a comma
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || at >= len(r.text) {
		line, column := lineAndColumn(r.text, len(r.text))
		if len(bytes.TrimSpace(r.text)) == 0 {
			return fileError(line, column, `is empty; no jobs at all are written as {"jobs": []}`)
		}
		return fileError(line, column, "ends too early: something is not closed")
	}
	line, column := lineAndColumn(r.text, at)
	return fileError(line, column, "is not JSON at column %d; %s", column, syntaxHint(r.text, at))
}

// syntaxHint says how to fix the mistake at an offset. It quotes no text, which may be a secret.
func syntaxHint(text []byte, offset int) string {
	switch c, _ := utf8.DecodeRune(text[offset:]); {
	case (c == '}' || c == ']') && bytes.HasSuffix(bytes.TrimSpace(text[:offset]), []byte(",")):
		return "remove the comma before the bracket"
	case c == '\'' || unicode.In(c, unicode.Pi, unicode.Pf): // single or typographic quotes
		return `use straight double quotes (")`
	case unicode.In(c, unicode.Zs, unicode.Cf): // such as a no-break or zero-width space
		return fmt.Sprintf("remove the invisible character %U", c)
	}
	return `look for a comma, a quote or a bracket that is missing, write \ as \\, and leave out comments`
}

// readToken reads the next JSON token, and refuses a string with half a UTF-16 pair, such as \ud800.
// encoding/json silently turns that into the replacement character U+FFFD. readToken detects it by
// counting: the decoded string has more replacement characters than the file spells out.
func (r *jsonReader) readToken(line, column int) (json.Token, error) {
	from := r.dec.InputOffset()
	token, err := r.dec.Token()
	if decoded, _ := token.(string); strings.Contains(decoded, "\ufffd") {
		source := strings.ToLower(string(r.text[from:r.dec.InputOffset()]))
		if strings.Count(decoded, "\ufffd") > strings.Count(source, "\ufffd")+strings.Count(source, `\ufffd`) {
			return nil, fileError(line, column, `has half a character (\ud800 to \udfff without its partner); complete or remove it`)
		}
	}
	return token, err
}

// readValue reads the next JSON value, with its line and column. If it is a list and onItem is not
// nil, the items go to onItem instead of into the result.
func (r *jsonReader) readValue(depth int, onItem func(Value)) (Value, error) {
	line, column := r.nextPosition()
	if depth > maxDepth {
		return Value{}, fileError(line, column, "is nested more than %d deep", maxDepth)
	}
	token, err := r.readToken(line, column)
	if err != nil {
		return Value{}, err
	}
	v := Value{Line: line, Column: column}
	switch token := token.(type) {
	case nil: // the zero Kind is Null
	case bool:
		v.Kind, v.Text = Bool, fmt.Sprint(token)
	case json.Number:
		v.Kind, v.Text = Number, token.String()
	case string:
		v.Kind, v.Text = String, token
	case json.Delim:
		if token == '[' {
			v.Kind = List
			v.Items, err = r.readItems(depth, onItem)
		} else {
			v.Kind = Object
			v.Fields, err = r.readFields(depth)
		}
	}
	return v, err
}

// readItems reads the items of a list, and its closing bracket. If onItem is not nil, it passes each
// item to onItem instead of returning it.
func (r *jsonReader) readItems(depth int, onItem func(Value)) (items []Value, err error) {
	for r.dec.More() {
		item, err := r.readValue(depth+1, nil)
		if err != nil {
			return nil, err
		}
		if onItem != nil {
			onItem(item)
			continue
		}
		items = append(items, item)
	}
	_, err = r.dec.Token()
	return items, err
}

// readFields reads the fields of an object, up to its end.
func (r *jsonReader) readFields(depth int) (fields []Field, err error) {
	for r.dec.More() {
		line, column := r.nextPosition()
		name, err := r.readToken(line, column)
		if err != nil {
			return nil, err
		}
		f := Field{Name: name.(string), Line: line, Column: column}
		var onItem func(Value)
		if depth == 0 && f.Name == "jobs" {
			onItem = r.onJob // jobs are passed on one by one, to save memory
		}
		if f.Value, err = r.readValue(depth+1, onItem); err != nil {
			return nil, err
		}
		fields = append(fields, f)
	}
	_, err = r.dec.Token() // the closing brace
	return fields, err
}

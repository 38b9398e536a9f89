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
	text   []byte
	dec    *json.Decoder
	seen   int // the offset up to which lines were counted
	line   int
	lineAt int // offset at which the line begins
	onJob  func(Value)
}

// parseJSON parses a text that consists of one JSON value. If job is set, it receives the items of
// the list "jobs" one by one. They are not kept, because values take many times the memory of their
// text.
func parseJSON(b []byte, job func(Value)) (Value, error) {
	r := &jsonReader{text: b, dec: json.NewDecoder(bytes.NewReader(b)), line: 1, onJob: job}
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

// nextPosition returns the line and column of the next token.
func (r *jsonReader) nextPosition() (line, column int) {
	i := r.skipSeparators(int(r.dec.InputOffset()))
	for ; r.seen < i; r.seen++ {
		if r.text[r.seen] == '\n' {
			r.line++
			r.lineAt = r.seen + 1
		}
	}
	return r.line, i - r.lineAt + 1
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
func syntaxHint(text []byte, at int) string {
	switch c, _ := utf8.DecodeRune(text[at:]); {
	case (c == '}' || c == ']') && bytes.HasSuffix(bytes.TrimSpace(text[:at]), []byte(",")):
		return "remove the comma before the bracket"
	case c == '\'' || unicode.In(c, unicode.Pi, unicode.Pf):
		return `use straight double quotes (")`
	case unicode.In(c, unicode.Zs, unicode.Cf):
		return fmt.Sprintf("remove the invisible character %U", c)
	}
	return `look for a comma, a quote or a bracket that is missing, write \ as \\, and leave out comments`
}

// readToken reads the next token. It refuses an unpaired surrogate such as \ud800. encoding/json
// silently decodes that to U+FFFD, so the token then has more of those than its source.
func (r *jsonReader) readToken(line, column int) (json.Token, error) {
	from := r.dec.InputOffset()
	token, err := r.dec.Token()
	if text, _ := token.(string); strings.Contains(text, "\ufffd") {
		written := strings.ToLower(string(r.text[from:r.dec.InputOffset()]))
		if strings.Count(text, "\ufffd") > strings.Count(written, "\ufffd")+strings.Count(written, `\ufffd`) {
			return nil, fileError(line, column, `has half a character (\ud800 to \udfff without its partner); complete or remove it`)
		}
	}
	return token, err
}

// readValue reads the next value. If it is a list and each is set, each receives the items, and
// they are not kept.
func (r *jsonReader) readValue(depth int, each func(Value)) (Value, error) {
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
	case nil:
	case bool:
		v.Kind, v.Text = Bool, fmt.Sprint(token)
	case json.Number:
		v.Kind, v.Text = Number, token.String()
	case string:
		v.Kind, v.Text = String, token
	case json.Delim:
		if token == '[' {
			v.Kind = List
			v.Items, err = r.readItems(depth, each)
		} else {
			v.Kind = Object
			v.Fields, err = r.readFields(depth)
		}
	}
	return v, err
}

// readItems reads the items of a list, up to its end.
func (r *jsonReader) readItems(depth int, each func(Value)) (items []Value, err error) {
	for r.dec.More() {
		item, err := r.readValue(depth+1, nil)
		if err != nil {
			return nil, err
		}
		if each != nil {
			each(item)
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
		var each func(Value)
		if depth == 0 && f.Name == "jobs" {
			each = r.onJob // jobs are passed on one by one, to save memory
		}
		if f.Value, err = r.readValue(depth+1, each); err != nil {
			return nil, err
		}
		fields = append(fields, f)
	}
	_, err = r.dec.Token()
	return fields, err
}

package jobfile

import (
	"bytes"
	"encoding/json"
	"strings"
)

const (
	// maxDepth is how deep values may be nested. A job needs seven levels; the rest is for
	// payloads.
	maxDepth = 100
	// maxJobValues is how many values one job may have. The largest payload has 131,072.
	maxJobValues = 150_000
)

// jsonReader converts valid JSON to Values. encoding/json accepts names that occur twice, reports no
// lines, and makes more garbage than the jobs of a large file take.
//
// It hands the items of the list "jobs" to the decoder one by one, and uses their memory again.
type jsonReader struct {
	text      []byte
	at        int // offset of the next byte
	line      int
	lineStart int // offset at which the line begins
	jobs      *decoder
	values    int // how many the current job has, or the rest of the file
	garbage   int // bytes that the escapes of the current job have cost
	items     pool[Value]
	fields    pool[Field]
}

// pool has the elements of nested lists.
type pool[T any] struct {
	open   []T // of the lists that are being read, the innermost last
	closed []T
}

// close returns the elements from open[begin] on as a list of their own.
func (p *pool[T]) close(begin int) []T {
	from := len(p.closed)
	p.closed = append(p.closed, p.open[begin:]...)
	p.open = p.open[:begin]
	return p.closed[from:len(p.closed):len(p.closed)]
}

// parseJSON parses a text that consists of one JSON value. With a decoder, the text is a job file: the
// items of its list "jobs" go to the decoder, and the result lacks them. Of a file that is a list, the
// result has only the kind.
func parseJSON(text []byte, jobs *decoder) (Value, error) {
	if !json.Valid(text) {
		return Value{}, syntaxError(text)
	}
	r := &jsonReader{text: text, line: 1, jobs: jobs}
	if jobs != nil && r.peek() == '[' {
		return Value{Kind: List, Line: r.line, Column: r.column()}, nil
	}
	return r.readValue(0)
}

// peek moves to the next token, and returns its first byte.
func (r *jsonReader) peek() byte {
	for end := skipSeparators(r.text, r.at); r.at < end; r.at++ {
		if r.text[r.at] == '\n' {
			r.line++
			r.lineStart = r.at + 1
		}
	}
	return r.text[r.at]
}

func (r *jsonReader) column() int { return r.at - r.lineStart + 1 }

func tooDeep(line, column int) error {
	return fileError(line, column, "is nested more than %d deep", maxDepth)
}

// readValue reads the next value.
func (r *jsonReader) readValue(depth int) (v Value, err error) {
	first := r.peek()
	v.Line = r.line
	v.Column = r.column()
	if depth > maxDepth {
		return v, tooDeep(v.Line, v.Column)
	}
	r.values++
	if r.values > maxJobValues {
		return v, fileError(v.Line, v.Column, "has more than %d values in one job, or outside the list \"jobs\"; a payload has at most 256 KiB", maxJobValues)
	}
	switch first {
	case '{':
		v.Kind = Object
		v.Fields, err = r.readFields(depth)
	case '[':
		v.Kind = List
		v.Items, err = r.readItems(depth)
	case '"':
		v.Kind = String
		v.Text, err = r.readString()
	case 'n':
		v.Text = "null"
		r.at += len(v.Text)
	case 't', 'f':
		v.Kind = Bool
		v.Text = r.readWord()
	default:
		v.Kind = Number
		v.Text = r.readWord()
	}
	return v, err
}

// readWord reads a number, true or false.
func (r *jsonReader) readWord() string {
	begin := r.at
	for r.at < len(r.text) && strings.IndexByte(" \t\r\n,]}", r.text[r.at]) < 0 {
		r.at++
	}
	return string(r.text[begin:r.at])
}

// endOfString returns the offset behind the string that begins at i.
func endOfString(text []byte, i int) int {
	for i++; text[i] != '"'; i++ {
		if text[i] == '\\' {
			i++
		}
	}
	return i + 1
}

// readString reads a string, and refuses one with half a UTF-16 pair, such as \ud800. encoding/json
// silently turns that into the replacement character U+FFFD, so the decoded string has more of those
// than the file spells out.
func (r *jsonReader) readString() (string, error) {
	column := r.column()
	source := r.text[r.at:endOfString(r.text, r.at)]
	r.at += len(source)
	if !bytes.ContainsRune(source, '\\') {
		return string(source[1 : len(source)-1]), nil
	}
	r.garbage += unescapeGarbage + len(source)
	var decoded string
	if err := json.Unmarshal(source, &decoded); err != nil {
		return "", fileError(r.line, column, "is not a text that JSON has")
	}
	if n := strings.Count(decoded, "\ufffd"); n > 0 {
		source = bytes.ToLower(source)
		if n > bytes.Count(source, []byte("\ufffd"))+bytes.Count(source, []byte(`\ufffd`)) {
			return "", fileError(r.line, column, `has half a character (\ud800 to \udfff without its partner); complete or remove it`)
		}
	}
	return decoded, nil
}

// readItems reads a list, with its brackets.
func (r *jsonReader) readItems(depth int) ([]Value, error) {
	begin := len(r.items.open)
	for r.at++; r.peek() != ']'; {
		item, err := r.readValue(depth + 1)
		if err != nil {
			return nil, err
		}
		r.items.open = append(r.items.open, item)
	}
	r.at++
	return r.items.close(begin), nil
}

// readFields reads an object, with its braces.
func (r *jsonReader) readFields(depth int) (fields []Field, err error) {
	begin := len(r.fields.open)
	for r.at++; r.peek() != '}'; {
		f := Field{Line: r.line, Column: r.column()}
		if f.Name, err = r.readString(); err != nil {
			return nil, err
		}
		if r.jobs != nil && depth == 0 && f.Name == "jobs" && r.peek() == '[' {
			f.Value, err = r.readJobs()
		} else {
			f.Value, err = r.readValue(depth + 1)
		}
		if err != nil {
			return nil, err
		}
		r.fields.open = append(r.fields.open, f)
	}
	r.at++
	return r.fields.close(begin), nil
}

// readJobs passes the items of a list to the decoder, and returns the list without them.
func (r *jsonReader) readJobs() (Value, error) {
	list := Value{Kind: List, Line: r.line, Column: r.column()}
	r.values++
	if r.values > maxJobValues { // the list occurs again and again
		return r.readValue(1)
	}
	if err := r.jobs.expectJobs(countItems(r.text[r.at:]), list); err != nil {
		return list, err
	}
	values := r.values
	items := len(r.items.closed)
	fields := len(r.fields.closed)
	for r.at++; r.peek() != ']'; {
		r.values = 0
		r.garbage = 0
		job, err := r.readValue(2)
		if err == nil {
			r.jobs.memory.discard(r.values*valueGarbage + r.garbage)
			err = r.jobs.addJob(job)
		}
		if err != nil {
			return list, err
		}
		r.items.closed = r.items.closed[:items]
		r.fields.closed = r.fields.closed[:fields]
	}
	r.at++
	r.values = values
	return list, nil
}

// countItems returns how many items the list at the beginning of a valid text has.
func countItems(text []byte) int {
	if text[skipSeparators(text, 1)] == ']' {
		return 0
	}
	count := 1
	for i, depth := 1, 1; depth > 0; i++ {
		switch text[i] {
		case '"':
			i = endOfString(text, i) - 1
		case '[', '{':
			depth++
		case ']', '}':
			depth--
		case ',':
			if depth == 1 {
				count++
			}
		}
	}
	return count
}

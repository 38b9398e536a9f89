package jobfile

import (
	"bytes"
	"encoding/json/jsontext"
)

const (
	// maxDepth is how deep values may be nested. A job needs seven levels; the rest is for
	// payloads.
	maxDepth = 100
	// maxJobValues is how many values one job may have. The largest payload has 131,072.
	maxJobValues = 150_000
)

// allowRepeats leaves names that occur twice to the decoder. It reports them together with the other problems of a file,
// and also in formats other than JSON.
var allowRepeats = jsontext.AllowDuplicateNames(true)

// tokensOf reads a text in place, without a copy.
func tokensOf(text []byte) *jsontext.Decoder {
	return jsontext.NewDecoder(bytes.NewBuffer(text), allowRepeats)
}

// jsonReader converts the tokens of valid JSON to Values, which know their lines.
//
// It hands the items of the list "jobs" to the decoder one by one, and uses their memory again.
type jsonReader struct {
	text      []byte
	tokens    *jsontext.Decoder
	at        int // offset of the token that peek has found
	line      int
	lineStart int // offset at which the line begins
	jobs      *decoder
	values    int // how many the current job has, or the rest of the file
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
	if !jsontext.Value(text).IsValid(allowRepeats) {
		return Value{}, syntaxError(text)
	}
	r := &jsonReader{text: text, tokens: tokensOf(text), line: 1, jobs: jobs}
	if jobs != nil && r.peek() == '[' {
		return Value{Kind: List, Line: r.line, Column: r.column()}, nil
	}
	return r.readValue(0)
}

// peek finds the position of the next token, and returns its kind.
func (r *jsonReader) peek() jsontext.Kind {
	r.at = max(r.at, int(r.tokens.InputOffset()))
	for end := skipSeparators(r.text, r.at); r.at < end; r.at++ {
		if r.text[r.at] == '\n' {
			r.line++
			r.lineStart = r.at + 1
		}
	}
	return r.tokens.PeekKind()
}

// skip passes a bracket or a brace.
func (r *jsonReader) skip() {
	_, _ = r.tokens.ReadToken() // the text is valid
}

// readText reads a string without its escapes, or another scalar as the file spells it.
func (r *jsonReader) readText() string {
	token, _ := r.tokens.ReadToken() // the text is valid
	return token.String()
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
		v.Text = r.readText()
	case 'n':
		v.Text = r.readText()
	case 't', 'f':
		v.Kind = Bool
		v.Text = r.readText()
	default:
		v.Kind = Number
		v.Text = r.readText()
	}
	return v, err
}

// readItems reads a list, with its brackets.
func (r *jsonReader) readItems(depth int) ([]Value, error) {
	begin := len(r.items.open)
	for r.skip(); r.peek() != ']'; {
		item, err := r.readValue(depth + 1)
		if err != nil {
			return nil, err
		}
		r.items.open = append(r.items.open, item)
	}
	r.skip()
	return r.items.close(begin), nil
}

// readFields reads an object, with its braces.
func (r *jsonReader) readFields(depth int) (fields []Field, err error) {
	begin := len(r.fields.open)
	for r.skip(); r.peek() != '}'; {
		f := Field{Line: r.line, Column: r.column()}
		f.Name = r.readText()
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
	r.skip()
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
	for r.skip(); r.peek() != ']'; {
		r.values = 0
		job, err := r.readValue(2)
		if err == nil {
			r.jobs.memory.discard(r.values * valueGarbage)
			err = r.jobs.addJob(job)
		}
		if err != nil {
			return list, err
		}
		r.items.closed = r.items.closed[:items]
		r.fields.closed = r.fields.closed[:fields]
	}
	r.skip()
	r.values = values
	return list, nil
}

// countItems returns how many items the list at the beginning of a valid text has.
func countItems(text []byte) (count int) {
	tokens := tokensOf(text)
	for _, err := tokens.ReadToken(); err == nil && tokens.PeekKind() != ']'; err = tokens.SkipValue() {
		count++
	}
	return count
}

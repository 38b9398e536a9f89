package jobfile

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
)

// Kind is the type of a Value.
type Kind int

// The kinds of JSON.
const (
	Null Kind = iota
	Bool
	Number
	String
	List
	Object
)

func (k Kind) String() string {
	return [...]string{"null", "a boolean", "a number", "a text", "a list", "an object"}[k]
}

// Value is a part of a job file with its position. [Decode] converts it to jobs, so that
// formats other than JSON share the fields and the errors of JSON files.
type Value struct {
	Kind         Kind
	Line, Column int     // from 1
	Text         string  // of a String; of a Number and a Bool as JSON writes it; of a Null, empty if the file has only a gap
	Items        []Value // of a List
	Fields       []Field // of an Object, in the order of the file
	// Respelled reports whether the file spells a Number or Bool differently from Text, such as 0x10. Such a value is
	// refused where a string is expected.
	Respelled bool
}

// Field is one field of an object.
type Field struct {
	Name         string
	Line, Column int
	Value        Value
}

// field returns the field of an object with the given name.
func (v Value) field(name string) (Value, bool) {
	for _, f := range v.Fields {
		if f.Name == name {
			return f.Value, true
		}
	}
	return Value{}, false
}

// size estimates the bytes of memory that a value takes, with all that is in it.
func (v Value) size() int {
	const fieldBytes = 130
	n := fieldBytes + len(v.Text)
	for _, item := range v.Items {
		n += item.size()
	}
	for _, f := range v.Fields {
		n += f.Value.size()
	}
	return n
}

// appendJSON writes a value as JSON without white space. Fields keep the order of the file.
func (v Value) appendJSON(b *bytes.Buffer) {
	switch v.Kind {
	case Null:
		b.WriteString("null")
	case String:
		quote(b, v.Text)
	case List:
		b.WriteByte('[')
		for i, item := range v.Items {
			comma(b, i)
			item.appendJSON(b)
		}
		b.WriteByte(']')
	case Object:
		b.WriteByte('{')
		for i, f := range v.Fields {
			comma(b, i)
			quote(b, f.Name)
			b.WriteByte(':')
			f.Value.appendJSON(b)
		}
		b.WriteByte('}')
	default:
		b.WriteString(v.Text)
	}
}

func comma(b *bytes.Buffer, i int) {
	if i > 0 {
		b.WriteByte(',')
	}
}

// quote writes a text as JSON, without the escapes that only HTML needs.
func quote(b *bytes.Buffer, text string) {
	if !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' || r == '"' || r == '\\' }) { // most need no encoder
		b.WriteByte('"')
		b.WriteString(text)
		b.WriteByte('"')
		return
	}
	e := json.NewEncoder(b)
	e.SetEscapeHTML(false)
	if err := e.Encode(text); err != nil { // does not happen for texts
		b.WriteString(strconv.Quote(text))
		return
	}
	b.Truncate(b.Len() - 1) // removes the line end
}

package payloadcheck

import (
	"bytes"
	"encoding/json/jsontext"
	"iter"
	"slices"
)

// A member is a field of an object, or an element of a list, by its offsets in a payload.
type member struct {
	path              jsontext.Pointer
	start, value, end int // start is that of its name, if it has one
}

const space = " \t\r\n"

// members iterates over the members of the outermost value, which must be valid JSON. Each has the path of that one step.
func members(data []byte) iter.Seq[member] {
	return func(yield func(member) bool) {
		dec := jsontext.NewDecoder(bytes.NewBuffer(data), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
		read := func() (start int, ok bool) {
			value, err := dec.ReadValue()
			return int(dec.InputOffset()) - len(value), err == nil
		}
		begin, _ := dec.ReadToken()
		kind := begin.Kind()
		for kind == '{' || kind == '[' {
			start, ok := read()
			value := start
			if ok && kind == '{' {
				value, ok = read()
			}
			if !ok || !yield(member{dec.StackPointer(), start, value, int(dec.InputOffset())}) {
				return
			}
		}
	}
}

// memberAt returns the first member with a path, and whether there is one. Otherwise it returns the innermost value on the
// way there.
func memberAt(data []byte, path jsontext.Pointer) (at member, ok bool) {
	const depthMax = 32 // each step is a pass over the data
	at.end = len(data)
	for i, name := range slices.Collect(path.Tokens()) {
		ok = false
		for m := range members(data[at.value:at.end]) {
			if ok = i < depthMax && m.path.LastToken() == name; ok {
				at = member{path, at.value + m.start, at.value + m.value, at.value + m.end}
				break
			}
		}
		if !ok {
			break
		}
	}
	return at, ok
}

func (m member) isNamed() bool { return m.start < m.value }

// replaced returns a copy of data in which m has another value.
func (m member) replaced(data []byte, value string) []byte {
	return slices.Concat(data[:m.value], []byte(value), data[m.end:])
}

// blank overwrites m and one comma next to it with spaces, so that all other members keep their offsets.
func (m member) blank(data []byte) {
	from, to := m.start, m.end
	if after := bytes.TrimLeft(data[to:], space); after[0] == ',' {
		to = len(data) - len(after) + 1
	} else if before := bytes.TrimRight(data[:from], space); before[len(before)-1] == ',' {
		from = len(before) - 1
	}
	copy(data[from:to], bytes.Repeat([]byte(" "), to-from))
}

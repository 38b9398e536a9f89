package typedjson

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"strings"
)

// An error is stored and shown to people who may not read payloads. The errors of encoding/json quote values and the
// keys of maps, and those of a type's own methods quote anything, and name no field. So after an error, this file tries
// each part of the value alone to find the field, and describes it with words that come only from the type.

// depthMax ends the search in a cycle, and keeps the path short.
const depthMax = 16

// A redactedError has a text of its own, and lets errors.Is and errors.As see its cause.
type redactedError struct {
	text  string
	cause error
}

func (e *redactedError) Error() string { return e.text }
func (e *redactedError) Unwrap() error { return e.cause }

// whyUndecodable says where JSON does not fit a type.
func whyUndecodable(data []byte, t reflect.Type) string {
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(data, new(json.RawMessage))); ok {
		return fmt.Sprintf("it is not JSON (at byte %d)", syntax.Offset)
	}
	at := jsonPart{data: bytes.TrimSpace(data), t: t}
	path := ""
	for range depthMax {
		step, inner := at.firstUndecodable()
		if step == "" {
			break
		}
		path, at = path+step, inner
	}
	kinds := map[byte]string{'{': "object", '[': "array", '"': "string", 't': "bool", 'f': "bool", 'n': "null"}
	text := "cannot unmarshal " + cmp.Or(kinds[at.data[0]], "number")
	if path != "" {
		text += " into " + fieldOfType(path, at.t)
	}
	return text + faultOf(at.t)
}

// A jsonPart is a JSON value, and the type that it is decoded into.
type jsonPart struct {
	data []byte
	t    reflect.Type
}

// firstUndecodable returns the first member that cannot be decoded, and the step of the path that leads there. The
// step is empty if the fault lies with p itself.
func (p jsonPart) firstUndecodable() (step string, _ jsonPart) {
	t := pointedTo(p.t)
	fails := func(data []byte, t reflect.Type) bool { return json.Unmarshal(data, reflect.New(t).Interface()) != nil }
	if decodesItself(t) || faultOf(t) != "" {
		return "", p
	}
	i := 0
	for name, data := range members(p.data) {
		switch kind, isObject := t.Kind(), p.data[0] == '{'; {
		case kind == reflect.Struct && isObject:
			for _, f := range reflect.VisibleFields(t) {
				if known := nameOf(f); known != "" && strings.EqualFold(known, name) && fails(objectOf(name, data), t) {
					return "." + known, jsonPart{data, f.Type}
				}
			}
		case kind == reflect.Map && isObject && fails(data, t.Elem()):
			return "[*]", jsonPart{data, t.Elem()}
		case (kind == reflect.Slice || kind == reflect.Array) && !isObject && fails(data, t.Elem()):
			return fmt.Sprintf("[%d]", i), jsonPart{data, t.Elem()}
		}
		i++
	}
	return "", p
}

// members iterates over a valid JSON object, or over an array, whose members have no names.
func members(data []byte) iter.Seq2[string, json.RawMessage] {
	return func(yield func(string, json.RawMessage) bool) {
		dec := json.NewDecoder(bytes.NewReader(data))
		begin, _ := dec.Token()
		for dec.More() {
			var name string
			if begin == json.Delim('{') {
				token, _ := dec.Token()
				name, _ = token.(string)
			}
			var value json.RawMessage
			if dec.Decode(&value) != nil || !yield(name, value) {
				return
			}
		}
	}
}

// objectOf returns a JSON object with one member.
func objectOf(name string, value json.RawMessage) []byte {
	object, _ := json.Marshal(map[string]json.RawMessage{name: value}) // the value is valid
	return object
}

// whyUnencodable says which part of a value cannot be encoded.
func whyUnencodable(v reflect.Value) string {
	path := ""
descend:
	for range depthMax {
		for step, part := range parts(v) {
			if part.CanAddr() { // a pointer finds all methods that encode
				part = part.Addr()
			}
			if _, err := json.Marshal(part.Interface()); err != nil {
				path, v = path+step, part
				continue descend
			}
		}
		break
	}
	return "cannot marshal " + fieldOfType(path, v.Type()) + faultOf(v.Type())
}

// parts iterates over what encoding/json encodes of a value, each with the step of the path that leads there.
func parts(v reflect.Value) iter.Seq2[string, reflect.Value] {
	return func(yield func(string, reflect.Value) bool) {
		if v.Kind() == reflect.Pointer && !v.IsNil() {
			v = v.Elem()
		}
		switch kind, p := v.Kind(), reflect.PointerTo(v.Type()); {
		case EncodesItself(p), p.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		case (kind == reflect.Interface || kind == reflect.Pointer) && !v.IsNil():
			yield("", v.Elem())
		case kind == reflect.Struct:
			for _, f := range reflect.VisibleFields(v.Type()) {
				field, err := v.FieldByIndexErr(f.Index)
				if err != nil || nameOf(f) == "" || !field.CanInterface() {
					continue
				}
				isOmitted := field.IsZero() && strings.Contains(f.Tag.Get("json"), ",omitzero")
				if !isOmitted && !yield("."+nameOf(f), field) {
					return
				}
			}
		case kind == reflect.Map:
			for _, element := range v.Seq2() {
				if !yield("[*]", element) {
					return
				}
			}
		case kind == reflect.Slice, kind == reflect.Array:
			for i := 0; i < v.Len() && yield(fmt.Sprintf("[%d]", i), v.Index(i)); {
				i++
			}
		}
	}
}

// nameOf returns the name of a field in JSON, or "" if it has none.
func nameOf(f reflect.StructField) string {
	tag := f.Tag.Get("json")
	name, _, _ := strings.Cut(tag, ",")
	if tag == "-" || !f.IsExported() || (name == "" && f.Anonymous && pointedTo(f.Type).Kind() == reflect.Struct) {
		return ""
	}
	return cmp.Or(name, f.Name)
}

// faultOf returns why encoding/json refuses each value of a struct type, as for a tag, or else "".
func faultOf(t reflect.Type) string {
	if t = pointedTo(t); t.Kind() == reflect.Struct && !decodesItself(t) {
		if err := json.Unmarshal([]byte("{}"), reflect.New(t).Interface()); err != nil {
			return " (" + err.Error() + ")"
		}
	}
	return ""
}

func fieldOfType(path string, t reflect.Type) string {
	if path == "" {
		return fmt.Sprintf("a value of type %v", pointedTo(t))
	}
	return fmt.Sprintf("field %s of type %v", strings.TrimPrefix(path, "."), pointedTo(t))
}

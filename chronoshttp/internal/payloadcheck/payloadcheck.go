// Package payloadcheck finds the mistakes in a payload that a person has typed, and says where they are. Its texts quote
// the payload, so they are only for that person, and must not be stored or logged.
package payloadcheck

import (
	"bytes"
	"cmp"
	jsonv1 "encoding/json"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/chronos-go/chronos/internal/bridge"
)

// A Mistake is one thing that is wrong with a payload.
type Mistake struct {
	Detail string
	// Line and Column count from 1, the column in characters. They are 0 if the mistake has no place.
	Line, Column int
}

// mistakesMax bounds the work, because each mistake costs one pass over the payload.
const mistakesMax = 10

// Syntax returns the first place at which a payload is not JSON. An empty payload has no mistake.
func Syntax(payload []byte) []Mistake {
	if len(payload) == 0 {
		return nil
	}
	err := json.Unmarshal(payload, new(jsontext.Value), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	bad, ok := errors.AsType[*jsontext.SyntacticError](err)
	if !ok {
		return nil
	}
	return []Mistake{mistakeAt(payload, int(bad.ByteOffset), fmt.Sprintf("this is not JSON: %s", syntaxText(bad)))}
}

// Against returns what keeps a handler from decoding a payload, and the fields that it would ignore.
func Against(t *bridge.PayloadType, payload []byte) (found []Mistake) {
	if t.Type == nil {
		if text := string(bytes.TrimSpace(payload)); text != "" && text != "{}" {
			return []Mistake{{Detail: "the function of this job takes no payload, and would ignore it"}}
		}
		return nil
	}
	if bad := Syntax(payload); bad != nil || len(payload) == 0 {
		return bad
	}
	defer func() {
		if cause := recover(); cause != nil {
			found = []Mistake{{Detail: fmt.Sprintf("the type %v panics on this payload: %v", t.Type, cause)}}
		}
	}()
	refusal := t.Decode(payload)
	found = locate(t.Type, payload, refusal != nil)
	switch {
	case len(found) > 0:
		return found
	case refusal != nil:
		return []Mistake{{Detail: "the payload " + refusal.Error()}}
	}
	return ignoredByMethod(t.Type, payload)
}

// strict decodes as encoding/json does, but stops at an unknown field, and its errors have places.
var strict = json.JoinOptions(jsonv1.DefaultOptionsV1(), jsonv1.ReportErrorsWithLegacySemantics(false), json.RejectUnknownMembers(true))

// locate lists the unknown fields of valid JSON, up to the first value that does not fit. That value counts only if the
// handler refuses the payload, because these options also refuse some types that the handler's decoder accepts.
func locate(t reflect.Type, payload []byte, isRefused bool) (found []Mistake) {
	rest := bytes.Clone(payload)
	for len(found) < mistakesMax {
		bad, ok := errors.AsType[*json.SemanticError](json.Unmarshal(rest, reflect.New(t).Interface(), strict))
		if !ok {
			break
		}
		m, isMember := memberAt(rest, bad.JSONPointer)
		if !errors.Is(bad.Err, json.ErrUnknownName) || !isMember {
			if isRefused {
				found = append(found, mistakeAt(payload, m.value, misfitText(bad)))
			}
			break
		}
		found = append(found, unknownField(payload, m))
		m.blank(rest)
	}
	return found
}

// ignoredByMethod finds the unknown fields of a type that decodes itself. No option reaches its method, so a field counts
// as unknown if values of all kinds in its place give the same result.
func ignoredByMethod(t reflect.Type, payload []byte) (found []Mistake) {
	const bytesMax = 4 << 20 // of all payloads that are tried for one kind of value
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if !reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return nil
	}
	want := decoded(t, payload)
	tried := 0
	for m := range members(payload) {
		if tried += len(payload); want == nil || tried > bytesMax || len(found) == mistakesMax {
			break
		}
		isIgnored := m.isNamed()
		for _, other := range []string{`"?"`, `7`, `true`, `[[]]`, `{"?":7}`} {
			isIgnored = isIgnored && reflect.DeepEqual(want, decoded(t, m.replaced(payload, other)))
		}
		if isIgnored {
			found = append(found, unknownField(payload, m))
		}
	}
	return found
}

// decoded returns a pointer to the decoded value, or nil if the type refuses the data.
func decoded(t reflect.Type, data []byte) (value any) {
	defer func() { _ = recover() }() // a method need not expect the values that are tried
	into := reflect.New(t).Interface()
	if jsonv1.Unmarshal(data, into) != nil {
		return nil
	}
	return into
}

func unknownField(payload []byte, m member) Mistake {
	return mistakeAt(payload, m.start, fmt.Sprintf("the handler does not know the field %s", fieldName(m.path)))
}

func syntaxText(bad *jsontext.SyntacticError) string {
	if errors.Is(bad.Err, io.ErrUnexpectedEOF) {
		return "it ends too early"
	}
	return fmt.Sprint(bad.Err)
}

var kindNames = map[jsontext.Kind]string{'{': "an object", '[': "a list", '"': "a text", '0': "a number", 't': "true", 'f': "false", 'n': "null"}

// misfitText says which value does not fit its type.
func misfitText(bad *json.SemanticError) string {
	subject := "the payload"
	if bad.JSONPointer != "" {
		subject = "the field " + fieldName(bad.JSONPointer)
	}
	if bad.Err != nil {
		return fmt.Sprintf("%s is not a valid %v: %v", subject, bad.GoType, bad.Err)
	}
	return fmt.Sprintf("%s is %s, but the handler takes the type %v", subject, cmp.Or(kindNames[bad.JSONKind], "another value"), bad.GoType)
}

// fieldName writes the pointer /items/0/sku as "items.0.sku", in quotes.
func fieldName(path jsontext.Pointer) string {
	return strconv.Quote(strings.Join(slices.Collect(path.Tokens()), "."))
}

func mistakeAt(payload []byte, offset int, detail string) Mistake {
	before := payload[:min(offset, len(payload))]
	line := before[bytes.LastIndexByte(before, '\n')+1:]
	return Mistake{Detail: detail, Line: 1 + bytes.Count(before, []byte("\n")), Column: 1 + utf8.RuneCount(line)}
}

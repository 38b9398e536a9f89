package chronoshttp

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/apijson"
	"github.com/chronos-go/chronos/internal/bridge"
)

// The decoder's errors quote values, which may be secrets. So the answers in this file use only their places and types.

// syntaxProblem explains why a body is not JSON.
func syntaxProblem(err error) problem {
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	if !ok || errors.Is(err, io.ErrUnexpectedEOF) {
		return invalid("body", "is cut off")
	}
	return invalid("body", fmt.Sprintf("is not JSON (at byte %d)", syntax.ByteOffset))
}

// decodingProblem explains why a body that anyJSON accepts cannot be decoded.
func decodingProblem(err error) problem {
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		if errors.Is(err, jsontext.ErrDuplicateName) {
			return invalid(fieldAt(syntax.JSONPointer), "appears twice; leave one of them out")
		}
		return invalid(fieldAt(syntax.JSONPointer), `has half a character (\ud800 to \udfff without its partner); complete or remove it`)
	}
	if wrong, ok := errors.AsType[*json.SemanticError](err); ok && wrong.GoType != nil {
		return invalid(fieldAt(wrong.JSONPointer), whatIsWrong(wrong))
	}
	return invalid("body", "is not what this call takes")
}

var (
	timeType     = reflect.TypeFor[time.Time]()
	durationType = reflect.TypeFor[apijson.Duration]()

	kindNames = map[jsontext.Kind]string{'"': "a text", '0': "a number", 't': "true or false", 'f': "true or false", '{': "an object", '[': "a list"}
)

// whatIsWrong says why a value does not fit its field, and what to write instead.
func whatIsWrong(e *json.SemanticError) string {
	got, want := kindNames[e.JSONKind], kindNames[kindFor(e.GoType)]
	switch {
	case errors.Is(e, json.ErrUnknownName):
		return "is not a field of this call"
	case e.GoType == durationType && e.JSONKind == '0':
		return `has no unit; write it as text, such as "90s" or "5m"`
	case got != want && e.JSONPointer.LastToken() == "payload":
		return fmt.Sprintf("is %s where a text is wanted; send a JSON value as payload_json", got)
	case got != want:
		return fmt.Sprintf("is %s where %s is wanted", got, want)
	case e.GoType == timeType:
		return "needs RFC 3339, as in 2026-01-02T15:04:05Z"
	case e.GoType == durationType:
		return "is not a duration; write it like 90s, 5m or 1h30m"
	case e.GoType.Kind() != reflect.Float64 && strings.ContainsAny(string(e.JSONValue), ".eE"):
		return "is not a whole number; write it without a decimal point or an exponent"
	}
	return "is out of range"
}

// kindFor returns the kind of JSON value that a type is decoded from.
func kindFor(t reflect.Type) jsontext.Kind {
	switch kind := t.Kind(); {
	case kind == reflect.String || t == timeType || t == durationType:
		return '"'
	case kind == reflect.Bool:
		return 't'
	case kind == reflect.Struct || kind == reflect.Map:
		return '{'
	case kind == reflect.Slice:
		return '['
	}
	return '0'
}

// fieldAt returns the name that errors have for a place in a body: "triggers[2].at" for "/triggers/2/at".
func fieldAt(pointer jsontext.Pointer) string {
	var name strings.Builder
	for token := range pointer.Tokens() {
		if _, err := strconv.ParseUint(token, 10, 32); err == nil {
			name.WriteString("[" + token + "]")
		} else {
			name.WriteString("." + bridge.Shorten(token))
		}
	}
	return cmp.Or(strings.TrimPrefix(name.String(), "."), "body")
}

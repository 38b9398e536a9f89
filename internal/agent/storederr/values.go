package storederr

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"unicode"

	"github.com/chronos-go/chronos/internal/agent/typedjson"
	"github.com/chronos-go/chronos/store"
)

// maxField is how many bytes of JSON a hidden field may have, so that it leaves room for its error.
const maxField = 1 << 10

// wrappingPackages have unexported errors for which no handler can ask. Those of Chronos also steer the attempt.
var wrappingPackages = []string{"errors", "fmt", module, module + "/dispatch", module + "/internal/errs", module + "/internal/agent/typedjson", stepsPackage}

const (
	module       = "github.com/chronos-go/chronos"
	stepsPackage = module + "/internal/agent/steps"
)

// encode returns the stored form of one error, nil if it has none. It has the hidden fields that are numbers or booleans,
// and those whose text mayStore accepts.
func encode(original error, mayStore func(text string) bool) *store.ErrorValue {
	t := reflect.TypeOf(original)
	if isWrapper(t) {
		return nil
	}
	v := &store.ErrorValue{Type: t.String()}
	for _, field := range errorFields(original) {
		text := ""
		if !field.IsNil() {
			text = cut(fmt.Sprint(field), maxText)
		}
		v.Inner = append(v.Inner, text)
	}
	v.Json, _ = json.Marshal(original) // after an error, decode fails
	hidesAll := !decode(v, reflect.New(t).Interface())
	if hidesAll {
		v.Json = []byte("{}")
	}
	if !typedjson.EncodesItself(t) {
		addressable := reflect.New(t)
		addressable.Elem().Set(reflect.ValueOf(original))
		v.Hidden = encodeFields(hiddenFields(addressable, hidesAll), mayStore)
	}
	if !isUsable(v, t) {
		return nil
	}
	return v
}

// isUsable reports whether a value can be restored so far that its method Error does not panic.
func isUsable(v *store.ErrorValue, t reflect.Type) bool {
	defer func() { _ = recover() }()
	restored := reflect.New(t)
	if !decode(v, restored.Interface()) {
		return false
	}
	_ = restored.Elem().Interface().(error).Error()
	return true
}

func isWrapper(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return slices.Contains(wrappingPackages, t.PkgPath()) && unicode.IsLower(rune(t.Name()[0]))
}

// encodeFields returns fields as a JSON object, nil if none is stored. An error is stored as its text.
func encodeFields(fields map[string]reflect.Value, mayStore func(text string) bool) []byte {
	object := map[string]json.RawMessage{}
	for path, field := range fields {
		if field.IsZero() {
			continue
		}
		if field.Type() == errorType {
			text := cut(fmt.Sprint(field), maxField/2)
			field = reflect.ValueOf(&text).Elem()
		}
		data, err := json.Marshal(field.Addr().Interface()) // a pointer finds all methods that encode
		if err != nil || len(data) > maxField {
			continue
		}
		text := string(data)
		if field.Kind() == reflect.String {
			text = field.String()
		}
		if field.Kind() == reflect.Bool || field.CanInt() || field.CanUint() || field.CanFloat() || mayStore(text) {
			object[path] = data
		}
	}
	if len(object) == 0 {
		return nil
	}
	data, _ := json.Marshal(object) // it has only valid JSON
	return data
}

// decode restores an error in what target points to. JSON skips the fields of type error, which get only their texts.
func decode(v *store.ErrorValue, target any) bool {
	// Decoding into target itself would change the error to which it may point already.
	restored := reflect.New(reflect.TypeOf(target).Elem())
	var skipped *json.UnmarshalTypeError
	if err := json.Unmarshal(v.Json, restored.Interface()); err != nil && (!errors.As(err, &skipped) || skipped.Type != errorType) {
		return false
	}
	for i, field := range errorFields(restored.Interface()) {
		if i < len(v.Inner) && v.Inner[i] != "" {
			field.Set(reflect.ValueOf(errors.New(v.Inner[i])))
		}
	}
	decodeFields(v.Hidden, hiddenFields(restored, true))
	reflect.ValueOf(target).Elem().Set(restored.Elem())
	return true
}

// decodeFields sets the fields that encodeFields has stored. One whose type has changed since stays zero.
func decodeFields(data []byte, fields map[string]reflect.Value) {
	var object map[string]json.RawMessage
	_ = json.Unmarshal(data, &object)
	for path, value := range object {
		field, exists := fields[path]
		var text string
		switch {
		case !exists:
		case field.Type() != errorType:
			_ = json.Unmarshal(value, field.Addr().Interface())
		case json.Unmarshal(value, &text) == nil:
			field.Set(reflect.ValueOf(errors.New(text)))
		}
	}
}

// hiddenFields returns the fields that JSON leaves out of the struct behind a pointer, by their paths. Those are the
// unexported ones, or all with hidesAll. It leaves out pointers and maps, which may lead to a client and its keys.
func hiddenFields(v reflect.Value, hidesAll bool) map[string]reflect.Value {
	for v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	if v.Kind() != reflect.Struct {
		return nil
	}
	fields := map[string]reflect.Value{}
	for i := range v.NumField() {
		f := v.Type().Field(i)
		pointer := reflect.NewAt(f.Type, v.Field(i).Addr().UnsafePointer()) // through it, an unexported field can be set
		choosesFields := typedjson.EncodesItself(pointer.Type())
		isHidden := hidesAll || !f.IsExported()
		switch kind := f.Type.Kind(); {
		case f.Tag.Get("json") == "-":
		case kind == reflect.Struct && !choosesFields:
			for path, inner := range hiddenFields(pointer, isHidden) {
				fields[f.Name+"."+path] = inner
			}
		case isHidden && (kind == reflect.Struct || f.Type == errorType || isPlain(f.Type)):
			fields[f.Name] = pointer.Elem()
		}
	}
	return fields
}

// isPlain reports whether a type is a boolean, a number, a string, or a list of those.
func isPlain(t reflect.Type) bool {
	if t.Kind() == reflect.Slice || t.Kind() == reflect.Array {
		t = t.Elem()
	}
	return t.Kind() <= reflect.Float64 || t.Kind() == reflect.String
}

var errorType = reflect.TypeFor[error]()

// errorFields lists the exported fields of type error in a struct, also behind pointers.
func errorFields(of any) (fields []reflect.Value) {
	v := reflect.ValueOf(of)
	for v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	if v.Kind() != reflect.Struct {
		return nil
	}
	for i := range v.NumField() {
		if f := v.Type().Field(i); f.IsExported() && f.Type == errorType {
			fields = append(fields, v.Field(i))
		}
	}
	return fields
}

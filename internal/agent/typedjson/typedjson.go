// Package typedjson owns the rules for the program's own types in JSON, which typed payloads and the results of steps
// share: which types can be stored, and which stored values fit a type. It must not know jobs, steps or the public errors.
package typedjson

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
)

// Decode decodes JSON into a T. It ignores unknown fields, because another release of the program may
// have them. But it refuses an object in which all fields are unknown, because that object was meant for
// another type. Its error continues a sentence: "is not a ...".
func Decode[T any](data []byte) (value T, err error) {
	if len(data) == 0 {
		return value, nil
	}
	err = json.Unmarshal(data, &value)
	if v := reflect.Indirect(reflect.ValueOf(&value).Elem()); err == nil && v.Kind() == reflect.Struct && v.NumField() > 0 && v.IsZero() {
		err = checkSomeFieldIsKnown[T](data)
	}
	if err != nil {
		err = fmt.Errorf("is not a %v: %w", reflect.TypeFor[T](), err)
	}
	return value, err
}

// checkSomeFieldIsKnown refuses a JSON object that has fields, but no field of T. It decodes the fields one by
// one, so that encoding/json decides which names match.
func checkSomeFieldIsKnown[T any](data []byte) (err error) {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(data, &fields) // what is no object has no fields
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		one, _ := json.Marshal(map[string]json.RawMessage{name: fields[name]})
		strict := json.NewDecoder(bytes.NewReader(one))
		strict.DisallowUnknownFields()
		if err = strict.Decode(new(T)); err == nil {
			break
		}
	}
	return err
}

// CheckType refuses a type whose values JSON would lose. Its error continues a sentence: "of type ...".
func CheckType(t reflect.Type) error {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if p := reflect.PointerTo(t); p.Implements(reflect.TypeFor[json.Unmarshaler]()) || p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return nil
	}
	switch kind := t.Kind(); {
	case kind == reflect.Struct && t.NumField() > 0 && !slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported):
		return fmt.Errorf("of type %v has no exported field, so JSON would store nothing of it", t)
	case kind == reflect.Chan, kind == reflect.Func, kind == reflect.Complex64, kind == reflect.Complex128, kind == reflect.Interface && t.NumMethod() > 0:
		return fmt.Errorf("of type %v cannot be read from JSON; use a struct with exported fields", t)
	}
	return nil
}

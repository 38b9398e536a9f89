// Package typedjson owns the rules for the program's own types in JSON, which typed payloads and the results of steps
// share: which types can be stored, and which stored values fit a type. It must not know jobs, steps or the public errors.
package typedjson

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
)

// Encode encodes a value. It takes a pointer, because that finds all methods that encode. Its error quotes no value,
// and continues a sentence: "cannot be stored as JSON: ...".
func Encode[T any](value *T) ([]byte, error) {
	data, err := json.Marshal(value)
	return data, encodingError(value, err)
}

// EncodeUnescaped is Encode without its six bytes for each '<', '>' and '&', which can triple an HTML document.
func EncodeUnescaped[T any](value *T) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), encodingError(value, err)
}

// EncodeAny is CheckType and EncodeUnescaped for a value whose type is known only at run time.
func EncodeAny(value any) ([]byte, error) {
	if value != nil {
		if err := CheckType(reflect.TypeOf(value)); err != nil {
			return nil, err
		}
		addressable := reflect.New(reflect.TypeOf(value)) // as in Encode
		addressable.Elem().Set(reflect.ValueOf(value))
		value = addressable.Interface()
	}
	return EncodeUnescaped(&value)
}

func encodingError(value any, err error) error {
	if err == nil {
		return nil
	}
	return &redactedError{"cannot be stored as JSON: " + whyUnencodable(reflect.ValueOf(value)), err}
}

// Unmarshal decodes JSON into a T, and no data into the zero T. Its error quotes no value, and continues a sentence:
// "is not a ...".
func Unmarshal[T any](data []byte) (value T, err error) {
	if len(data) == 0 {
		return value, nil
	}
	if err := json.Unmarshal(data, &value); err != nil {
		return value, decodingError[T](whyUndecodable(data, reflect.TypeFor[T]()), err)
	}
	return value, nil
}

// Decode is Unmarshal, which ignores unknown fields, because another release of the program may have them. But Decode
// refuses an object in which all fields are unknown, because that object was meant for another type.
func Decode[T any](data []byte) (value T, err error) {
	value, err = Unmarshal[T](data)
	if v := reflect.Indirect(reflect.ValueOf(&value).Elem()); err == nil && v.Kind() == reflect.Struct && v.NumField() > 0 && v.IsZero() {
		if err := checkSomeFieldIsKnown[T](data); err != nil {
			return value, decodingError[T]("the object has no field of that type", err)
		}
	}
	return value, err
}

func decodingError[T any](why string, cause error) error {
	return &redactedError{fmt.Sprintf("is not a %v: %s", reflect.TypeFor[T](), why), cause}
}

// checkSomeFieldIsKnown refuses a JSON object that has fields, but no field of T. It decodes the fields one by
// one, so that encoding/json decides which names match.
func checkSomeFieldIsKnown[T any](data []byte) (err error) {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(data, &fields) // what is no object has no fields
	for name, value := range fields {
		strict := json.NewDecoder(bytes.NewReader(objectOf(name, value)))
		strict.DisallowUnknownFields()
		if err = strict.Decode(new(T)); err == nil {
			break
		}
	}
	return err
}

// CheckType refuses a type whose values JSON would lose. Its error continues a sentence: "of type ...".
func CheckType(t reflect.Type) error {
	t = pointedTo(t)
	switch kind := t.Kind(); {
	case decodesItself(t):
	case kind == reflect.Struct && t.NumField() > 0 && !slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported):
		return fmt.Errorf("of type %v has no exported field, so JSON would store nothing of it", t)
	case kind == reflect.Chan, kind == reflect.Func, kind == reflect.Complex64, kind == reflect.Complex128, kind == reflect.Interface && t.NumMethod() > 0:
		return fmt.Errorf("of type %v cannot be read from JSON; use a struct with exported fields", t)
	}
	return nil
}

// HasNoFields reports whether a type is a struct without fields, or points to one.
func HasNoFields(t reflect.Type) bool {
	t = pointedTo(t)
	return t.Kind() == reflect.Struct && t.NumField() == 0
}

// pointedTo returns the type that a pointer type points to, and any other type as it is.
func pointedTo(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// decodesItself reports whether encoding/json leaves the decoding of a type to a method.
func decodesItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[json.Unmarshaler]()) || p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) || decodesFromStream(p)
}

// EncodesItself reports whether a type has a method that writes its JSON.
func EncodesItself(t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || encodesToStream(t)
}

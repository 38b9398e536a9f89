package chronos

import (
	"encoding/base64"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// FieldChange is a field in which two definitions of a job differ.
type FieldChange struct {
	// Field is its name in job files and in the HTTP API, for example retry.max_attempts or
	// labels[team].
	Field string
	// Before and After are texts, numbers, booleans or lists of these, and nil if the field is not
	// set. Durations and schedules are texts. A secret is always SecretKept, as a text.
	Before, After any
}

// String returns the field with both values.
func (c FieldChange) String() string {
	text := func(v any) string {
		if v == nil {
			return "not set"
		}
		return fmt.Sprintf("%v", v)
	}
	return c.Field + ": " + text(c.Before) + " -> " + text(c.After)
}

// nonDefinitionFields are the fields of Job that are not part of its definition.
var nonDefinitionFields = map[string]bool{"ID": true, "Note": true, "Version": true, "State": true}

// Diff returns what changes from this definition to another one, sorted by field. Both jobs have to
// come from reads, for example Versions, or from Check: these fill in defaults. A secret counts as a
// change only if it is added or removed.
func (j Job) Diff(other Job) (out []FieldChange) {
	before, after := flatten(j), flatten(other)
	paths := maps.Clone(before)
	maps.Copy(paths, after)
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		if !reflect.DeepEqual(before[path], after[path]) {
			out = append(out, FieldChange{Field: path, Before: before[path], After: after[path]})
		}
	}
	return out
}

// flatValues has the values of all fields that are set, by path.
type flatValues map[string]any

// flatten returns the non-zero fields of a job's definition by path, such as "retry.max_attempts".
func flatten(j Job) flatValues {
	out := flatValues{}
	v := reflect.ValueOf(j)
	for i := range v.NumField() {
		if name := v.Type().Field(i).Name; !nonDefinitionFields[name] {
			out.add(snakeCase(name), v.Field(i))
		}
	}
	return out
}

// add stores v under path, unless it is zero. Structs and maps get one entry for each field or key,
// such as "retry.max_attempts" or "labels[env]". A value with a String method is stored as that
// text.
func (f flatValues) add(path string, v reflect.Value) {
	if v.IsZero() {
		return
	}
	if v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	if _, ok := v.Interface().(fmt.Stringer); ok {
		if text := plainValue(v); text != "" {
			f[path] = text
		}
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			f.add(path+"."+snakeCase(v.Type().Field(i).Name), v.Field(i))
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			f[path+"["+key.String()+"]"] = plainValue(v.MapIndex(key))
		}
	case reflect.Slice:
		f.addList(path, v)
	default:
		f[path] = plainValue(v)
	}
}

// addList adds a list as one value. Bytes are a text, or base64 if they are not UTF-8.
func (f flatValues) addList(path string, v reflect.Value) {
	if v.Len() == 0 {
		return
	}
	if v.Type().Elem().Kind() == reflect.Uint8 {
		if b := v.Bytes(); utf8.Valid(b) {
			f[path] = string(b)
		} else {
			f[path+"_base64"] = base64.StdEncoding.EncodeToString(b)
		}
		return
	}
	list := make([]any, v.Len())
	for i := range list {
		list[i] = plainValue(v.Index(i))
	}
	f[path] = list
}

// plainValue returns a value without its named type. A type with a method String decides by it what is shown:
// so secrets stay hidden.
func plainValue(v reflect.Value) any {
	if s, ok := v.Interface().(fmt.Stringer); ok {
		return s.String()
	}
	if v.Kind() == reflect.String {
		return v.String()
	}
	return v.Interface()
}

// snakeCase writes "MaxAttempts" as "max_attempts", and "URL" as "url".
func snakeCase(name string) string {
	var b strings.Builder
	lower := false
	for _, r := range name {
		if unicode.IsUpper(r) && lower {
			b.WriteByte('_')
		}
		lower = unicode.IsLower(r)
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}

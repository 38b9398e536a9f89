// Package fields compares two values of a struct type, field by field.
package fields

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

// Change is a field that has another value.
type Change struct {
	Path          string // such as retry.max_attempts or labels[team]
	Before, After any    // nil: it is not set
}

// Diff returns the fields in which two values of the same struct type differ, sorted by path. It ignores
// the given fields of the outer struct.
func Diff[T any](before, after T, ignored map[string]bool) []Change {
	a, b := flatten(before, ignored), flatten(after, ignored)
	paths := maps.Clone(a)
	maps.Copy(paths, b)
	var out []Change
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		if !reflect.DeepEqual(a[path], b[path]) {
			out = append(out, Change{path, a[path], b[path]})
		}
	}
	return out
}

// flatValues has the values of all fields that are set, by path.
type flatValues map[string]any

// flatten returns the non-zero fields of a struct by path, such as "retry.max_attempts", except the
// ignored ones.
func flatten(of any, ignored map[string]bool) flatValues {
	out := flatValues{}
	v := reflect.ValueOf(of)
	for i := range v.NumField() {
		if name := v.Type().Field(i).Name; !ignored[name] {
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
		if text := plain(v); text != "" {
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
			f[path+"["+key.String()+"]"] = plain(v.MapIndex(key))
		}
	case reflect.Slice:
		f.addList(path, v)
	default:
		f[path] = plain(v)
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
		list[i] = plain(v.Index(i))
	}
	f[path] = list
}

// plain returns a value without its named type. A type with a method String decides by it what is shown:
// so secrets stay hidden.
func plain(v reflect.Value) any {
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

package story

import (
	"fmt"
	"reflect"
	"strings"
)

// String describes the job and its events, one to a line.
func (c Case) String() string {
	lines := []string{describe(reflect.ValueOf(c.Plan))}
	for _, e := range c.Events() {
		head := fmt.Sprint("  at ", e.At, " ", e.Action, " ")
		e.At = 0
		e.Action = ""
		e.Job = ""
		lines = append(lines, strings.TrimSuffix(head+describe(reflect.ValueOf(e)), " {}"))
	}
	return strings.Join(lines, "\n")
}

func (d Difference) String() string {
	was := reflect.ValueOf(d.Was)
	is := reflect.ValueOf(d.Is)
	switch {
	case was.IsZero():
		return d.Subject + " is new: " + describe(is)
	case is.IsZero():
		return d.Subject + " is gone: " + describe(was)
	}
	var changes []string
	for _, name := range d.fields() {
		changes = append(changes, fmt.Sprintf("%s was %s, is %s", name, describe(was.FieldByName(name)), describe(is.FieldByName(name))))
	}
	return d.Subject + ": " + strings.Join(changes, "; ")
}

// Shape describes a difference without its values, so that a report can group those that are alike.
func (d Difference) Shape() string {
	kind := strings.ToLower(reflect.TypeOf(d.Was).Name())
	switch {
	case reflect.ValueOf(d.Was).IsZero():
		return "new " + kind
	case reflect.ValueOf(d.Is).IsZero():
		return "missing " + kind
	}
	return kind + " with other " + strings.Join(d.fields(), ", ")
}

// fields returns the names of the fields that differ.
func (d Difference) fields() (names []string) {
	was := reflect.ValueOf(d.Was)
	is := reflect.ValueOf(d.Is)
	for i := range was.NumField() {
		if !reflect.DeepEqual(was.Field(i).Interface(), is.Field(i).Interface()) {
			names = append(names, was.Type().Field(i).Name)
		}
	}
	return names
}

// describe formats a value without its zero fields, and shortens long lists.
func describe(v reflect.Value) string {
	const listed = 4
	var parts []string
	switch v.Kind() {
	case reflect.String:
		return fmt.Sprintf("%q", v)
	case reflect.Struct:
		for i := range v.NumField() {
			if !v.Field(i).IsZero() {
				parts = append(parts, v.Type().Field(i).Name+": "+describe(v.Field(i)))
			}
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case reflect.Slice:
		for i := range min(v.Len(), listed) {
			parts = append(parts, describe(v.Index(i)))
		}
		if v.Len() > listed {
			parts = append(parts, fmt.Sprint("and ", v.Len()-listed, " more"))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	}
	return fmt.Sprint(v)
}

package chronos

import (
	"fmt"

	"github.com/chronos-go/chronos/internal/fields"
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
func (j Job) Diff(other Job) []FieldChange {
	var out []FieldChange
	for _, c := range fields.Diff(j, other, nonDefinitionFields) {
		out = append(out, FieldChange{Field: c.Path, Before: c.Before, After: c.After})
	}
	return out
}

package chronos

import (
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/chronos-go/chronos/internal/commit"
	"github.com/chronos-go/chronos/store"
)

// A field that the description left out would make a bulk action look wider than it was.
func TestEachFieldOfAQueryIsInItsDescription(t *testing.T) {
	describe := func(q Query) string {
		n := q.notable(&commit.Call{}, store.NotableKind_NOTABLE_CANCELED)
		return n.Group + n.Selection
	}
	labels, _ := ParseLabels("a=b")
	for i := range reflect.TypeFor[Query]().NumField() {
		var q Query
		switch field := reflect.ValueOf(&q).Elem().Field(i); value := field.Addr().Interface().(type) {
		case *time.Time:
			*value = time.Unix(1, 0)
		case *LabelQuery:
			*value = labels
		case *[]Status:
			*value = []Status{StatusFailed}
		case *bool:
			*value = true
		case **bool:
			*value = new(true)
		case *int:
			*value = 1
		default:
			field.SetString("x")
		}
		if describe(q) == describe(Query{}) {
			t.Errorf("Query.%s is missing", reflect.TypeFor[Query]().Field(i).Name)
		}
	}
}

func TestLongSelectionIsCutBetweenWords(t *testing.T) {
	got := shortSelection(strings.Repeat("kundé-4711 ", 100) + "\xff")
	if len(got) > maxSelection+len("…") || !utf8.ValidString(got) || !strings.HasSuffix(got, "kundé-4711 …") {
		t.Errorf("%q", got)
	}
}

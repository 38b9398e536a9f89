package schedule

import (
	"strings"

	"github.com/chronos-go/chronos/internal/schedule/civil"
)

// field is one of the seven fields; its value is the position by which gronx
// knows it.
type field int

const (
	second field = iota
	minute
	hour
	monthday
	month
	weekday
	year
	fieldCount
)

// fieldSpec holds the name of a field, its bounds and the names of its values,
// which count from min.
type fieldSpec struct {
	name     string
	min, max int
	names    []string
}

// spec returns the name, the range and the names of values of a field.
func (f field) spec() fieldSpec {
	switch f {
	case second:
		return fieldSpec{"second", 0, 59, nil}
	case minute:
		return fieldSpec{"minute", 0, 59, nil}
	case hour:
		return fieldSpec{"hour", 0, 23, nil}
	case monthday:
		return fieldSpec{"day-of-month", 1, 31, nil}
	case month:
		return fieldSpec{"month", 1, 12, []string{"JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"}}
	case weekday:
		return fieldSpec{"day-of-week", 0, 7, civil.WeekdayNames()}
	}
	return fieldSpec{"year", civil.FirstYear, civil.LastYear, nil}
}

// lastDistinct returns the highest value that repeats no other: weekday 7 is Sunday, as 0 is.
func (f field) lastDistinct() int {
	if f == weekday {
		return 6
	}
	return f.spec().max
}

// span is the number of values.
func (f field) span() int { return f.lastDistinct() - f.spec().min + 1 }

// countsAsStar reports whether a field ranges over all its values, as *, */5, ? and H/5 do. As in
// Debian's cron, only its beginning decides.
func countsAsStar(text string) bool {
	return text[0] == '*' || text[0] == '?' || strings.HasPrefix(text, "H/") || strings.HasPrefix(text, "h/")
}

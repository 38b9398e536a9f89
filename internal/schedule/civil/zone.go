package civil

import (
	"fmt"
	"strings"
	"time"
)

const (
	// MaxShift is the longest shift of a clock that counts as daylight saving.
	MaxShift = 3 * 60 * 60
	// Margin is more than any two offsets differ by.
	Margin = 48 * 60 * 60
)

// Period is a stretch of time before End during which a zone has one offset.
// Neighbours may have the same offset. Changes of the offset are at least two
// days apart in all zones (a test says so), which the search relies on.
//
// It has no start, because ZoneBounds can report one that is too early: after a zone's last listed
// transition, it computes the start from the yearly rule, as if that had always applied.
type Period struct {
	End, Offset int64 // in seconds
}

// PeriodAt returns a span of time around the Unix second t in which the zone keeps one UTC offset,
// such as one summer.
func PeriodAt(zone *time.Location, t int64) Period {
	if zone == time.UTC {
		return Period{Forever, 0}
	}
	at := time.Unix(t, 0).In(zone)
	_, offset := at.Zone()
	_, end := at.ZoneBounds()
	p := Period{Forever, int64(offset)}
	if !end.IsZero() {
		p.End = end.Unix()
	}
	if p.End <= t {
		// After the zone's last listed transition, ZoneBounds ends a leap year one day early.
		// The offset does not change on that day, so extend the period to its end.
		p.End = t - t%DaySeconds + DaySeconds
	}
	return p
}

// Fixed reports whether zone is a custom location with one constant offset, as time.FixedZone
// makes, which cannot be loaded again by its name.
func Fixed(zone *time.Location) bool {
	name := zone.String()
	if zone == time.UTC || name == "Local" { // LoadZone refuses Local with an error of its own
		return false
	}
	if start, end := time.Unix(0, 0).In(zone).ZoneBounds(); !start.IsZero() || !end.IsZero() { // the zone has transitions
		return false
	}
	known, problem := LoadZone(name)
	return problem != nil || name == "" || !SameZone(zone, known, 0)
}

// SameZone reports whether two zones have the same offsets for ten years from now on.
func SameZone(a, b *time.Location, now int64) bool {
	const years = 10 * 366 * DaySeconds
	for t := now; t < now+years; {
		p := PeriodAt(a, t)
		q := PeriodAt(b, t)
		if p.Offset != q.Offset {
			return false
		}
		t = min(p.End, q.End)
	}
	return true
}

// Change is a change of a zone's UTC offset.
type Change struct {
	At, OldOffset int64 // in seconds
}

// PeriodAndChange returns the period that contains t, and the change that led to its offset. It loops
// because adjacent periods can have equal offsets. If no change lies within MaxShift seconds before t,
// OldOffset is the period's own.
func PeriodAndChange(zone *time.Location, t int64) (Period, Change) {
	p := PeriodAt(zone, t-MaxShift-1)
	change := Change{-Forever, p.Offset}
	for p.End <= t {
		later := PeriodAt(zone, p.End)
		if later.Offset != p.Offset {
			change = Change{p.End, p.Offset}
		}
		p = later
	}
	return p, change
}

// ChangeAfter returns when the zone leaves the UTC offset of period p, and the offset after that.
// It loops because adjacent periods can have equal offsets. If no change comes until MaxShift
// seconds after t, newOffset is p.Offset.
func ChangeAfter(zone *time.Location, p Period, t int64) (changeAt, newOffset int64) {
	for changeAt = p.End; changeAt-t <= MaxShift; {
		later := PeriodAt(zone, changeAt)
		if later.Offset != p.Offset {
			return changeAt, later.Offset
		}
		changeAt = later.End
	}
	return changeAt, p.Offset
}

// ChangingHours returns the hours of the day, as bits, that the zone skips and repeats in a year, in
// whole or in part.
func ChangingHours(zone *time.Location, year int) (skipped, repeated uint64) {
	end := DayOf(year+1, 1, 1) * DaySeconds
	for before := PeriodAt(zone, DayOf(year, 1, 1)*DaySeconds); before.End < end; {
		after := PeriodAt(zone, before.End)
		hours := &skipped
		if after.Offset < before.Offset {
			hours = &repeated
		}
		for offset := min(before.Offset, after.Offset); offset < max(before.Offset, after.Offset); offset += 60 {
			*hours |= 1 << ((before.End + offset) % DaySeconds / 3600)
		}
		before = after
	}
	return skipped, repeated
}

// LoadZone finds a zone by a name that means the same on every machine.
func LoadZone(name string) (*time.Location, *Problem) {
	if name == "" || name == "UTC" {
		return time.UTC, nil
	}
	lower := strings.ToLower(name)
	switch {
	case lower == "local" || lower == "localtime" || lower == "posixrules":
		return nil, &Problem{fmt.Sprintf("%q differs between machines", name), "name an IANA zone such as Europe/Berlin"}
	case strings.HasPrefix(lower, "right/") || strings.HasPrefix(lower, "posix/"):
		return nil, &Problem{fmt.Sprintf("%q does not exist everywhere", name), "leave the prefix out: " + name[len("right/"):]}
	case !zoneName(name):
		return nil, &Problem{fmt.Sprintf("%.64q is not an IANA name", name), "write it as Europe/Berlin or Etc/GMT-2"}
	}
	zone, err := LoadLocation(name)
	if err != nil {
		if problem := Misspelled(name); problem != nil {
			return nil, problem
		}
		return nil, &Problem{fmt.Sprintf("%q is unknown here", name),
			"check the IANA name, which is not an abbreviation (Europe/Berlin, Etc/GMT-2 for UTC+2); on a machine without time-zone data import _ \"time/tzdata\" in the program"}
	}
	return zone, nil
}

const maxZoneName = 64

func zoneName(name string) bool {
	for _, c := range []byte(name) {
		if (c < '0' || c > '9') && (c|0x20 < 'a' || c|0x20 > 'z') && !strings.ContainsRune("/_+-", rune(c)) {
			return false
		}
	}
	return len(name) <= maxZoneName
}

// DayStart returns the Unix second at which day (counted from 1970-01-01) begins in the zone. If a
// clock change skips midnight or the whole day, it returns the first second after the jump.
func DayStart(day int64, zone *time.Location) int64 {
	t := day*DaySeconds - Margin/2 // before that midnight in every zone
	for {
		period := PeriodAt(zone, t)
		if begin := max(t, day*DaySeconds-period.Offset); begin < period.End {
			return begin
		}
		t = period.End
	}
}

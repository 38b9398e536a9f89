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

// Period is a stretch of time [Start, End) during which a zone has one offset.
// Neighbours may have the same offset. Changes of the offset are at least two
// days apart in all zones (a test says so), which the search relies on.
type Period struct {
	Start, End, Offset int64 // in seconds
}

// PeriodAt returns the period of a zone that t lies in.
func PeriodAt(zone *time.Location, t int64) Period {
	if zone == time.UTC {
		return Period{-Forever, Forever, 0}
	}
	at := time.Unix(t, 0).In(zone)
	_, offset := at.Zone()
	start, end := at.ZoneBounds()
	p := Period{-Forever, Forever, int64(offset)}
	if !start.IsZero() {
		p.Start = start.Unix()
	}
	if !end.IsZero() {
		p.End = end.Unix()
	}
	if p.End <= t {
		// Beyond the zone's table ZoneBounds ends a year after 365 days, also on
		// the 366th. There is no transition before the year does end.
		p.End = t - t%DaySeconds + DaySeconds
	}
	return p
}

// Fixed reports whether the program has made a location itself: it has only one offset, and is not
// the zone that the machine knows by its name.
func Fixed(zone *time.Location) bool {
	name := zone.String()
	if zone == time.UTC || name == "Local" { // which is refused for what it is
		return false
	}
	if start, end := time.Unix(0, 0).In(zone).ZoneBounds(); !start.IsZero() || !end.IsZero() {
		return false
	}
	known, problem := LoadZone(name)
	return problem != nil || name == "" || !SameZone(zone, known, 0)
}

// SameZone reports whether two zones have the same offsets for ten years from now on.
func SameZone(a, b *time.Location, now int64) bool {
	const years = 10 * 366 * DaySeconds
	for t := now; t < now+years; {
		p, q := PeriodAt(a, t), PeriodAt(b, t)
		if p.Offset != q.Offset {
			return false
		}
		t = min(p.End, q.End)
	}
	return true
}

// ChangeBefore returns since when the zone has had the offset of p, and which
// one it had before. A change more than MaxShift before t is not looked for.
func ChangeBefore(zone *time.Location, p Period, t int64) (start, before int64) {
	for start = p.Start; t-start <= MaxShift; {
		q := PeriodAt(zone, start-1)
		if q.Offset != p.Offset {
			return start, q.Offset
		}
		start = q.Start
	}
	return start, p.Offset
}

// ChangeAfter returns until when the zone has the offset of p, and which one it
// has then. A change more than MaxShift after t is not looked for.
func ChangeAfter(zone *time.Location, p Period, t int64) (end, after int64) {
	for end = p.End; end-t <= MaxShift; {
		q := PeriodAt(zone, end)
		if q.Offset != p.Offset {
			return end, q.Offset
		}
		end = q.End
	}
	return end, p.Offset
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
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil, &Problem{fmt.Sprintf("%q is unknown here", name),
			"check the IANA name, which is not an abbreviation (Europe/Berlin, Etc/GMT-2 for UTC+2); on a machine without time-zone data import _ \"time/tzdata\" in the program"}
	}
	return zone, nil
}

func zoneName(name string) bool {
	for _, c := range []byte(name) {
		if (c < '0' || c > '9') && (c|0x20 < 'a' || c|0x20 > 'z') && !strings.ContainsRune("/_+-", rune(c)) {
			return false
		}
	}
	return len(name) <= 64
}

// DayStart returns the first second of which the zone's clock shows the day, or a later
// one if the zone leaves the day out.
func DayStart(day int64, zone *time.Location) int64 {
	t := day*DaySeconds - Margin/2
	for {
		p := PeriodAt(zone, t)
		if begin := max(t, day*DaySeconds-p.Offset); begin < p.End {
			return begin
		}
		t = p.End
	}
}

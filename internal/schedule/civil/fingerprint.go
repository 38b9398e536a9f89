package civil

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"time"
)

//go:generate go test -run TestKnownZones -zone-tab /usr/share/zoneinfo/zone1970.tab

// fingerprint identifies a zone by its offsets, because a zone's file has no name in it. It has two
// parts, so that one still fits after a release of the data corrects the history or brings new rules.
type fingerprint struct {
	early uint32 // 1970 to 2019
	late  uint32 // 2020 to 2036
}

// knownZone has the IANA names that share a fingerprint.
type knownZone struct {
	fingerprint
	names string // separated by blanks, the preferred one first
}

func fingerprintOf(zone *time.Location) fingerprint {
	return fingerprint{hashOffsets(zone, 1970, 2020), hashOffsets(zone, 2020, 2037)}
}

// hashOffsets hashes the offsets of a zone and the times of their changes, up to the start of endYear.
func hashOffsets(zone *time.Location, firstYear, endYear int) uint32 {
	hash := fnv.New32a()
	offset := int64(Forever)
	for t := DayOf(firstYear, 1, 1) * DaySeconds; t < DayOf(endYear, 1, 1)*DaySeconds; {
		period := PeriodAt(zone, t)
		if period.Offset != offset {
			fmt.Fprintln(hash, t, period.Offset)
		}
		offset = period.Offset
		t = period.End
	}
	return hash.Sum32()
}

// likeness rates two fingerprints from 0 (unrelated) to 3 (equal). The early part counts more, because
// it tells places apart, and many places share the late one.
func (f fingerprint) likeness(other fingerprint) (rating int) {
	if f.early == other.early {
		rating += 2
	}
	if f.late == other.late {
		rating++
	}
	return rating
}

// bestLikeness returns the likeness of the most similar known zone.
func (f fingerprint) bestLikeness() (best int) {
	for _, known := range knownZones {
		best = max(best, known.likeness(f))
	}
	return best
}

// fitsBest reports whether f is like found, and no known zone is more like it.
func (f fingerprint) fitsBest(found fingerprint) bool {
	return f.likeness(found) > 0 && f.likeness(found) == found.bestLikeness()
}

// knownFingerprint returns the fingerprint that belongs to an IANA name.
func knownFingerprint(name string) (fingerprint, bool) {
	for _, known := range knownZones {
		for candidate := range strings.SplitSeq(known.names, " ") {
			if candidate == name {
				return known.fingerprint, true
			}
		}
	}
	return fingerprint{}, false
}

// mislabeled reports whether a zone that was loaded by this name has the rules of another. A mount on
// /etc/localtime follows the link there, and so replaces a file of the time-zone data.
func mislabeled(name string, zone *time.Location) bool {
	known, ok := knownFingerprint(name)
	found := fingerprintOf(zone)
	return ok && known.likeness(found) == 0 && found.bestLikeness() > 0
}

// namesLike returns all known names, beginning with those of the zones that are most like this one.
func namesLike(zone *time.Location) (names []string) {
	// A fixed offset, as on Windows with daylight saving turned off, must not follow the laws of any place.
	epoch := time.Unix(0, 0).In(zone)
	_, offset := epoch.Zone()
	if start, end := epoch.ZoneBounds(); start.IsZero() && end.IsZero() && offset != 0 && offset%3600 == 0 {
		names = append(names, fmt.Sprintf("Etc/GMT%+d", -offset/3600))
	}
	found := fingerprintOf(zone)
	zones := slices.Clone(knownZones)
	slices.SortStableFunc(zones, func(a, b knownZone) int { return b.likeness(found) - a.likeness(found) })
	for _, known := range zones {
		names = append(names, strings.Fields(known.names)...)
	}
	return names
}

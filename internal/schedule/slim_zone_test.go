package schedule

import (
	"encoding/binary"
	"testing"
	"time"
)

// slimZone returns a zone as time/tzdata has it (RFC 8536): after its last listed change, from one offset
// in hours to another, only a yearly rule follows. The machine's own files may list more changes.
func slimZone(t *testing.T, change time.Time, from, to int32, rule string) *time.Location {
	t.Helper()
	file := append([]byte("TZif"), make([]byte, 16)...)
	const changes, offsets, nameBytes = 1, 2, 1
	for _, n := range []uint32{0, 0, 0, changes, offsets, nameBytes, uint32(change.Unix())} {
		file = binary.BigEndian.AppendUint32(file, n)
	}
	file = append(file, 1) // the change leads to the second offset
	for _, hours := range []int32{from, to} {
		file = append(binary.BigEndian.AppendUint32(file, uint32(hours*3600)), 0, 0)
	}
	zone, err := time.LoadLocationFromTZData("slim", append(file, "\x00\n"+rule+"\n"...))
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

func TestFixedTimeIsDueOnceWhereAZoneChangesItsRule(t *testing.T) {
	for name, c := range map[string]struct {
		change      time.Time
		from, to    int32
		rule        string
		secondOfDay int64
		want        time.Duration // from the change to the first due time that is not before it
	}{
		"Winamac skips 03:00":         {time.Date(2007, 3, 11, 8, 0, 0, 0, time.UTC), -6, -4, "EST5EDT,M3.2.0,M11.1.0", 3 * 3600, 0},
		"Ciudad Juarez repeats 23:00": {time.Date(2022, 11, 30, 6, 0, 0, 0, time.UTC), -6, -7, "MST7MDT,M3.2.0,M11.1.0", 23 * 3600, 24 * time.Hour},
	} {
		daily, err := dailyAt(c.secondOfDay, nil, slimZone(t, c.change, c.from, c.to, c.rule), stepCounter{})
		if err != nil {
			t.Fatal(err)
		}
		if got := time.Unix(daily.next(c.change.Unix()), 0).Sub(c.change); got != c.want {
			t.Errorf("%s: due %v after the change, want %v", name, got, c.want)
		}
	}
}

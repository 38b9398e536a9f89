package week

import (
	"encoding/binary"
	"testing"
	"time"
)

// zoneWithNineAt returns the file of a time zone (RFC 8536) in which it is 09:00 at the given second. A campaign can
// shorten the shop's waits, but not its cron schedules; so it moves the customers instead.
func zoneWithNineAt(nine time.Time) []byte {
	const day = 24 * 60 * 60
	offset := (9*60*60-nine.Unix()%day+day+day/2)%day - day/2
	file := append([]byte("TZif"), make([]byte, 16)...)
	for _, count := range []uint32{0, 0, 0, 0, 1, 4} { // no transitions, one offset, and four bytes for its name
		file = binary.BigEndian.AppendUint32(file, count)
	}
	file = binary.BigEndian.AppendUint32(file, uint32(int32(offset)))
	return append(file, "\x00\x00WKT\x00"...)
}

func TestZoneHasNineWhenAsked(t *testing.T) {
	for nine := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC); nine.Day() == 1; nine = nine.Add(3599 * time.Second) {
		zone, err := time.LoadLocationFromTZData("Week/Test", zoneWithNineAt(nine))
		if err != nil {
			t.Fatal(err)
		}
		if got := nine.In(zone).Format(time.TimeOnly); got != "09:00:00" {
			t.Errorf("at %v, the zone has %s", nine, got)
		}
	}
}

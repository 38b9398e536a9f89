package schedule

import (
	"testing"
	"time"
)

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"500 ms":                500 * time.Millisecond,
		"1d500ms":               24*time.Hour + 500*time.Millisecond,
		"1.5 hours":             90 * time.Minute,
		"0.5d":                  12 * time.Hour,
		"86400 seconds":         24 * time.Hour,
		"1 hour and 30 minutes": 90 * time.Minute,
		"1H30M":                 90 * time.Minute,
		"2 weeks, 1 day":        15 * 24 * time.Hour,
		" 5m\n":                 5 * time.Minute,
		"PT15M":                 15 * time.Minute,
		"P1DT12H":               36 * time.Hour,
	} {
		if got, err := ParseDuration(text); err != nil || got != want {
			t.Errorf("%q: got %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "5", "1M", "P1M", "P", "1 month", "0 apples", "1,5h", "1h 30", "20000 weeks", "15000w 15000w"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q is read as %v", text, got)
		}
	}
}

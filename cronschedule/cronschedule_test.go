package cronschedule_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos/cronschedule"
)

func zone(t *testing.T, name string) *time.Location {
	t.Helper()
	z, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return z
}

// A text without a zone follows the given one, and the result is in the location of the question.
func TestParseZone(t *testing.T) {
	berlin := zone(t, "Europe/Berlin")
	from := time.Date(2027, 7, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		text string
		zone *time.Location
		want string
	}{
		{"30 2 * * *", nil, "2027-07-02T02:30:00Z"},
		{"30 2 * * *", berlin, "2027-07-02T00:30:00Z"},
		{"CRON_TZ=UTC 30 2 * * *", berlin, "2027-07-02T02:30:00Z"},
		{"CRON_TZ=Asia/Tokyo 0 6 * * * | 0 0 1 8 *", berlin, "2027-07-01T21:00:00Z"},
		{"0 0 * * *; every=2 days from 2027-07-01", time.UTC, "2027-07-03T00:00:00Z"},
	} {
		s, err := cronschedule.Parse(c.text, c.zone)
		if err != nil {
			t.Errorf("%s: %v", c.text, err)
			continue
		}
		if got := s.Next(from).Format(time.RFC3339); got != c.want {
			t.Errorf("%s: %s, want %s", c.text, got, c.want)
		}
		if got := s.Next(from.In(berlin)); got.Location() != berlin {
			t.Errorf("%s: the result is in %s", c.text, got.Location())
		}
	}
}

func TestParseLocal(t *testing.T) {
	t.Setenv("TZ", "Asia/Tokyo")
	s, err := cronschedule.Parse("0 6 * * *", time.Local)
	if err != nil {
		t.Fatal(err)
	}
	if got := s.Next(time.Date(2027, 7, 1, 12, 0, 0, 0, time.UTC)); got.Hour() != 21 {
		t.Errorf("due at %s", got)
	}
	t.Setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
	if _, err := cronschedule.Parse("0 6 * * *", time.Local); err == nil {
		t.Error("a zone without a name was accepted")
	}
}

// time.Local has no name if no IANA zone agrees with the machine's clock.
func TestParseLocalWithoutName(t *testing.T) {
	t.Setenv("TZ", "") // restores it at the end
	if err := os.Unsetenv("TZ"); err != nil {
		t.Fatal(err)
	}
	defer func(local *time.Location) { time.Local = local }(time.Local)
	time.Local = time.FixedZone("Local", 5*3600+600)
	s, err := cronschedule.Parse("0 9 * * *", time.Local)
	if got := s.Next(time.Date(2027, 7, 1, 0, 0, 0, 0, time.UTC)); err != nil || got.Format("15:04") != "03:50" {
		t.Errorf("due at %s, %v", got, err)
	}
	if _, err := cronschedule.Parse("CRON_TZ=Local 0 9 * * *", time.Local); err == nil {
		t.Error("a text that names Local was accepted")
	}
}

// What has no effect outside Chronos is refused, and not left out.
func TestParseRefuses(t *testing.T) {
	for text, want := range map[string]string{
		"@after 10m":            "write @every",
		"0 * * * *; jitter=10m": "leave it out",
		"H * * * *":             `add "; seed="`,
		"0 25 * * *":            "hour",
		"0 0 30 2 *":            "never",
		"0 10 * * ? *":          "EventBridge",
	} {
		_, err := cronschedule.Parse(text, nil)
		if err == nil || !strings.HasPrefix(err.Error(), "cronschedule: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
	if _, err := cronschedule.Parse("0 6 * * *", time.FixedZone("", 3600)); err == nil {
		t.Error("a fixed offset was accepted")
	}
	if _, err := cronschedule.Parse("H * * * *; seed=report", nil); err != nil {
		t.Error(err)
	}
}

func TestNextEnds(t *testing.T) {
	s, err := cronschedule.Parse("@at 2027-02-01T09:00:00Z", nil)
	if err != nil {
		t.Fatal(err)
	}
	due := time.Date(2027, 2, 1, 9, 0, 0, 0, time.UTC)
	if got := s.Next(due.Add(-1)); !got.Equal(due) {
		t.Errorf("due at %s", got)
	}
	if got := s.Next(due); !got.IsZero() || !(cronschedule.Schedule{}).Next(due).IsZero() {
		t.Errorf("due again at %s", got)
	}
}

// gocron leaves out a time at which the clock shows the same as at the last one.
func TestGocronShowsOtherTimes(t *testing.T) {
	for _, name := range []string{"Europe/Berlin", "Europe/London", "Australia/Lord_Howe", "America/New_York"} {
		z := zone(t, name)
		var g cronschedule.Gocron
		last := time.Date(2027, 1, 1, 0, 0, 0, 0, z)
		if err := g.IsValid("*/30 * * * *", z, last); err != nil {
			t.Fatal(err)
		}
		for range 366 * 48 {
			next := g.Next(last)
			if next.Sub(last) != 30*time.Minute || next.Format(time.DateTime) == last.Format(time.DateTime) {
				t.Fatalf("%s: after %s comes %s", name, last, next)
			}
			last = next
		}
		if last.Location() != z {
			t.Errorf("%s: the result is in %s", name, last.Location())
		}
	}
}

func TestGocronIsValid(t *testing.T) {
	var g cronschedule.Gocron
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	if !g.Next(now).IsZero() {
		t.Error("due without a text")
	}
	for _, c := range []struct{ text, want string }{
		{"x", "expression"},
		{"@at 2026-02-01T09:00:00Z", "no due time"},
		{"0 6 * * *", ""},
		{"0 6 * * *", ""},
		{"0 7 * * *", `already has the text "0 6 * * *"`},
	} {
		err := g.IsValid(c.text, time.UTC, now)
		if (err != nil) != (c.want != "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.text, err)
		}
	}
}

func ExampleParse() {
	nightly, err := cronschedule.Parse("CRON_TZ=Europe/Berlin 30 2 * * *", nil)
	if err != nil {
		panic(err)
	}
	t := time.Date(2027, 3, 27, 12, 0, 0, 0, time.UTC)
	for range 3 { // in the first night, the clock skips 02:30
		t = nightly.Next(t)
		fmt.Println(t)
	}
	// Output:
	// 2027-03-28 01:00:00 +0000 UTC
	// 2027-03-29 00:30:00 +0000 UTC
	// 2027-03-30 00:30:00 +0000 UTC
}

package schedule

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// TestPrevReversesNext collects due instants with Next and asks Prev for each of them from
// the next one, and from anywhere in between.
func TestPrevReversesNext(t *testing.T) {
	r := rand.New(rand.NewPCG(11, 12))
	names := sortedKeys(zones(t))
	checks := 0
	for range testlong.Size(500, 1500) {
		n := randomNaive(r, r.IntN(2) == 0, r.IntN(2) == 0).modified(r)
		spec := n.spec()
		spec.Gap, spec.Repeat = policies(r)
		spec.Zone = names[r.IntN(len(names))]
		specs := []Spec{spec}
		if r.IntN(3) == 0 {
			specs = append(specs, Spec{Kind: KindEvery, Period: time.Duration(1 + r.Int64N(1e16))})
		}
		s, err := Compile(specs...)
		if err != nil {
			continue
		}
		last, ok := s.Next(time.Unix(r.Int64N(4e9), r.Int64N(1e9)))
		for range 20 {
			if !ok {
				break
			}
			next, more := s.Next(last)
			if !more {
				break
			}
			for _, from := range []time.Time{next, last.Add(1), last.Add(time.Duration(1 + r.Int64N(int64(next.Sub(last)))))} {
				if got, ok := s.Prev(from); !ok || !got.Equal(last) {
					t.Fatalf("%v before %v: got %v, want %v", specs, from, got, last)
				}
				checks++
			}
			last, ok = next, more
		}
	}
	t.Logf("%d checks", checks)
}

func TestPrevEnds(t *testing.T) {
	day := func(text string) time.Time {
		at, err := time.Parse(time.RFC3339, text)
		if err != nil {
			t.Fatal(err)
		}
		return at
	}
	for _, c := range []struct{ text, before, want string }{
		{"0 0 1 1 * 2030", "2031-05-01T00:00:00Z", "2030-01-01T00:00:00Z"},
		{"0 0 1 1 * 2030", "2030-01-01T00:00:00Z", ""},
		{"@at 2026-11-23T06:00:00Z", "2200-01-01T00:00:00Z", "2026-11-23T06:00:00Z"},
		{"@at 2026-11-23T06:00:00Z", "2026-11-23T06:00:00Z", ""},
		{"@daily; until=2026-11-23T00:00:00Z", "2027-01-01T00:00:00Z", "2026-11-23T00:00:00Z"},
		{"@daily; from=2026-11-23T00:00:00Z", "2026-11-23T00:00:00Z", ""},
		{"@daily", "1970-01-01T00:00:01Z", "1970-01-01T00:00:00Z"},
		{"@daily", "1970-01-01T00:00:00Z", ""},
		{"@daily", "1969-01-01T00:00:00Z", ""},
		{"@after 5m", "2026-11-23T06:00:00Z", ""},
	} {
		got, ok := mustCompile(t, c.text).Prev(day(c.before))
		if ok != (c.want != "") || ok && !got.Equal(day(c.want)) {
			t.Errorf("%q before %s: got %v, %v, want %q", c.text, c.before, got, ok, c.want)
		}
	}
}

func TestPrevDoesNotAllocate(t *testing.T) {
	for _, text := range []string{
		"*/5 * * * *", "CRON_TZ=America/New_York 30 2 * * *", "CRON_TZ=Australia/Lord_Howe 0 0 29 2 *", "0 0 0 1 1 * 2020", "@every 90s",
		"CRON_TZ=Europe/Berlin @every 45m; window=11:00..02:00; except=SAT..SUN", "0 8 * * *; business-day=-2", "0 6 * * TUE; every=2 weeks from 2020-01-07",
	} {
		s := mustCompile(t, text)
		at := time.Date(2026, 11, 23, 6, 0, 0, 0, time.UTC)
		if n := testing.AllocsPerRun(100, func() { _, _ = s.Prev(at); _, _ = s.Next(at) }); n != 0 {
			t.Errorf("%q: %v allocations", text, n)
		}
	}
}

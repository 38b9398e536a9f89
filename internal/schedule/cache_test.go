package schedule

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// TestCacheSpecs: what a text consists of is the same before it is compiled and after.
func TestCacheSpecs(t *testing.T) {
	for _, text := range []string{"0 9 * * *", "H H * * *", "@every 90s | CRON_TZ=Europe/Berlin 0 9 * * MON-FRI; except=12-25", "no such", "@every x"} {
		var c Cache
		want, wrong := Parse(text)
		for range 2 {
			got, err := c.Specs(text)
			if !slices.Equal(got, want) || (err == nil) != (wrong == nil) {
				t.Errorf("%q: %v, %v, not %v, %v", text, got, err, want, wrong)
			}
			_, _ = c.Get(text, "job") // the last two cannot be compiled
		}
	}
}

// TestCacheSharesHashed: a schedule with H is compiled once for all jobs that are due at the same
// times, and each job gets the times of its own ID.
func TestCacheSharesHashed(t *testing.T) {
	now := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	for text, most := range map[string]int{
		"H H * * *":                 24 * 60,
		"H/15 3 * * *":              15,
		"H(0-29)/10 H(1-4) * * *":   10 * 4,
		"0 0 H * H(5-1)":            28 * 4,
		"0 9 * * *; not=* * H * *":  28,
		"H 9 * * *; not=* * H * *":  60 * 28,
		"H 9 * * *; seed=x":         1,
		"H 9 * * * | 30 H * * *":    60 * 24,
		"H H/6 * * MON-FRI; cycle=": 0, // not valid
	} {
		var c Cache
		specs, err := Parse(text)
		for i := range 300 {
			job := fmt.Sprintf("job-%d", i)
			got, failed := c.Get(text, job)
			if err != nil {
				if failed == nil {
					t.Errorf("%q: no error, not %v", text, err)
				}
				continue
			}
			want, wrong := Compile(For(job, specs)...)
			if (failed == nil) != (wrong == nil) {
				t.Fatalf("%q for %s: %v, not %v", text, job, failed, wrong)
			}
			if wrong != nil {
				continue
			}
			if !c.Knows(text, job, specs) || c.Knows(text, job, append(specs, Spec{})) {
				t.Fatalf("%q for %s: Knows is wrong", text, job)
			}
			for a, b, n := now, now, 0; n < 20; n++ {
				a, _ = got.Next(a)
				if b, _ = want.Next(b); !a.Equal(b) {
					t.Fatalf("%q for %s: due at %v, not %v", text, job, a, b)
				}
			}
		}
		if n := len(c.byText); n > most+1 {
			t.Errorf("%q: %d schedules for 300 jobs, at most %d differ", text, n, most)
		}
	}
}

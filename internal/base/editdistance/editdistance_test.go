package editdistance

import "testing"

func TestBetween(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want int
	}{
		{"", "", 0}, {"job", "job", 0}, {"", "job", 3}, {"job", "jobs", 1}, {"job", "jab", 1},
		{"schedule", "scheduel", 1}, {"ab", "ba", 1}, {"kitten", "sitting", 3},
	} {
		if there, back := Between(c.a, c.b), Between(c.b, c.a); there != c.want || back != c.want {
			t.Errorf("%q and %q: %d, and %d the other way; want %d", c.a, c.b, there, back, c.want)
		}
	}
}

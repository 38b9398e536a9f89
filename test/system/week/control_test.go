//go:build week

package week

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestControl plants mistakes in the shop. The judge must find each in real records, even without a trouble.
func TestControl(t *testing.T) {
	mistakes := map[string][]edit{
		" 2 times":              {{"mail.go", `"Idempotency-Key"`, `"Request-Name"`}},
		"before an earlier one": {{"orders.go", "jobFulfill, buyer.group()", `jobFulfill, ""`}},
		"after they had acted": {
			{"drip.go", " || c.acted", ""},
			{"drip.go", "jobDrip, ref.group()", `jobDrip, "nobody"`},
		},
	}
	edits := compressed()
	for _, mistake := range mistakes {
		edits = append(edits, mistake...)
	}
	dir := t.TempDir()
	w := newWeek(t, programs{
		command: build(t, "cmd/chronos", filepath.Join(dir, "chronos"), nil),
		first:   build(t, "examples/shop", filepath.Join(dir, "shop"), edits),
	})
	w.begin(sqlite(filepath.Join(w.dir, "shop.db")))
	for complaint := range mistakes {
		w.awaitEvery(time.Second, "the judge says "+complaint, func() bool {
			v := judge(w.history(time.Now()))
			i := slices.IndexFunc(v, func(said string) bool { return strings.HasSuffix(said, complaint) })
			if i >= 0 {
				w.say("%s", v[i])
			}
			return i >= 0
		})
	}
}

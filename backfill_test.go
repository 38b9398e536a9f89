package chronos

import (
	"strings"
	"testing"
)

// Stored executions have these IDs. With others, a repeated backfill would run its due times again.
func TestBackfillIDsNeverChange(t *testing.T) {
	for key, want := range map[string]string{
		"march":                  "ec66b20e868d533fa2aec4610a33acc5",
		"réimport 2026/03":       "360c9b78af245b80938bfba663baa51a",
		strings.Repeat("k", 256): "132278b1dfa4595bae77c260da961c85",
	} {
		if got := backfillID(key); got != want {
			t.Errorf("backfillID(%q) = %s, want %s", key, got, want)
		}
	}
}

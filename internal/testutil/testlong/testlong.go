// Package testlong keeps long tests out of a plain go test, which must stay under 150 seconds on two
// cores. CI and make test-long run them.
package testlong

import (
	"os"
	"testing"
)

// SkipUnlessAsked skips a test unless the environment has CHRONOS_LONG_TESTS=1.
func SkipUnlessAsked(t *testing.T) {
	t.Helper()
	if os.Getenv("CHRONOS_LONG_TESTS") != "1" {
		t.Skip("it takes long: make test-long")
	}
}

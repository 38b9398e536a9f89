// Package testlong keeps long tests out of a plain go test, which people run before each commit.
// make test-long runs them.
package testlong

import (
	"os"
	"testing"
)

// SkipUnlessAsked skips a test unless the environment has CHRONOS_LONG_TESTS=1.
func SkipUnlessAsked(t *testing.T) {
	t.Helper()
	if !asked() {
		t.Skip("it takes long: make test-long")
	}
}

// Size chooses the size of a test, such as its number of seeds or its list of cases. It returns long
// if the environment has CHRONOS_LONG_TESTS=1, and otherwise quick.
func Size[T any](quick, long T) T {
	if asked() {
		return long
	}
	return quick
}

func asked() bool {
	return os.Getenv("CHRONOS_LONG_TESTS") == "1"
}

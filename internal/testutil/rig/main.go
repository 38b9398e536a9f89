package rig

import (
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testleak"
)

// Main runs the tests of a package, checks that they leave no goroutine behind, and returns the
// code to exit with.
func Main(m *testing.M) int { return testleak.Run(m) }

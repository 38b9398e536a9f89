package rig

import (
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testleak"
	"github.com/chronos-go/chronos/internal/testutil/testquick"
)

// Main runs the tests of a package, checks that they leave no goroutine behind, and returns the
// code to exit with. In a quick run, it also makes the process cheaper: see
// [testquick.PrepareSimulations].
func Main(m *testing.M) int {
	testquick.PrepareSimulations()
	return testleak.Run(m)
}

package machine

import (
	"runtime/debug"
	"testing"
)

// TestMain has the garbage collected less often. The audits decode the whole state after each entry and keep
// nothing, so that saves about a seventh of the time.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}

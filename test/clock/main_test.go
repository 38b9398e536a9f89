package clock

import (
	"os"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "zones")
	if err != nil {
		panic(err)
	}
	os.Setenv("ZONEINFO", dir) // looked at first; see moveZone
	code := rig.Main(m)
	os.RemoveAll(dir)
	os.Exit(code)
}

package sim

import (
	"os"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testleak"
	"github.com/chronos-go/chronos/internal/testutil/testquick"
)

func TestMain(m *testing.M) {
	testquick.PrepareSimulations()
	os.Exit(testleak.Run(m))
}

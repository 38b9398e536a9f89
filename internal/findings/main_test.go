package findings

import (
	"os"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testquick"
)

func TestMain(m *testing.M) {
	testquick.Prepare()
	os.Exit(m.Run())
}

package defaults

import (
	"os"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func TestMain(m *testing.M) { os.Exit(rig.Main(m)) }

package pipenet

import (
	"os"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testleak"
)

func TestMain(m *testing.M) { os.Exit(testleak.Run(m)) }

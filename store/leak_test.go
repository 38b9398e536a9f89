package store

import (
	"os"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testleak"
	"github.com/chronos-go/chronos/internal/testutil/testquick"
)

// When Badger cannot open a directory, it leaves these two behind.
func TestMain(m *testing.M) {
	testquick.Prepare()
	os.Exit(testleak.Run(m, "badger/v4.(*DB).monitorCache", "z.(*AllocatorPool).freeupAllocators"))
}

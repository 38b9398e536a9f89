//go:build campaign

package upgrade

import (
	"fmt"
	"os"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testleak"
)

// programDir holds the programs that the tests share.
var programDir string

func TestMain(m *testing.M) {
	var err error
	if programDir, err = os.MkdirTemp("", "chronos-upgrade-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := testleak.Run(m)
	_ = os.RemoveAll(programDir)
	os.Exit(code)
}

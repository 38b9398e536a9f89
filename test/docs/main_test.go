package docs_test

import (
	"fmt"
	"os"
	"testing"
)

// TestMain runs the tests in the top folder, so that they name files as the pages do.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

package disk

import (
	"os"
	"path/filepath"
	"testing"
)

// On a nearly full disk, the state can be all that a node has.
func TestLocateFindsAStateInTheParent(t *testing.T) {
	for folder, isState := range map[string]bool{GenerationPrefix + "000001": true, "sessions": false} {
		parent := t.TempDir()
		if err := os.MkdirAll(filepath.Join(parent, StateDir, folder), 0o700); err != nil {
			t.Fatal(err)
		}
		if got := Locate(filepath.Join(parent, "chronos")); (got == parent) != isState {
			t.Errorf("with %s/%s in %s, the directory is %s", StateDir, folder, parent, got)
		}
	}
}

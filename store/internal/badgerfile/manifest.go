package badgerfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"

	"github.com/chronos-go/chronos/store/internal/damage"
)

func readManifest(dir string) (badger.Manifest, error) {
	f, err := os.Open(filepath.Join(dir, badger.ManifestFilename))
	if errors.Is(err, fs.ErrNotExist) {
		return badger.Manifest{}, damage.Errorf("Badger's manifest is missing in %q", dir) // Badger would start empty
	}
	if err != nil {
		return badger.Manifest{}, err
	}
	m, _, err := badger.ReplayManifestFile(f, 0, badger.Options{})
	return m, errors.Join(err, f.Close())
}

// LevelZeroTables returns how many tables level 0 has in dir.
func LevelZeroTables(dir string) int {
	m, err := readManifest(dir)
	if err != nil || len(m.Levels) == 0 { // the directory is new, or Badger reports the error
		return 0
	}
	return len(m.Levels[0].Tables)
}

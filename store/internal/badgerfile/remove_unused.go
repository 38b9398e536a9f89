package badgerfile

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4/table"

	"github.com/chronos-go/chronos/internal/disk"
)

// RemoveUnused removes the empty value logs, and the tables that the manifest does not list. Badger does that as it
// opens, but fails at once if another program holds such a file on Windows.
func RemoveUnused(dir string) error {
	listed, err := listedTables(dir)
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		_, isTable := table.ParseFileID(e.Name())
		_, isListed := listed[path]
		if (isTable && !isListed) || isEmptyValueLog(e) {
			err = errors.Join(err, disk.Remove(path))
		}
	}
	return err
}

func isEmptyValueLog(e os.DirEntry) bool {
	info, err := e.Info()
	return err == nil && filepath.Ext(e.Name()) == ".vlog" && info.Size() <= logHeader
}

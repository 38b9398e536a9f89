// Package badgerfile reads and writes Badger's own files without Badger. On damaged files, Badger may
// panic, ask for gigabytes of memory, or ignore the damage.
package badgerfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/dgraph-io/badger/v4/options"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// Inspect checks the files in a directory after an unclean stop. It repairs what a crash can cause;
// any other damage is an ErrCorrupt. Call it before Badger opens the directory.
func Inspect(dir string) (err error) {
	defer damage.Recover(&err)
	if err := inspectLogs(dir); err != nil {
		return damage.Classify(err)
	}
	tables, err := listedTables(dir)
	if err != nil {
		return damage.Classify(err)
	}
	for path, compression := range tables {
		if err := verifyTable(path, compression); err != nil {
			return damage.Classify(fmt.Errorf("%q: %w", path, err))
		}
	}
	return nil
}

// inspectLogs prepares Badger's logs for opening after a crash. It removes those that were created
// and never written, which Badger refuses to open (its issue 2207), and cuts the others after their
// last complete entry. It also removes the statistics of the value log, which nothing depends on.
func inspectLogs(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		switch {
		case e.Name() == "DISCARD":
			if err := disk.Remove(path); err != nil {
				return err
			}
		case strings.HasSuffix(e.Name(), ".mem"), strings.HasSuffix(e.Name(), ".vlog"):
			if err := truncateLog(path); err != nil {
				return err
			}
		}
	}
	return nil
}

// listedTables returns the paths that Badger's manifest lists, each with its compression. Badger removes other tables, which
// are left from a compaction that was killed.
func listedTables(dir string) (map[string]options.CompressionType, error) {
	m, err := readManifest(dir)
	if err != nil {
		return nil, err
	}
	paths := make(map[string]options.CompressionType, len(m.Tables))
	for id, t := range m.Tables {
		paths[filepath.Join(dir, tableName(id))] = t.Compression
	}
	return paths, nil
}

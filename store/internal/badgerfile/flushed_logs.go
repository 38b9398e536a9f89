package badgerfile

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store/internal/damage"
)

// RemoveFlushedLogs removes the memtable logs whose entries are all older than the tables. Call it before Badger opens dir.
//
// Badger keeps a log while an iterator uses its memtable, so a crash can leave the log of a memtable that has long been a table.
// Badger would take it for new, and put its records above their later deletions. A compaction then drops such a deletion,
// and the record is back. Badger writes its memtables in order, so the tables have all that precedes their newest version.
func RemoveFlushedLogs(dir string) (err error) {
	defer damage.Recover(&err)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var logs []string
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".mem" {
			logs = append(logs, filepath.Join(dir, e.Name()))
		}
	}
	if len(logs) == 0 {
		return nil
	}
	flushed, err := newestVersionInTables(dir)
	if err != nil {
		return err
	}
	for _, path := range logs {
		version, err := readVersion(path, versionOfLog)
		if err == nil && 0 < version && version < flushed {
			err = disk.Remove(path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func newestVersionInTables(dir string) (newest uint64, err error) {
	tables, err := listedTables(dir)
	if err != nil {
		return 0, err
	}
	for path := range tables {
		version, err := readVersion(path, versionOfTable)
		if err != nil {
			return 0, err
		}
		newest = max(newest, version)
	}
	return newest, nil
}

// readVersion opens a file for a function that finds the newest version in it.
func readVersion(path string, find func(f *os.File, size int64) (uint64, error)) (uint64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	version, err := find(f, info.Size())
	if err != nil {
		return 0, fmt.Errorf("%q: %w", path, err)
	}
	return version, nil
}

func versionOfLog(f *os.File, size int64) (uint64, error) {
	_, version, err := readLog(f, size)
	return version, err
}

func versionOfTable(f *os.File, size int64) (uint64, error) {
	index, _, err := tableIndex(f, size)
	if err != nil {
		return 0, err
	}
	return index.MaxVersion(), nil
}

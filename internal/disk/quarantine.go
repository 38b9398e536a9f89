package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

const (
	quarantineName  = "quarantine"
	reasonName      = "WHY" // file that says why the others are there
	dispensableName = "DISPENSABLE"
	quarantineKeep  = 2
	stampLayout     = "20060102T150405Z"
)

// Quarantine moves files of dir to quarantine/<time>/, next to a text that says why. It skips
// files that do not exist. Chronos never reads them again; they are there for people. Only the two
// newest quarantines stay. It returns the new directory of the files.
func Quarantine(dir string, names []string, reason string) (string, error) {
	root := filepath.Join(dir, quarantineName)
	if err := os.MkdirAll(root, 0o700); err != nil {
		return "", err
	}
	if err := keepNewest(root, quarantineKeep-1); err != nil {
		return "", err
	}
	to, err := newQuarantine(root)
	if err != nil {
		return "", err
	}
	if err := WriteDurably(filepath.Join(to, reasonName), []byte(reason+"\nDelete it when you do not need it any more.\n")); err != nil {
		return "", err
	}
	moved := false
	for _, name := range names {
		err := os.Rename(filepath.Join(dir, name), filepath.Join(to, name))
		if err == nil {
			moved = true
		} else if !errors.Is(err, fs.ErrNotExist) {
			if !moved {
				err = errors.Join(err, os.RemoveAll(to))
			}
			return "", err
		}
	}
	return to, errors.Join(SyncDir(to), SyncDir(root), SyncDir(dir))
}

// newQuarantine creates a directory for files that are moved away. Its name begins with the time,
// so that the names sort by age, also within one second.
func newQuarantine(root string) (string, error) {
	entries, err := os.ReadDir(root)
	if err != nil {
		return "", err
	}
	stamp := time.Now().UTC().Format(stampLayout)
	n := 0
	for _, e := range entries {
		if digits, ok := strings.CutPrefix(e.Name(), stamp+"-"); ok {
			if have, err := strconv.Atoi(digits); err == nil {
				n = max(n, have+1)
			}
		}
	}
	dir := filepath.Join(root, fmt.Sprintf("%s-%03d", stamp, n))
	return dir, os.Mkdir(dir, 0o700)
}

// QuarantineBefore returns the path of the oldest quarantine in dir, or "" if no quarantine is older than t.
func QuarantineBefore(dir string, t time.Time) string {
	root := filepath.Join(dir, quarantineName)
	entries, _ := os.ReadDir(root) // most directories have none
	if len(entries) == 0 || entries[0].Name() >= t.UTC().Format(stampLayout) {
		return ""
	}
	return filepath.Join(root, entries[0].Name())
}

// keepNewest removes the oldest quarantines, so that keep of them stay.
func keepNewest(root string, keep int) error {
	entries, err := os.ReadDir(root) // sorted by name, so by time
	if err != nil {
		return err
	}
	for i := range max(0, len(entries)-keep) {
		if err := os.RemoveAll(filepath.Join(root, entries[i].Name())); err != nil {
			return err
		}
	}
	return nil
}

// MarkDispensable notes that a quarantine has nothing that other files lack, so that it may go when space is short.
func MarkDispensable(quarantine string) error {
	const text = "The log and the snapshots have all of this. Chronos removes it when it needs the room.\n"
	return WriteDurably(filepath.Join(quarantine, dispensableName), []byte(text))
}

// Dispensable returns the paths of the quarantines in dir that MarkDispensable has marked.
func Dispensable(dir string) (paths []string) {
	root := filepath.Join(dir, quarantineName)
	entries, _ := os.ReadDir(root) // most directories have none
	for _, e := range entries {
		if _, err := os.Stat(filepath.Join(root, e.Name(), dispensableName)); err == nil {
			paths = append(paths, filepath.Join(root, e.Name()))
		}
	}
	return paths
}

// RemoveDispensable removes these quarantines.
func RemoveDispensable(dir string) (err error) {
	for _, path := range Dispensable(dir) {
		err = errors.Join(err, os.RemoveAll(path))
	}
	return err
}

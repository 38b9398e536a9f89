package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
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
	if err := keepNewest(dir, quarantineKeep-1); err != nil {
		return "", err
	}
	return moveAside(dir, names, reason)
}

// Discard removes files of dir, so that a kill leaves each folder among them whole or not at all.
func Discard(dir string, names []string, reason string) error {
	if len(names) == 0 {
		return nil
	}
	to, err := moveAside(dir, names, reason)
	if err != nil {
		return err
	}
	defer os.Remove(filepath.Dir(to)) // only if it is empty
	return RemoveAll(to)
}

func moveAside(dir string, names []string, reason string) (string, error) {
	root := filepath.Join(dir, quarantineName)
	if err := os.MkdirAll(root, 0o700); err != nil {
		return "", err
	}
	to, err := newQuarantine(root)
	if err != nil {
		return "", err
	}
	if err := WriteDurably(filepath.Join(to, reasonName), []byte(reason+"\nDelete it when you do not need it any more.\n")); err != nil {
		return "", err
	}
	if err := AddToQuarantine(to, dir, names); err != nil {
		if entries, _ := os.ReadDir(to); len(entries) == 1 { // only the reason
			err = errors.Join(err, RemoveAll(to))
		}
		return "", err
	}
	return to, nil
}

// AddToQuarantine moves files of dir to one of its quarantines. It skips files that do not exist.
func AddToQuarantine(quarantine, dir string, names []string) error {
	changed := []string{quarantine, filepath.Dir(quarantine), dir}
	for _, name := range names {
		path := filepath.Join(dir, name)
		err := Rename(path, filepath.Join(quarantine, filepath.Base(name)))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := returnOthers(quarantine, dir, name); err != nil {
			return err
		}
		if !slices.Contains(changed, filepath.Dir(path)) {
			changed = append(changed, filepath.Dir(path))
		}
	}
	for _, folder := range changed {
		if err := SyncDir(folder); err != nil {
			return err
		}
	}
	return nil
}

// returnOthers moves the files back that Chronos has not made, after their folder has gone to a quarantine. That folder
// goes as a whole, because a kill must not leave a part of a state.
func returnOthers(quarantine, dir, folder string) error {
	if !isShared(folder) {
		return nil
	}
	info, err := os.Lstat(filepath.Join(quarantine, folder))
	if err != nil || !info.IsDir() { // the files behind a link have not moved
		return err
	}
	_, others, err := List(quarantine, folder)
	if err != nil || len(others) == 0 {
		return err
	}
	err = os.Mkdir(filepath.Join(dir, folder), info.Mode().Perm())
	for _, name := range others {
		err = errors.Join(err, Rename(filepath.Join(quarantine, folder, name), filepath.Join(dir, folder, name)))
	}
	return err
}

// Quarantines returns the paths of the quarantines in dir, oldest first.
func Quarantines(dir string) (paths []string) {
	names, _, _ := List(dir, quarantineName) // most directories have none
	for _, name := range names {
		paths = append(paths, filepath.Join(dir, quarantineName, name))
	}
	return paths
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

// QuarantineBefore returns the path of the oldest quarantine in dir, or "" if all are newer than t. Names have
// whole seconds, so one of the same second counts as older.
func QuarantineBefore(dir string, t time.Time) string {
	all := Quarantines(dir)
	if len(all) == 0 || filepath.Base(all[0]) >= t.Add(time.Second).UTC().Format(stampLayout) {
		return ""
	}
	return all[0]
}

// keepNewest removes the oldest quarantines, so that keep of them stay.
func keepNewest(dir string, keep int) error {
	all := Quarantines(dir)
	for _, path := range all[:max(0, len(all)-keep)] {
		if err := RemoveAll(path); err != nil {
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
func Dispensable(dir string) []string {
	return slices.DeleteFunc(Quarantines(dir), func(path string) bool { return !exists(filepath.Join(path, dispensableName)) })
}

// RemoveDispensable removes these quarantines.
func RemoveDispensable(dir string) (err error) {
	for _, path := range Dispensable(dir) {
		err = errors.Join(err, RemoveAll(path))
	}
	return err
}

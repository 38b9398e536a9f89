package storage

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/chronos-go/chronos/internal/disk"
)

// NodeName returns the name of the node that a directory belongs to. It waits for the directory as Open
// does, and does not change the log. The name is "" if the directory is new, or if damage hides it, which Open then reports.
func NodeName(cfg Config) (name string, err error) {
	const isMember = true
	if err := disk.CheckNames(cfg.Dir, isMember); err != nil {
		return "", err
	}
	lock, err := disk.AwaitDirUntil(cfg.Interrupt, cfg.Dir, cfg.LockTimeout, cfg.Logger)
	if err != nil {
		return "", err
	}
	defer lock.Unlock()
	if original, isCopy := disk.CopiedFrom(cfg.Dir); isCopy { // its log may be torn
		return original.Node, nil
	}
	f, err := os.Open(filepath.Join(cfg.Dir, logName))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	file := &boltFile{f: f, size: info.Size()}
	newer, older := file.metas()
	if name = cmp.Or(file.namesAt(newer).nodeID, file.namesAt(older).nodeID); !validName(name) { // a power cut may have torn one
		return "", nil
	}
	return name, nil
}

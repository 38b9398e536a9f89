package storage

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/chronos-go/chronos/internal/disk"
)

// running is the content of a file that a single process has from its start to its clean stop. The file names its own
// disk.Identity, so any other file with that content is part of a copy that may be torn. It repeats the names in
// raft.db, which such a copy may have lost.
type running struct{ identity, logID, nodeID string }

func (m running) encode() string {
	text := fmt.Sprintf("%q %q %q", m.identity, m.logID, m.nodeID)
	return fmt.Sprintf("%s %08x\n", text, crc32.Checksum([]byte(text), castagnoli))
}

func parseRunning(text string) (m running, ok bool) {
	_, err := fmt.Sscanf(text, "%q %q %q", &m.identity, &m.logID, &m.nodeID)
	return m, err == nil && m.encode() == text
}

// copiedFrom reports whether dir was copied from a single process that had not stopped, and describes that process.
func copiedFrom(dir string) (original running, isCopy bool) {
	path := filepath.Join(dir, disk.RunningName)
	text, _ := os.ReadFile(path) // without a sound file, the directory counts as the original
	original, ok := parseRunning(string(text))
	identity, err := disk.Identity(path)
	return original, ok && err == nil && identity != original.identity
}

// markRunning makes the directory an original. A member gets no mark, because its copy must not forget what the member
// has acknowledged. Neither does a test that gives up durability.
func (r *recovery) markRunning() error {
	path := filepath.Join(r.cfg.Dir, disk.RunningName)
	if r.cfg.Cluster == nil && !r.cfg.NoSync && writeRunning(path, r.logID, r.nodeID) == nil {
		return nil
	}
	return disk.RemoveDurably(path) // a full disk is no reason to refuse the start
}

// writeRunning replaces the file at path. It does not sync, because a power cut ends each copy, too.
func writeRunning(path, logID, nodeID string) error {
	draft := path + ".tmp"
	f, err := os.OpenFile(draft, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	identity, err := disk.Identity(draft)
	if err == nil {
		_, err = f.WriteString(running{identity, logID, nodeID}.encode())
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return disk.Rename(draft, path)
}

// MarkStopped notes that the files are closed, so that damage in a later copy of them is not taken for a tear.
func (d *Directory) MarkStopped() {
	if d.path != "" {
		_ = disk.Remove(filepath.Join(d.path, disk.RunningName))
	}
}

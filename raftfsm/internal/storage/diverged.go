package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/chronos-go/chronos/internal/disk"
	"github.com/chronos-go/chronos/store"
)

// divergedName is the file that marks a directory whose content must not be used again, because it
// has diverged from that of the other members. It says why.
const divergedName = "diverged"

// MarkDiverged makes the next start move the content of a directory to quarantine and join
// the cluster with an empty one.
func MarkDiverged(dir, reason string) error {
	return store.WriteDurably(filepath.Join(dir, divergedName), []byte(reason+"\n"))
}

// abandonedName is the file that marks a directory which is not needed any more: its cluster has ended, or has gone on
// without it. The file contains the reason.
const abandonedName = "gave-way"

// MarkAbandoned makes the next start move the content of a directory to quarantine and begin with an empty one.
func MarkAbandoned(dir, reason string) error {
	return store.WriteDurably(filepath.Join(dir, abandonedName), []byte(reason+"\n"))
}

// quarantineAbandoned moves the files of a directory that MarkAbandoned has marked to quarantine. A start without a
// cluster removes the mark instead, because the directory may then get jobs that exist only there. So does a start with
// a PeersFile, by which an operator recovers a cluster from these files.
func (r *recovery) quarantineAbandoned() error {
	_, peersErr := os.Stat(filepath.Join(r.cfg.Dir, PeersFile))
	if r.cfg.Cluster == nil || peersErr == nil {
		if err := disk.Remove(filepath.Join(r.cfg.Dir, abandonedName)); errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		return disk.SyncDir(r.cfg.Dir)
	}
	return r.quarantineIfMarked(abandonedName, func(to, why string) {
		r.log.Info("chronos: the last process has given way; moved its files to quarantine, starting with an empty directory", "moved_to", to, "reason", why)
	})
}

// quarantineDiverged is for a node whose state had diverged from that of the others, so that the
// last process stopped. It moves the node's files to quarantine, and the node joins again with an
// empty directory.
//
// Log and snapshots go with the state, because a snapshot may have the same fault.
func (r *recovery) quarantineDiverged() error {
	return r.quarantineIfMarked(divergedName, func(to, why string) {
		r.log.Warn("chronos: this node had diverged; moved its files to quarantine, joining with an empty directory", "moved_to", to, "reason", why,
			"advice", "check this node's memory and disk; if they are sound, report a bug in Chronos")
	})
}

// quarantineIfMarked empties the directory of a cluster node if it has a file with that name, and then removes the file.
// If the process ends meanwhile, the next start completes it.
func (r *recovery) quarantineIfMarked(mark string, report func(movedTo, why string)) error {
	name := filepath.Join(r.cfg.Dir, mark)
	why, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) || r.cfg.Cluster == nil {
		return nil
	}
	if err != nil {
		return err
	}
	to, err := store.QuarantineFiles(r.cfg.Dir, []string{logName, snapshotDir, "state", sinceFile}, string(why), nil)
	if err != nil {
		return err
	}
	report(to, string(why))
	if err := disk.Remove(name); err != nil {
		return err
	}
	return disk.SyncDir(r.cfg.Dir)
}

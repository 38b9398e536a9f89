package storage

import (
	"os"
	"path/filepath"

	"github.com/chronos-go/chronos/internal/disk"
)

func hasGrown(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, grownName))
	return err == nil
}

// markRunning writes the mark by which a start tells this directory from a copy of it; see disk.Running. A member gets
// no mark, because its copy must not forget what the member has acknowledged. Neither does a test that gives up
// durability.
func (r *recovery) markRunning() error {
	if r.cfg.Cluster == nil && !r.cfg.NoSync {
		mark := disk.Running{LogID: r.logID, Node: r.nodeID, Grown: hasGrown(r.cfg.Dir)}
		if mark.Write(r.cfg.Dir) == nil {
			return nil
		}
		r.pendingMark = &mark // a full disk is no reason to refuse the start
	}
	return disk.RemoveDurably(filepath.Join(r.cfg.Dir, disk.RunningName))
}

// MarkRunning writes the mark of a running process if Open could not.
func (d *Directory) MarkRunning() error {
	if d.pendingMark == nil {
		return nil
	}
	err := d.pendingMark.Write(d.path)
	if err == nil {
		d.pendingMark = nil
	}
	return err
}

// MarkStopped notes that the files are closed, so that damage in a later copy of them is not mistaken for a torn copy.
func (d *Directory) MarkStopped() {
	if d.path != "" {
		disk.MarkStopped(d.path)
	}
}

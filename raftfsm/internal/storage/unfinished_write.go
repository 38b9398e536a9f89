package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/chronos-go/chronos/internal/disk"
)

// errTornTree means that neither meta page of raft.db has the tree that was written for it.
var errTornTree = errors.New("its pages are not those that were written")

// dropUnfinishedWrite takes back the newest transaction of raft.db if a crash has interrupted it; see one_sync.go. It
// comes before all that reads the log, but after the disk guard, because some disks need free space even to overwrite a
// page. It leaves damage to the later steps.
func (r *recovery) dropUnfinishedWrite() error {
	path := filepath.Join(r.cfg.Dir, logName)
	intact, err := findUnfinishedWrite(r.cfg.Dir)
	switch {
	case errors.Is(err, errTornTree):
		_, isCopy := disk.CopiedFrom(r.cfg.Dir)
		r.hasTornTree = !isCopy // a live copy has pages of different moments, and gets a new log
		return nil
	case err != nil || intact == nil:
		return err
	}
	r.log.Info("chronos: dropping a write to the log that a crash has interrupted; it was not acknowledged", "path", path)
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return diskError(errors.Join(goBackTo(*intact, r.cfg.wrapLogFile.wrap(f)), f.Close()))
}

// goBackTo replaces the newer meta page by a twin of the older. If the power fails meanwhile, the next start does it again.
func goBackTo(older boltHeader, f syncedFile) error {
	twin := older.predecessor()
	if _, err := f.WriteAt(twin.page[:], twin.offset()); err != nil {
		return err
	}
	return f.Sync()
}

// findUnfinishedWrite returns the older meta page of raft.db if the newer one must go, and else nil.
func findUnfinishedWrite(dir string) (*boltHeader, error) {
	f, err := os.Open(filepath.Join(dir, logName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	file := &boltFile{f: f, size: info.Size()}
	newer, older := file.metas()
	switch {
	case !newer.hasSum && !older.hasSum:
		return nil, nil
	case newer.hasSum && newer.root == older.root, file.wasAcknowledged(dir, newer, older):
		return nil, nil
	}
	newerExcess, newerIsTree := file.excess(newer)
	if newerIsTree && newerExcess == 0 {
		return nil, nil
	}
	switch olderExcess, olderIsTree := file.excess(older); {
	case olderIsTree && olderExcess == 0:
		return &older, nil
	case olderIsTree && newerIsTree && olderExcess == newerExcess: // only pages of both trees have changed, which is damage
		return nil, nil
	}
	return nil, errTornTree
}

// excess returns by how much the sum of a tree differs from that in its meta page. ok is false if one of them is missing.
func (b *boltFile) excess(h boltHeader) (excess uint64, ok bool) {
	if !h.hasSum {
		return 0, false
	}
	tree, err := sumOfTree(b.f, b.size, h)
	if err != nil {
		return 0, false
	}
	return tree.sum - h.sum, true
}

// wasAcknowledged reports whether the watermark shows that the newer meta page was synced. Whatever is wrong with its tree is
// then damage. Without a power cut, the watermark shows that for every append.
func (b *boltFile) wasAcknowledged(dir string, newer, older boltHeader) bool {
	for _, h := range []boltHeader{newer, older} {
		names := b.namesAt(h)
		if txID, _, ok := watermarkOf(dir, names.logID, names.nodeID).read(); ok {
			return txID >= newer.txid && txID != unreachableTxID
		}
	}
	return false
}

package storage

import (
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"

	"github.com/chronos-go/chronos/internal/disk"
)

// NodeName returns the name of the node that a directory belongs to. It waits for the directory as Open
// does, and changes the log only to drop an unfinished write. The name is "" if the directory is new, or if its
// log is damaged, which Open then reports.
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
	if err := newRecovery(&cfg).dropUnfinishedWrite(); err != nil {
		return "", err
	}
	path := filepath.Join(cfg.Dir, logName)
	_ = PanicsAsErrors(func() error {
		if err := checkBoltFile(path); err != nil {
			return err
		}
		// Read-only, because a write transaction would hide lost entries from the watermark.
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: 2 * time.Second})
		if err != nil {
			return err
		}
		defer db.Close()
		return db.View(func(tx *bbolt.Tx) error {
			name = string(tx.Bucket([]byte(settingsBucket)).Get([]byte(keyNodeID))[checksumSize:])
			return nil
		})
	})
	if !validName(name) {
		return "", nil
	}
	return name, nil
}

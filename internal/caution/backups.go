package caution

import "github.com/chronos-go/chronos/backup"

// BackupStore has the store of a scheduler's automatic backups. chronos.Scheduler embeds it, like HandlerJobs.
type BackupStore struct{ store backup.Store }

func (b *BackupStore) backupStore() *backup.Store { return &b.store }

type withBackups interface{ backupStore() *backup.Store }

// SetStoreOfBackups notes the store, before the scheduler is used.
func SetStoreOfBackups(s withBackups, store backup.Store) { *s.backupStore() = store }

// StoreOfBackups returns the store of a scheduler, nil if it has no automatic backups.
func StoreOfBackups(s withBackups) backup.Store { return *s.backupStore() }

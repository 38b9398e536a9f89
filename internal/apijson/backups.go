package apijson

import "time"

// StoredBackups has the automatic backups.
type StoredBackups struct {
	Items []StoredBackup `json:"items" doc:"newest first"`
}

// StoredBackup is one automatic backup.
type StoredBackup struct {
	Name     string    `json:"name" doc:"its name in the store"`
	Time     time.Time `json:"time" doc:"it has all that was acknowledged before this time"`
	SetAside bool      `json:"set_aside" doc:"somebody has gone back to an older backup, so a new scheduler does not restore this one"`
}

// Package drill loses a whole cluster of real processes with their disks, and starts a new one from the
// automatic backups. "make drill" runs it.
package drill
